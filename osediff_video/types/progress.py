"""Describe how far a job is, and report what it does between frames."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace

from image_core.reporting.activity import listening

LONGEST_START_S = 120


@dataclass(frozen=True)
class Progress:
    """Describe the state of a running job, passed to `progress` after every frame.

    frames: frames finished so far, with those of earlier runs.
    total: estimated number of frames; None when the container does not say.
    elapsed_s: seconds since this run began, without its pauses.
    resumed: frames finished by earlier runs.
    kept: frames in finished segments, which survive whatever happens.
    startup_s: seconds that this run took for its first frame, which are left out of the rate; 0 where not measured.
    estimated_bytes: expected size of the output; None until enough of it is encoded.
    final_pass: with a bitrate or for a GIF, the number of the pass that encodes all finished frames; 0 before.
    encoded: frames that this pass has encoded.
    planned_s: seconds that a plan has estimated for this run; 0 without one.
    written: frames of an image sequence that are written as files, which follows the upscaling of all; 0 before.
    writing_s: seconds that those have taken.
    activity: a few words on what is going on while `frames` does not advance, such as "clip 1 of 4: decoding (80%)";
        empty in the report of a frame. Only previews and models that read clips make such reports, about once a
        second. The other fields repeat the last frame's report, so `frames` and `fps` are 0 before the first.
    """

    frames: int
    total: int | None
    elapsed_s: float
    resumed: int = 0
    kept: int = 0
    startup_s: float = 0.0
    estimated_bytes: int | None = None
    final_pass: int = 0
    encoded: int = 0
    planned_s: float = 0.0
    written: int = 0
    writing_s: float = 0.0
    activity: str = ""

    @property
    def is_starting(self) -> bool:
        """Return whether the rate is not reliable yet: parallel workers deliver their frames in bursts."""
        return self.elapsed_s - self.startup_s < min(3 * self.startup_s, LONGEST_START_S)

    @property
    def fps(self) -> float:
        """Return the speed of this run in fps."""
        made = max(0, self.frames - self.resumed)  # damaged segments of an earlier run are made again
        if made and self.startup_s and not self.is_starting:
            return (made - 1) / (self.elapsed_s - self.startup_s)
        return made / self.elapsed_s if self.elapsed_s else 0.0

    @property
    def eta_s(self) -> float | None:
        """Return the estimated seconds to the end, or None while the total or the rate is unknown."""
        if self.written:
            return (self.frames - self.written) * self.writing_s / self.written
        left = None if self.total is None else max(0, self.total - self.frames)
        if self.is_starting and self.planned_s > self.elapsed_s:
            share = 1.0 if left is None else left / max(1, left + self.frames - self.resumed)
            return min(self.planned_s - self.elapsed_s, share * self.planned_s)
        if left is None or self.is_starting or self.final_pass or not self.fps:
            return None
        return left / self.fps


ReportProgress = Callable[[Progress], None]


@dataclass
class ActivityReports:
    """Pass reports on, and repeat the last with each activity. Its rate and time left thus stand still meanwhile."""

    progress: ReportProgress
    last: Progress

    def __call__(self, state: Progress) -> None:
        self.last = state
        self.progress(state)

    def report_activity(self, activity: str) -> None:
        if activity:
            self.progress(replace(self.last, activity=activity))


@contextmanager
def reporting_activity(progress: ReportProgress, start: Progress) -> Iterator[ActivityReports]:
    """Report the activities of a block, and yield what to call in place of `progress`. start: before any frame."""
    reports = ActivityReports(progress, start)
    with listening(reports.report_activity):
        yield reports
