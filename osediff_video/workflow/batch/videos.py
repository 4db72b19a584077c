"""Plan and make the result of one video or image sequence."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial

import osediff_video.run.video
from image_core.upscalers.clips import ClipUpscaler
from image_core.upscalers.interface import Upscaler
from osediff_video.files.target import list_content
from osediff_video.job import begin, resume
from osediff_video.job.finished import Finished
from osediff_video.job.folder import unfinished_frames
from osediff_video.job.manifest import build_manifest
from osediff_video.planning.estimate import estimate_video_bytes
from osediff_video.planning.plan import VideoPlan, deciding_factor, plan_opened, plan_video
from osediff_video.planning.room import check_file_size
from osediff_video.run.frame_trial import estimate_sequence, warn_of_room
from osediff_video.run.video import Result
from osediff_video.stages.clips import describe_clips
from osediff_video.types.progress import Progress
from osediff_video.workflow.batch.hours import Hours
from osediff_video.workflow.batch.library import copy_subtitles
from osediff_video.workflow.batch.listener import Listener
from osediff_video.workflow.batch.models import ModelCache
from osediff_video.workflow.batch.planning import Opened
from osediff_video.workflow.batch.records import Records
from osediff_video.workflow.batch.task import MADE_EARLIER, MADE_NOW, Outcome, Task
from osediff_video.workflow.batch.verdicts import Verdicts


@dataclass
class VideoWork:
    """Carry out one task. The methods raise OseDiffError, OSError, MemoryError or FFmpegError."""

    task: Task
    models: ModelCache
    verdicts: Verdicts
    records: Records
    listener: Listener
    hours: Hours | None

    def plan(self, estimate: bool, opened: Opened | None) -> Outcome:
        plan, finished = self._make_plan(opened)
        planned = describe_plan(self.task, plan)
        if not (estimate or finished):
            return planned
        model = resume.choose_job_model(plan, self._load(), finished)
        if finished:
            result = osediff_video.run.video.earlier_result(plan, finished, build_manifest(plan, model))
            return replace(planned, state=MADE_EARLIER, model=model.name, result=result)
        total = plan.output_frames(plan.info.frame_count_estimate) or 1
        kept = 0 if self.task.restart or plan.is_piped else unfinished_frames(plan.target) or 0
        seconds = self.models.estimator.estimate_video(plan, model) * max(0, 1 - kept / total)
        if isinstance(model, ClipUpscaler):
            notes = describe_clips(model, plan.upscaled_size, resume.predict_workload(plan, model), plan.options)
            planned = replace(planned, plan=replace(plan, notes=(*plan.notes, *notes)))
        if plan.is_sequence and (space := estimate_sequence(plan, model)):
            planned = replace(planned, bytes=space.bytes, peak_bytes=space.peak_bytes)
        return replace(planned, model=model.name, seconds=seconds)

    def run(self, progress: Callable[[Progress], None]) -> Outcome:
        """Run the job. Raises TimeIsUpError too."""
        plan, finished = self._make_plan(None)
        planned = describe_plan(self.task, plan)
        if finished is None:
            self.listener.show_size(planned)
        model = resume.choose_job_model(plan, self._load(), finished)
        planned = replace(planned, model=model.name)

        def report(state: Progress) -> None:
            progress(replace(state, planned_s=self.task.planned_s))

        result = osediff_video.run.video.upscale_planned(
            plan,
            model,
            finished,
            progress=self.hours.checked(report) if self.hours else report,
            planned=lambda _: self.listener.show_start(planned),
            keep=partial(self.records.keep_edits, self.task),
        )
        outcome = complete_video(planned, result)
        if outcome.state != "failed":
            self.records.add(outcome, result.target, self._load)
        return outcome

    def _make_plan(self, opened: Opened | None) -> tuple[VideoPlan, Finished | None]:
        order = self.task.order
        finished = None
        if opened is not None:
            plan = plan_opened(opened[0], order, opened[1], trials=order.options.strict)
        elif self.task.creates_folder and not self.task.place.parent.exists():
            plan = plan_video(order, creates_folder=True)
        else:
            plan, finished = begin.plan_run(order)
        self.verdicts.check_source(self.task, deciding_factor(plan))
        if finished is None and (warnings := check_file_size(plan)):
            plan = replace(plan, notes=(*plan.notes, *warnings))
        return plan, finished

    def _load(self) -> Upscaler:
        return load_job_model(self.task, self.models, self.listener.show_message)


def describe_plan(task: Task, plan: VideoPlan, upscaler: Upscaler | None = None) -> Outcome:
    """Return a task as planned, with the model that an upscaler takes for it."""
    model = resume.choose_job_model(plan, upscaler).name if upscaler else ""
    source_size = plan.info.height, plan.info.width
    size = plan.height, plan.width
    size_bytes = estimate_video_bytes(plan)
    return Outcome(task, "planned", model=model, source_size=source_size, size=size, bytes=size_bytes, plan=plan)


def announce_split_job(listener: Listener, task: Task, plan: VideoPlan, upscaler: Upscaler | None = None) -> None:
    """Report the start of a job that other processes compute, and warn of a small disk, which they do not watch."""
    listener.show_start(describe_plan(task, plan, upscaler))
    if warning := warn_of_room(plan):
        listener.show_message(f"warning: {warning}")


def load_job_model(task: Task, models: ModelCache, report: Callable[[str], None]) -> Upscaler:
    """Return a task's model, with the precision and the engine that its unfinished work began with."""
    backend = resume.resumed_backend(task.order, models.load(task, report), models.backend)
    return models.load(task, report, **backend)


def complete_video(planned: Outcome, result: Result) -> Outcome:
    """Judge the result of a job, and copy the subtitles beside a good one."""
    task = planned.task
    ended = replace(planned, result=result, seconds=result.elapsed_s)
    if result.verification and not result.verification.ok:
        return replace(ended, state="failed", reason=f"{result.target}: {result.verification}")
    if not (result.complete or task.accepts_damage or task.video.allow_damaged):
        return replace(ended, state="failed", reason=f"{task.source}: {result.faults}")
    ended = replace(ended, state=MADE_EARLIER if result.already_finished else MADE_NOW)
    if result.target.is_dir():
        return replace(ended, bytes=sum(path.stat().st_size for path in list_content(result.target)))
    if not result.target.is_file():
        return ended
    if task.copies_subtitles and ended.state == MADE_NOW:
        try:
            copy_subtitles(task.source, result.target)
        except OSError as error:  # the video counts without them
            ended = replace(ended, notes=(*ended.notes, f"its subtitles cannot be copied ({error.strerror})"))
    return replace(ended, bytes=result.target.stat().st_size)
