"""Add fine luma grain, which hides the waxy look of restored skin and foliage."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import lru_cache
from statistics import NormalDist

import cv2
import numpy as np

from image_core.arrays.expression import read_plane, sum_weighted
from image_core.arrays.filters import make_centred_filter, stretch
from image_core.arrays.placement import Device, move
from image_core.arrays.steps import run_step
from image_core.upscalers.added_detail import ramp
from osediff_video.options.video import VideoOptions
from osediff_video.planes.yuv import Floats, Reduced, add_to_samples, read_yuv, start_reading_yuv
from osediff_video.prefetch import parallel_map
from osediff_video.stage import Stage
from osediff_video.stages.live_action import LiveActionMeter
from osediff_video.types import Frame
from osediff_video.types.frame import Samples

SIZE_PX, SIZE_PER_SCALE = 0.3, 0.1
"""The blur of the grain, in output pixels: 0.5 at x2 and 0.7 at x4."""

HARD_EDGE, RINGING_PX, HARD_SHARES, LEAST_AREA = 24, 17, (0.45, 0.7), 0.005
"""A flat area is graphics if such a share of its rim has so many 8-bit code values of contrast within so many pixels,
and if it covers this share of the frame."""

WINDOW_PX = 7
PLATE_MARGIN_PX = 512

NORMAL = np.array([NormalDist().inv_cdf((byte + 0.5) / 256) for byte in range(256)], np.float32)
"""Turns random bytes into Gaussian noise, faster than NumPy draws it."""

AUTO_AMOUNTS, AUTO_FACTORS = (1.2, 1.6), (2, 4)

SHADING = 0.15, 0.5, 6.0, 12.0
"""The result's local contrast, in 8-bit code values: auto rises between the first two, and falls between the others.
Below them lie a clear sky and painted fills, above them texture that needs no grain."""


class Grain(Stage):
    """Add grain that is strongest in the midtones. Its pattern depends on the frame's number and timestamp alone.

    threads: with more than 1, they weigh it on the host while a GPU computes as many further frames.
    """

    uses_device = False
    is_asynchronous = True

    def __init__(self, options: VideoOptions, threads: int = 1) -> None:
        self.amount = None if options.grain == "auto" else options.grain
        self.context = LiveActionMeter.context if self.amount is None else 0
        self.threads = threads

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        live_action = LiveActionMeter()
        for frame, luma, weight in parallel_map(map(self.start_reducing, frames), weigh_grain, self.threads):
            factor = frame.size[0] / len(luma)
            if (amount := self.amount) is None:
                amount = float(np.interp(factor, AUTO_FACTORS, AUTO_AMOUNTS)) * live_action.measure(luma)
            if amount:
                draw = np.random.default_rng([frame.index, frame.pts % 2**63])
                crops = draw_crops(draw, *frame.size, SIZE_PX + SIZE_PER_SCALE * factor, frame.device)
                frame = replace(frame, pixels=run_step(frame.device, add_grain, frame.rounded, crops, amount * weight))
            yield frame

    def start_reducing(self, frame: Frame) -> tuple[Frame, Reduced | None]:
        """Begin to read the result at the source's size, if the amount is automatic."""
        return frame, start_reading_yuv(frame, frame.source.size) if self.amount is None else None


def weigh_grain(pair: tuple[Frame, Reduced | None]) -> tuple[Frame, Floats, Floats]:
    """Return a frame with the luma of its source, and the weight of the grain at that size."""
    frame, wait = pair
    source = frame.source
    luma = read_yuv(source, source.size)[0].clip(0, 255)
    weight = (1 - find_graphics(luma)) * np.sqrt(luma * (255 - luma)) / 127.5
    if wait:
        weight *= smoothness(wait()[0])
    return frame, luma, weight


def add_grain(samples: Samples, crops: Sequence[Floats], weight: Floats) -> Samples:
    grain = sum_weighted(crops, 2 * [0.5**0.5])
    return add_to_samples(samples, [grain * stretch(weight, grain.shape)])


def smoothness(luma: Floats) -> Floats:
    """Return 1 where a result is shaded but has little texture, as waxy skin has."""
    contrast = cv2.blur(cv2.absdiff(luma, cv2.blur(luma, (WINDOW_PX,) * 2)), (WINDOW_PX,) * 2)
    return ramp(contrast, SHADING[:2]) - ramp(contrast, SHADING[2:])


def find_graphics(luma: Floats) -> Floats:
    """Return 1 in bars, titles and fills: flat areas that end at edges. Those that a codec has flattened end softly."""
    levels = cv2.convertScaleAbs(luma)
    near, far = (cv2.morphologyEx(levels, cv2.MORPH_GRADIENT, np.ones((side, side))) for side in (5, RINGING_PX))
    is_flat = cv2.morphologyEx((near == 0).view(np.uint8), cv2.MORPH_CLOSE, np.ones((3, 3)))
    count, labels = cv2.connectedComponents(is_flat)
    rim = np.flatnonzero(is_flat > cv2.erode(is_flat, np.ones((3, 3))))
    hard, whole = (np.bincount(labels.take(rim), weights, count) for weights in (far.take(rim) > HARD_EDGE, None))
    shares = np.interp((hard + 1e-3) / (whole + 1e-3), HARD_SHARES, (0, 1))
    shares *= np.bincount(labels[is_flat.view(bool)], minlength=count) >= LEAST_AREA * luma.size
    if not shares.any():
        return np.zeros_like(luma)
    return cv2.dilate(shares.astype(np.float32).take(labels), np.ones((WINDOW_PX + 2,) * 2, np.uint8))


def draw_crops(draw: np.random.Generator, height: int, width: int, size_px: float, device: Device) -> list[Floats]:
    """Return two crops of a plate of blurred noise with a deviation of 1. One alone would seem to move."""
    plate = make_plate(height + PLATE_MARGIN_PX, width + PLATE_MARGIN_PX, size_px, device)
    half = PLATE_MARGIN_PX // 2
    corners = draw.integers(half - 8, size=(2, 2)) + np.array([[0], [half]])  # never the same, nor within the blur
    return [plate[top : top + height, left : left + width] for top, left in corners.tolist()]


@lru_cache(2)
def make_plate(height: int, width: int, size_px: float, device: Device) -> Floats:
    """Return the noise that all frames take their grain from, so that none has to be sent to a GPU."""
    taps = cv2.getGaussianKernel(7, size_px, cv2.CV_32F)
    taps /= np.linalg.norm(taps)
    uniform = np.random.default_rng(0).bit_generator.random_raw(height * width // 8 + 1).view(np.uint8)
    noise = move(cv2.LUT(uniform[: height * width].reshape(height, width), NORMAL), device)
    return read_plane(noise, *(make_centred_filter(taps.ravel(), side) for side in noise.shape)).compute()
