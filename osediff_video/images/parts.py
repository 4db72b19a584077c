"""Make a very large image in parts: memory then holds the image, its result, and the model's work for one part."""

import copy
from collections.abc import Iterator
from functools import partial
from math import gcd
from typing import Any

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.color import TONE_BLOCK_PX
from image_core.arrays.expression import mix
from image_core.arrays.filters import stretch
from image_core.arrays.placement import Device, get_rows, make_zeros, move
from image_core.upscalers.interface import Size, Upscaler
from osediff_video.types import ImageArray

LARGE_PX = 1 << 26
"""Pixels of a result above which it is made in parts of a quarter of that."""


def upscale_in_parts(upscaler: Upscaler, image: ImageArray, size: Size, device: Device = None) -> ImageArray:
    """Return what the model makes of an image, which may be on its GPU. Raises what the model raises.

    size: height and width of the result. device: the GPU on which parts are joined; None is the host.
    """
    if size[0] * size[1] <= LARGE_PX or upscaler.prompter is not None or upscaler.color_fix == "adain":
        return upscaler.upscale_arrays([image], size)[0]
    parts = list(split_rows(image.shape[0], size, upscaler.options.tile_overlap_px))
    result = make_zeros((*size, 3), image.dtype.name, device)
    made, own = 0, copy.copy(upscaler)  # other threads may use the given one, whose progress stays theirs

    def report(before: int, share: float) -> None:
        upscaler.progress((before + share) / len(parts))

    for number, (source, target) in enumerate(parts):
        own.progress = partial(report, number)
        part = move(own.upscale_arrays([image[source]], (target.stop - target.start, size[1]))[0], device)
        shared = max(0, made - target.start)
        if shared:
            result[target.start : made] = blend_parts(result[target.start : made], part[:shared])
        result[target.start + shared : target.stop] = part[shared:]
        made = target.stop
    return result


def split_rows(rows: int, size: Size, overlap: int) -> Iterator[tuple[slice, slice]]:
    """Yield rows of an image and those of its result that show the same.

    Parts begin where both have a whole pixel, and a block whose tones may be kept begins, as do the model's latents.
    overlap: rows of the result, at least, that a part shares with the next.
    """
    common = gcd(rows, size[0])
    together = TONE_BLOCK_PX // gcd(TONE_BLOCK_PX, size[0] // common)
    source_px, target_px = together * rows // common, together * size[0] // common
    shared = -(-overlap // target_px)
    most = max(LARGE_PX // 4 // size[1] // target_px, 4 * shared) - shared
    reach = max(1, -(-size[0] // target_px) - shared)
    step = -(-reach // -(-reach // most))
    for first in range(0, reach, step):
        last = first + step + shared
        source = slice(first * source_px, min(last * source_px, rows))
        yield source, slice(first * target_px, min(last * target_px, size[0]))


def blend_parts(above: NDArray[Any], below: NDArray[Any]) -> NDArray[Any]:
    """Pass from one part to the next, in a line over the middle half of the rows that both have: edges know least."""
    weight = np.linspace(-0.5, 1.5, len(above), dtype=np.float32).clip(0, 1)[:, None]
    rows = get_rows(above)
    return mix(rows, get_rows(below), stretch(weight, rows.shape)).compute(8 * above.itemsize).reshape(above.shape)
