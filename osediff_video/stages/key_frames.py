"""Choose the frames that the model runs on, and match every other frame with the key frame on each side."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain, pairwise
from typing import NamedTuple

import numpy as np

from image_core.upscalers.interface import Upscaler
from osediff_video.filters.yuv import Floats, resized
from osediff_video.plan import VideoPlan
from osediff_video.prefetch import parallel_map
from osediff_video.stage import Stage
from osediff_video.stages.doubled_planes import DoubledPicture, OutputGrid, planes_of, unit_of
from osediff_video.temporal.flow import Motion, flow_threads
from osediff_video.temporal.matching import Region, Smoothed, is_covered, matched, regions_of, unmatched
from osediff_video.types import Frame

LONGEST_INTERVAL = 8

MOST_AREA = 0.4
"""A frame whose regions cover more becomes a key frame, which helps its neighbours too."""

MATCH_BYTES = 3 * 12


@dataclass(frozen=True)
class Content:
    """Hold a frame before the model: restored where a recurrent stage has run, and placed on the output's grid.

    motion: to the previous frame of its scene. repeated: it equals that frame.
    """

    picture: DoubledPicture
    motion: Motion | None = None
    repeated: bool = False

    def source_luma(self) -> Floats:
        """Return it in 8-bit code values."""
        return np.divide(self.picture.planes.y, unit_of(self.picture.planes), dtype=np.float32, order="C")

    def smoothed(self) -> Smoothed:
        y, u, v = (resized(plane, self.picture.planes.y.shape) for plane, _ in self.picture.layers())
        # the model may see what the restoration has removed, such as rain
        return Smoothed.of([(y + self.source_luma()) / 2, u, v])


@dataclass(frozen=True)
class Between:
    """Mark a frame that the model skips.

    way: its place from the earlier key frame, 0, to the later one, 1. motions: to both; none if it repeats one.
    regions: the parts that the model computes all the same.
    """

    way: float
    motions: tuple[Motion, ...] = ()
    regions: tuple[Region, ...] = ()


class Required:
    """Mark a frame that auto must compute: fused text changes with every frame, and carried letters are worse."""


def is_skipped(frame: Frame) -> bool:
    return Between in frame.side and not frame.side[Between].regions


def marks_of(frame: Frame) -> dict[type, object]:
    return {kind: frame.side[kind] for kind in (Between, Content) if kind in frame.side}


class Drawing(NamedTuple):
    """Hold consecutive frames with the same content."""

    frames: list[Frame]
    smoothed: Smoothed


class KeyFrames(Stage):
    """Attach `Content` to all frames, and `Between` to all but the first and last of a scene and every Nth.

    every: N, or None to add key frames wherever the flow does not explain a frame. The context and the lookahead of
    `CarryDetail` provide the key frames around a segment.
    """

    restarts = False

    def __init__(self, plan: VideoPlan, upscaler: Upscaler, every: int | None) -> None:
        self.plan, self.upscaler, self.adapts, self.interval = plan, upscaler, every is None, every or LONGEST_INTERVAL
        # a latent and a colour fix depend on the whole frame, and TensorRT builds an engine for every size
        self.has_regions = not (upscaler.has_latent or upscaler.adjusts_output or upscaler.provider)
        self.frame_bytes = MATCH_BYTES * plan.info.height * plan.info.width

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        threads = flow_threads(self.interval * self.plan.info.height, self.plan.info.width)
        yield from chain.from_iterable(parallel_map(self.groups(map(self.with_content, frames)), self.marked, threads))

    def with_content(self, frame: Frame) -> Frame:
        planes = frame.pixels.planes if isinstance(frame.pixels, DoubledPicture) else planes_of(frame)
        grid = OutputGrid.of(planes, self.plan.upscaled_size, self.plan.encoder.siting)
        if isinstance(frame.pixels, DoubledPicture):
            return frame.with_side(Content(replace(frame.pixels.on_cpu(), grid=grid)))
        return frame.with_side(Content(DoubledPicture(planes, None, grid, self.upscaler, frame.planes is None, "")))

    def groups(self, frames: Iterator[Frame]) -> Iterator[list[Frame]]:
        """Yield the first frame of each scene alone, then the frames from one key frame to the next, with both."""
        group: list[Frame] = []
        for frame in frames:
            begins = frame.cut or not group
            if begins and len(group) > 1:
                yield group
            group = [frame] if begins else [*group, frame]
            if begins or frame.index % self.interval == 0:  # by number, so that a resumed job has the same groups
                yield group
                group = [frame]
        if len(group) > 1:
            yield group

    def marked(self, group: list[Frame]) -> list[Frame]:
        """Return the frames of a group that no earlier one has had."""
        if len(group) == 1:
            return group
        drawings = drawings_in(group)
        if len(drawings) == 1:
            return as_key(drawings[0].frames[1:])
        return [*(one.with_side(Between(0)) for one in drawings[0].frames[1:]), *self.divided(drawings)]

    def divided(self, drawings: Sequence[Drawing]) -> list[Frame]:
        """Return the frames of all but the first of some drawings, of which the model gets the first and the last."""
        found, last = {}, len(drawings) - 1
        for place in sorted(range(1, last), key=lambda place: abs(2 * place - last)):
            if self.adapts and Required in drawings[place].frames[0].side:
                return [frame for drawing in drawings[1:] for frame in as_key(drawing.frames)]
            own, earlier, later = (drawings[one].smoothed for one in (place, 0, last))
            motions = matched(own, earlier), matched(own, later)
            if (regions := self.regions(*unmatched(own, *motions)) if self.adapts else ()) is None:
                return self.divided(drawings[: place + 1]) + self.divided(drawings[place:])
            found[place] = Between(place / last, motions, regions)
        between = [one.with_side(found[place]) for place in sorted(found) for one in drawings[place].frames]
        return between + as_key(drawings[-1].frames)

    def regions(self, missing: Floats, edges: Floats) -> tuple[Region, ...] | None:
        """Return what the model has to compute of a frame; None is all of it."""
        if not self.has_regions:
            return () if is_covered(missing, edges) else None
        regions = regions_of(missing)
        return regions if sum(missing[region].size for region in regions) <= MOST_AREA * missing.size else None


def as_key(frames: list[Frame]) -> list[Frame]:
    """Of equal frames the model gets the last, which the next group begins with."""
    return [*(one.with_side(Between(1)) for one in frames[:-1]), frames[-1]]


def drawings_in(group: list[Frame]) -> list[Drawing]:
    """Relate each frame to the previous one."""
    drawings = [Drawing(group[:1], group[0].side[Content].smoothed())]
    for previous, frame in pairwise(group):
        content: Content = frame.side[Content]
        pairs = zip(content.picture.layers(), previous.side[Content].picture.layers(), strict=True)
        if all(np.array_equal(own, other) for (own, _), (other, _) in pairs):
            drawings[-1].frames.append(frame.with_side(replace(content, repeated=True)))
        else:
            motion = matched(smoothed := content.smoothed(), drawings[-1].smoothed)
            drawings.append(Drawing([frame.with_side(replace(content, motion=motion))], smoothed))
    return drawings
