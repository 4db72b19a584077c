"""Give each skipped frame the detail of the anchors on both sides.

All is computed on YUV planes in 8-bit code values: detail = the model's result - the upsampled picture before it.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache
from typing import NamedTuple

import cv2
import numpy as np

from image_core.arrays.expression import Expression, read_plane
from image_core.arrays.filters import blur, read_box_mean, stretch
from osediff_video.flow.estimate import count_flow_threads
from osediff_video.flow.warp import resize_to_blocks, warp_blocks
from osediff_video.planes.picture import Picture
from osediff_video.planes.resampling import read_resampled
from osediff_video.planes.yuv import Floats, resize_plane
from osediff_video.prefetch import parallel_map
from osediff_video.stage import Stage
from osediff_video.stages.upscale.anchors import Between
from osediff_video.stages.upscale.coverage import weigh_regions
from osediff_video.types import Frame, Planes

NOISE, RESTORED_NOISE = 6.0, 1.0
"""Fine structure up to this contrast counts as detail, not as content: it holds the noise that the model removes."""

MOST_GAIN, WINDOW_PX, FAINT = 1.4, 7, 0.05
"""A cross-fade weakens detail in which the anchors differ, which would pulse. A local gain makes up for that."""


class Anchor(NamedTuple):
    """Hold Y, U and V of a computed frame. energy: of its luma's detail, at the source's size."""

    result: Planes
    detail: Sequence[Floats]
    energy: Floats


class Carry(Stage):
    """Follow `Detail`. interval: that of `Anchors`."""

    restarts = uses_device = False

    def __init__(self, interval: int, size: tuple[int, int]) -> None:
        self.context = self.lookahead = interval - 1
        self.threads = count_flow_threads(size[0] // 2, size[1] // 2)

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        return parallel_map(self.pair_with_anchors(frames), lambda work: finish_frame(*work), self.threads)

    def pair_with_anchors(self, frames: Iterator[Frame]) -> Iterator[tuple[Frame, Sequence[Anchor]]]:
        """Yield each frame with the anchors on both sides; an anchor is its own later one."""
        earlier, waiting = None, list[Frame]()
        for frame in frames:
            waiting.append(frame)
            if Between not in frame.side:
                later = extract_detail(frame)
                while waiting:
                    yield waiting.pop(0), (earlier or later, later)
                earlier = later


def finish_frame(frame: Frame, anchors: Sequence[Anchor]) -> Frame:
    if (between := frame.side.get(Between)) is None:
        return frame
    picture, anchors = frame.side[Picture], [*anchors, extract_detail(frame)] if between.regions else anchors
    planes = carry_detail(picture, anchors, between) if between.matches else anchors[round(between.way)].result
    return replace(frame, pixels=planes.rgb if picture.is_rgb else planes).with_side(replace(between, matches=()))


def extract_detail(frame: Frame) -> Anchor:
    picture: Picture = frame.side[Picture]
    result, details = picture.convert_result(frame), []
    planes = result.y, result.u, result.v
    for index, (plane, content) in enumerate(zip(planes, upsample_content(picture), strict=True)):
        gain, offset = picture.get_coding(index, 16)
        details.append(((read_plane(plane) - offset) * (1 / gain) - content).compute())
    return Anchor(result, details, measure_energy(details[0], picture.planes.y.shape))


def carry_detail(picture: Picture, anchors: Sequence[Anchor], between: Between) -> Planes:
    motions, planes = cross_fade(between), []
    blocks = cache(lambda shape: [resize_to_blocks(motion, shape) for motion in motions])

    def warp_and_sum(sources: Sequence[Floats]) -> Floats:
        first, *others = zip(sources, blocks(sources[0].shape), strict=True)
        result = warp_blocks(*first)
        for source, motion in others:
            warp_blocks(source, motion, into=result)
        return result

    for index, content in enumerate(upsample_content(picture, np.add.reduce([share for _, _, share in motions]))):
        detail = read_plane(mixed := warp_and_sum([anchor.detail[index] for anchor in anchors]))
        if index == 0:
            wanted = warp_and_sum([anchor.energy for anchor in anchors])
            lost = (wanted + FAINT) / (measure_energy(mixed, wanted.shape) + FAINT)
            detail *= stretch(lost.clip(1 / MOST_GAIN, MOST_GAIN), detail.shape)
        gain, offset = picture.get_coding(index, 16)
        planes.append(((detail + content) * gain + offset).compute(16))
    return replace(anchors[0].result, y=planes[0], u=planes[1], v=planes[2])


def upsample_content(picture: Picture, share: Floats | None = None) -> Iterator[Expression]:
    """Yield Y, U and V on the output's grid, without their fine noise. share: how much of that is removed."""
    limit, sigma_px = (NOISE, 1) if picture.doubled is None else (RESTORED_NOISE, 1.5)
    for (plane, place), target in zip(picture.list_layers(), picture.grid.layouts, strict=True):
        fine = (blur(plane, sigma_px, sigma_px) - plane).clip(-limit, limit)
        smooth = fine * (1 if share is None else stretch(share, plane.shape)) + plane
        yield read_resampled(smooth.compute(), place, target)


def measure_energy(detail: Floats, size: Sequence[int]) -> Floats:
    return read_box_mean(resize_plane(abs(detail), size), WINDOW_PX).compute()


def cross_fade(between: Between) -> list[list[Floats]]:
    """Return flow right, flow down and share of each anchor, and of the frame itself if it has regions."""
    (before, after), way = between.matches, between.way
    found = before.confidence + after.confidence
    found = np.minimum(found, 1)
    later = found * way * after.confidence / (way * after.confidence + (1 - way) * before.confidence + 1e-6)
    shares = [(before.flow, found - later), (after.flow, later)]
    if between.regions:
        own = weigh_regions(between.regions, found.shape)
        shares = [*((flow, share * (1 - own)) for flow, share in shares), (np.zeros_like(before.flow), own)]
    return [[*cv2.split(flow), share] for flow, share in shares]
