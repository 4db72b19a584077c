"""Give the frames that the model skipped the detail of the key frames on both sides, each warped once.

All is computed on YUV planes in 8-bit code values: detail = the model's result - the upsampled content.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache
from typing import NamedTuple

import cv2
import numpy as np

from osediff_video.filters.yuv import Floats, resized
from osediff_video.media.writing.samples import planes_of
from osediff_video.prefetch import parallel_map
from osediff_video.stage import Stage
from osediff_video.stages.doubled_planes import DoubledPicture
from osediff_video.stages.key_frames import Between, Content
from osediff_video.stages.resampling import resampled
from osediff_video.temporal.compensation import add_warped, block_motion
from osediff_video.temporal.flow import flow_threads
from osediff_video.temporal.matching import weight_of
from osediff_video.types import Frame, Planes
from osediff_video.types.planes import weighted_sum

NOISE, RESTORED_NOISE = 6.0, 1.0
"""Fine structure up to this contrast counts as detail, not as content: it holds the noise that the model removes."""

MOST_GAIN, WINDOW_PX, FAINT = 1.4, 7, 0.05
"""A cross-fade weakens detail in which the key frames differ, which would pulse. A local gain makes up for that."""


class Key(NamedTuple):
    """Hold Y, U and V of a key frame. energy: of its luma's detail, at the source's size."""

    result: Planes
    detail: Sequence[Floats]
    energy: Floats


class CarryDetail(Stage):
    """Follow `KeyFrames` and the model. The frames are warped on the CPU."""

    restarts = uses_device = False

    def __init__(self, interval: int, size: tuple[int, int]) -> None:
        self.context = self.lookahead = interval - 1
        self.threads = flow_threads(size[0] // 2, size[1] // 2)

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        return parallel_map(with_keys(frames), lambda work: finished(*work), self.threads)


def finished(frame: Frame, keys: Sequence[Key]) -> Frame:
    content, between = frame.side[Content], frame.side.get(Between)
    if between is None:
        return replace(frame, pixels=keys[1].result, side={Content: content})
    keys = [*keys, key_of(frame)] if between.regions else keys
    planes = carried(content.picture, keys, between) if between.motions else keys[round(between.way)].result
    return replace(frame, pixels=planes, side={Content: content, Between: replace(between, motions=())})


def with_keys(frames: Iterator[Frame]) -> Iterator[tuple[Frame, Sequence[Key]]]:
    """Yield each frame with the key frames on both sides; a key frame is its own later one."""
    earlier, waiting = None, list[Frame]()
    for frame in frames:
        waiting.append(frame)
        if Between not in frame.side:
            later = key_of(frame)
            while waiting:
                yield waiting.pop(0), (earlier or later, later)
            earlier = later


def key_of(frame: Frame) -> Key:
    picture: DoubledPicture = frame.side[Content].picture
    grid = picture.grid
    result, details = planes_of(frame, 16, picture.planes.color, grid.subsampling, grid.siting), []
    for index, (plane, content) in enumerate(zip((result.y, result.u, result.v), content_of(picture), strict=True)):
        gain, offset = picture.coding(index, 16)
        details.append(weighted_sum([plane, content], np.array([1 / gain, -1]), -offset / gain, None))
    return Key(result, details, energy_of(details[0], picture.planes.y.shape))


def carried(picture: DoubledPicture, keys: Sequence[Key], between: Between) -> Planes:
    motions, planes = cross_fade(between), []
    blocks = cache(lambda shape: [block_motion(motion, shape) for motion in motions])

    def warped(sources: Sequence[Floats]) -> Floats:
        result = np.zeros_like(sources[0])
        for source, motion in zip(sources, blocks(result.shape), strict=True):
            add_warped(result, source, motion)
        return result

    for index, content in enumerate(content_of(picture, np.add.reduce([motion[..., 2] for motion in motions]))):
        detail = warped([key.detail[index] for key in keys])
        if index == 0:
            wanted = warped([key.energy for key in keys])
            lost = (wanted + FAINT) / (energy_of(detail, wanted.shape) + FAINT)
            detail *= cv2.resize(lost.clip(1 / MOST_GAIN, MOST_GAIN), detail.shape[::-1])
        gain, offset = picture.coding(index, 16)
        planes.append(weighted_sum([content, detail], np.array([gain, gain]), offset, 16))
    return replace(keys[0].result, y=planes[0], u=planes[1], v=planes[2])


def content_of(picture: DoubledPicture, share: Floats | None = None) -> Iterator[Floats]:
    """Yield Y, U and V on the output's grid, without their fine noise. share: how much of that is removed."""
    limit, sigma_px = (NOISE, 1) if picture.doubled is None else (RESTORED_NOISE, 1.5)
    for (plane, place), target in zip(picture.layers(), picture.grid.layouts, strict=True):
        fine = (plane - cv2.GaussianBlur(plane, (7, 7), sigma_px)).clip(-limit, limit)
        yield resampled(plane - (fine if share is None else fine * cv2.resize(share, fine.shape[::-1])), place, target)


def energy_of(detail: Floats, size: Sequence[int]) -> Floats:
    return np.asarray(cv2.blur(resized(np.abs(detail), size), (WINDOW_PX, WINDOW_PX)), np.float32)


def cross_fade(between: Between) -> list[Floats]:
    """Return flow and share, (h, w, 3), of each key frame, and of the frame itself if it has regions."""
    (before, after), way = between.motions, between.way
    found = np.minimum(before.confidence + after.confidence, 1)
    later = found * way * after.confidence / (way * after.confidence + (1 - way) * before.confidence + 1e-6)
    shares = [(before.flow, found - later), (after.flow, later)]
    if between.regions:
        own = weight_of(between.regions, found.shape)
        shares = [*((flow, share * (1 - own)) for flow, share in shares), (np.zeros_like(before.flow), own)]
    return [np.asarray(cv2.merge(pair), np.float32) for pair in shares]
