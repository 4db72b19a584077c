"""Upscale a batch of videos by workers: plan each, find the workers, and let the driver hand out the work."""

from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace
from typing import TYPE_CHECKING

from image_core.device.installation import import_complaint
from image_core.device.processor import cores
from image_core.errors import OseDiffError, OutputError
from osediff_video.farm.driver import Driver, Tell
from osediff_video.farm.options import CORES_EACH, FarmOptions
from osediff_video.farm.video_job import plan_video_job
from osediff_video.farm.worker import ModelChoice
from osediff_video.job.awake import staying_awake
from osediff_video.options import Order
from osediff_video.plan import deciding_factor

if TYPE_CHECKING:
    from osediff_video.farm.cluster import WorkerPool

SILENT = Tell()


def upscale_batch(
    orders: Sequence[Order],
    choice: ModelChoice,
    settings: FarmOptions,
    *,
    tell: Tell = SILENT,
    place: str | None = None,
) -> None:
    """Upscale videos by workers, as `upscale_video` does one by one, to the same bits.

    place: folder for scratch on every machine; None is the system's. What fails for one video is told, and the others
    go on. Raises OutputError where no worker can work.
    """
    if settings.cluster is None:
        choice = replace(choice, cores=settings.cores or max(1, cores() // (settings.workers or 1)))
    else:
        choice = replace(choice, cores=settings.cores or CORES_EACH)
    if any(order.options.uncertainty for order in orders):
        raise OutputError("maps of uncertainty are written where a segment is made; use --segments instead of workers")
    videos = []
    for order in orders:
        try:
            videos.append(plan_video_job(order, settings))
        except (OseDiffError, OSError) as error:
            tell.failed(order.source, str(error))
    if videos:
        choice = replace(choice, factor=max(deciding_factor(video.plan) for video in videos))
        with staying_awake(tell.note), ExitStack() as held:
            driver = Driver(videos, settings, tell, held)
            driver.run(held.enter_context(open_pool(choice, settings, place)))


def open_pool(choice: ModelChoice, settings: FarmOptions, place: str | None) -> "WorkerPool":
    """Return the pool, for which Ray is needed. Raises OutputError where it is not installed."""
    try:
        from osediff_video.farm.cluster import WorkerPool
    except ImportError as error:
        raise OutputError(f"several workers: {import_complaint(error, 'cluster')}") from error
    return WorkerPool(choice, settings, place)
