"""Run a video as a job: upscale it segment by segment, assemble, verify, and resume where it was interrupted."""

import math
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, closing, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path

from image_core.errors import OutputError
from image_core.reporting.activity import announce, doing
from image_core.reporting.callbacks import passing_errors
from image_core.upscalers.clips import ClipUpscaler
from image_core.upscalers.integrated_gpu import move_to_faster_device
from image_core.upscalers.interface import Upscaler
from osediff_video.chain import build_pipeline
from osediff_video.job.awake import staying_awake
from osediff_video.job.begin import plan_run
from osediff_video.job.encoder_pace import encoder_for_device
from osediff_video.job.ending import CompleteRecord, confirm_result, is_finished
from osediff_video.job.finalize import count, finish_job
from osediff_video.job.folder import Job
from osediff_video.job.log import LOG, log_notes, log_plan
from osediff_video.job.manifest import Manifest, build_manifest, has_result_settings
from osediff_video.job.other_container import open_job
from osediff_video.job.result_record import ResultRecord
from osediff_video.job.resume import choose_job_model, report_method, running_job
from osediff_video.job.stopwatch import Stopwatch
from osediff_video.media.verify import Verification
from osediff_video.media.writing.encoder_check import check_memory
from osediff_video.media.writing.stdout import write_pipe
from osediff_video.pipeline.pipeline import Numbered
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan
from osediff_video.planning.room import warn_of_room
from osediff_video.run.look_ahead import survey_job
from osediff_video.run.measured_estimate import SizeForecast
from osediff_video.run.segments import FIRST_FRAMES, make_segments
from osediff_video.stages.pace import InTime
from osediff_video.types import Faults, Frame
from osediff_video.types.progress import Progress, ReportProgress, reporting_activity

LONG_JOB_PIXELS = 2e8  # 20 seconds of a DVD


@dataclass(frozen=True)
class Result:
    """Report the outcome of a finished job.

    target: path of the result. If its verification has failed, it lies in the folder of the unfinished job.
    frames: frames in the result.
    resumed: frames of it that earlier runs had finished.
    elapsed_s: seconds that this run took, without its pauses.
    notes: sentences about what differs from the source.
    faults: recoverable errors in the source.
    verification: comparison of the written timestamps with the source's; None for an image sequence or a GIF.
    already_finished: an earlier run made this result, so that nothing was done.
    in_time: counts of late frames in live video; None without `realtime`.
    segments: of a split job, those that were surveyed or encoded; `target` is then the job's folder.
    finished_segments: how many of them are encoded.
    model: name of the model, which for "auto" is the chosen one.
    height, width: size of the result in pixels.
    """

    target: Path
    frames: int
    resumed: int
    elapsed_s: float
    notes: tuple[str, ...]
    faults: Faults
    verification: Verification | None
    already_finished: bool = False
    in_time: InTime | None = None
    segments: range | None = None
    finished_segments: int = 0
    model: str = ""
    height: int = 0
    width: int = 0

    @property
    def complete(self) -> bool:
        """Return whether the source was read to its end."""
        return self.faults.is_complete


def run_video(
    order: Order,
    load_model: Callable[[VideoPlan], Upscaler],
    *,
    progress: ReportProgress = lambda _: None,
    planned: Callable[[VideoPlan, Upscaler], None] = lambda *_: None,
    complete: CompleteRecord | None = None,
) -> Result:
    """Run one video job for any front end: plan it, resume it, or find that it is finished.

    load_model: checks the options against the model, and loads it. planned: called before the work.
    Raises MediaError, OutputError or OutOfMemoryError; the same call then resumes from the last finished segment.
    """
    plan, earlier = plan_run(order)
    loaded = load_model(plan)
    upscaler = choose_job_model(plan, loaded, earlier)
    if earlier is not None:
        if result := find_finished(plan, earlier, build_manifest(plan, upscaler)):
            notes = confirm_result(earlier, order)
            LOG.info("%s: an earlier run has finished %s", plan.path, plan.target)
            return replace(result, model=upscaler.name, notes=notes)
        plan, _ = plan_run(replace(order, overwrite=True))
        upscaler = choose_job_model(plan, loaded)
    return run_plan(plan, upscaler, progress, planned, complete)


def find_finished(plan: VideoPlan, earlier: ResultRecord, manifest: Manifest) -> Result | None:
    """Return an earlier result if it is the job's; None if it is outdated. Raises OutputError for another job's."""
    has_settings = has_result_settings(earlier.settings, plan, manifest)
    if is_finished(earlier, plan.sources, plan.target, has_settings, manifest.has_user_code):
        return replace(recall_result(plan.target, earlier), height=plan.height, width=plan.width)
    return None


def recall_result(target: Path, record: ResultRecord) -> Result:
    return Result(target, record.frames, record.frames, 0.0, record.notes, record.faults, None, already_finished=True)


def require_verified(result: Result) -> Result:
    """Return the result of a job that is one step of other work. Raises OutputError if it has not got its name."""
    if result.verification and not result.verification.ok:
        raise OutputError(f"{result.target}: {result.verification}")
    return result


def run_plan(
    plan: VideoPlan,
    upscaler: Upscaler,
    progress: ReportProgress = lambda _: None,
    planned: Callable[[VideoPlan, Upscaler], None] = lambda *_: None,
    complete: CompleteRecord | None = None,
) -> Result:
    """Do the work of `run_video`. upscaler: as `choose_job_model` returns it."""
    if is_long(plan) and not plan.split:  # its processes must agree on the device
        with doing("choosing the device"):
            upscaler = move_to_faster_device(upscaler)
    planned(plan, upscaler)
    size = plan.height, plan.width
    log_plan(plan.path, plan.source_format.size, plan.target, size, upscaler.name)
    log_notes(plan.path, plan.notes)
    with staying_awake(upscaler.report), passing_errors(progress) as report:
        result = run_pipe(plan, upscaler, report) if plan.is_piped else run_segments(plan, upscaler, report, complete)
    log_notes(plan.path, (note for note in result.notes if note not in plan.notes))
    return replace(result, model=upscaler.name, height=result.height or plan.height, width=result.width or plan.width)


def is_long(plan: VideoPlan) -> bool:
    """Return whether a job takes minutes on a CPU, so that a few seconds of timing pay."""
    source_pixels = (plan.info.frame_count_estimate or math.inf) * plan.info.height * plan.info.width
    return source_pixels >= LONG_JOB_PIXELS and not plan.options.realtime


def run_segments(
    plan: VideoPlan, upscaler: Upscaler, progress: Callable[[Progress], None], complete: CompleteRecord | None = None
) -> Result:
    """Make the segments that are missing and the result, or the plan's part of a split job. Raises as `run_video`."""
    check_memory(encoder_for_device(plan, upscaler.is_on_gpu), plan.encoding, plan.info.frame_count_estimate)
    order = Order(
        plan.path.absolute(), plan.target, plan.scale, plan.encoding, plan.options, keeps_private=plan.is_private
    )
    with (
        Stopwatch() as watch,
        open_job(plan, build_manifest(plan, upscaler)) as job,
        running_job(plan, upscaler, job) as (plan, upscaler),
    ):
        for note in job.notes:
            upscaler.report(f"note: {note}")
        resumed = count(job.segments)
        forecast = start_forecast(plan, upscaler)
        if plan.split and job.indices is None:
            first_pass = job.first_pass or survey_job(build_pipeline(plan, upscaler, job), order, job)
            return split_result(job, range(first_pass.count), first_pass.frames, resumed, watch.read())
        total = plan.output_frames(job.count_source_frames() or plan.info.frame_count_estimate)
        startup_s = 0.0

        def report(frames: int) -> None:
            nonlocal startup_s
            kept = count(job.segments)
            size = None if plan.split else forecast.whole_bytes(job.segments, total)
            elapsed_s = watch.read()
            if not isinstance(upscaler, ClipUpscaler):  # whose first frame comes with a whole clip
                startup_s = startup_s or elapsed_s
            pass_on(Progress(kept + frames, total, elapsed_s, resumed, kept, startup_s, size))

        with reporting_frames(upscaler, watch, progress, Progress(resumed, total, 0.0, resumed, resumed)) as pass_on:
            make_segments(plan, upscaler, job, report)
        if job.indices is not None:
            return split_result(job, job.indices, count(job.segments), resumed, watch.read())
        return job_result(plan, job, resumed, time.monotonic() - watch.read(), progress, complete)


def split_result(job: Job, segments: range, frames: int, resumed: int, elapsed_s: float) -> Result:
    job.check_sources()
    result = Result(job.folder, frames, resumed, elapsed_s, (), Faults(), None)
    return replace(result, segments=segments, finished_segments=len(job.segments))


def reporting_frames(
    upscaler: Upscaler, watch: Stopwatch, progress: ReportProgress, start: Progress
) -> AbstractContextManager[ReportProgress]:
    """Return a context that yields what to call after each frame. A model that reads clips reports in between too."""

    def report(state: Progress) -> None:
        with watch.may_pause():
            progress(state)

    return reporting_activity(report, start) if isinstance(upscaler, ClipUpscaler) else nullcontext(report)


def start_forecast(plan: VideoPlan, upscaler: Upscaler) -> SizeForecast:
    """Warn of a small disk before the first frame, and return what watches it from then on."""
    warning = warn_of_room(plan, upscaler)
    if warning:
        upscaler.report(f"warning: {warning}")
    return SizeForecast(plan, upscaler.report, has_warned=bool(warning))


def job_result(
    plan: VideoPlan,
    job: Job,
    resumed: int,
    started: float,
    progress: Callable[[Progress], None],
    complete: CompleteRecord | None,
) -> Result:
    """Assemble and verify the output of a job that has all its segments. started: `time.monotonic` of this run."""
    frames = count(job.segments)
    before_s = time.monotonic() - started

    def report(number: int, done: int) -> None:
        announce("")
        final_s = watch.read()
        if plan.suffix:
            state = Progress(frames, frames, before_s + final_s, resumed, frames, final_pass=number, encoded=done)
        else:
            state = Progress(frames, frames, before_s + final_s, resumed, frames, written=done, writing_s=final_s)
        with watch.may_pause():
            progress(state)

    with Stopwatch() as watch:
        ending = finish_job(plan, job, report, complete)
    elapsed_s = before_s + watch.read()
    notes = (*plan.notes, *ending.notes)
    result = Result(ending.path, frames, resumed, elapsed_s, notes, ending.faults, ending.verification)
    return replace(result, height=plan.height, width=plan.width)  # those of the earlier run, if it was resumed


def run_pipe(plan: VideoPlan, upscaler: Upscaler, progress: Callable[[Progress], None]) -> Result:
    """Write straight to standard output: nothing to resume, nothing to verify."""
    total = plan.output_frames(plan.info.frame_count_estimate)

    def reported(frames: Iterable[Numbered]) -> Iterator[Frame]:
        for done, (_, frame) in enumerate(frames, 1):
            if done == 1:
                announce("")
            if plan.options.pipe_format == "y4m":
                yield replace(frame, pts=done - 1, duration=1)
            else:
                yield plan.cut.clip(frame, plan.encoder.time_base)
            if pace:
                pace.clock.written(done - 1)
            pass_on(Progress(done, total, watch.read()))

    with upscaler.scheduler.running(*plan.upscaled_size):
        report_method(plan, upscaler)
        pipeline = build_pipeline(plan, upscaler)
        pace = pipeline.pace
        with (
            Stopwatch() as watch,
            reporting_frames(upscaler, watch, progress, Progress(0, total, 0.0)) as pass_on,
            doing(FIRST_FRAMES),
            closing(pipeline.frames(for_encoder=True)) as results,
        ):
            waited = pace.clock.waited if pace else None
            frames = write_pipe(reported(results), plan.encoder, plan.options.pipe_format, waited)
    in_time = pace.report() if pace else None
    return Result(plan.target, frames, 0, watch.read(), plan.notes, plan.source.faults, None, in_time=in_time)
