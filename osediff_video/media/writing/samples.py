"""Make the samples that are encoded, with what a model cannot be trusted to keep: grey, and values outside RGB."""

from dataclasses import replace
from typing import NamedTuple

from image_core.arrays.expression import read_plane, sum_weighted
from image_core.arrays.filters import stretch
from image_core.arrays.placement import may_have_any, stack
from image_core.arrays.steps import run_step
from osediff_video.images.grey import keep_grey
from osediff_video.media.writing.dither import dithered
from osediff_video.types import ColorTags, Frame, ImageArray, Planes

ROUNDING = 2 / 255
"""Colours inside the RGB cube leave it by up to this when they are rounded to 8-bit YUV."""


class Coding(NamedTuple):
    """Describe planes, as `Planes` does."""

    bit_depth: int
    color: ColorTags
    subsampling: tuple[int, int]
    siting: tuple[float, float]


def rgb_of(frame: Frame) -> ImageArray:
    """Return the RGB image of an upscaled frame, where that is."""
    image = Frame(pixels=frame.rounded).rgb
    if frame.original is frame.pixels:
        return image
    return keep_grey(frame.source.image, image)


def planes_of(
    frame: Frame, bit_depth: int, color: ColorTags, subsampling: tuple[int, int], siting: tuple[float, float]
) -> Planes:
    """Return the planes of an upscaled frame in this description; those that it has do not go through RGB."""
    own = frame.rounded
    if bit_depth == 8 and (own.y if isinstance(own, Planes) else own).itemsize == 2:
        return run_step(frame.device, dithered, planes_of(frame, 16, color, subsampling, siting))
    original = frame.original if isinstance(frame.original, Planes) else None
    coding = Coding(bit_depth, color, subsampling, siting)
    if not isinstance(own, Planes):
        return run_step(frame.device, convert_rgb, rgb_of(frame), original, coding)
    is_grey = bool(original and is_neutral(original))
    if coding == (own.bit_depth, own.color, *own.grid) and not is_grey:
        return own
    return run_step(frame.device, convert_planes, own, is_grey, coding)


def convert_rgb(image: ImageArray, original: Planes | None, coding: Coding) -> Planes:
    planes = Planes.from_rgb(image, *coding)
    return with_excess(planes, original) if original else planes


def convert_planes(own: Planes, is_grey: bool, coding: Coding) -> Planes:
    planes = own.converted(*coding)
    if not is_grey:
        return planes
    neutral = (read_plane(planes.u) * 0 + (1 << coding.bit_depth - 1)).compute(coding.bit_depth)
    return replace(planes, u=neutral, v=neutral)


def is_neutral(planes: Planes) -> bool:
    return all((plane == 1 << planes.bit_depth - 1).all() for plane in (planes.u, planes.v))


def with_excess(planes: Planes, original: Planes) -> Planes:
    """Add back, plainly upscaled, what was clipped when `original` became RGB: super-white, sub-black, vivid colour."""
    rgb = stack(original.unclipped_rgb())
    excess = rgb - rgb.clip(0, 1)
    is_clipped = abs(excess).max() > ROUNDING
    if not may_have_any(is_clipped):
        return planes
    excess *= is_clipped
    restored = []
    for plane, row in zip((planes.y, planes.u, planes.v), planes.color.coding(planes.bit_depth), strict=False):
        added = stretch(sum_weighted(excess, row[:3]).compute(), plane.shape)
        restored.append((added + plane).compute(planes.bit_depth))
    return replace(planes, y=restored[0], u=restored[1], v=restored[2])
