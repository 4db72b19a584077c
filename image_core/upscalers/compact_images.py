"""Upscale single RGB images with the compact network, on any engine."""

from collections.abc import Callable, Sequence
from functools import lru_cache, partial
from typing import Any

import numpy as np

from image_core.arrays.color import fix_plane_colors
from image_core.arrays.expression import Expression, Filter, mix, read_plane, sum_weighted
from image_core.arrays.filters import evaluate_cubic, make_shifting_filter, read_area_mean, read_bicubic, stretch
from image_core.arrays.placement import Device, make_zeros, move, split_channels, stack
from image_core.images import ImageArray, peak
from image_core.networks.compact.doubler import Doubled, Floats, FrameInput
from image_core.networks.compact.shape import BLACK, TO_YUV
from image_core.networks.local_strength.degradation import map_strength
from image_core.upscalers.arrays import resize_eight_bit
from image_core.upscalers.interface import Request, Size, Upscaler

STRIP_PX = 1 << 20
"""Source pixels that are doubled at once."""

TO_RGB = 255 * np.linalg.inv(TO_YUV)

Double = Callable[[FrameInput], Doubled]


def upscale_image(
    model: Upscaler, double: Double, reach: int, request: Request, size: Size, device: Device = None
) -> ImageArray:
    """Double an image, resize it, and apply the strength and the colour fix.

    reach: of the network, in cells. device: the GPU on which the result is made; None is the host.
    """
    image, options, unit = request.image, model.options, peak(request.image) / 255
    is_adjusted = options.base_strength < 1 or model.adjusts_output
    plain = resize_plainly(move(image, device), size) if is_adjusted else None
    share = map_strength(image, options)
    shares = stretch(share, size) if isinstance(share, np.ndarray) else share
    changes = list(zip(*request.color_stats, strict=True)) if request.color_stats else 3 * [(0.0, 1.0)]
    channels = []
    for channel, doubled in enumerate(double_in_strips(model, double, reach, image, device)):
        plane = read_bicubic(doubled, size).clip(0, 255)
        if plain is not None:
            reference = (read_plane(plain[..., channel]) / unit).compute()
            mixed = mix(reference, plane, shares).compute()
            fixed = fix_plane_colors(mixed, reference, model.color_fix, options.keep_tones, changes[channel])
            plane = read_plane(fixed)
        channels.append((plane * unit).compute(8 * image.itemsize))
    return stack(channels, -1)


def resize_plainly(image: ImageArray, size: Size) -> ImageArray:
    if peak(image) == 255:
        return resize_eight_bit(image, size)
    return read_bicubic(image, size).compute(16).reshape(*size, 3)


def double_in_strips(model: Upscaler, double: Double, reach: int, image: ImageArray, device: Device) -> Floats:
    """Return (3, 2 H, 2 W) in 8-bit code values. The margins are so wide that there is no seam."""
    (height, width), margin = image.shape[:2], 2 * reach + 8
    rows = max(8 * margin, STRIP_PX // width // 4 * 4)
    result = make_zeros((3, 2 * height, 2 * width), "float32", device)
    for top in range(0, height, rows):
        above = min(top, margin)
        strip = image[top - above : top + rows + margin]
        padded = move(np.pad(strip, ((0, -len(strip) % 4), (0, -width % 4), (0, 0)), "edge"), device)
        kept = slice(2 * above, 2 * min(above + rows, len(strip)))
        for channel, plane in enumerate(double_strip(double, padded, model.restores, model.source_chroma)):
            result[channel, 2 * top : 2 * (top + rows)] = plane.clip(0, 255).compute()[kept, : 2 * width]
        model.progress(min(1.0, (top + rows) / height))
    return result


def double_strip(double: Double, image: ImageArray, restores: bool, source_chroma: float) -> list[Expression]:
    """Return R, G and B of an image whose sides divide by 4, doubled and in 8-bit code values.

    Chroma is bicubic unless the network restores it: it reads 4:2:0, which has less of it.
    """
    rgb = split_channels(image)
    white = peak(image)
    rows = zip(np.array(TO_YUV) / white, BLACK, strict=True)
    y, u, v = (sum_weighted(rgb, row, black).compute() for row, black in rows)
    cells = len(y) // 2, y.shape[1] // 2
    subsampled = stack([read_area_mean(plane, cells).compute() for plane in (u, v)])
    luma, chroma = double(FrameInput(y, subsampled))
    if not restores:
        gain = 255 / sum(TO_YUV[0])
        without_luma = (sum_weighted([channel, y], [255 / white, -gain]).compute() for channel in rgb)
        return [read_doubled(plane) + read_plane(luma) * gain for plane in without_luma]
    if source_chroma:
        chroma = add_source_chroma(chroma, stack([u, v]), subsampled, source_chroma)
    yuv: Sequence[Any] = [luma, *(read_doubled(plane).compute() for plane in chroma)]
    return [sum_weighted(yuv, row, -row @ BLACK) for row in TO_RGB]


def add_source_chroma(restored: Floats, source: Floats, subsampled: Floats, share: float) -> Floats:
    """Add a share of what the network has not read: the difference of the source's chroma from its 4:2:0."""
    return restored + share * (source - double_bicubic(subsampled))


def double_bicubic(planes: Floats) -> Floats:
    """Double the last two axes."""
    *others, height, width = planes.shape
    doubled = stack([read_doubled(plane).compute() for plane in planes.reshape(-1, height, width)])
    return doubled.reshape(*others, 2 * height, 2 * width)


def read_doubled(plane: Floats) -> Expression:
    return read_plane(plane, *map(make_doubling_filter, plane.shape))


@lru_cache(16)
def make_doubling_filter(samples: int) -> Filter:
    """Return torch's bicubic filter."""
    return make_shifting_filter(partial(evaluate_cubic, a=-0.75), 2, np.arange(2 * samples) / 2 - 0.25, 0.5)
