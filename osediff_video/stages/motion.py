"""Relate each frame to the previous one, once for the whole chain: optical flow, its confidence, and duplicates."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import chain, pairwise

import numpy as np
from numpy.typing import NDArray

from image_core.device.processor import default_threads
from osediff_video.flow.duplicates import HELD_AHEAD, Change, Signature, compare_signatures, is_held, make_signature
from osediff_video.flow.estimate import MOST_FLOW_THREADS, Estimator, estimate_flow, halve_luma
from osediff_video.flow.matching import Match, Smoothed, match_frames, smooth_planes
from osediff_video.flow.warp import resize_flow
from osediff_video.planes.picture import convert_for_network, get_planes, get_unit
from osediff_video.planes.yuv import resize_plane
from osediff_video.prefetch import look_ahead, parallel_map
from osediff_video.stage import Format, Stage
from osediff_video.stages.pace import RESIZED, Pace
from osediff_video.types import Frame, Planes

FLOW_BYTES = 12
"""Of a source pixel: two numbers of flow and one of confidence, in float32."""


@dataclass(frozen=True)
class Movement:
    """Say how a frame differs from the previous one of its scene. `Frame.flow` has the flow at the source's size.

    is_identical: the source's samples are. is_repeated: the picture is, but for codec noise; it then has no flow.
    coarse_flow: (2, h, w) on the compact network's grid of 2 x 2 pixels. signature: set where regions are reused.
    """

    is_identical: bool = False
    is_repeated: bool = False
    coarse_flow: NDArray[np.float32] | None = None
    signature: Signature | None = None


@dataclass(frozen=True)
class Analysed:
    """Hold the forms of a frame that are compared; None for those that no later stage needs."""

    frame: Frame
    planes: Planes
    halved: NDArray[np.uint8] | None
    signature: Signature | None


class Motion(Stage):
    """Attach `Movement`, and `Frame.flow` with its confidence if one of the later `stages` uses that.

    estimate: RAFT; None is DIS. is_coarse: the recurrence needs the flow on its grid. reuses: held drawings count as
    repeated too. pace: of live video, which needs no flow while its frames are only resized.
    repairs_film: those stages need the coarse flow.
    """

    context, restarts = 1, False

    def __init__(
        self,
        source: Format,
        stages: Sequence[Stage],
        estimate: Estimator | None = None,
        is_coarse: bool = False,
        reuses: bool = False,
        pace: Pace | None = None,
        repairs_film: bool = False,
    ) -> None:
        self.estimate, self.reuses, self.pace = estimate, reuses, pace
        self.is_coarse = is_coarse or repairs_film
        self.is_dense = any(stage.uses_flow for stage in stages)
        self.lookahead, self.uses_device = HELD_AHEAD if self.reuses else 0, estimate is not None
        self.frame_bytes = source.height * source.width * (FLOW_BYTES * self.is_dense + 3 * self.is_coarse)
        # RAFT has the device or all cores as it is; a live frame would wait for the others in flight
        self.threads = 1 if estimate or pace else max(1, min(default_threads() // 2, MOST_FLOW_THREADS))

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        compared = parallel_map(pairwise(chain([None], map(self.analyse, frames))), self.compare, self.threads)
        marked = self.mark_holds(compared)
        return parallel_map(self.pair_smoothed(marked), match_pair, self.threads) if self.is_dense else marked

    def mark_holds(self, compared: Iterator[tuple[Frame, Change | None]]) -> Iterator[Frame]:
        for (frame, change), later in look_ahead(compared, self.lookahead):
            movement: Movement = frame.side[Movement]
            if is_held(change, movement.coarse_flow, [one for _, one in later]):
                movement = replace(movement, is_repeated=True)
            yield replace(frame, flow=frame.flow if self.is_dense and not movement.is_repeated else None).with_side(
                movement
            )

    def pair_smoothed(self, frames: Iterator[Frame]) -> Iterator[tuple[Frame, tuple[Smoothed, Smoothed] | None]]:
        """Yield each frame with what its dense flow is made of; a repeated one has none, and costs nothing."""
        previous: Callable[[], Smoothed] | None = None
        for frame in frames:
            own = cache(partial(smooth_frame, frame))
            is_skipped = frame.cut or get_movement(frame).is_repeated or (self.pace and self.pace.mode == RESIZED)
            yield frame, None if is_skipped or previous is None else (own(), previous())
            previous = own

    def analyse(self, frame: Frame) -> Analysed:
        planes, halved, signature = get_planes(frame), None, None
        if self.is_coarse:
            luma, chroma = convert_for_network(planes)
            halved = halve_luma(luma)
            signature = make_signature(halved, chroma) if self.reuses else None
        return Analysed(frame, planes, halved, signature)

    def compare(self, pair: tuple[Analysed | None, Analysed | None]) -> tuple[Frame, Change | None]:
        """Relate the second of two frames to the first."""
        previous, current = pair
        assert current is not None
        frame, movement, change = current.frame, Movement(signature=current.signature), None
        if previous is None or frame.cut:
            return frame.with_side(movement), None
        if current.signature is not None and previous.signature is not None:
            change = compare_signatures(previous.signature, current.signature)
        if all(np.array_equal(getattr(current.planes, name), getattr(previous.planes, name)) for name in "yuv"):
            return frame.with_side(replace(movement, is_identical=True, is_repeated=True)), change
        if not (self.is_coarse or self.is_dense) or (self.pace and self.pace.mode == RESIZED):
            return frame.with_side(movement), change
        flow = self.estimate(frame.image, previous.frame.image) if self.estimate else None
        frame = replace(frame, flow=flow)
        if current.halved is None or previous.halved is None:
            return frame.with_side(movement), change
        if flow is None:  # the other grid's flow would cost the recurrence or the blend about 0.1 dB in noise
            coarse = estimate_flow(current.halved, previous.halved)
        else:
            coarse = resize_flow(flow, *current.halved.shape).transpose(2, 0, 1).copy()
        return frame.with_side(replace(movement, coarse_flow=coarse)), change


def smooth_frame(frame: Frame) -> Smoothed:
    planes = get_planes(frame)
    yuv = (np.divide(plane, get_unit(planes), dtype=np.float32) for plane in (planes.y, planes.u, planes.v))
    return smooth_planes([resize_plane(plane, planes.y.shape) for plane in yuv], is_neighbour=True)


def match_pair(work: tuple[Frame, tuple[Smoothed, Smoothed] | None]) -> Frame:
    """Return the frame with its dense flow, which is estimated unless RAFT has set it, and the confidence."""
    frame, pair = work
    if pair is None:
        return frame
    match = match_frames(*pair, frame.flow, is_noisy=True)
    return replace(frame, flow=match.flow, flow_confidence=match.confidence)


def get_movement(frame: Frame) -> Movement:
    """Return what `Motion` has found; a single image has no movement."""
    return frame.side.get(Movement) or Movement()


def get_match(frame: Frame) -> Match | None:
    """Return the flow to the previous frame; None at the start of a scene."""
    if frame.flow is not None and frame.flow_confidence is not None:
        return Match(frame.flow, frame.flow_confidence)
    if get_movement(frame).is_identical:  # the source stands still, but its restoration has changed
        size = frame.source.size
        return Match(np.zeros((*size, 2), np.float32), np.ones(size, np.float32))
    return None
