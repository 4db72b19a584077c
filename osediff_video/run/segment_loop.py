"""Upscale and encode consecutive segments. Every kind of job does so here, in whichever process."""

from collections import deque
from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from image_core.device.memory import trim_heap
from image_core.reporting.activity import announce, doing
from osediff_video.files.suffixes import PIPE
from osediff_video.job.encoder_pace import could_use_hardware, count_encoders, with_encoder_hint
from osediff_video.job.folder import Job
from osediff_video.media.writing.background import BackgroundWriter
from osediff_video.media.writing.segment import Segment
from osediff_video.pipeline.analysis import Marks
from osediff_video.pipeline.pipeline import Pipeline
from osediff_video.pipeline.recovery import RetryError
from osediff_video.sources.bookmarks import Bookmarks
from osediff_video.types import Bookmark


class SegmentRun(NamedTuple):
    """Describe consecutive segments, and how to read their frames."""

    first: int
    after: int | None  # None is the end of the video
    bookmark: Bookmark | None
    marks: dict[int, Marks]  # by frame; if empty, the frames are analysed again


def find_bookmark(job: Job, index: int) -> Bookmark | None:
    """Return where to read the source from for a segment; None is its beginning."""
    if job.first_pass is not None:
        return job.first_pass.bookmarks[index]
    return next((segment.bookmark for segment in job.segments if segment.index == index - 1), None)


def write_segments(
    pipeline: Pipeline,
    run: SegmentRun,
    folder: Path,
    report: Callable[[int], None],
    add: Callable[[Segment], None],
    begin: Callable[[], None],
) -> None:
    """Encode the segments of a run, each of which is passed to `add` when it is safely on the disk.

    report: called with the number of frames encoded after those of finished segments. begin: before one is recorded.
    A segment in which a GPU fails is repeated from its start, so that it gets the same bits in every kind of job.
    """
    pipeline = replace(pipeline, rewinds=pipeline.plan.path == PIPE)
    has_overflowed = False

    def add_and_advance(segment: Segment) -> None:
        nonlocal run
        add(segment)
        run = run._replace(first=segment.index + 1, bookmark=segment.bookmark)

    while run.first != run.after:
        part = run._replace(after=run.first + 1) if has_overflowed else run
        pipeline = replace(pipeline, defers_checks=not has_overflowed)
        try:
            encode_run(pipeline, part, folder, report, add_and_advance, begin)
        except RetryError as retry:
            has_overflowed |= retry.has_overflowed
            continue
        if part.after != run.first:  # the video has ended before the part
            return
        has_overflowed = False


def encode_run(
    pipeline: Pipeline,
    run: SegmentRun,
    folder: Path,
    report: Callable[[int], None],
    add: Callable[[Segment], None],
    begin: Callable[[], None],
) -> None:
    """Do as `write_segments`. Raises RetryError."""
    plan = pipeline.plan
    pipeline = replace(pipeline, analysis=replace(pipeline.analysis, known=run.marks or None))
    bookmarks = Bookmarks(plan.segment_frames, pipeline.lead_frames, run.bookmark)
    end = None if run.after is None else run.after * plan.segment_frames
    results = pipeline.frames(run.first * plan.segment_frames, end, bookmarks, for_encoder=True)
    wants_hint = could_use_hardware(plan, pipeline.upscaler.is_on_gpu)
    frames = with_encoder_hint(results, pipeline.upscaler.report) if wants_hint else results
    most_open, most_waiting = count_encoders(plan, pipeline.upscaler.is_on_gpu)
    writers = deque[BackgroundWriter]()

    def close_last() -> None:
        begin()
        writers[-1].close(bookmarks.take((writers[-1].writer.index + 1) * plan.segment_frames))

    def collect(most: int) -> None:
        """Add the segments that are finished, in order, and wait until only so many are open."""
        while writers and (finished := writers[0].finished) and (len(writers) > most or finished.done()):
            add(finished.result())
            writers.popleft()
            trim_heap()  # or the holes that the encoder leaves add 100 MB at 1080p

    try:
        with closing(results):
            for index, frame in frames:
                if writers and writers[-1].writer.index != index:
                    close_last()
                    collect(most_open - 1)
                collect(most_open)
                if not writers or writers[-1].finished:
                    writers.append(BackgroundWriter(folder, index, plan.encoder, most_waiting))
                writers[-1].write(frame)
                report(sum(one.writer.count for one in writers))
        if writers:
            announce("")  # the last clip is done
            with doing("encoding the last frames"):
                close_last()
                collect(0)
    except RetryError:
        collect(0)  # the segments before it are good
        raise
    finally:
        for writer in writers:
            writer.discard()
