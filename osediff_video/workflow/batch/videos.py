"""Plan and make the result of one video or image sequence."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from image_core.reporting.activity import doing
from image_core.upscalers.clips import ClipUpscaler
from image_core.upscalers.interface import Upscaler
from osediff_video.files.target import list_content
from osediff_video.job import resume
from osediff_video.job.begin import plan_run
from osediff_video.job.folder import unfinished_frames
from osediff_video.job.manifest import build_manifest
from osediff_video.job.result_record import ResultRecord
from osediff_video.planning.plan import VideoPlan, deciding_factor, plan_opened
from osediff_video.planning.room import check_file_size
from osediff_video.planning.rough_size import estimate_sequence, estimate_video_bytes
from osediff_video.run.video import Result, find_finished, run_video
from osediff_video.types.progress import Progress
from osediff_video.workflow.batch.hours import Hours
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
        from osediff_video.stages.clips import describe_clips

        order = self.task.order
        if opened is None:
            plan, earlier = plan_run(order, self.task.creates_folder, thorough=False)
        else:
            plan = plan_opened(opened[0], order, opened[1], trials=order.options.strict)
            plan = replace(plan, notes=(*plan.notes, *check_file_size(plan)))
            earlier = None
        self.verdicts.check_source(self.task, deciding_factor(plan))
        planned = describe_plan(self.task, plan)
        if not (estimate or earlier):
            return planned
        model = resume.choose_job_model(plan, self._load(), earlier)
        if earlier and (result := find_finished(plan, earlier, build_manifest(plan, model))):
            return judge_result(replace(planned, model=model.name), result)
        seconds = self._estimate_seconds(plan, model)
        if isinstance(model, ClipUpscaler):
            notes = describe_clips(model, plan.upscaled_size, resume.predict_workload(plan, model), plan.options)
            planned = replace(planned, plan=replace(plan, notes=(*plan.notes, *notes)))
        if plan.is_sequence and (space := estimate_sequence(plan, model)):
            planned = replace(planned, bytes=space.bytes, peak_bytes=space.peak_bytes)
        return replace(planned, model=model.name, seconds=seconds)

    def run(self, progress: Callable[[Progress], None]) -> Outcome:
        """Run the job. Raises TimeIsUpError too."""
        task = self.task
        planned = Outcome(task, "planned")

        def load_model(plan: VideoPlan) -> Upscaler:
            nonlocal planned
            self.verdicts.check_source(task, deciding_factor(plan))
            planned = describe_plan(task, plan)
            if task.overwrite or not task.place.exists():
                self.listener.show_size(planned)
            return self._load()

        def start(plan: VideoPlan, model: Upscaler) -> None:
            nonlocal planned
            planned = replace(describe_plan(task, plan), model=model.name)
            self.listener.show_start(planned)
            if isinstance(model, ClipUpscaler) and not model.is_on_gpu:
                self._report_clip_time(plan, model)

        def report(state: Progress) -> None:
            progress(replace(state, planned_s=task.planned_s))

        def complete(record: ResultRecord, written: Path, notes: Sequence[str]) -> ResultRecord:
            return self.records.complete(planned, record, written, notes)

        checked = self.hours.checked(report) if self.hours else report
        result = run_video(task.order, load_model, progress=checked, planned=start, complete=complete)
        return judge_result(planned, result)

    def _estimate_seconds(self, plan: VideoPlan, model: Upscaler) -> float:
        """Return the time of the frames that no earlier run has finished."""
        total = plan.output_frames(plan.info.frame_count_estimate) or 1
        kept = 0 if self.task.restart or plan.is_piped else unfinished_frames(plan.target) or 0
        return self.models.estimator.estimate_video(plan, model) * max(0, 1 - kept / total)

    def _report_clip_time(self, plan: VideoPlan, model: ClipUpscaler) -> None:
        """Report the time of a whole job on a CPU, whose rate is unknown until the first clip is finished."""
        if plan.split or not plan.info.frame_count_estimate:
            return
        with doing("estimating the time"):
            seconds = self.task.planned_s or self._estimate_seconds(plan, model)
        minutes = seconds / 60
        amount = f"{minutes / 60:.0f} hours" if minutes >= 120 else f"{math.ceil(minutes)} min"
        model.report(f"note: this video takes about {amount} on this CPU")

    def _load(self) -> Upscaler:
        """Return the model with the precision and the engine that the task's unfinished work began with."""
        report = self.listener.show_message
        backend = resume.resumed_backend(self.task.order, self.models.load(self.task, report), self.models.backend)
        return self.models.load(self.task, report, **backend)


def describe_plan(task: Task, plan: VideoPlan) -> Outcome:
    """Return a task as planned."""
    source_size = plan.info.height, plan.info.width
    size = plan.height, plan.width
    return Outcome(task, "planned", source_size=source_size, size=size, bytes=estimate_video_bytes(plan), plan=plan)


def judge_result(planned: Outcome, result: Result) -> Outcome:
    """Return a task as done, finished or failed, by the result of its job."""
    task = planned.task
    ended = replace(planned, result=result, seconds=result.elapsed_s)
    if result.verification and not result.verification.ok:
        reason = f"{task.target}: {result.verification}; the output is {result.target}, and its segments are kept"
        return replace(ended, state="failed", reason=reason)
    if result.target.is_dir():
        ended = replace(ended, bytes=sum(path.stat().st_size for path in list_content(result.target)))
    elif result.target.is_file():
        ended = replace(ended, bytes=result.target.stat().st_size)
    if result.faults.is_serious and not (task.accepts_damage or task.video.allow_damaged):
        reason = f"{task.source}: is damaged: {result.faults}. What could be read is kept; --allow-damaged accepts it"
        return replace(ended, state="failed", reason=reason, is_damaged=True)
    return replace(ended, state=MADE_EARLIER if result.already_finished else MADE_NOW)
