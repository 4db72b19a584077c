"""Decode a video and mark its frames with their scene and its damage, in one way for every kind of run."""

import math
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass, replace
from itertools import islice
from typing import NamedTuple

from image_core.options.controls import Controls
from osediff_video.color.correction import Correction
from osediff_video.color.curves import Curves
from osediff_video.images.edges import Unfilled, fill_transparent
from osediff_video.pipeline.damage_tracker import DamageTracker
from osediff_video.pipeline.fading import FadingTracker
from osediff_video.pipeline.light import LightTracker
from osediff_video.planning.plan import VideoPlan
from osediff_video.prefetch import QUEUE_BYTES, StageHangsError, prefetch
from osediff_video.shots.scenes import Scenes
from osediff_video.sources.bookmarks import Bookmarks
from osediff_video.stages.pace import Clock
from osediff_video.types import Frame

DECODER_PATIENCE_S = 120.0
MOST_DECODED = 4

ITERATOR_PATIENCE_S = 1.0
"""For stopping. A program's own source, such as a frozen camera, may never return."""


class Marks(NamedTuple):
    """Hold what the analysis sets in a frame."""

    cut: bool
    settings_index: int | None
    damage: Controls | None
    curves: Curves | None = None
    light: Correction | None = None

    @classmethod
    def from_frame(cls, frame: Frame) -> Marks:
        return cls(frame.cut, frame.settings_index, frame.damage, frame.side.get(Curves), frame.side.get(Correction))

    def mark_frame(self, frame: Frame) -> Frame:
        marked = replace(frame, cut=self.cut, settings_index=self.settings_index, damage=self.damage)
        for side in filter(None, (self.curves, self.light)):
            marked = marked.with_side(side)
        return marked


@dataclass(frozen=True)
class Analysis:
    """Give the chain its input. damage: None without automatic controls. known: by frame, from another process."""

    plan: VideoPlan
    scenes: Scenes
    damage: DamageTracker | None = None
    known: Mapping[int, Marks] | None = None
    fading: FadingTracker | None = None
    fills_transparent: bool = True
    light: LightTracker | None = None

    @property
    def context_frames(self) -> int:
        """Return after how many frames the marks no longer depend on where decoding began."""
        return self.scenes.context_frames + (self.plan.segment_frames if self.damage or self.fading else 0)

    def frames(
        self,
        first: int,
        start: int,
        bookmarks: Bookmarks,
        clock: Clock | None = None,
        on_cut: Callable[[int], None] = lambda _: None,
    ) -> Generator[Frame]:
        """Yield the frames from number `first` on, with `index`, `cut`, `settings_index` and `damage` set.

        start: the segment boundary that `first` is the context of. clock: is told when live frames arrive.
        on_cut: called with the number of each frame that begins a scene, before `--shots` adds its own.
        """
        plan, scenes = self.plan, self.scenes
        bookmark = None if scenes.needs_whole_video else bookmarks.at(start)
        begin = bookmark.position if bookmark else max(0, first - self.context_frames)
        begin = 0 if scenes.needs_whole_video else begin
        decoded = bookmarks.frames(plan.source, begin, bookmark)
        decoded = clock.arriving(decoded, plan.info.time_base) if clock else decoded
        with closing(prefetch_frames(prepare_frames(decoded, begin, self.fills_transparent), plan)) as frames:
            if self.known is not None:
                for frame in islice(frames, first - begin, None):
                    yield self.known[frame.index].mark_frame(frame)
                return
            marked = scenes.marked(frames, plan.info, begin, on_cut)
            if self.damage or self.fading:  # both are stored for segment boundaries only, and may change in the context
                boundary = first - first % plan.segment_frames
                marked = islice(marked, boundary - begin, None)
                begin = boundary
            if self.fading:
                marked = self.fading.mark_frames(marked, begin)
            if self.damage:
                marked = self.damage.marked(marked, begin)
            marked = islice(marked, first - begin, None)
            yield from self.light.mark_frames(marked) if self.light else marked


def prepare_frames(frames: Generator[Frame], begin: int, fills_transparent: bool) -> Iterator[Frame]:
    """Number the frames, and fill transparent pixels with the nearest visible colours, so that no others bleed in."""
    with closing(frames):
        for index, frame in enumerate(frames, begin):
            marked = frame if fills_transparent else frame.with_side(Unfilled())
            yield replace(marked, pixels=fill_transparent(marked), index=index)


def prefetch_frames(frames: Iterable[Frame], plan: VideoPlan) -> Generator[Frame]:
    """Decode frames in a thread of their own. Raises StageHangsError."""
    info = plan.info
    frame_bytes = info.height * info.width * (4 if info.alpha else 3) * (2 if info.bit_depth > 8 else 1)
    depth = max(1, min(MOST_DECODED, QUEUE_BYTES // frame_bytes))
    return prefetch(frames, depth, Watchdog(plan), ITERATOR_PATIENCE_S if info.container == "arrays" else None)


class Watchdog:
    """Count the seconds in which the decoder produces nothing. The clock would count a suspended process too."""

    def __init__(self, plan: VideoPlan) -> None:
        self.plan = plan
        self.last_sign = math.inf
        self.silence_s = 0

    def __call__(self) -> None:
        """Take note of one more second of waiting. Raises StageHangsError."""
        last_sign = self.plan.source.last_sign
        self.silence_s = self.silence_s + 1 if last_sign == self.last_sign != math.inf else 0
        self.last_sign = last_sign
        if self.silence_s > DECODER_PATIENCE_S:
            path = self.plan.info.path
            raise StageHangsError(f"{path}: the decoder produced nothing for {self.silence_s} s; giving up")
