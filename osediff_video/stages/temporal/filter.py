"""Filter a generative model's results between key frames, forward and backward along the optical flow."""

from collections.abc import Iterator, Sequence
from contextlib import closing
from functools import partial

import numpy as np
from numpy.typing import NDArray

from osediff_video.flow.estimate import count_flow_threads
from osediff_video.prefetch import map_ahead, parallel_map
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.stages.temporal.averaging import Sweeps, average_planes, plan_sweeps
from osediff_video.stages.temporal.detail import SplitResult, finish_frame
from osediff_video.stages.temporal.links import Links
from osediff_video.stages.upscale.anchors import LONGEST_INTERVAL, Between
from osediff_video.stages.upscale.groups import Drawing, group_frames, split_drawings
from osediff_video.types import Frame
from osediff_video.types.frame import Pixels


class TemporalFilter(Stage):
    """Follow `LinkFrames` and `Detail`. A key frame keeps its result, so groups do not depend on each other.

    anchor_interval: that of `Anchors`; key frames are among its regular anchors.
    """

    restarts = False
    uses_device = False

    def __init__(self, scenes: SceneOverrides, anchor_interval: int = 1) -> None:
        self.scenes = scenes
        self.interval = LONGEST_INTERVAL - LONGEST_INTERVAL % anchor_interval
        self.context = self.interval - 1
        self.lookahead = self.interval - 1

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        """Filter a group in another thread while the model computes the next one."""
        with closing(map_ahead(group_frames(frames, self.interval), self.filter_group)) as groups:
            for group in groups:
                yield from group

    def filter_group(self, group: list[Frame]) -> list[Frame]:
        """Return the frames of a group that no earlier one has had. Equal frames get one picture."""
        if len(group) == 1:
            return [finish_frame(group[0], group[0].pixels, self.scenes)]
        drawings = split_drawings(group)
        shown = [choose_computed(drawing) for drawing in drawings]
        if len(drawings) > 1:
            shown[0] = group[0]
        pictures = [frame.pixels for frame in shown]
        if len(drawings) > 2:
            links = [drawing[0].side[Links] for drawing in drawings[1:]]
            pictures[1:-1] = filter_pictures(shown, links, self.scenes.at(group[0]).options.temporal_strength)
        paired = [(frame, picture) for drawing, picture in zip(drawings, pictures, strict=True) for frame in drawing]
        return [finish_frame(frame, picture, self.scenes) for frame, picture in paired[1:]]


def choose_computed(drawing: Drawing) -> Frame:
    """Return the last of equal frames that the model has computed, else the last."""
    return next((frame for frame in reversed(drawing) if Between not in frame.side), drawing[-1])


def filter_pictures(frames: Sequence[Frame], links: Sequence[Links], strength: float) -> list[Pixels]:
    """Return the pictures of the frames between the first and the last."""
    sweeps = plan_sweeps(links, [Between not in frame.side for frame in frames[1:-1]], strength)
    results = [SplitResult(frame) for frame in frames]
    threads = min(3, count_flow_threads(*frames[0].size))
    planes = parallel_map(range(3), partial(filter_planes, results, sweeps), threads)
    return [result.join_planes(yuv) for result, *yuv in zip(results[1:-1], *planes, strict=True)]


def filter_planes(results: Sequence[SplitResult], sweeps: Sweeps, index: int) -> list[NDArray[np.uint16]]:
    """Return Y, U or V of the frames between the first and the last."""
    layers = zip(*(result.extract_layers(index) for result in results), strict=True)
    means = [average_planes(planes, sweeps) for planes in layers]
    return [result.add_layers(index, own) for result, *own in zip(results[1:-1], *means, strict=True)]
