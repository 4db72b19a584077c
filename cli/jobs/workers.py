"""Run what `osediff-video upscale` leaves to workers, which have their own scheduling."""

from pathlib import Path
from typing import TYPE_CHECKING

from cli.jobs.batch_output import Printer
from cli.jobs.interrupt import what_is_kept
from cli.jobs.progress import VideoPrinter, create_video_printer
from osediff_video.workflow.batch.task import Outcome, Task
from osediff_video.workflow.cluster.options import FarmOptions

if TYPE_CHECKING:
    from osediff_video.types.progress import Progress
    from osediff_video.workflow.batch.runner import Runner


class FarmPrinter(Printer):
    """Report on videos that are in work at the same time, with one line of progress for all."""

    def __init__(self, as_json: bool, tasks: list[Task]) -> None:
        super().__init__(as_json, is_alone=len(tasks) == 1)
        label = tasks[0].source if len(tasks) == 1 else Path(f"{len(tasks)} videos")
        self.batch = create_video_printer(label, as_json)
        self.started: dict[Path, VideoPrinter] = {}

    def show_message(self, message: str) -> None:
        self.batch.end()
        self.batch.show_message(message)

    def show_start(self, planned: Outcome) -> None:
        self.started[planned.task.source] = printer = create_video_printer(planned.task.source, self.as_json)
        printer.show_start(planned)

    def show_progress(self, task: Task, progress: "Progress") -> None:
        self.batch.show_progress(task, progress)

    def show_outcome(self, outcome: Outcome) -> None:
        self.batch.end()
        self.video = self.started.pop(outcome.task.source, None)
        super().show_outcome(outcome)


def by_workers(runner: "Runner", tasks: list[Task], farm: FarmOptions) -> None:
    """Let workers upscale the videos. Raises OseDiffError where no worker can work."""
    from osediff_video.workflow.cluster.batch import upscale_batch

    try:
        for scale in dict.fromkeys(task.options.scale for task in tasks):  # workers have one model at a time
            upscale_batch(runner, [task for task in tasks if task.options.scale == scale], farm)
    except KeyboardInterrupt:
        runner.listener.show_message(f"stopped{what_is_kept([task.order for task in tasks])}")
        raise SystemExit(1) from None
