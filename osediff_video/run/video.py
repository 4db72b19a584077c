"""Run a video as a job: upscale it segment by segment, assemble, verify, and resume where it was interrupted."""

import math
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, closing, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path

from image_core.reporting.activity import announce, doing
from image_core.reporting.callbacks import passing_errors
from image_core.upscalers.clips import ClipUpscaler
from image_core.upscalers.integrated_gpu import move_to_faster_device
from image_core.upscalers.interface import Upscaler
from osediff_video.chain import build_pipeline
from osediff_video.files.suffixes import PIPE
from osediff_video.files.target import TargetExistsError
from osediff_video.job.awake import staying_awake
from osediff_video.job.begin import plan_run
from osediff_video.job.edits import KeepEdits, keep_edits
from osediff_video.job.encoder_pace import encoder_for_device
from osediff_video.job.finalize import count, finish_job
from osediff_video.job.finished import UNKNOWN_SETTINGS, Finished
from osediff_video.job.folder import Job
from osediff_video.job.forecast import SizeForecast
from osediff_video.job.manifest import Manifest, build_manifest
from osediff_video.job.other_container import take_over
from osediff_video.job.resume import choose_job_model, report_clips, running_job
from osediff_video.job.stopwatch import Stopwatch
from osediff_video.media.verify import Verification
from osediff_video.media.writing.encoder_check import check_memory
from osediff_video.media.writing.stdout import write_pipe
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.pipeline.pipeline import Numbered
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan, deciding_factor
from osediff_video.planning.resolve import resolve_job
from osediff_video.run.frame_trial import warn_of_room
from osediff_video.run.segments import FIRST_FRAMES, make_segments
from osediff_video.stages.pace import InTime
from osediff_video.types import Faults, Frame
from osediff_video.types.progress import Progress, ReportProgress, reporting_activity

DEFAULTS = VideoOptions()
LONG_JOB_PIXELS = 2e8  # 20 seconds of a DVD


@dataclass(frozen=True)
class Result:
    """Report the outcome of a finished job.

    target: path of the result.
    frames: frames in the result.
    resumed: frames of it that earlier runs had finished.
    elapsed_s: seconds that this run took, without its pauses.
    notes: sentences about what differs from the source.
    faults: recoverable errors in the source.
    verification: comparison of the written timestamps with the source's; None for an image sequence or a GIF.
    already_finished: an earlier run made this result, so that nothing was done.
    in_time: counts of late frames in live video; None without `realtime`.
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

    @property
    def complete(self) -> bool:
        """Return whether the source was read to its end."""
        return self.faults.is_complete


def upscale_video(
    source: Path,
    target: Path,
    upscaler: Upscaler,
    encoding: Encoding,
    options: VideoOptions = DEFAULTS,
    *,
    restart: bool = False,
    overwrite: bool = False,
    progress: Callable[[Progress], None] = lambda _: None,
    planned: Callable[[VideoPlan], None] = lambda _: None,
) -> Result:
    """Upscale the video or image sequence `source` and write `target`, a video or (no suffix) an image sequence.

    A target such as out/%06d.tif names the frames in the folder.

    The target appears whole or not at all; see `check_target` for what may be in its place. Interrupted at any moment,
    the same call goes on from the last finished segment and gives the same result; a result of the same call that is
    finished already is left as it is. planned: told what will be done
    before it is. Raises MediaError, OutputError or OutOfMemoryError.
    """
    order = Order(source, target, upscaler.options.scale, encoding, options, overwrite, restart)
    plan, finished = plan_run(order)
    job = resolve_job(upscaler, video=options, factor=deciding_factor(plan), source=source, target=target)
    job.accept(upscaler.report)
    return upscale_planned(plan, upscaler, finished, progress=progress, planned=planned)


def upscale_planned(
    plan: VideoPlan,
    upscaler: Upscaler,
    finished: Finished | None = None,
    *,
    progress: Callable[[Progress], None] = lambda _: None,
    planned: Callable[[VideoPlan], None] = lambda _: None,
    keep: KeepEdits = keep_edits,
) -> Result:
    """Execute what `plan_run` returned; the rest as `upscale_video`. keep: as in `finish_job`."""
    upscaler = choose_job_model(plan, upscaler, finished)
    if finished is not None:
        return earlier_result(plan, finished, build_manifest(plan, upscaler))
    if is_long(plan):
        with doing("choosing the device"):
            upscaler = move_to_faster_device(upscaler)
    planned(plan)
    if isinstance(upscaler, ClipUpscaler):
        report_clip_time(plan, upscaler)
    with staying_awake(upscaler.report), passing_errors(progress) as report:
        return run_pipe(plan, upscaler, report) if plan.is_piped else run_job(plan, upscaler, report, keep)


def report_clip_time(plan: VideoPlan, model: Upscaler) -> None:
    """Report the time of a job on a CPU, whose rate is unknown until the first clip is finished."""
    megapixels = (plan.info.frame_count_estimate or 0) * math.prod(plan.upscaled_size) / 1e6
    if minutes := model.minutes_per_megapixel * megapixels:
        amount = f"{minutes / 60:.0f} hours" if minutes >= 120 else f"{math.ceil(minutes)} min"
        model.report(f"note: this video takes about {amount} on this CPU")


def is_long(plan: VideoPlan) -> bool:
    """Return whether a job takes minutes on a CPU, so that a few seconds of timing pay."""
    source_pixels = (plan.info.frame_count_estimate or math.inf) * plan.info.height * plan.info.width
    return source_pixels >= LONG_JOB_PIXELS and not plan.options.realtime


def earlier_result(plan: VideoPlan, finished: Finished, manifest: Manifest) -> Result:
    """Return the result that an earlier run made. Raises OutputError where it is another one's."""
    if not finished.is_of(plan, manifest):
        raise TargetExistsError(f"{plan.target}: already exists, made of another source or with other settings")
    notes = () if finished.manifest else (UNKNOWN_SETTINGS,)
    return Result(plan.target, finished.frames, finished.frames, 0.0, notes, Faults(), None, already_finished=True)


def run_job(plan: VideoPlan, upscaler: Upscaler, progress: Callable[[Progress], None], keep: KeepEdits) -> Result:
    """Make the segments that are missing, and the result of them. Raises as `upscale_video`."""
    check_memory(encoder_for_device(plan, upscaler.is_on_gpu), plan.encoding, plan.info.frame_count_estimate)
    manifest, restart = build_manifest(plan, upscaler), plan.restart or plan.path == PIPE  # which is read only once
    if not restart and (other := take_over(plan.target, plan.sources, manifest)):
        upscaler.report(f"resuming with the frames that were made for {other.name}")
    with (
        Stopwatch() as watch,
        Job(plan.target, plan.sources, manifest, restart=restart) as job,
        running_job(plan, upscaler, job) as (plan, upscaler),
    ):
        resumed = count(job.segments)
        forecast = start_forecast(plan, upscaler)
        total = plan.output_frames(job.first_pass.frames if job.first_pass else plan.info.frame_count_estimate)
        startup_s = 0.0

        def report(frames: int) -> None:
            nonlocal startup_s
            kept = count(job.segments)
            size = forecast.whole_bytes(job.segments, total)
            elapsed_s = watch.read()
            if not isinstance(upscaler, ClipUpscaler):  # whose first frame comes with a whole clip
                startup_s = startup_s or elapsed_s
            pass_on(Progress(kept + frames, total, elapsed_s, resumed, kept, startup_s, size))

        with reporting_frames(upscaler, watch, progress, Progress(resumed, total, 0.0, resumed, resumed)) as pass_on:
            make_segments(plan, upscaler, job, report)
        return job_result(plan, job, resumed, time.monotonic() - watch.read(), progress, keep)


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
    plan: VideoPlan, job: Job, resumed: int, started: float, progress: Callable[[Progress], None], keep: KeepEdits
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
        check, notes, faults = finish_job(plan, job, report, keep)
    elapsed_s = before_s + watch.read()
    return Result(plan.target, frames, resumed, elapsed_s, (*plan.notes, *notes), faults, check)


def run_pipe(plan: VideoPlan, upscaler: Upscaler, progress: Callable[[Progress], None]) -> Result:
    """Write straight to standard output: nothing to resume, nothing to verify."""
    total = plan.output_frames(plan.info.frame_count_estimate)

    def reported(frames: Iterable[Numbered]) -> Iterator[Frame]:
        for done, (_, frame) in enumerate(frames, 1):
            if done == 1:
                announce("")
            yield replace(frame, pts=done - 1, duration=1) if plan.options.pipe_format == "y4m" else frame
            if pace:
                pace.clock.written(done - 1)
            pass_on(Progress(done, total, watch.read()))

    with upscaler.scheduler.running(*plan.upscaled_size):
        report_clips(plan, upscaler)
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
