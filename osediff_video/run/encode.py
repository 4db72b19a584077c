"""Encode the results of a pipeline into the segments of a job."""

from collections.abc import Callable, Iterable
from pathlib import Path

from image_core.device.memory import trim_heap
from image_core.reporting.activity import announce, doing
from osediff_video.media.writing.segment import Segment, SegmentWriter
from osediff_video.pipeline.pipeline import Numbered
from osediff_video.planning.plan import VideoPlan
from osediff_video.sources.bookmarks import Bookmarks


def write_segments(
    results: Iterable[Numbered],
    folder: Path,
    plan: VideoPlan,
    bookmarks: Bookmarks,
    report: Callable[[int], None],
    add: Callable[[Segment], None],
    begin: Callable[[], None],
) -> None:
    """Encode frames into segments, each of which is passed to `add` when it is safely on the disk.

    report: called with the number of frames encoded after those of finished segments. begin: before one is recorded.
    """
    writer: SegmentWriter | None = None

    def finish(writer: SegmentWriter) -> None:
        begin()
        add(writer.finish(bookmarks.take((writer.index + 1) * plan.segment_frames)))

    try:
        for index, frame in results:
            if writer is not None and writer.index != index:
                finish(writer)
                writer = None
                trim_heap()  # or the holes that the encoder leaves add 100 MB at 1080p
            writer = writer or SegmentWriter(folder, index, plan.encoder)
            writer.write(frame)
            report(writer.count)
        if writer is not None:
            announce("")  # the last clip is done
            with doing("encoding the last frames"):
                finish(writer)
            writer = None
    finally:
        if writer is not None:
            writer.discard()
