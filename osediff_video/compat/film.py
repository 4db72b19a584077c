"""Match fields as releases up to 0.4.0 did, to finish what they began: they dropped one frame of every five."""

import itertools
from collections import deque
from collections.abc import Iterable, Iterator
from fractions import Fraction
from typing import Any

import numpy as np
from av.filter import Graph

from osediff_video.media.deinterlace import Deinterlacer, Moment, timed
from osediff_video.media.interlace.cadence import CYCLE
from osediff_video.media.interlace.frames import buffer_arguments, chain, pulled
from osediff_video.media.interlace.stretch import Timed
from osediff_video.media.reading.luma import LumaReader
from osediff_video.media.side_data import captions_of
from osediff_video.types import VideoInfo


class FormerFilm(Deinterlacer):
    """Run FFmpeg's fieldmatch with one field order."""

    def __call__(self, frames: Iterator[Timed], info: VideoInfo) -> Iterator[Timed]:
        usual = round(self.rate / (info.frame_rate * info.time_base))
        filters = (
            ("fieldmatch", f"order={self.first}:combmatch=full"),
            ("bwdif", f"mode=send_field:deint=interlaced:parity={self.first}"),
        )
        runs = itertools.groupby(frames, lambda timed: buffer_arguments(timed[0]))
        moments = itertools.chain.from_iterable(woven(run, chain(buffer, *filters), usual) for buffer, run in runs)
        for stretch in without_repeats(moments, info, self.rate) if self.repeats else ([one] for one in moments):
            yield from timed(stretch, usual)


def woven(frames: Iterator[Timed], graph: Graph, usual: int) -> Iterator[Moment]:
    """Yield what the graph makes of each frame. usual: how long a frame is shown."""
    waiting, last = deque[Moment](), None

    def complete() -> Iterator[Moment]:
        for image in pulled(graph):
            assert image.pts is not None
            while waiting[0].number < image.pts // 2:
                yield waiting.popleft()
            waiting[0].images.append(image)

    for number, (frame, pts) in enumerate(frames):
        if waiting and pts is not None:
            waiting[-1].end = pts
        # a good frame that stands in for a damaged one must not repeat its text
        captions = b"" if frame is last else captions_of(frame)
        end = None if pts is None else pts + (frame.duration or usual)
        waiting.append(Moment(number, pts, end, captions))
        last, frame.pts = frame, number
        graph.vpush(frame)
        yield from complete()
    graph.vpush(None)
    yield from complete()
    yield from waiting


def without_repeats(moments: Iterable[Moment], info: VideoInfo, rate: Fraction) -> Iterator[list[Moment]]:
    """Yield frames in groups whose images are shown for equally long: of five the four that film was, others alone.

    The groups follow from the times, so that they are the same wherever reading begins.
    """
    luma = LumaReader()
    before: Any = None

    def group(moment: Moment) -> int:
        since_start_s = info.since_start(moment.begin or 0)
        return round(since_start_s * info.frame_rate / rate) // CYCLE

    for _, members in itertools.groupby(moments, group):
        five, changes = list(members), []
        for moment in five:
            now = luma(moment.images[0]).astype(np.float32)
            same_size = before is not None and before.shape == now.shape
            changes.append(np.abs(now - before).mean() if same_size else np.inf)
            before = now
        is_film = len(five) == CYCLE and sum(len(moment.images) > 1 for moment in five) <= 1
        if not is_film:  # video between film keeps all of its motion
            yield from ([moment] for moment in five)
            continue
        for moment in five:
            del moment.images[1:]
        five[int(np.argmin(changes))].images.clear()
        yield five
