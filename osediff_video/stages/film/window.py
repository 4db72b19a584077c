"""Give a repair each picture with its neighbours. A picture is a frame and the few after it that repeat it.

All windows are finite, so a repair needs no restart at a segment's boundary, and shows no jump there.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from fractions import Fraction

import numpy as np
from numpy.typing import NDArray

from osediff_video.planes.yuv import Floats, add_changes
from osediff_video.stages.motion import get_movement
from osediff_video.stages.pictures import get_showing
from osediff_video.stages.source import replace_source_pixels
from osediff_video.types import Frame

USUAL_RATE = Fraction(25)

RATE_LIMITS = (16, 120)
"""Windows follow the frame rate between these: a time lapse needs enough frames too, and a file may state any rate."""


def count_frames(seconds: float, rate: Fraction) -> int:
    return round(seconds * np.clip(float(rate), *RATE_LIMITS))


@dataclass(frozen=True)
class Window[T]:
    """Hold what is known of consecutive pictures of a scene. own: the present one's place. distances: from it."""

    items: list[T]
    own: int
    distances: list[int]

    def get(self, offset: int) -> T | None:
        return self.items[self.own + offset] if 0 <= self.own + offset < len(self.items) else None

    def narrow(self, first: int, last: int) -> Window[T]:
        """Return the pictures from one place to another, which include the present one."""
        return Window(self.items[first : last + 1], self.own - first, self.distances[first : last + 1])

    def count_pictures(self, frames: float) -> int:
        """Return how many pictures there are in so many frames, on average."""
        return round(frames * (len(self.items) - 1) / (self.distances[-1] - self.distances[0]))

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
    """Yield the frames of each picture that `Pictures` has found. is_exact: only identical frames repeat one."""
    held: list[Frame] = []
    for frame in frames:
        is_repeat = get_showing(frame).start < 0 and (get_movement(frame).is_identical or not is_exact)
        if held and (frame.cut or not is_repeat):
            yield held
            held = []
        held.append(frame)
    if held:
        yield held


def map_windows[S, T](
    pictures: Iterable[tuple[list[Frame], S]],
    work: Callable[[Window[S]], T],
    before: int,
    after: int,
    in_pictures: bool = False,
) -> Iterator[tuple[list[Frame], T]]:
    """Apply `work` to each picture with those of its scene that begin up to so many frames before and after it.

    in_pictures: distances count pictures instead of frames.
    """
    waiting = deque[tuple[int, list[Frame]]]()
    known = deque[tuple[int, S]]()

    def finish_oldest() -> tuple[list[Frame], T]:
        own, frames = waiting.popleft()
        while known[0][0] < own - before:
            known.popleft()
        near = {place - own: item for place, item in known if place <= own + after}
        return frames, work(Window(list(near.values()), list(near).index(0), list(near)))

    for number, (frames, item) in enumerate(pictures):
        if frames[0].cut:
            while waiting:
                yield finish_oldest()
            known.clear()
        place = number if in_pictures else frames[0].index
        waiting.append((place, frames))
        known.append((place, item))
        while waiting and place >= waiting[0][0] + after:
            yield finish_oldest()
    while waiting:
        yield finish_oldest()


def change_sources(pictures: Iterable[tuple[list[Frame], Sequence[Floats]]]) -> Iterator[Frame]:
    """Add changes, if any, to Y, U and V. The result counts as the source, or the guard would undo them."""
    for frames, changes in pictures:
        for frame in frames:
            pixels = add_changes(frame, changes).samples if changes else None
            yield frame if pixels is None else replace_source_pixels(frame, pixels)


def read_flow(frame: Frame) -> Floats:
    """Return the flow to the previous frame at half size, (h, w, 2) in pixels of that size."""
    (height, width), flow = ((side + 1) // 2 for side in frame.size), get_movement(frame).coarse_flow
    return np.zeros((height, width, 2), np.float32) if flow is None else np.stack(list(flow[:, :height, :width]), -1)
