"""Connect the events of the batch runner to the caller of `restore`."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta

from osediff_video.types.progress import Progress
from osediff_video.workflow.batch.hours import Hours
from osediff_video.workflow.batch.listener import Listener
from osediff_video.workflow.batch.restore_item import RestoreItem
from osediff_video.workflow.batch.task import Outcome, Task
from osediff_video.workflow.restore.earlier import RestoreTask


@dataclass
class Callbacks(Listener):
    """Pass the runner's events on to the listener and the functions of a caller."""

    listener: Listener
    report: Callable[[str], None] | None
    progress: Callable[[RestoreItem, Progress], None] | None = None
    ended: Callable[[Outcome], None] = lambda _: None

    def show_message(self, message: str) -> None:
        self.listener.show_message(message)
        if self.report:
            self.report(message)

    def show_progress(self, task: Task, progress: Progress) -> None:
        self.listener.show_progress(task, progress)
        if self.progress and isinstance(task, RestoreTask):
            self.progress(task.item, progress)

    def show_pause(self, hours: Hours, left: int, seconds: float | None) -> None:
        about = f", about {timedelta(seconds=round(seconds))} of work" if seconds else ""
        self.show_message(f"waiting: --between {hours}; {left} left{about}")

    def show_outcome(self, outcome: Outcome) -> None:
        self.ended(outcome)
