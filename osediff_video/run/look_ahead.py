"""Read a video without the stages, for what another process needs to encode any segment bit-identically."""

from collections import deque
from collections.abc import Callable, Generator
from contextlib import closing

from osediff_video.job.first_pass import FirstPass, write_first_pass
from osediff_video.job.folder import Job
from osediff_video.pipeline.analysis import Marks
from osediff_video.pipeline.pipeline import Pipeline
from osediff_video.planning.order import Order
from osediff_video.run.segment_loop import SegmentRun
from osediff_video.sources.bookmarks import Bookmarks
from osediff_video.types import Bookmark


def survey_segments(
    pipeline: Pipeline,
    first: int = 0,
    bookmark: Bookmark | None = None,
    on_cut: Callable[[int], None] = lambda _: None,
    is_stopped: Callable[[], bool] = lambda: False,
) -> Generator[SegmentRun]:
    """Yield each segment from `first` on, as soon as its context, its frames and its lookahead are marked."""
    length = pipeline.plan.segment_frames
    start = first * length
    context_start = max(0, start - pipeline.context_frames)
    bookmarks = Bookmarks(length, pipeline.lead_frames, bookmark)
    context = deque[tuple[int, Marks]](maxlen=pipeline.context_frames)
    waiting = deque[SegmentRun]()
    with closing(pipeline.analysis.frames(context_start, start, bookmarks, on_cut=on_cut)) as frames:
        for frame in frames:
            if is_stopped():
                return
            index, offset = divmod(frame.index, length)
            if index >= first and offset == 0:
                waiting.append(SegmentRun(index, index + 1, bookmarks.take(frame.index), dict(context)))
            marks = Marks.from_frame(frame)
            context.append((frame.index, marks))
            for run in waiting:
                run.marks[frame.index] = marks
            if waiting and frame.index >= (waiting[0].first + 1) * length + pipeline.lookahead_frames:
                yield waiting.popleft()
    yield from waiting


def survey_job(pipeline: Pipeline, order: Order, job: Job) -> FirstPass:
    """Survey the whole video, and store in its job only what is needed to mark its frames again."""
    plan = pipeline.plan
    frames = 0
    cuts: list[int] = []
    bookmarks: list[Bookmark | None] = []
    last_marks: list[Marks] = []
    for run in survey_segments(pipeline, on_cut=cuts.append):
        frames = min(frames + plan.segment_frames, max(run.marks) + 1)
        bookmarks.append(run.bookmark)
        last_marks.append(run.marks[frames - 1])
    damage = tuple(marks.damage for marks in last_marks)
    curves = tuple(marks.curves for marks in last_marks)
    faults = plan.source.faults
    jumps = tuple(plan.source.jumps)
    found = FirstPass(order, frames, plan.segment_frames, tuple(bookmarks), tuple(cuts), faults, jumps, damage, curves)
    job.begin()
    write_first_pass(job.folder, found)
    job.first_pass = found
    return found
