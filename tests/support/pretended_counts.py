"""Count what each frame of a video asks of the pretended device."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import patch

import numpy as np

from osediff_video.pipeline import pipeline
from tests.support import pretended


@contextmanager
def count_frames() -> Iterator[dict[str, float]]:
    """Yield the figures of the job within, which are there once it has ended. The clock must be calibrated."""
    counts: dict[str, float] = {}
    operations = pretended.HOST_CLOCK.operations
    marks = []
    drivers = set()
    round_frame = pipeline.round_frame

    def mark(*arguments, **more):
        transfer = round_frame(*arguments, **more)
        drivers.add(threading.get_ident())
        marks.append((operations.total(), pretended.HOST_CLOCK.now()))
        return transfer

    operations.clear()
    pretended.WAITING.clear()
    # as on 16 cores, where analysis runs ahead in threads
    with patch.object(pipeline, "round_frame", mark), patch("osediff_video.flow.estimate.default_threads", lambda: 16):
        yield counts
    steps, seconds = np.median(np.diff(marks, axis=0), axis=0)
    counts["operations"] = round(steps)
    counts["mean_operations"] = round(operations.total() / len(marks))
    counts["waits"] = round(pretended.WAITING.total() / len(marks), 1)
    counts["driver_ms"] = round(1000 * float(seconds), 1)
    counts["driver_waits"] = sum(pretended.WAITING[thread] for thread in drivers)
    counts["threads"] = len(operations)
