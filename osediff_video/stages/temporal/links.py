"""Link each frame with the previous one in both directions: the optical flow, and where it can be trusted."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain, pairwise
from typing import NamedTuple

import cv2
import numpy as np

from image_core.arrays.filters import blur
from image_core.images import Values
from osediff_video.flow.estimate import count_flow_threads, estimate_flow
from osediff_video.flow.matching import SQUARE
from osediff_video.flow.refine import invert_flow, refine_flow
from osediff_video.flow.warp import BLOCK_PX, Flow, get_positions, resize_flow, warp
from osediff_video.planes.picture import Picture, get_planes, get_unit
from osediff_video.planes.yuv import resize_plane
from osediff_video.prefetch import parallel_map
from osediff_video.stage import Format, Stage
from osediff_video.stages.motion import get_movement
from osediff_video.types import Frame

TOLERANCE = 6.0
TOLERANCE_PER_CONTRAST = 0.5
"""The error after the warp, in 8-bit code values, at which two frames differ. Edges and noise raise it."""

NOISE_PX = 0.6
ERROR_PX = 0.75
CONTRAST_PX = 1.5
"""Sigmas that smooth the frames before they are compared, their error, and their contrast."""

TORN_PX = 0.6
"""A flow that varies this much within 3 x 3 pixels crosses an outline, and would tear it."""

MIN_AGREEMENT = 0.3
"""Two frames that agree less on average are unrelated, and their matches are chance."""

LINK_BYTES = 4 * (2 * 4 + 1)
"""For each sample: flow, agreement and rigidity in both directions, and the luma."""


class Link(NamedTuple):
    """Lead from a frame to a neighbour, on the grid of `choose_grid`.

    agreement: from 0 to 1, where the neighbour shows the same. rigidity: from 0 to 1, where the flow does not tear.
    """

    flow: Flow
    agreement: Values
    rigidity: Values

    @property
    def confidence(self) -> Values:
        """Return the weight of the neighbour. It falls with the slightest error, since errors add up along a chain."""
        return self.rigidity * self.agreement * self.agreement * self.agreement

    @property
    def coverage(self) -> Values:
        """Return, from 0 to 1, where the neighbour can stand in for a frame that the model skips."""
        return np.minimum(2 * self.agreement, 1)


@dataclass(frozen=True)
class Links:
    """Hold the links between a frame and the previous one, and both sources on their grid.

    The first frame of a scene and a repeated one have none.
    """

    to_previous: Link
    from_previous: Link
    previous_luma: Values
    luma: Values


class View(NamedTuple):
    """Hold a source frame as it is compared.

    luma: on the grid of `Link`. coarse: there, smoothed U and V and the luma's contrast, (h, w, 3).
    fine: the smoothed luma, at up to twice that size.
    """

    frame: Frame
    luma: Values
    coarse: Values
    fine: Values


class LinkFrames(Stage):
    """Attach `Links`. size: of the output. uses_flow: take RAFT's flow from `Motion` instead of estimating one."""

    context = 1
    restarts = False
    uses_device = False

    def __init__(self, source: Format, size: tuple[int, int], uses_flow: bool = False) -> None:
        self.uses_flow = uses_flow
        self.grid = choose_grid(source.size, size)
        self.fine_size = [min(side, 2 * samples) for side, samples in zip(source.size, self.grid, strict=True)]
        self.frame_bytes = LINK_BYTES * self.grid[0] * self.grid[1]
        self.threads = count_flow_threads(*self.fine_size)

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        views = chain([None], map(self.prepare_view, frames))
        return parallel_map(pairwise(views), lambda pair: self.link_pair(*pair), self.threads)

    def prepare_view(self, frame: Frame) -> View:
        planes = frame.pixels.planes if isinstance(frame.pixels, Picture) else get_planes(frame)
        yuv = [np.divide(plane, get_unit(planes), dtype=np.float32) for plane in (planes.y, planes.u, planes.v)]
        y, u, v = (resize_plane(plane, self.grid) for plane in yuv)
        contrast = smooth(np.abs(smooth(y, CONTRAST_PX) - y), CONTRAST_PX)
        coarse = cv2.merge([smooth(u, NOISE_PX), smooth(v, NOISE_PX), contrast])
        return View(frame, y, coarse, smooth(resize_plane(yuv[0], self.fine_size), NOISE_PX))

    def link_pair(self, previous: View | None, own: View | None) -> Frame:
        assert own is not None
        frame = own.frame
        if previous is None or frame.cut or get_movement(frame).is_repeated:
            return frame
        if self.uses_flow and frame.flow is not None:
            flow = resize_flow(frame.flow, *self.grid)
        else:
            found = estimate_flow(cv2.convertScaleAbs(own.luma), cv2.convertScaleAbs(previous.luma))
            flow = refine_flow(cv2.merge(list(found)), own.luma, previous.luma)
        to_previous = rate_flow(flow, own, previous)
        from_previous = rate_flow(invert_flow(flow), previous, own)
        return frame.with_side(Links(to_previous, from_previous, previous.luma, own.luma))


def choose_grid(source: tuple[int, int], output: tuple[int, int]) -> tuple[int, int]:
    """Return the size of a link: a sample for each block of the output, and at most one for each source pixel."""
    height, width = (min(own, -(-side // BLOCK_PX)) for own, side in zip(source, output, strict=True))
    return height, width


def rate_flow(flow: Flow, own: View, other: View) -> Link:
    """Return the link for a flow from `own` to `other`."""
    luma_error = warp(other.fine, resize_flow(flow, *own.fine.shape)) - own.fine
    luma_error = np.abs(luma_error)
    warped = warp(other.coarse, flow, cv2.INTER_LINEAR)
    u_error, v_error, _ = cv2.split(cv2.absdiff(warped, own.coarse))
    luma_error = resize_plane(luma_error, u_error.shape)
    chroma_error = np.maximum(u_error, v_error)
    error = np.maximum(luma_error, chroma_error)
    # the lower contrast of the two, or an object that appears would excuse its own error
    other_contrast, own_contrast = warped[..., 2], own.coarse[..., 2]
    contrast = np.minimum(other_contrast, own_contrast)
    tolerance = TOLERANCE + TOLERANCE_PER_CONTRAST * contrast
    agreement = (1 - np.square(smooth(error, ERROR_PX) / tolerance)).clip(0, 1)
    inside = cv2.remap(np.ones_like(error), get_positions(*error.shape) + flow, None, cv2.INTER_LINEAR)
    agreement *= np.maximum(2 * inside - 1, 0)
    if agreement.mean() < MIN_AGREEMENT:
        agreement[:] = 0
    spread = np.maximum(*cv2.split(cv2.morphologyEx(flow, cv2.MORPH_GRADIENT, SQUARE)))
    return Link(flow, agreement, smooth((1 - spread / TORN_PX).clip(0, 1), NOISE_PX))


def smooth(plane: Values, sigma: float) -> Values:
    return blur(plane, sigma, sigma).compute()
