"""Add fine luma grain, which hides the waxy look of restored skin and foliage."""

from collections.abc import Iterator
from functools import lru_cache
from statistics import NormalDist

import cv2
import numpy as np

from image_core.arrays.expression import Expression, read_plane, sum_weighted
from image_core.arrays.filters import make_centred_filter, stretch
from image_core.arrays.placement import Device, move
from image_core.upscalers.added_detail import ramp
from osediff_video.options.video import VideoOptions
from osediff_video.planes.yuv import Floats, add_changes, read_yuv
from osediff_video.stage import Stage
from osediff_video.stages.live_action import LiveActionMeter
from osediff_video.types import Frame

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
    """Add grain that is strongest in the midtones. Its pattern depends on the frame's number and timestamp alone."""

    uses_device = False

    def __init__(self, options: VideoOptions) -> None:
        self.amount = None if options.grain == "auto" else options.grain
        self.context = LiveActionMeter.context if self.amount is None else 0

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        live_action = LiveActionMeter()
        for frame in frames:
            (height, width), source = frame.size, frame.source
            luma, factor = read_yuv(source, source.size)[0].clip(0, 255), height / source.size[0]
            weight = (1 - find_graphics(luma)) * np.sqrt(luma * (255 - luma)) / 127.5
            if (amount := self.amount) is None:
                amount = float(np.interp(factor, AUTO_FACTORS, AUTO_AMOUNTS)) * live_action.measure(luma)
                weight *= smoothness(read_yuv(frame, source.size)[0])
            if amount:
                draw = np.random.default_rng([frame.index, frame.pts % 2**63])
                grain = pattern(draw, height, width, SIZE_PX + SIZE_PER_SCALE * factor, frame.device)
                frame = add_changes(frame, [grain * stretch(amount * weight, frame.size)])
            yield frame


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


def pattern(draw: np.random.Generator, height: int, width: int, size_px: float, device: Device = None) -> Expression:
    """Return blurred noise with a deviation of 1: the sum of two crops of a plate. One alone would seem to move."""
    plate = make_plate(height + PLATE_MARGIN_PX, width + PLATE_MARGIN_PX, size_px, device)
    half = PLATE_MARGIN_PX // 2
    corners = draw.integers(half - 8, size=(2, 2)) + np.array([[0], [half]])  # never the same, nor within the blur
    crops = (plate[top : top + height, left : left + width] for top, left in corners.tolist())
    return sum_weighted(crops, 2 * [0.5**0.5])


@lru_cache(2)
def make_plate(height: int, width: int, size_px: float, device: Device) -> Floats:
    """Return the noise that all frames take their grain from, so that none has to be sent to a GPU."""
    taps = cv2.getGaussianKernel(7, size_px, cv2.CV_32F)
    taps /= np.linalg.norm(taps)
    uniform = np.random.default_rng(0).bit_generator.random_raw(height * width // 8 + 1).view(np.uint8)
    noise = move(cv2.LUT(uniform[: height * width].reshape(height, width), NORMAL), device)
    return read_plane(noise, *(make_centred_filter(taps.ravel(), side) for side in noise.shape)).compute()
