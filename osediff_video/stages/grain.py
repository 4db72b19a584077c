"""Add fine luma grain, which hides the waxy look of restored skin and foliage."""

from collections import deque
from collections.abc import Iterator
from statistics import NormalDist

import cv2
import numpy as np

from image_core.images import scaled_size
from image_core.kernel.expression import Expression, read_plane
from image_core.kernel.resampling import make_centred_filter, stretch
from image_core.upscalers.added_detail import ramp
from osediff_video.options.video import VideoOptions
from osediff_video.planes.yuv import Floats, add_changes, read_yuv, resize_plane
from osediff_video.stage import Stage
from osediff_video.types import Frame

SIZE_PX, SIZE_PER_SCALE = 0.3, 0.1
"""The blur of the grain, in output pixels: 0.5 at x2 and 0.7 at x4."""

HARD_EDGE, RINGING_PX, HARD_SHARES, LEAST_AREA = 24, 17, (0.45, 0.7), 0.005
"""A flat area is graphics if such a share of its rim has so many 8-bit code values of contrast within so many pixels,
and if it covers this share of the frame."""

WINDOW_PX = 7

NORMAL = np.array([NormalDist().inv_cdf((byte + 0.5) / 256) for byte in range(256)], np.float32)
"""Turns random bytes into Gaussian noise, faster than NumPy draws it."""

AUTO_AMOUNTS, AUTO_FACTORS = (1.2, 1.6), (2, 4)

SHADING = 0.15, 0.5, 6.0, 12.0
"""The result's local contrast, in 8-bit code values: auto rises between the first two, and falls between the others.
Below them lie a clear sky and painted fills, above them texture that needs no grain."""

LIVE_ACTION, DRAWING = 0.32, 0.4
"""The `flatness` up to which a picture gets all of auto, and from which it gets none."""

JUDGED_PIXELS, JUDGED_FRAMES, EDGE, EVEN, BLACK = 80_000, 4, 40, 3, 6


class Grain(Stage):
    """Add grain that is strongest in the midtones. Its pattern depends on the frame's number and timestamp alone."""

    uses_device = False

    def __init__(self, options: VideoOptions) -> None:
        self.amount = None if options.grain == "auto" else options.grain
        self.context = JUDGED_FRAMES - 1 if self.amount is None else 0

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        recent = deque[float](maxlen=JUDGED_FRAMES)
        for frame in frames:
            (height, width), source = frame.size, frame.source
            luma, factor = read_yuv(source, source.size)[0].clip(0, 255), height / source.size[0]
            weight = (1 - find_graphics(luma)) * np.sqrt(luma * (255 - luma)) / 127.5
            if (amount := self.amount) is None:
                recent.append(flatness(luma))
                most = np.interp(factor, AUTO_FACTORS, AUTO_AMOUNTS)
                amount = float(np.interp(np.mean(recent), (LIVE_ACTION, DRAWING), (most, 0)))
                weight *= smoothness(read_yuv(frame, source.size)[0])
            if amount:
                draw = np.random.default_rng([frame.index, frame.pts % 2**63])
                grain = pattern(draw, height, width, SIZE_PX + SIZE_PER_SCALE * factor)
                frame = add_changes(frame, [grain * stretch(amount * weight, frame.size)])
            yield frame


def flatness(luma: Floats) -> float:
    """Return the share of even pixels beside strong edges: drawings are flat up to their outlines, objects shaded."""
    size = scaled_size(luma.shape[0], luma.shape[1], min(1, (JUDGED_PIXELS / luma.size) ** 0.5))
    small, square = cv2.convertScaleAbs(resize_plane(luma, size)), np.ones((3, 3))
    small = small[len(small) // 6 : len(small) * 7 // 10 + 1]  # subtitles would count as drawing
    edges = cv2.morphologyEx(small, cv2.MORPH_GRADIENT, square) > EDGE
    beside = (cv2.dilate(edges.view(np.uint8), square, iterations=3) > 0) & ~edges & (small > BLACK)  # not in bars
    is_even = cv2.morphologyEx(cv2.medianBlur(small, 5), cv2.MORPH_GRADIENT, square) <= EVEN
    return float((is_even & beside).sum() / (beside.sum() + 0.01 * small.size))  # a lone logo does not decide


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
    shares *= np.bincount(labels.ravel(), minlength=count) >= LEAST_AREA * luma.size
    shares[0] = 0
    return cv2.dilate(shares.astype(np.float32).take(labels), np.ones((WINDOW_PX + 2,) * 2, np.uint8))


def pattern(draw: np.random.Generator, height: int, width: int, size_px: float) -> Expression:
    """Return blurred noise with a deviation of 1."""
    taps = cv2.getGaussianKernel(7, size_px, cv2.CV_32F)
    taps /= np.linalg.norm(taps)
    uniform = draw.bit_generator.random_raw(height * width // 8 + 1).view(np.uint8)[: height * width]
    noise = cv2.LUT(uniform.reshape(height, width), NORMAL)
    return read_plane(noise, *(make_centred_filter(taps.ravel(), side) for side in noise.shape))
