"""Run what `osediff-video upscale` leaves to workers or to other processes, which have their own scheduling."""

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cli.jobs.interrupt import what_is_kept
from cli.jobs.progress import JsonTeller, Teller
from cli.printing import say
from cli.verbosity import create_reporter
from image_core.errors import OseDiffError, OutputError
from osediff_video.farm.options import FarmOptions
from osediff_video.target import create_folder
from osediff_video.workflow.batch.task import Outcome, Task

if TYPE_CHECKING:
    from osediff_video.run import Result
    from osediff_video.workflow.batch.models import ModelCache


def by_workers(
    tasks: list[Task], backend: dict[str, Any], farm: FarmOptions, as_json: bool, on_done: list[str] | None
) -> int:
    """Let workers upscale the videos; return how many failed. Raises OseDiffError where no worker can work."""
    from osediff_video.farm.batch import upscale_batch
    from osediff_video.farm.driver import Tell
    from osediff_video.farm.worker import ModelChoice

    orders = [task.order for task in tasks]
    by_source = {task.source: task for task in tasks}
    kind, failed = JsonTeller if as_json else Teller, []
    batch = kind(orders[0].source if len(orders) == 1 else Path(f"{len(orders)} videos"))
    tellers = {order.source: kind(order.source) for order in orders}

    def told(source: Path, result: "Result") -> None:
        batch.end()
        if not is_well_done(tellers[source], result, by_source[source], on_done):
            failed.append(source)

    def refused(source: Path, message: str) -> None:
        batch.end()
        tellers[source].failed(message)
        failed.append(source)

    def noted(sentence: str) -> None:
        batch.end()
        batch.line(sentence)

    tell = Tell(lambda source, plan: tellers[source].planned_for_others(plan), batch.progress, told, refused, noted)
    choice = ModelChoice(str(tasks[0].model), tasks[0].options, **backend)
    try:
        for task in tasks:
            prepare_target(task)
        upscale_batch(orders, choice, farm, tell=tell)
    except KeyboardInterrupt:
        batch.end()
        say(f"stopped{what_is_kept(orders)}")
        raise SystemExit(1) from None
    return len(failed)


def prepare_target(task: Task) -> None:
    """Create the folder of a result, and move an edited one aside. Raises OutputError."""
    from osediff_video.workflow.batch.records import UserRecords, keep_edits

    if task.creates_folder:
        create_folder(task.place.parent)
    for note in keep_edits(task, UserRecords()):
        say(f"note: {task.source}: {note}")


def is_well_done(teller: Teller, result: "Result", task: Task, on_done: list[str] | None) -> bool:
    """Report a result, copy its subtitles, run the user's command on it, and return whether all went well."""
    from osediff_video.workflow.batch.videos import complete_video
    from osediff_video.workflow.on_done import run_on_done

    teller.done(result)
    outcome = complete_video(Outcome(task, "planned"), result)
    for note in outcome.notes:
        teller.print_note(note)
    if on_done and outcome.state == "done":
        try:
            run_on_done(on_done, result.target)
        except OutputError as error:
            teller.failed(str(error))
            return False
    return outcome.state != "failed"


def by_segments(task: Task, models: "ModelCache", segments: range, mixed: bool, as_json: bool) -> None:
    """Make some segments of a job that `plan` has split. Raises OseDiffError."""
    from osediff_video.farm.segment_range import make_range
    from osediff_video.workflow.batch.videos import load_job_model

    teller = (JsonTeller if as_json else Teller)(task.source)
    model = load_job_model(task, models, create_reporter())
    try:
        planned = partial(teller.planned, upscaler=model)
        teller.range_done(
            make_range(task.order, model, segments, mixed=mixed, progress=teller.progress, planned=planned)
        )
    except OseDiffError as error:
        teller.end()
        if not as_json:
            raise
        teller.failed(str(error))
        raise SystemExit(1) from None
    except KeyboardInterrupt:
        teller.end()
        say(f"{task.source}: stopped{what_is_kept([task.order])}")
        raise SystemExit(1) from None
