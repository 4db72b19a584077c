"""Define the one interface by which jobs report to a front end. Imports no heavy library."""

from typing import TYPE_CHECKING

from osediff_video.workflow.batch.task import Outcome, Task

if TYPE_CHECKING:
    from osediff_video.types.progress import Progress
    from osediff_video.workflow.batch.hours import Hours
    from osediff_video.workflow.batch.restore_item import RestoreItem, RestoreResult

QUICK_IMAGE_S = 2
"""The percentage of an image is worth showing after this time."""


class Listener:
    """Receive the events of a `Runner`, of `restore` and of workers. A subclass overrides those that it shows."""

    def show_message(self, message: str) -> None:
        """Receive a message about the model or the running job."""

    def show_size(self, planned: Outcome) -> None:
        """Receive a task's plan before its model is loaded."""

    def show_start(self, planned: Outcome) -> None:
        """Receive it again, with the model, as the work begins."""

    def show_progress(self, task: Task, progress: "Progress") -> None:
        """Receive the progress; an image counts as 100 frames. An exception stops the runner, which raises it."""

    def show_pause(self, hours: "Hours", left: int, seconds: float | None) -> None:
        """Receive the start of a pause, with the number of tasks that wait and their estimated time."""

    def show_outcome(self, outcome: Outcome) -> None:
        """Receive what became of a task of `Runner.run_all`."""

    def show_item(self, item: "RestoreItem") -> None:
        """Receive a file of `restore` when it is planned, and again after its work, in place of its outcome."""

    def show_plan(self, plan: "RestoreResult") -> None:
        """Receive the whole plan of `restore` before the work."""
