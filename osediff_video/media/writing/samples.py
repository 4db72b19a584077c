"""Make the samples that are encoded, with what a model cannot be trusted to keep: grey, and values outside RGB."""

from dataclasses import replace

import numpy as np

from image_core.arrays.expression import read_plane, sum_weighted
from image_core.arrays.filters import stretch
from image_core.arrays.placement import get_device, stack, to_host
from image_core.images import with_depth
from osediff_video.images.grey import keep_grey
from osediff_video.media.writing.dither import dithered
from osediff_video.types import ColorTags, Frame, ImageArray, Planes

ROUNDING = 2 / 255
"""Colours inside the RGB cube leave it by up to this when they are rounded to 8-bit YUV."""


def rgb_of(frame: Frame) -> ImageArray:
    """Return the RGB image of an upscaled frame, where that is."""
    image = Frame(pixels=frame.rounded).rgb
    if frame.original is frame.pixels:
        return image
    return keep_grey(with_depth(frame.source.image, np.uint8 if image.itemsize == 1 else np.uint16), image)


def planes_of(
    frame: Frame, bit_depth: int, color: ColorTags, subsampling: tuple[int, int], siting: tuple[float, float]
) -> Planes:
    """Return the planes of an upscaled frame in this description; those that it has do not go through RGB."""
    own = frame.rounded
    if bit_depth == 8 and (own.y if isinstance(own, Planes) else own).itemsize == 2:
        return dithered(planes_of(frame, 16, color, subsampling, siting))
    original = frame.original if isinstance(frame.original, Planes) else None
    if not isinstance(own, Planes):
        planes = Planes.from_rgb(rgb_of(frame), bit_depth, color, subsampling, siting)
        return with_excess(planes, original) if original else planes
    planes = own.converted(bit_depth, color, subsampling, siting)
    if original and is_neutral(original):
        neutral = (read_plane(planes.u) * 0 + (1 << bit_depth - 1)).compute(bit_depth)
        return replace(planes, u=neutral, v=neutral)
    return planes


def is_neutral(planes: Planes) -> bool:
    return all((plane == 1 << planes.bit_depth - 1).all() for plane in (planes.u, planes.v))


def with_excess(planes: Planes, original: Planes) -> Planes:
    """Add back, plainly upscaled, what was clipped when `original` became RGB: super-white, sub-black, vivid colour."""
    rgb = stack(original.moved(get_device(planes.y)).unclipped_rgb())
    excess = rgb - rgb.clip(0, 1)
    if to_host(abs(excess).max()[None]) <= ROUNDING:
        return planes
    restored = []
    for plane, row in zip((planes.y, planes.u, planes.v), planes.color.coding(planes.bit_depth), strict=False):
        added = stretch(sum_weighted(excess, row[:3]).compute(), plane.shape)
        restored.append((added + plane).compute(planes.bit_depth))
    return replace(planes, y=restored[0], u=restored[1], v=restored[2])
