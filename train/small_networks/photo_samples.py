"""Damage single pictures as film, scanners, editors and JPEG do, and label them for the photo estimator."""

from collections.abc import Sequence
from typing import NamedTuple

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.options.controls import Controls
from train.data.damage import jpeg
from train.data.drawings import drawing
from train.data.shots import damage
from train.data.shots.compression import draw_generation
from train.data.shots.damage import Signal
from train.data.shots.doubled import with_full_chroma
from train.data.shots.scenes import to_rgb, to_yuv
from train.small_networks.backgrounds import printed_page

Picture = NDArray[np.uint8]

SOURCE_PX = 128
TRUTH_PX = 2 * SOURCE_PX
CLEAN_SHARE = 0.17
PIXEL_ART_SHARE = 0.03
CODE_SHARE = 0.06
STATIC_SHARE = 0.02

RINGING_GAIN = 7.0
FAINT_RINGING = 0.8
"""Ringing beyond this contrast also counts as noise, since `deblock` alone leaves it. A good JPEG stays below."""


class Sample(NamedTuple):
    """Hold an RGB picture and the amounts of its damage. is_code: it shows a QR code or a barcode."""

    source: Picture
    amounts: Controls
    is_code: bool = False


def draw_sample(photographs: Sequence[Picture], rng: Generator) -> Sample:
    if rng.random() < STATIC_SHARE:  # which differs from a dense code only in its tones
        return Sample(rng.integers(256, size=(SOURCE_PX, SOURCE_PX, 3), dtype=np.uint8), Controls(denoise=1))
    is_code = rng.random() < CODE_SHARE
    truth = draw_code(rng) if is_code else draw_truth(photographs, rng)
    if rng.random() < PIXEL_ART_SHARE:
        return Sample(make_pixel_art(truth, rng), Controls())
    signal = Signal(to_yuv(truth)[None])
    is_clean = rng.random() < CLEAN_SHARE
    if not is_clean:
        record_photo(signal, rng)
    signal.resize(SOURCE_PX, SOURCE_PX, damage.draw_scaler(rng))
    if not is_clean and rng.random() < 0.45:
        compress(signal, rng)
    return Sample(read_rgb(signal), measure_amounts(signal), is_code)


def draw_truth(photographs: Sequence[Picture], rng: Generator) -> Picture:
    """Return a drawing, text, or the more detailed of two photographs: texture is what passes for grain."""
    if rng.random() < 0.12:
        return drawing(TRUTH_PX, rng)
    if rng.random() < 0.02:
        return draw_crop(printed_page(rng).astype(np.uint8), rng)
    crops = [draw_crop(photographs[int(rng.integers(len(photographs)))], rng) for _ in range(2)]
    truth = max(crops, key=lambda crop: cv2.Laplacian(crop[..., 1], cv2.CV_32F).std()).astype(np.float32)
    if rng.random() < 0.2:  # black and white, or sepia
        tint = rng.choice([0, rng.uniform(0, 30)]) * np.array([1, 0.2, -1], np.float32)
        truth = cv2.cvtColor(truth, cv2.COLOR_RGB2GRAY)[..., None] + tint
    if rng.random() < 0.5:
        truth = (truth - 128) * rng.uniform(0.6, 1.4) + rng.uniform(110, 160)
    return np.rint(truth).clip(0, 255).astype(np.uint8)


def draw_code(rng: Generator) -> Picture:
    """Return the dark and light squares of a QR code, or the bars of a barcode, whose contrast passes for halos."""
    columns = int(TRUTH_PX / (2.5 * 8 ** rng.random() ** 1.5))
    rows = 1 if rng.random() < 0.2 else columns
    inks = np.array([3 * [0], 3 * [255]]) if rng.random() < 0.6 else rng.uniform((0, 170), (80, 255), (3, 2)).T
    code = inks.astype(np.uint8)[rng.integers(2, size=(rows, columns))]
    large = cv2.resize(code, (2 * TRUTH_PX,) * 2, interpolation=cv2.INTER_NEAREST)
    return np.asarray(cv2.resize(large, (TRUTH_PX,) * 2, interpolation=cv2.INTER_AREA), np.uint8)


def draw_crop(photograph: Picture, rng: Generator) -> Picture:
    side = min(*photograph.shape[:2], round(TRUTH_PX * rng.uniform(1, 2.2)))
    top, left = (rng.integers(length - side + 1) for length in photograph.shape[:2])
    crop = cv2.resize(photograph[top : top + side, left : left + side], (TRUTH_PX,) * 2, interpolation=cv2.INTER_AREA)
    return np.ascontiguousarray(np.rot90(crop, int(rng.integers(4))))


def make_pixel_art(picture: Picture, rng: Generator) -> Picture:
    """Return few colours in square pixels, with an area of repeated tiles. None of that is damage."""
    side = SOURCE_PX // int(rng.choice([1, 1, 2, 4]))
    levels = int(rng.integers(2, 9))
    indices = cv2.resize(picture[..., 1], (side, side), interpolation=cv2.INTER_AREA).astype(int) * levels // 256
    period = int(rng.choice([2, 4, 8, 16]))
    tiles = np.tile(rng.integers(levels, size=(period, period)), (side // period, side // period))
    first_row = rng.integers(side)
    indices[first_row:] = tiles[first_row:]
    palette = rng.integers(256, size=(levels, 3), dtype=np.uint8)
    return palette[indices].repeat(SOURCE_PX // side, 0).repeat(SOURCE_PX // side, 1)


def record_photo(signal: Signal, rng: Generator) -> None:
    """Make the first generation, which may have another size than the last."""
    if rng.random() < 0.4:
        signal.filter(*damage.lens(rng))
    zoom = rng.choice([1, rng.uniform(1, 1.6), rng.uniform(0.55, 1)], p=[0.65, 0.2, 0.15])
    side = 4 * round(zoom * SOURCE_PX / 4)
    signal.resize(side, side, damage.draw_scaler(rng))
    if rng.random() < 0.55:
        add_grain(signal, rng)
    if rng.random() < 0.2:
        damage.sharpen(signal, rng)
    if rng.random() < (0.15 if zoom == 1 else 0.6):
        compress(signal, rng)


def add_grain(signal: Signal, rng: Generator) -> None:
    """Add grain that, unlike a video camera's noise, can be both coarse and strong."""
    size = rng.choice([0, rng.uniform(0.4, 0.9), rng.uniform(0.9, 1.4)], p=[0.25, 0.6, 0.15])
    deviation = 1.5 * 12 ** rng.random() ** 0.75
    grain = damage.noise(signal.luma.shape, size * rng.uniform(0.85, 1.15), size, rng)
    if rng.random() < 0.3:  # paper and printing screens lack the lowest frequencies
        radius = size + rng.uniform(0.3, 1)
        grain -= rng.uniform(0.6, 1) * damage.each(grain, damage.gaussian(radius, radius))
    if rng.random() < 0.2:  # specks
        grain *= np.abs(grain) ** rng.uniform(0, 0.6)
    if rng.random() < 0.4:  # strongest at one tone
        grain *= 0.3 + np.exp(-np.square((signal.luma - rng.uniform(30, 200)) / rng.uniform(70, 160)))
    color_size = rng.uniform(0, 1.5)
    color = rng.choice([0, rng.uniform(0.1, 0.9)]) * damage.noise(signal.chroma.shape, color_size, color_size, rng)
    signal.add(deviation * grain / grain.std(), deviation * color)


def compress(signal: Signal, rng: Generator) -> None:
    """Encode as JPEG, or as a video for a screenshot. Cropping has moved some block grids."""
    if rng.random() < 0.12:
        signal.encode(*draw_generation(rng, rng.uniform(0.2, 1), is_old=False))
        return
    top, left = map(int, rng.integers(8, size=2) * (rng.random() < 0.4))
    padded = np.pad(read_rgb(signal), [(top, 0), (left, 0), (0, 0)], "reflect")
    decoded = Signal(to_yuv(jpeg(padded, (20, 97), rng)[top:, left:])[None])
    signal.luma = decoded.luma
    signal.chroma = decoded.chroma


def read_rgb(signal: Signal) -> Picture:
    return to_rgb(with_full_chroma(damage.packed(signal.luma, signal.chroma)))[0]


def measure_amounts(signal: Signal) -> Controls:
    amounts = signal.controls()
    decoded, encoded = (damage.fine_contrast(plane.clip(16, 235)) for plane in (signal.luma[0], signal.noisy))
    ringing = np.sqrt(np.square((decoded - encoded).clip(0)).mean())
    grain = amounts.denoise ** (1 / damage.NOISE_EXPONENT)
    noise = np.hypot(grain, RINGING_GAIN * max(0, ringing - FAINT_RINGING) / damage.FULL_NOISE)
    return amounts._replace(denoise=min(1.0, float(noise**damage.NOISE_EXPONENT)))
