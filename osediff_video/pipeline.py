"""Run frames from the decoder through a restorer. Stages overlap, and memory does not depend on the video's length."""

from collections.abc import Generator, Iterator
from contextlib import closing
from dataclasses import dataclass, replace
from itertools import islice

from image_core.images import resize_bicubic
from osediff_video.images.edges import extend_colors
from osediff_video.plan import VideoPlan
from osediff_video.restorers import Restorer
from osediff_video.restorers.damage import DamageTracker
from osediff_video.restorers.queues import prefetched
from osediff_video.shots.scenes import Scenes
from osediff_video.sources.bookmarks import Bookmarks
from osediff_video.types import Frame

Numbered = tuple[int, Frame]
"""A frame and the number of its segment."""


@dataclass(frozen=True)
class Pipeline:
    """Decode, detect scene changes and damage, restore."""

    plan: VideoPlan
    scenes: Scenes
    restorer: Restorer
    damage: DamageTracker | None = None

    @property
    def lead_frames(self) -> int:
        """Return how many frames before a segment are read for it."""
        return self.restorer.context_frames + self.scenes.context_frames

    def frames(
        self, start: int = 0, end: int | None = None, bookmarks: Bookmarks | None = None
    ) -> Generator[Numbered, None, None]:
        """Yield the upscaled frames from number `start` to before `end`, which are boundaries of segments.

        bookmarks: where decoding can begin for `start`; those of the following segments are added.
        """
        plan, restorer = self.plan, self.restorer
        first, last = max(0, start - self.lead_frames), None if end is None else end + restorer.lookahead_frames
        bookmarks = bookmarks or Bookmarks(plan.segment_frames, self.lead_frames)
        bookmark = None if self.scenes.needs_whole_video else bookmarks.at(start)
        begin = 0 if self.scenes.needs_whole_video else bookmark.position if bookmark else first

        decoded = bookmarks.frames(plan.source, begin, bookmark)
        if restorer.pace:
            decoded = restorer.pace.clock.arriving(decoded, plan.info.time_base)
        marked = self.scenes.marked(prefetched(with_extended_colors(decoded), plan), plan.info, begin)
        marked = islice(marked, first - begin, None)
        marked = self.damage.marked(marked, first, start) if self.damage else marked
        needed = islice(marked, None if last is None else last - first)
        for position, frame in enumerate(restorer.restore(needed, first, start, end), start):
            yield position // plan.segment_frames, with_resized_alpha(frame, plan)


def with_extended_colors(frames: Generator[Frame, None, None]) -> Iterator[Frame]:
    """Fill transparent pixels with the nearest visible colours, so that nothing else bleeds into the result."""
    with closing(frames):
        for frame in frames:
            yield frame if frame.alpha is None else replace(frame, image=extend_colors(frame.image, frame.alpha))


def with_resized_alpha(frame: Frame, plan: VideoPlan) -> Frame:
    if frame.alpha is None:
        return frame
    return replace(frame, alpha=resize_bicubic(frame.alpha, plan.height, plan.width))
