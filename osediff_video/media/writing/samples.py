"""Make the samples that are encoded, with what a model cannot be trusted to keep: grey, and values outside RGB."""

from dataclasses import replace

import cv2
import numpy as np

from image_core.images import with_depth
from image_core.kernel.expression import sum_weighted
from image_core.kernel.resampling import stretch
from osediff_video.images.grey import keep_grey
from osediff_video.media.writing.dither import dithered
from osediff_video.types import ColorTags, Frame, ImageArray, Planes

ROUNDING = 2 / 255
"""Colours inside the RGB cube leave it by up to this when they are rounded to 8-bit YUV."""


def rgb_of(frame: Frame) -> ImageArray:
    """Return the RGB image of an upscaled frame."""
    if frame.original is frame.pixels:
        return frame.image
    return keep_grey(with_depth(frame.source.image, frame.image.dtype), frame.image)


def planes_of(
    frame: Frame, bit_depth: int, color: ColorTags, subsampling: tuple[int, int], siting: tuple[float, float]
) -> Planes:
    """Return the planes of an upscaled frame in this description; those that it has do not go through RGB."""
    if bit_depth == 8 and (frame.planes.y if frame.planes else frame.image).dtype == np.uint16:
        return dithered(planes_of(frame, 16, color, subsampling, siting))
    original = frame.original if isinstance(frame.original, Planes) else None
    if frame.planes is None:
        planes = Planes.from_rgb(rgb_of(frame), bit_depth, color, subsampling, siting)
        return with_excess(planes, original) if original else planes
    planes = frame.planes.converted(bit_depth, color, subsampling, siting)
    if original and is_neutral(original):
        neutral = np.full_like(planes.u, 1 << bit_depth - 1)
        return replace(planes, u=neutral, v=neutral)
    return planes


def is_neutral(planes: Planes) -> bool:
    return all((plane == 1 << planes.bit_depth - 1).all() for plane in (planes.u, planes.v))


def with_excess(planes: Planes, original: Planes) -> Planes:
    """Add back, plainly upscaled, what was clipped when `original` became RGB: super-white, sub-black, vivid colour."""
    excess = [channel - np.clip(channel, 0, 1) for channel in original.unclipped_rgb()]
    if all(cv2.norm(channel, cv2.NORM_INF) <= ROUNDING for channel in excess):
        return planes
    restored = []
    for plane, row in zip((planes.y, planes.u, planes.v), planes.color.coding(planes.bit_depth), strict=False):
        added = stretch(sum_weighted(excess, row[:3]).compute(), plane.shape)
        restored.append((added + plane).compute(planes.bit_depth))
    return replace(planes, y=restored[0], u=restored[1], v=restored[2])
