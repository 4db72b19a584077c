"""Give each skipped frame the detail of the anchors on both sides.

All is computed on YUV planes in 8-bit code values: detail = the model's result - the upsampled picture before it.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache, reduce
from operator import add
from typing import NamedTuple

import cv2
import numpy as np

from image_core.arrays.expression import Expression, read_plane
from image_core.arrays.filters import blur, read_box_mean, stretch
from image_core.arrays.steps import run_step
from osediff_video.flow.estimate import count_flow_threads
from osediff_video.flow.warp import resize_to_blocks, warp_blocks
from osediff_video.planes.picture import Picture
from osediff_video.planes.resampling import Layout, read_resampled
from osediff_video.planes.yuv import Floats, resize_plane
from osediff_video.prefetch import parallel_map
from osediff_video.stage import Stage
from osediff_video.stages.upscale.anchors import Between
from osediff_video.stages.upscale.coverage import weigh_regions
from osediff_video.types import Frame, Plane, Planes

NOISE, RESTORED_NOISE = 6.0, 1.0
"""Fine structure up to this contrast counts as detail, not as content: it holds the noise that the model removes."""

MOST_GAIN, WINDOW_PX, FAINT = 1.4, 7, 0.05
"""A cross-fade weakens detail in which the anchors differ, which would pulse. A local gain makes up for that."""


class Layers(NamedTuple):
    """Hold a frame's picture before the model, and what brings it to the output.

    planes: Y, U and V with their places. codings: see `Picture.get_coding`. source_size: of its luma.
    """

    planes: list[tuple[Floats, Layout]]
    targets: tuple[Layout, ...]
    codings: list[tuple[float, float]]
    source_size: tuple[int, ...]
    is_restored: bool


class ModelDetail(NamedTuple):
    """Hold what a model has added to Y, U and V. energy: of that in luma, at the source's size."""

    planes: Sequence[Floats]
    energy: Floats


class Anchor(NamedTuple):
    """Hold a computed frame."""

    result: Planes
    detail: ModelDetail


class Carry(Stage):
    """Follow `Detail`. interval: that of `Anchors`. is_on_device: the frames stay on a GPU."""

    restarts = uses_device = False
    is_asynchronous = True

    def __init__(self, interval: int, size: tuple[int, int], is_on_device: bool = False) -> None:
        self.context = self.lookahead = interval - 1
        self.threads = 1 if is_on_device else count_flow_threads(size[0] // 2, size[1] // 2)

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


def describe_layers(picture: Picture) -> Layers:
    codings = [picture.get_coding(index, 16) for index in range(3)]
    is_restored = picture.doubled is not None
    return Layers(picture.list_layers(), picture.grid.layouts, codings, picture.planes.y.shape, is_restored)


def extract_detail(frame: Frame) -> Anchor:
    picture: Picture = frame.side[Picture]
    result = picture.convert_result(frame)
    return Anchor(result, run_step(picture.device, subtract_content, result, describe_layers(picture)))


def subtract_content(result: Planes, layers: Layers) -> ModelDetail:
    parts = zip((result.y, result.u, result.v), upsample_content(layers), layers.codings, strict=True)
    planes = [((read_plane(own) - offset) * (1 / gain) - content).compute() for own, content, (gain, offset) in parts]
    return ModelDetail(planes, measure_energy(planes[0], layers.source_size))


def carry_detail(picture: Picture, anchors: Sequence[Anchor], between: Between) -> Planes:
    details = [anchor.detail for anchor in anchors]
    y, u, v = run_step(picture.device, add_warped_detail, describe_layers(picture), details, cross_fade(between))
    return replace(anchors[0].result, y=y, u=u, v=v)


def add_warped_detail(layers: Layers, details: Sequence[ModelDetail], motions: list[list[Floats]]) -> list[Plane]:
    """Return Y, U and V with the detail of some anchors. motions: from `cross_fade`."""
    blocks = cache(lambda shape: [resize_to_blocks(motion, shape) for motion in motions])

    def warp_and_sum(sources: Sequence[Floats]) -> Floats:
        first, *others = zip(sources, blocks(sources[0].shape), strict=True)
        result = warp_blocks(*first)
        for source, motion in others:
            warp_blocks(source, motion, into=result)
        return result

    planes = []
    for index, content in enumerate(upsample_content(layers, reduce(add, (share for _, _, share in motions)))):
        detail = read_plane(mixed := warp_and_sum([one.planes[index] for one in details]))
        if index == 0:
            wanted = warp_and_sum([one.energy for one in details])
            lost = (wanted + FAINT) / (measure_energy(mixed, wanted.shape) + FAINT)
            detail *= stretch(lost.clip(1 / MOST_GAIN, MOST_GAIN), detail.shape)
        gain, offset = layers.codings[index]
        planes.append(((detail + content) * gain + offset).compute(16))
    return planes


def upsample_content(layers: Layers, share: Floats | None = None) -> Iterator[Expression]:
    """Yield Y, U and V on the output's grid, without their fine noise. share: how much of that is removed."""
    limit, sigma_px = (RESTORED_NOISE, 1.5) if layers.is_restored else (NOISE, 1)
    for (plane, place), target in zip(layers.planes, layers.targets, strict=True):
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
