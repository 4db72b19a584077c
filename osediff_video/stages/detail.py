"""Surround a model that follows the restoration: set the restored frame aside, and add the model's detail to it."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import cast

import numpy as np

from image_core.images import ImageArray, with_depth
from image_core.upscalers.after_restoration import AfterRestoration
from image_core.upscalers.arrays import with_tones_of
from image_core.upscalers.detail import Detail, guide
from image_core.upscalers.interface import Size
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Format, Stage
from osediff_video.stages.doubled_planes import DoubledPicture, placed
from osediff_video.stages.key_frames import Between, is_skipped, marks_of
from osediff_video.stages.resampling import layout, resampled
from osediff_video.temporal.coarse_flow import coarse_flow
from osediff_video.temporal.flow import Flow, prepared
from osediff_video.temporal.matching import Region, scaled_region
from osediff_video.types import Frame, Planes
from osediff_video.types.planes import TOP_LEFT

BASE_BYTES = 6
"""Of an output pixel, at most."""


def guide_flow(source: ImageArray, target: ImageArray) -> Flow:
    """Do as `dis_flow` in the kernel, which is faster: the blend after the model moves only its detail."""
    return np.dstack(list(coarse_flow(prepared(source), prepared(target))))


@dataclass(frozen=True)
class Base:
    """Hold the restored frame, at the output's size in 16 bits, and what it was restored from."""

    planes: Planes
    source: Planes
    is_rgb: bool
    detail: Detail


class Guide(Stage):
    """Keep the result of `Recurrence` as the frame's `Base`, and hand on the model's input at the source's size."""

    restarts = False

    def __init__(self, overrides: SceneOverrides, source: Format, size: Size) -> None:
        self.overrides, self.size, self.frame_bytes = overrides, source.size, BASE_BYTES * size[0] * size[1]

    def output(self, source: Format) -> Format:
        return replace(source, height=self.size[0], width=self.size[1])

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            picture = cast(DoubledPicture, frame.pixels)
            if is_skipped(frame):
                yield replace(frame, pixels=picture.planes, side=marks_of(frame))
                continue
            planes, source = cast(Planes, replace(picture, is_rgb=False).fetch(16)()), picture.planes  # RGB would clip
            y, u, v = (resampled(*placed(planes, index), layout(self.size, self.size), 1, 16) for index in range(3))
            shown = guide(source.rgb, Planes(y, u, v, 16, planes.color, (1, 1), TOP_LEFT).rgb)
            detail = cast(AfterRestoration, self.overrides.at(frame).upscaler).detail_for(source.rgb, frame.size)
            base = Base(planes, source, picture.is_rgb, detail)
            yield replace(frame, pixels=shown, side=marks_of(frame)).with_side(base)


class AddDetail(Stage):
    """Add the detail of the model's result to the frame's `Base`, plane by plane."""

    restarts = False

    def __init__(self, overrides: SceneOverrides) -> None:
        self.overrides = overrides

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            if is_skipped(frame):
                yield frame
                continue
            base: Base = frame.side[Base]
            own, source = base.planes, base.source
            made = replace(own, y=own.y.copy(), u=own.u.copy(), v=own.v.copy())
            whole = slice(0, len(source.y)), slice(0, source.y.shape[1])
            for region in frame.side[Between].regions if Between in frame.side else (whole,):
                add_detail(made, base, frame.image, region)
            frame = replace(frame, side=marks_of(frame))
            if self.overrides.at(frame).upscaler.options.keep_tones:
                yield replace(frame, pixels=with_tones_of(with_depth(source.rgb, np.uint16), made.rgb))
            else:
                yield replace(frame, pixels=made.rgb if base.is_rgb else made)


def add_detail(made: Planes, base: Base, image: ImageArray, region: Region) -> None:
    """Change a region, given in source pixels, of a copy of the restored planes. image: the model's result."""
    source, detail = (
        base.source,
        replace(base.detail, weight=base.detail.weight[region], plain=base.detail.plain[region]),
    )
    luma, chroma = (scaled_region(region, source.y.shape, plane.shape) for plane in (made.y, made.u))
    drawn = Planes.from_rgb(image[luma], 16, made.color, (1, 1), TOP_LEFT)
    plain = source.converted(16, source.color, source.subsampling, source.siting).y[region]
    made.y[luma] = detail.added(made.y[luma], drawn.y, plain)
    if np.ptp(source.u) or np.ptp(source.v):  # black and white stays so
        for index, plane in ((1, made.u[chroma]), (2, made.v[chroma])):
            place = layout(plane.shape, drawn.y.shape, made.subsampling, made.siting)
            plane[...] = detail.added(plane, resampled(*placed(drawn, index), place))
