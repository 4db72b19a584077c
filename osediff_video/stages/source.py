"""Hand a corrected picture to the later stages as their source, or the guard would undo the correction."""

from dataclasses import replace

from osediff_video.media.writing.levels import replace_source
from osediff_video.types import Frame, ImageArray, Planes
from osediff_video.types.frame import Samples


def replace_source_pixels(frame: Frame, pixels: Samples) -> Frame:
    return replace(replace_source(frame, pixels), pixels=pixels)


def replace_source_planes(frame: Frame, planes: Planes) -> Frame:
    """Do the same with planes; an RGB frame stays RGB."""
    return replace_source_pixels(frame, planes if frame.planes else planes.rgb)


def replace_source_image(frame: Frame, image: ImageArray) -> Frame:
    """Do the same with RGB; a frame of planes keeps their layout, in 16 bits."""
    if planes := frame.planes:
        return replace_source_pixels(frame, Planes.from_rgb(image, 16, planes.color, planes.subsampling, planes.siting))
    return replace_source_pixels(frame, image)
