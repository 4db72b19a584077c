"""Damage a shot as cameras, tapes, scalers and encoders do, and measure how much of each kind arrives."""

from collections.abc import Callable
from functools import cache

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.options.controls import Controls
from train.data.shots.compression import Yuv420, draw_generation, transcode_shot
from train.data.shots.footage import Frames

Floats = NDArray[np.float32]
Filter = Callable[[Floats], Floats]
"""From one plane to another."""

FULL_NOISE, FULL_BLUR_PX, FULL_OVERSHOOT = 16.0, 1.7, 0.45
"""What a control of 1 stands for: code values, source pixels, and a share of the edge."""

NOISE_EXPONENT = 0.7

FULL_CODEC_ERROR, FULL_RINGING = 8.4, 0.2
"""Each alone would make a `deblock` of 1. Ringing counts most: H.264 mainly loses detail, old codecs also add some."""

DIRECT_SHARE = 0.15
"""Of shots that are only encoded, some of them sharpened: the estimator must tell these two apart."""

COMBED_SHARE = 0.04
"""Of shots with one encode: interlaced video that was flagged as progressive, and its screenshots."""

SHARP_PX, SHARP_OVERSHOOT = 0.565, 0.03
"""What `edge_response` measures after a bicubic reduction alone."""


class Signal:
    """Hold a shot on its way through the chain, and three probes that meet the same filters but no encoder.

    luma: (T, H, W). chroma: (T, 2, H / 2, W / 2), centred.
    clean, noisy: the middle frame's luma without and with the noise. disc: a test pattern.
    """

    def __init__(self, frames: Frames) -> None:
        height, width = frames.shape[1:3]
        self.luma: Floats = frames[..., 0].astype(np.float32)
        self.chroma: Floats = each(np.moveaxis(frames[..., 1:], -1, 1), resizer(height // 2, width // 2, "lanczos"))
        self.middle = len(frames) // 2
        self.clean, self.noisy, self.disc = self.luma[self.middle], self.luma[self.middle], disc(height, width)

    def filter(self, luma: Filter, chroma: Filter | None = None) -> None:
        self.luma = each(self.luma, luma)
        self.clean, self.noisy, self.disc = luma(self.clean), luma(self.noisy), luma(self.disc)
        if chroma:
            self.chroma = each(self.chroma, chroma)

    def resize(self, height: int, width: int, kind: str) -> None:
        if (height, width) != self.luma.shape[1:]:
            self.filter(resizer(height, width, kind), resizer(height // 2, width // 2, kind))

    def add(self, luma: Floats, chroma: Floats | float = 0.0) -> None:
        self.luma, self.chroma, self.noisy = self.luma + luma, self.chroma + chroma, self.noisy + luma[self.middle]

    def add_unmeasured(self, luma: Floats, chroma: Floats | float = 0.0) -> None:
        """Change the picture and its probes alike, so that the change counts as neither noise nor compression."""
        self.add(luma, chroma)
        self.clean = self.clean + luma[self.middle]

    def comb(self) -> None:
        """Take every second line from the next frame."""
        change = np.diff(self.luma, axis=0, append=self.luma[-1:])
        change[:, ::2] = 0
        self.add_unmeasured(change)

    def encode(self, codec: str, options: dict[str, str], top: int = 0, left: int = 0) -> None:
        """Encode and decode. top, left: even offsets of the block grid, as cropping leaves them."""
        count, height, width = self.luma.shape
        padding = np.array([(top, -(height + top) % 4), (left, -(width + left) % 4)])
        luma = np.pad(self.luma, [(0, 0), *padding], "reflect")
        chroma = np.pad(self.chroma, [(0, 0), (0, 0), *padding // 2], "reflect")
        decoded, rows = transcode_shot(packed(luma, chroma), codec, options).astype(np.float32), luma.shape[1]
        self.luma = decoded[:, top : top + height, left : left + width]
        chroma = decoded[:, rows:].reshape(count, 2, rows // 2, -1)
        self.chroma = chroma[..., top // 2 : (top + height) // 2, left // 2 : (left + width) // 2]

    def controls(self) -> Controls:
        """Measure the damage that arrived: an encoder removes some noise, and sharpening undoes some blur."""
        clean = self.clean.clip(0, 255)
        noise, error = self.noisy.clip(0, 255) - clean, self.luma[self.middle].clip(0, 255) - clean
        survived = float(np.clip(np.mean(error * noise) / (np.mean(noise**2) + 1e-6), 0, 1))
        # at one quantizer the error grows with the contrast of what is encoded, noise included
        contrast = np.abs(np.diff(self.noisy)).mean() + 1
        codec_error = (error - survived * noise).std()
        ringing = (fine_contrast(clean + error) - fine_contrast(clean + noise)).clip(0).mean()
        width_px, overshoot = edge_response(self.disc)
        amounts = (
            (noise.std() * survived**0.5 / FULL_NOISE) ** NOISE_EXPONENT,
            max(0, width_px**2 - SHARP_PX**2) ** 0.5 / FULL_BLUR_PX,
            (overshoot - SHARP_OVERSHOOT) / FULL_OVERSHOOT,
            (codec_error / FULL_CODEC_ERROR + ringing / FULL_RINGING) / contrast**0.5,
        )
        return Controls(*(float(np.clip(amount, 0, 1)) for amount in amounts))


def fine_contrast(plane: Floats) -> Floats:
    blurred = gaussian(1, 1)
    return np.sqrt(blurred(np.square(plane - blurred(plane))))


def damaged(
    frames: Frames, rng: Generator, grain: Floats | None = None, direct_share: float = DIRECT_SHARE
) -> tuple[Yuv420, Controls]:
    """Return a shot at half its size, and the controls that undo its damage.

    grain: is added to the half-size luma in place of noise, and does not count as damage.
    """
    signal, (height, width) = Signal(frames), (side // 2 for side in frames.shape[1:3])
    is_direct = rng.random() < direct_share
    has_generations = not is_direct and record(signal, rng, noisy=grain is None)
    signal.resize(height, width, draw_scaler(rng))
    if rng.random() < (0.35 if is_direct else 0.1 * has_generations):
        sharpen(signal, rng)
    if not has_generations and rng.random() < COMBED_SHARE:
        signal.comb()
    if grain is not None:
        signal.add(grain)
        signal.clean = signal.noisy
    if rng.random() < 0.93:
        is_mild = has_generations or grain is not None
        harm = rng.triangular(0, 0.2, 0.7) if is_mild else rng.triangular(0, 0.3, 1)
        signal.encode(*draw_generation(rng, harm, is_old=rng.random() < 0.3))
    return packed(signal.luma, signal.chroma), signal.controls()


def record(signal: Signal, rng: Generator, noisy: bool) -> bool:
    """Pass a shot through a camera, and perhaps a tape and an early encoder. Returns whether it was encoded."""
    height, width = (side // 2 for side in signal.luma.shape[1:])
    is_tape = rng.random() < 0.22
    if rng.random() < 0.48:
        signal.filter(*lens(rng))
    # the first generation is the source's size, larger, or smaller and upscaled later
    zoom = 1 if is_tape else rng.choice([1, rng.uniform(1, 1.6), 2.3 ** -rng.random()], p=[0.62, 0.16, 0.22])
    signal.resize(2 * round(zoom * height / 2), 2 * round(zoom * width / 2), draw_scaler(rng))
    steps = [step for step, chance in ((add_noise, 0.45 * noisy), (sharpen, 0.3)) if rng.random() < chance]
    for step in steps[:: rng.choice([1, -1])]:
        step(signal, rng)
    if is_tape:
        record_on_tape(signal, rng, noisy)
    if rng.random() < 0.05:
        drop_field(signal, rng)
    if has_generations := rng.random() < (0.4 if zoom == 1 else 0.7):
        signal.encode(*draw_generation(rng, rng.triangular(0, 0.6, 1), is_old=True), *2 * rng.integers(8, size=2))
    return has_generations


def draw_grain(shape: tuple[int, ...], rng: Generator) -> Floats:
    size = rng.choice([0, rng.uniform(0.4, 1.1)])
    return noise(shape, size, size, rng) * np.float32(2.5 * 5 ** rng.random() / (1 + size))


def lens(rng: Generator) -> tuple[Filter, Filter]:
    """Return the blur of luma and chroma at the size of the ground truth: Gaussian, or a disc as out of focus."""
    across = 0.5 * 6.5 ** rng.random() ** 1.2
    down = across * (1 if rng.random() < 0.6 else rng.uniform(0.5, 1.2))
    if rng.random() < 0.8:
        return gaussian(across, down), gaussian(across / 2, down / 2)
    y, x = np.mgrid[-8:9, -8:9].astype(np.float32)
    kernel = np.clip(1.7 * across + 0.5 - np.hypot(x, y * across / down), 0, 1)
    return lambda plane: cv2.filter2D(plane, -1, kernel / kernel.sum()), gaussian(across / 2, down / 2)


def add_noise(signal: Signal, rng: Generator, most: float = 20) -> None:
    """Add sensor noise or film grain: of some size, perhaps coloured, stronger in shadows or in highlights."""
    sigma, size = 2 * (most / 2) ** rng.random(), rng.choice([0, rng.uniform(0.4, 1.1)])
    sigma /= 1 + size
    persistence = rng.choice([0, rng.uniform(0.2, 0.8)], p=[0.8, 0.2])  # a camera's own temporal filter leaves this
    luma = sigma * noise(signal.luma.shape, size, size, rng, persistence)
    if rng.random() < 0.4:
        luma *= np.exp(rng.uniform(-0.8, 0.5) * (signal.luma - signal.luma.mean()) / 100, dtype=np.float32)
    size = rng.choice([0, rng.uniform(0.5, 2)])
    colour = sigma * rng.choice([0, rng.uniform(0.2, 1.2), 1], p=[0.2, 0.55, 0.25]) / (1 + size / 2)
    signal.add(luma, colour * noise(signal.chroma.shape, size, size, rng, persistence))
    if rng.random() < 0.08:
        add_carrier(signal, rng)


def add_carrier(signal: Signal, rng: Generator) -> None:
    """Add what composite video leaves of its colour carrier: fine diagonal stripes that crawl, and coloured bands."""
    time, y, x = np.indices(signal.luma.shape, np.float32)
    phase = rng.uniform(0.2, 0.5) * x + rng.choice([0, 0.25, 0.5, rng.random()]) * y + rng.random() * time
    envelope = 1 + rng.uniform(0, 0.7) * noise(signal.luma.shape, 4, 2, rng)
    bands = rng.uniform(0, 3) * noise(signal.chroma.shape, rng.uniform(1, 6), 0, rng)
    signal.add((rng.uniform(1, 6) * envelope * np.sin(2 * np.pi * phase)).astype(np.float32), bands)


def sharpen(signal: Signal, rng: Generator, vertical: bool = True) -> None:
    """Apply an unsharp mask, as cameras and editors do."""
    across, amount = 0.7 * 3.2 ** rng.random(), 0.3 * 6 ** rng.random()
    blurred = gaussian(across, across * rng.choice([1, rng.uniform(0, 1)]) if vertical else 0)

    def add_detail(plane: Floats) -> Floats:
        detail = plane - blurred(plane)
        return plane + np.float32(amount) * detail

    signal.filter(add_detail)


def record_on_tape(signal: Signal, rng: Generator, noisy: bool) -> None:
    """Narrow the horizontal bandwidth, smear and delay chroma, and add streaks of noise."""
    height, width = signal.luma.shape[1:]
    if rng.random() < 0.5:
        signal.filter(gaussian(rng.uniform(0.6, 1.8), rng.uniform(0, 0.7)))
    else:
        signal.filter(resizer(height, round(width * rng.uniform(0.33, 0.75)), "lanczos"))
        signal.filter(resizer(height, width, draw_scaler(rng, aliasing=False)))
    smear = gaussian(rng.uniform(0.6, 3), rng.uniform(0, 1))
    delay = np.array(
        [[1, 0, rng.uniform(0, 2) * (rng.random() < 0.7)], [0, 1, rng.uniform(0, 1) * (rng.random() < 0.4)]]
    )
    size, border = (width // 2, height // 2), cv2.BORDER_REPLICATE
    signal.chroma = each(signal.chroma, lambda plane: cv2.warpAffine(smear(plane), delay, size, borderMode=border))
    if rng.random() < 0.7:
        sharpen(signal, rng, vertical=rng.random() < 0.6)
    if noisy:
        luma = 1.5 * 6 ** rng.random() * noise(signal.luma.shape, rng.choice([0, rng.uniform(0.5, 2.5)]), 0, rng)
        luma += rng.choice([0, rng.uniform(0.5, 2)]) * noise(signal.luma.shape, 12, 0, rng)
        signal.add(luma, 8 ** rng.random() * noise(signal.chroma.shape, rng.choice([0, rng.uniform(1, 5)]), 0, rng))


def drop_field(signal: Signal, rng: Generator) -> None:
    """Keep half the lines, as cheap deinterlacers and surveillance recorders do."""
    height, width = signal.luma.shape[1:]
    halve, double = resizer(height // 2, width, "aliased"), resizer(height, width, draw_scaler(rng))
    signal.filter(lambda plane: double(halve(plane)))


def noise(shape: tuple[int, ...], across: float, down: float, rng: Generator, persistence: float = 0.0) -> Floats:
    """Return noise of deviation 1, blurred by so many pixels. persistence: its correlation from frame to frame."""
    field = rng.standard_normal(shape, np.float32)
    for time in range(1, len(field) if persistence else 0):
        field[time] = persistence * field[time - 1] + (1 - persistence**2) ** 0.5 * field[time]
    field = each(field, gaussian(across, down))
    return field / field.std()


def gaussian(across: float, down: float) -> Filter:
    kernels = [cv2.getGaussianKernel(2 * int(3 * sigma + 0.5) + 1, sigma) for sigma in (across, down)]
    return lambda plane: cv2.sepFilter2D(plane, -1, *kernels)


def draw_scaler(rng: Generator, aliasing: bool = True) -> str:
    kind = str(rng.choice(["bicubic", "lanczos", "bilinear", "area", "aliased"], p=[0.5, 0.2, 0.14, 0.1, 0.06]))
    return kind if aliasing or kind != "aliased" else "bilinear"


def resizer(height: int, width: int, kind: str) -> Filter:
    return lambda plane: scaler(len(plane), height, kind) @ plane @ scaler(plane.shape[1], width, kind).T


@cache
def scaler(old: int, new: int, kind: str) -> Floats:
    """Return the matrix that resizes a column. FFmpeg's scaler would round, and OpenCV's does not filter."""
    stretch = 1 if kind == "aliased" else max(1, old / new)
    x = np.abs(np.arange(old) + 0.5 - (np.arange(new)[:, None] + 0.5) * old / new) / stretch
    inner, outer = (1.4 * x - 2.4) * x**2 + 1, -0.6 * (x - 1) * (x - 2) ** 2 * (x < 2)
    bicubic = np.where(x < 1, inner, outer)
    lanczos = np.sinc(x) * np.sinc(x / 3) * (x < 3)
    area = np.clip((0.5 - x) * stretch + 0.5, 0, 1)
    linear = np.maximum(1 - x, 0)
    weights = {"bicubic": bicubic, "lanczos": lanczos, "area": area}.get(kind, linear)
    return np.asarray(weights / weights.sum(1, keepdims=True), np.float32)


def each(planes: NDArray[np.generic], function: Filter) -> Floats:
    results = np.stack([function(plane) for plane in planes.astype(np.float32).reshape(-1, *planes.shape[-2:])])
    return results.reshape(*planes.shape[:-2], *results.shape[1:])


def packed(luma: Floats, chroma: Floats) -> Yuv420:
    planes = np.concatenate([luma, chroma.reshape(len(luma), -1, luma.shape[2])], 1)
    return np.rint(planes).clip(0, 255).astype(np.uint8)


@cache
def disc(height: int, width: int) -> Floats:
    y, x = np.mgrid[:height, :width]
    return np.clip(height / 3 - np.hypot(x - width / 2, y - height / 2), 0, 1).astype(np.float32)


def edge_response(pattern: Floats) -> tuple[float, float]:
    """Return the width of the disc's edge as a Gaussian's sigma, and its overshoot as a share of its height."""
    slopes, bends = ([np.diff(pattern, order, axis) for axis in (0, 1)] for order in (1, 2))
    slope, bend = (sum(float(np.square(part).sum()) for part in parts) for parts in (slopes, bends))
    variation = sum(float(np.abs(part).sum()) for part in slopes) / (8 * len(pattern) / 3)
    return (0.375 * slope / bend) ** 0.5, (variation - 1) / 4
