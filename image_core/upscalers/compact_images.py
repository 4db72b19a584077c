"""Upscale single RGB images with the compact network, on any engine."""

from collections.abc import Callable
from typing import cast

import numpy as np

from image_core.arrays.color import fix_plane_colors
from image_core.arrays.expression import mix
from image_core.arrays.filters import stretch
from image_core.images import ImageArray, peak, resize_bicubic
from image_core.networks.compact.doubler import Doubled, Floats, FrameInput
from image_core.networks.compact.shape import BLACK, TO_YUV
from image_core.networks.local_strength.degradation import map_strength
from image_core.upscalers.interface import Request, Size, Upscaler

STRIP_PX = 1 << 20
"""Source pixels that are doubled at once."""

CUBIC = np.array([-9, 67, 225, -27], np.float32) / 256
"""torch's bicubic filter, a quarter of a pixel before a sample."""

Double = Callable[[FrameInput], Doubled]


def upscale_image(model: Upscaler, double: Double, reach: int, request: Request, size: Size) -> ImageArray:
    """Double an image, resize it, and apply the strength and the colour fix. reach: of the network, in cells."""
    image, options, unit = request.image, model.options, np.float32(peak(request.image) / 255)
    plain = resize_bicubic(image, *size) if options.base_strength < 1 or model.adjusts_output else None
    share = map_strength(image, options)
    shares = stretch(share, size) if isinstance(share, np.ndarray) else share
    changes = list(zip(*request.color_stats, strict=True)) if request.color_stats else 3 * [(0.0, 1.0)]
    result = cast(ImageArray, np.empty((*size, 3), image.dtype))
    for channel, doubled in enumerate(double_in_strips(model, double, reach, image)):
        plane = resize_bicubic(doubled, *size).clip(0, 255)
        if plain is not None:
            reference = plain[..., channel] / unit
            plane = mix(reference, plane, shares).compute()
            plane = fix_plane_colors(plane, reference, model.color_fix, options.keep_tones, changes[channel])
        result[..., channel] = np.rint(plane.clip(0, 255) * unit)
    return result


def double_in_strips(model: Upscaler, double: Double, reach: int, image: ImageArray) -> Floats:
    """Return (3, 2 H, 2 W) in 8-bit code values. The margins are so wide that there is no seam."""
    (height, width), margin = image.shape[:2], 2 * reach + 8
    rows, result = max(8 * margin, STRIP_PX // width // 4 * 4), np.empty((3, 2 * height, 2 * width), np.float32)
    for top in range(0, height, rows):
        above = min(top, margin)
        strip = to_code_values(image[top - above : top + rows + margin]).transpose(2, 0, 1)
        doubled = double_strip(double, strip, model.restores, model.source_chroma)
        result[:, 2 * top : 2 * (top + rows)] = doubled[:, 2 * above : 2 * (above + rows)]
        model.progress(min(1.0, (top + rows) / height))
    return result


def double_strip(double: Double, rgb: Floats, restores: bool, source_chroma: float = 0.0) -> Floats:
    """Double (3, H, W). Chroma is bicubic unless the network restores it: it reads 4:2:0, which has less of it."""
    height, width = rgb.shape[1:]
    padded, black = np.pad(rgb, ((0, 0), (0, -height % 4), (0, -width % 4)), "edge"), np.array(BLACK, np.float32)
    planes = mix_channels(np.array(TO_YUV) / 255, padded) + black[:, None, None]
    cells = sum(planes[1:, row::2, column::2] for row in (0, 1) for column in (0, 1))
    subsampled = np.ascontiguousarray(cells) / 4
    luma, chroma = double(FrameInput(np.ascontiguousarray(planes[0]), subsampled))
    if source_chroma:
        chroma = add_source_chroma(chroma, planes[1:], subsampled, source_chroma)
    if restores:
        yuv = np.concatenate([luma[None], double_bicubic(chroma)]) - black[:, None, None]
        result = mix_channels(255 * np.linalg.inv(TO_YUV), yuv)
    else:
        result = double_bicubic(padded) + (luma - double_bicubic(planes[0])) * (255 / sum(TO_YUV[0]))
    return result[:, : 2 * height, : 2 * width].clip(0, 255)


def add_source_chroma(restored: Floats, source: Floats, subsampled: Floats, share: float) -> Floats:
    """Add a share of what the network has not read: the difference of the source's chroma from its 4:2:0."""
    return restored + np.float32(share) * (source - double_bicubic(subsampled))


def to_code_values(image: ImageArray) -> Floats:
    return np.asarray(image / np.float32(peak(image) / 255), np.float32)


def mix_channels(matrix: np.ndarray, planes: Floats) -> Floats:
    return np.stack([a * planes[0] + b * planes[1] + c * planes[2] for a, b, c in matrix.astype(np.float32)])


def double_bicubic(planes: Floats) -> Floats:
    """Double the last two axes."""
    for _ in range(2):
        rows = planes.shape[-2]
        padded = planes.take(np.arange(-2, rows + 2), -2, mode="clip")
        planes = np.empty((*planes.shape[:-2], 2 * rows, planes.shape[-1]), np.float32)
        for phase, weights in enumerate((CUBIC, CUBIC[::-1])):
            taps = (padded[..., first : first + rows, :] for first in range(phase, phase + 4))
            planes[..., phase::2, :] = sum(weight * tap for weight, tap in zip(weights, taps, strict=True))
        planes = planes.swapaxes(-1, -2)
    return planes
