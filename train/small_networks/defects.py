"""Add to a shot what looks like fine detail and is none: ordered dither, combs, doubled lines, overlays and dirt."""

from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np
from numpy.random import Generator

from train.data.shots.damage import Floats, Signal, draw_scaler, each, gaussian, packed, resizer
from train.data.shots.doubled import with_full_chroma
from train.data.shots.fragile import BAYER
from train.data.shots.samples import planes
from train.data.shots.scenes import to_rgb, to_yuv
from train.small_networks.graphics import overlaid

BAYER_8 = np.block([[BAYER, BAYER + 2 / 64], [BAYER + 3 / 64, BAYER + 1 / 64]]) - 1.5 / 64
PALETTES = ((8, 8, 4), (8, 8, 4), (6, 6, 6), (6, 7, 6), (8, 8, 8), (16, 16, 16))
"""Levels of red, green and blue."""

LINE_SHARES = 0.15, 0.5
LINES_AS_HALOS = 0.5
"""Lines count from the first share of the vertical fine contrast on. From the second, they get this much `dehalo`."""

VISIBLE_LINES = 0.5, 1.5
"""In code values: lines fade in over this range."""


def add_dither(signal: Signal, rng: Generator) -> None:
    """Reduce the colours as GIF encoders do, to a fixed palette or a fitted one. It counts as noise."""
    rgb = to_rgb(with_full_chroma(packed(signal.luma, signal.chroma))).astype(np.float32)
    height, width = rgb.shape[1:3]
    matrix = np.rot90(BAYER_8 if rng.random() < 0.8 else BAYER, int(rng.integers(4)))
    matrix = np.roll(matrix, rng.integers(8, size=2).tolist(), (0, 1))
    thresholds = np.tile(matrix, (height // 4 + 1, width // 4 + 1))[:height, :width, None].astype(np.float32)
    if rng.random() < 0.5:
        steps = 255 / (np.array(PALETTES[rng.integers(len(PALETTES))], np.float32) - 1)
        if rng.random() < 0.5:  # FFmpeg's scaler gives blue a pattern of its own
            thresholds = np.dstack([thresholds, thresholds, np.roll(thresholds, 1, 0)])
        reduced = steps * np.floor(rgb / steps + thresholds)
    else:  # a fitted palette has small steps, and the strength of the pattern is a setting
        steps = rng.uniform(3, 14, 3).astype(np.float32)
        reduced = steps * np.rint((rgb + 8 * 6 ** rng.random() * (thresholds - 0.5)) / steps)
    dithered = Signal(np.stack([to_yuv(frame) for frame in reduced.clip(0, 255).astype(np.uint8)]))
    signal.add(dithered.luma - signal.luma, dithered.chroma - signal.chroma)


def add_lines(signal: Signal, rng: Generator) -> Floats:
    """Weave two moments or double every second line, often at another height. Returns the middle frame's change."""
    height, width = signal.luma.shape[1:]
    is_combed = rng.random() < 0.75
    keeps_height = rng.random() < (0.15 if is_combed else 0.65)
    zoom = 1 if keeps_height else 0.6 * 2.9 ** rng.random()
    recorded = each(signal.luma, resizer(2 * round(zoom * height / 2), width, "lanczos"))
    if is_combed:
        later = np.concatenate([recorded[1:], recorded[-2:-1]])
        change = np.roll(later, rng.choice([0, int(rng.integers(-6, 7))]), axis=2) - recorded  # with a faster pan
    else:
        change = np.roll(recorded, 1, axis=1) - recorded
        change[:, 0] = 0
    change[:, rng.integers(2) :: 2] = 0
    change = each(change, resizer(height, width, draw_scaler(rng)))
    signal.add_unmeasured(change)
    return np.asarray(change[signal.middle])


def measure_lines(signal: Signal, change: Floats) -> float:
    """Return how much the lines of `add_lines` stand out after encoding, from 0 to 1."""
    smooth = gaussian(0, 1.2)
    lines = change - smooth(change)
    luma = signal.luma[signal.middle]
    detail = luma - smooth(luma)
    lost = np.mean((signal.noisy - luma) * lines) / (np.mean(lines**2) + 1e-6)
    strength = lines.std() * np.clip(1 - lost, 0, 1)
    share = strength / (detail.std() + 1e-6)
    return float(np.interp(share, LINE_SHARES, (0, 1)) * np.interp(strength, VISIBLE_LINES, (0, 1)))


def add_overlays(signal: Signal, fonts: Sequence[Path], rng: Generator) -> None:
    """Cover a band, a corner or both sides with sharp graphics, which say nothing about the footage."""
    height, width = signal.luma.shape[1:]
    for _ in range(rng.integers(1, 3)):
        mask = np.zeros((height, width), np.float32)
        rows = int(rng.integers(14, 50))
        top = int(rng.choice([rng.integers(12), height - rows - rng.integers(12), rng.integers(height - rows)]))
        match rng.choice(3, p=[0.55, 0.3, 0.15]):
            case 0:
                mask[top : top + rows, rng.choice([0, rng.integers(width // 3)]) :] = 1
            case 1:
                mask[top : top + rows, : rng.integers(25, 80)] = 1
            case _:
                mask[:, :rows] = mask[:, -rows:] = 1
        mask = mask[:, :: rng.choice([1, -1])]
        luma, chroma = planes(overlaid(packed(signal.luma, signal.chroma), fonts, rng))
        signal.add_unmeasured(mask * (luma[:, 0] - signal.luma), mask[::2, ::2] * (chroma - signal.chroma))


def add_dirt(signal: Signal, rng: Generator) -> None:
    """Add specks, hairs and scratches, which are sharper than the film that they lie on, and the edge of a scan."""
    count, height, width = signal.luma.shape
    covers = np.zeros((count, height, width), np.uint8)
    scratches = rng.integers(width, size=rng.integers(4))
    specks = int(40 ** rng.random())
    for cover in covers:
        for x, y in rng.integers((width, height), size=(rng.integers(specks + 1), 2)).tolist():
            reach = rng.choice([(1, 1), (3, 3), (1, 12), (10, 10)])
            path = np.array([x, y]) + rng.integers(-reach, reach + 1, (3, 2)).cumsum(0)
            opacity = int(rng.integers(40, 256))
            cv2.polylines(cover, [path.astype(np.int32)], False, (opacity,), int(rng.choice([1, 1, 2, 3])), cv2.LINE_AA)
        for x in (scratches + rng.integers(2)).tolist():
            cv2.line(cover, (x, int(rng.integers(-height, height))), (x, height), (int(rng.integers(15, 110)),))
    sigma = rng.uniform(0.2, 0.7)
    shares = each(covers, gaussian(sigma, sigma)) * np.float32(rng.uniform(0.4, 1) / 255)
    signal.add_unmeasured(shares * (int(rng.choice([16, 235])) - signal.luma))
    if rng.random() < 0.5:
        edge = np.zeros((height, width), np.float32)
        edge[: rng.integers(5)] = edge[:, : rng.integers(7)] = 1
        signal.add_unmeasured(edge[:: rng.choice([1, -1]), :: rng.choice([1, -1])] * (24 - signal.luma))
