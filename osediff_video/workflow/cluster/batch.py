"""Upscale a batch of videos by workers: plan each, find the workers, and let the driver hand out the work."""

from collections.abc import Sequence
from contextlib import ExitStack
from typing import TYPE_CHECKING

from image_core.device.installation import import_complaint
from image_core.device.processor import cores
from image_core.errors import OutputError
from osediff_video.planning.plan import deciding_factor
from osediff_video.workflow.batch.runner import Runner, try_each
from osediff_video.workflow.batch.task import Task
from osediff_video.workflow.cluster.driver import Driver
from osediff_video.workflow.cluster.options import CORES_EACH, FarmOptions
from osediff_video.workflow.cluster.video_job import VideoJob, plan_video_job
from osediff_video.workflow.cluster.worker import ModelChoice

if TYPE_CHECKING:
    from osediff_video.workflow.cluster.ray_workers import WorkerPool


def upscale_batch(runner: Runner, tasks: Sequence[Task], settings: FarmOptions, place: str | None = None) -> None:
    """Let workers do what `runner.run_all` does with videos of the same settings, to the same bits.

    place: folder for scratch on every machine; None is the system's. The progress is that of all videos together.
    Raises OseDiffError for what the model refuses, and where no worker can work.
    """
    runs_here = settings.cluster is None
    runner.verdicts.check(tasks[0], runs_here=runs_here)
    if tasks[0].video.uncertainty:
        raise OutputError("maps of uncertainty are written where a segment is made; use --segments instead of workers")
    videos: list[VideoJob] = []

    def plan(task: Task) -> None:
        runner.verdicts.check_source(task, runs_here=runs_here)
        videos.append(plan_video_job(task, settings))

    for failure in try_each(tasks, plan, runner.models):
        runner.listener.show_outcome(failure)
    if not videos:
        return
    usual_cores = CORES_EACH if settings.cluster else max(1, cores() // (settings.workers or 1))
    factor = max(deciding_factor(video.plan) for video in videos)
    choice = ModelChoice(
        str(tasks[0].model),
        tasks[0].options,
        **runner.models.backend,
        cores=settings.cores or usual_cores,
        factor=factor,
    )
    with runner.staying_awake(), ExitStack() as held:
        Driver(videos, settings, runner, held).run(held.enter_context(open_pool(choice, settings, place)))


def open_pool(choice: ModelChoice, settings: FarmOptions, place: str | None) -> "WorkerPool":
    """Return the pool, for which Ray is needed. Raises OutputError where it is not installed."""
    try:
        from osediff_video.workflow.cluster.ray_workers import WorkerPool
    except ImportError as error:
        raise OutputError(f"several workers: {import_complaint(error, 'cluster')}") from error
    return WorkerPool(choice, settings, place)
