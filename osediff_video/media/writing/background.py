"""Encode a segment in a thread of its own, so that a GPU can go on with the next one."""

from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.segment import Segment, SegmentWriter
from osediff_video.types import Bookmark, Frame


class BackgroundWriter:
    """Feed a `SegmentWriter`. most_waiting: so many frames may wait for it; 0 encodes in the caller's thread."""

    def __init__(self, folder: Path, index: int, plan: EncoderPlan, most_waiting: int) -> None:
        self.writer = SegmentWriter(folder, index, plan)
        self.most_waiting = most_waiting
        self.thread = ThreadPoolExecutor(1, "encoder")
        self.waiting = deque[Future[None]]()
        self.finished: Future[Segment] | None = None

    def write(self, frame: Frame) -> None:
        """Raises OutputError, also for an earlier frame."""
        if not self.most_waiting:
            self.writer.write(frame)
            return
        self.waiting.append(self.thread.submit(self.writer.write, frame))
        while self.waiting and (self.waiting[0].done() or len(self.waiting) > self.most_waiting):
            self.waiting.popleft().result()

    def close(self, bookmark: Bookmark | None) -> None:
        """Begin to finish the segment, which `finished` then waits for."""

        def finish() -> Segment:
            while self.waiting:
                self.waiting.popleft().result()
            return self.writer.finish(bookmark)

        self.finished = self.thread.submit(finish)
        self.thread.shutdown(wait=False)

    def discard(self) -> None:
        """Stop. A segment that is already recorded stays."""
        self.thread.shutdown(cancel_futures=True)
        self.writer.discard()
