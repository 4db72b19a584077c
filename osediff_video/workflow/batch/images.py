"""Plan and make the result of one image."""

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from image_core.images import ImageArray, factor_between
from image_core.options.upscale import Draws
from image_core.reporting.activity import Activity, doing, get_activity
from image_core.upscalers.interface import Request, Size, Upscaler
from osediff_video.images.restore import check_nothing_is_lost, check_size_fits
from osediff_video.job.awake import staying_awake
from osediff_video.job.result_record import ResultRecord
from osediff_video.job.stopwatch import Stopwatch
from osediff_video.planning.output_format import output_size
from osediff_video.planning.rough_size import estimate_image_bytes
from osediff_video.run.image import run_image
from osediff_video.sources.image_size import read_framed_size
from osediff_video.sources.still_image import read_source_image
from osediff_video.types.progress import Progress
from osediff_video.workflow.batch.listener import QUICK_IMAGE_S, Listener
from osediff_video.workflow.batch.models import ModelCache
from osediff_video.workflow.batch.records import Records
from osediff_video.workflow.batch.task import MADE_EARLIER, MADE_NOW, Outcome, Task
from osediff_video.workflow.batch.verdicts import Verdicts

LONGEST_UNCHECKED_PX = 8192  # every format holds it, and asking for the free memory takes longer than the plan


@dataclass(frozen=True)
class ImageWork:
    """Carry out one task. The methods raise OseDiffError, OSError or MemoryError."""

    task: Task
    models: ModelCache
    verdicts: Verdicts
    records: Records
    listener: Listener

    def plan(self, estimate: bool, source_size: tuple[int, int]) -> Outcome:
        """Plan from the image's header, so that thousands take seconds. Only `strict` and a crop need all."""
        task = self.task
        notes: tuple[str, ...] = ()
        if task.video.strict or (task.video.crop and estimate):
            file = read_source_image(task.source, task.video)
            if task.video.strict:
                check_nothing_is_lost(file, task.target, task.as_published is not None)
            source_size = file.image.shape[0], file.image.shape[1]
            notes = file.notes if task.video.crop and estimate else ()
        planned = self._describe(source_size if all(source_size) else read_framed_size(task.source, task.video))
        planned = replace(planned, notes=notes)
        if max(planned.size) > LONGEST_UNCHECKED_PX:
            check_size_fits(self.task.target, planned.size)
        if not estimate:
            return planned
        factor = factor_between(planned.source_size, planned.size)
        model = self.models.load_for_factor(self.task, self.listener.show_message, factor)
        seconds = self.models.estimator.estimate_image(planned.source_size, planned.size, model)
        return replace(planned, model=model.name, seconds=seconds)

    def run(self, progress: Callable[[Progress], None]) -> Outcome:
        task = self.task
        planned = Outcome(task, "planned")

        def load_model(source_size: Size, size: Size) -> Upscaler:
            nonlocal planned
            planned = self._describe(source_size)
            self.listener.show_size(planned)
            model = self._load()
            planned = replace(planned, model=model.for_factor(factor_between(source_size, size)).name)
            self.listener.show_start(planned)
            model.progress = partial(report_share, progress, get_activity(), watch, watch.read())
            cleanup.callback(setattr, model, "progress", lambda _: None)
            return model

        def complete(record: ResultRecord, written: Path, notes: Sequence[str]) -> ResultRecord:
            return self.records.complete(planned, record, written, notes)

        with staying_awake(self.listener.show_message), Stopwatch() as watch:
            with ExitStack() as cleanup:
                notes, file, image = run_image(task.order, load_model, task.as_published, complete)
            if file is None or image is None:  # another run was quicker
                return Outcome(task, MADE_EARLIER, notes=notes)
            if task.uncertainty:
                self.listener.show_message(write_uncertainty(self._load(), file.model_input, image, *task.uncertainty))
            size = image.shape[0], image.shape[1]
            size_bytes = task.target.stat().st_size
            return replace(planned, state=MADE_NOW, size=size, notes=notes, bytes=size_bytes, seconds=watch.read())

    def _load(self) -> Upscaler:
        return self.models.load(self.task, self.listener.show_message)

    def _describe(self, source_size: tuple[int, int]) -> Outcome:
        task = self.task
        size = output_size(*source_size, task.options.scale, task.video.size)
        self.verdicts.check_source(task, factor_between(source_size, size))
        size_bytes = estimate_image_bytes(size, task.target)
        return Outcome(task, "planned", source_size=source_size, size=size, bytes=size_bytes)


def report_share(
    progress: Callable[[Progress], None], activity: Activity, watch: Stopwatch, loaded_s: float, share: float
) -> None:
    percent = round(100 * share)
    elapsed_s = watch.read() - loaded_s
    if percent == 100:
        activity.set("finishing the image")
    elif percent and elapsed_s >= QUICK_IMAGE_S:
        activity.set("")
    with watch.may_pause():
        progress(Progress(percent, 100, elapsed_s))


@doing("measuring the uncertainty")
def write_uncertainty(model: Upscaler, image: ImageArray, result: ImageArray, path: Path, draws: Draws) -> str:
    """Write a map and its overlay, and return a line on what they show. Raises OutputError or OutOfMemoryError."""
    from image_core.upscalers.uncertainty import measure_spread  # imports torch
    from osediff_video.images.uncertainty_maps import overlay_path, write_map

    measured = measure_spread(model, Request(model.prefilter([image])[0] if model.prefilter else image), draws)
    path.parent.mkdir(parents=True, exist_ok=True)
    write_map(path, result, measured, draws, model.identity, model.report)
    return f"{path}, {overlay_path(path)}: {measured}"
