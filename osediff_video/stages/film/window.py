"""Give a repair each picture with its neighbours. A picture is a frame and the few after it that repeat it.

All windows are finite, so a repair needs no restart at a segment's boundary, and shows no jump there.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import Generic, TypeVar

import numpy as np
from numpy.typing import NDArray

from osediff_video.flow.warp import get_positions, mask_inside
from osediff_video.media.writing.levels import replace_source
from osediff_video.planes.yuv import Floats, add_changes
from osediff_video.stages.motion import Movement, get_movement
from osediff_video.types import Frame

S = TypeVar("S")
T = TypeVar("T")

LONGEST_HOLD = 4
"""Frames. A longer hold is no pulldown but a standstill, in which each frame is a picture."""

MARGIN = 2 * LONGEST_HOLD
"""The context and lookahead that a repair needs beyond its windows, to know where their pictures begin."""


@dataclass(frozen=True)
class Window(Generic[T]):
    """Hold what is known of consecutive pictures of a scene. own: the present one's place. distances: in frames."""

    items: list[T]
    own: int
    distances: list[int]

    def get(self, offset: int) -> T | None:
        return self.items[self.own + offset] if 0 <= self.own + offset < len(self.items) else None

    def weigh(self, reach: float) -> NDArray[np.float64]:
        """Return a Hann window."""
        return np.cos(np.pi / 2 * np.minimum(np.abs(self.distances) / (reach + 1), 1)) ** 2

    def fit_line(self, values: NDArray[np.float64], weights: NDArray[np.float64]) -> NDArray[np.float64]:
        """Smooth (N, C) at the present picture. Unlike a mean, a line keeps a pan or a fade at the ends of a scene."""
        times, weights = np.arange(len(values)) - self.own, weights / weights.sum()
        centre = (weights * times).sum()
        spread = (weights * (times - centre) ** 2).sum() + 1e-6
        return np.einsum("n,nc->c", weights * (1 - centre * (times - centre) / spread), values)


def group_pictures(frames: Iterable[Frame], is_exact: bool = False) -> Iterator[list[Frame]]:
    """Yield the frames of each picture. is_exact: only identical frames repeat one."""
    held, count = list[Frame](), 0
    for frame in chain(frames, [None]):
        movement = get_movement(frame) if frame else Movement()
        count = count + 1 if (movement.is_identical if is_exact else movement.is_held) else 1
        if held and not 1 < count <= LONGEST_HOLD:
            yield from [held] if count == 1 else [[one] for one in held]
            held = []
        held += [frame] if frame else []


def map_windows(
    pictures: Iterable[tuple[list[Frame], S]], work: Callable[[Window[S]], T], before: int, after: int
) -> Iterator[tuple[list[Frame], T]]:
    """Apply `work` to each picture with those of its scene that begin up to so many frames before and after it."""
    waiting, known = deque[list[Frame]](), deque[tuple[int, S]]()
    for picture in chain(pictures, [None]):
        first = picture[0][0] if picture else None
        while waiting and (first is None or first.cut or first.index > waiting[0][0].index + after):
            while known[0][0] < waiting[0][0].index - before:
                known.popleft()
            distances = [index - waiting[0][0].index for index, _ in known]
            yield waiting.popleft(), work(Window([item for _, item in known], distances.index(0), distances))
        if picture and first:
            if first.cut:
                known.clear()
            waiting.append(picture[0])
            known.append((first.index, picture[1]))


def change_sources(pictures: Iterable[tuple[list[Frame], Sequence[Floats]]]) -> Iterator[Frame]:
    """Add changes, if any, to Y, U and V. The result counts as the source, or the guard would undo them."""
    for frames, changes in pictures:
        for frame in frames:
            pixels = add_changes(frame, changes).samples if changes else None
            yield frame if pixels is None else replace(replace_source(frame, pixels), pixels=pixels)


def read_flow(frame: Frame) -> Floats:
    """Return the flow to the previous frame at half size, (h, w, 2) in pixels of that size."""
    (height, width), flow = ((side + 1) // 2 for side in frame.size), get_movement(frame).coarse_flow
    return np.zeros((height, width, 2), np.float32) if flow is None else np.stack(list(flow[:, :height, :width]), -1)


def find_inside(flow: Floats) -> Floats:
    """Return 1 where a flow ends within the other picture, else 0."""
    return mask_inside(flow, get_positions(*flow.shape[:2]) + flow)
