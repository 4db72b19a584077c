"""Upscale a few seconds of a video, and measure on them what the whole would take."""

import math
from collections.abc import Callable
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path

from image_core.reporting.activity import doing
from image_core.upscalers.interface import Upscaler
from osediff_video.job.begin import plan_run
from osediff_video.job.result_record import ResultRecord
from osediff_video.job.resume import choose_job_model
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan
from osediff_video.run.measured_estimate import SizeForecast, extrapolate_seconds, measure_file
from osediff_video.run.video import Result, require_verified, run_plan, run_video
from osediff_video.sources.open import open_source
from osediff_video.types.progress import Progress
from osediff_video.workflow.preview.side_job import without_side_files

MOST_STARTUP = 0.25
"""Share of a sample's time that may count as start-up: the first frame also waits for work on later ones."""


@dataclass(frozen=True)
class Sample:
    """Hold a sample of a video that was upscaled, and what the whole would take as measured on it.

    result: of the sample.
    part: settings of the video with the sample's start and end.
    whole_frames: estimated frames of all that is selected; None when the container does not say.
    whole_bytes: estimated size of the whole result; None when its length is unknown.
    whole_s: seconds that the whole would take here; None when its length is unknown.
    """

    result: Result
    part: VideoOptions
    whole_frames: int | None
    whole_bytes: int | None = None
    whole_s: float | None = None

    @property
    def frame_s(self) -> float:
        """Return the seconds that one frame took."""
        return self.result.elapsed_s / self.result.frames


@dataclass(frozen=True)
class PlannedSample:
    """Hold a sample before its work.

    order, plan, finished: of the sample.
    frames: of the source in the whole job; None when the container does not say.
    """

    order: Order
    plan: VideoPlan
    finished: ResultRecord | None
    frames: int | None


def make_sample(
    source: Path,
    target: Path,
    upscaler: Upscaler,
    encoding: Encoding,
    options: VideoOptions,
    at_s: Fraction | None,
    seconds: Fraction,
    progress: Callable[[Progress], None] = lambda _: None,
    planned: Callable[[VideoPlan, Upscaler], None] = lambda *_: None,
) -> Sample:
    """Upscale a sample of a video. at_s: where it begins; None is after a third. Raises OseDiffError."""
    whole = Order(source, target, upscaler.options.scale, encoding, options)
    sample = plan_sample(whole, at_s, seconds)
    return run_sample(sample, sample.plan, upscaler, progress, planned)


def plan_sample(whole: Order, at_s: Fraction | None, seconds: Fraction) -> PlannedSample:
    """Plan a sample of a job, with the job's target. The rest is as in `make_sample`."""
    options = replace(whole.options, keep_rotation=False)  # the sample is shown upright
    with doing("choosing the sample"):
        info = open_source(whole.source, options)[0].info
        begins_s = options.start_s or Fraction(0)
        ends_s = options.end_s or Fraction(info.duration_s or 0)
        first = math.floor((begins_s + (ends_s - begins_s) / 3) * info.frame_rate)  # whole frames measure best
        start_s = max(begins_s, first / info.frame_rate) if at_s is None else at_s
        part = replace(options, start_s=start_s, end_s=start_s + seconds)
        order = replace(whole, options=part, copies_companions=False)
    plan, finished = plan_run(order)
    return PlannedSample(order, plan, finished, info.frame_count_estimate)


def run_sample(
    sample: PlannedSample,
    plan: VideoPlan,
    upscaler: Upscaler,
    progress: Callable[[Progress], None],
    planned: Callable[[VideoPlan, Upscaler], None] = lambda *_: None,
) -> Sample:
    """Upscale and measure. plan: the sample's, or one that writes it otherwise. Raises OseDiffError."""
    frames = sample.frames
    part = sample.order.options
    if sample.finished:
        return Sample(run_video(sample.order, lambda _: upscaler, progress=progress), part, frames)
    plan = without_side_files(plan)
    model = choose_job_model(plan, upscaler)
    if not frames:
        return Sample(require_verified(run_plan(plan, model, progress, planned)), part, frames)
    startup_s = 0.0

    def report(state: Progress) -> None:
        nonlocal startup_s
        startup_s = startup_s or state.startup_s
        progress(state)

    result = require_verified(run_plan(plan, model, report, planned))
    once_s = min(startup_s, MOST_STARTUP * result.elapsed_s)
    total = plan.output_frames(frames) or frames
    sampled = max(1, round(result.frames * frames / total))  # in source frames
    whole_s = once_s + extrapolate_seconds(plan, model, result.elapsed_s - once_s, sampled, frames)
    whole_bytes = SizeForecast(plan).video_bytes(measure_file(result.target), total)
    return Sample(result, part, total, whole_bytes, whole_s)
