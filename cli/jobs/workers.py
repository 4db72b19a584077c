"""Run what `osediff-video upscale` leaves to workers or to other processes, which have their own scheduling."""

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from cli.jobs.batch_output import Printer
from cli.jobs.interrupt import what_is_kept
from cli.jobs.progress import VideoPrinter, create_video_printer
from cli.printing import say
from cli.verbosity import create_reporter
from image_core.errors import OseDiffError
from osediff_video.workflow.batch.task import Outcome, Task
from osediff_video.workflow.cluster.options import FarmOptions

if TYPE_CHECKING:
    from osediff_video.types.progress import Progress
    from osediff_video.workflow.batch.models import ModelCache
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
        upscale_batch(runner, tasks, farm)
    except KeyboardInterrupt:
        runner.listener.show_message(f"stopped{what_is_kept([task.order for task in tasks])}")
        raise SystemExit(1) from None


def by_segments(task: Task, models: "ModelCache", segments: range, mixed: bool, as_json: bool) -> None:
    """Make some segments of a job that `plan` has split. Raises OseDiffError."""
    from osediff_video.workflow.batch.videos import describe_plan, load_job_model
    from osediff_video.workflow.cluster.split import make_range

    printer = create_video_printer(task.source, as_json)
    model = load_job_model(task, models, create_reporter())
    try:
        made = make_range(
            task.order,
            model,
            segments,
            mixed=mixed,
            progress=partial(printer.show_progress, task),
            planned=lambda plan: printer.show_start(describe_plan(task, plan, model)),
        )
        printer.print_range(made)
    except OseDiffError as error:
        printer.end()
        if not as_json:
            raise
        printer.print_failure(str(error))
        raise SystemExit(1) from None
    except KeyboardInterrupt:
        printer.end()
        say(f"{task.source}: stopped{what_is_kept([task.order])}")
        raise SystemExit(1) from None
