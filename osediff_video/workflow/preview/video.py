"""Show a sample of a result before and after, with what the whole would take."""

import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

from image_core.arrays.placement import to_host
from image_core.images import ImageArray, resize_bicubic
from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.upscale import Precision, UpscaleOptions
from image_core.reporting.activity import doing, get_activity
from image_core.reporting.callbacks import passing_errors
from image_core.upscalers.interface import Upscaler
from osediff_video.api.folders import refuse_clips
from osediff_video.api.loading import (
    Backend,
    Model,
    adopt_module,
    as_path,
    complete_options,
    leaves_scale_open,
    load_for_job,
)
from osediff_video.chain import list_image_stages
from osediff_video.files.suffixes import ending
from osediff_video.images.grey import keep_grey
from osediff_video.images.highlights import keep_highlights
from osediff_video.images.image_file import ImageFile, write_image
from osediff_video.images.metadata import Metadata
from osediff_video.images.restore import correct_image
from osediff_video.media.writing.encoder_threads import prepend_parameter
from osediff_video.options.encoding import Encoding
from osediff_video.options.parsing import to_fraction
from osediff_video.options.video import VideoOptions
from osediff_video.planning.default_size import fit_factor
from osediff_video.planning.image_model import UNNAMED, choose_image_model
from osediff_video.planning.order import Order
from osediff_video.planning.output_format import output_size
from osediff_video.planning.plan import VideoPlan
from osediff_video.sources.animation import is_single_image
from osediff_video.sources.open import open_source
from osediff_video.sources.still_image import read_source_image
from osediff_video.types.progress import ActivityReports, Progress, reporting_activity
from osediff_video.warmup import filter_image
from osediff_video.workflow.preview.browser_clip import VIEW, plan_playable, without_stages
from osediff_video.workflow.preview.sample import PlannedSample, Sample, make_sample, plan_sample, run_sample
from osediff_video.workflow.preview.side_job import run_side_job

SOURCE_VIEW = replace(VIEW, preset="ultrafast")
"""A resized source has no fine detail for a slower preset to keep."""

USUAL_LOOKAHEAD = 20  # frames, of x264 at our default preset
LEAST_LOOKAHEAD = 4  # its B-frames and their reference

AS_IT_IS = VideoOptions(temporal="off", cuts="off", deinterlace="off")
LARGEST_CROP_PX = 384
LEAST_SAMPLE_FRAMES, SAMPLE_SHARE = 8, 0.1
STEADY_S, LONGEST_SAMPLE_S = 5.0, 30.0
"""A sample that takes less than the first is mostly start-up time."""


@dataclass(frozen=True)
class Preview:
    """Hold two files of the same size and length that show a sample before and after, and what the whole would take.

    before: the source, resized with bicubic: MP4 that browsers play, or for an image PNG.
    after: the result.
    frames: number of frames in the sample.
    elapsed_s: seconds that upscaling the sample took.
    whole_s: seconds that the whole would take here, as measured; None when its length is unknown.
    whole_bytes: about how large the whole result would be, as measured; None where that is not known.
    """

    before: Path
    after: Path
    frames: int
    elapsed_s: float
    whole_s: float | None
    whole_bytes: int | None


@check_arguments
def preview(
    source: AnyPath,
    folder: AnyPath,
    *,
    model: Model = "auto",
    at_s: float | Fraction | None = None,
    seconds: float = 3.0,
    suffix: str = ".mkv",
    options: UpscaleOptions | None = None,
    video: VideoOptions | None = None,
    encoding: Encoding | None = None,
    device: str = "auto",
    precision: Precision = "auto",
    progress: Callable[[Progress], None] = lambda _: None,
    report: Callable[[str], None] | None = None,
) -> Preview:
    """Upscale a short sample of a video, or the middle of an image, and show it before and after.

    source: a video, an image sequence or an image; never changed.
    folder: an existing, empty folder for the two files.
    model: as in `upscale` or `upscale_image`.
    at_s: where the sample begins, in seconds from the first frame; None is after a third.
    seconds: length of the sample.
    suffix: ending of the result that the disk space is estimated for.
    options: settings for each image, the scale among them.
    video: input and temporal settings; its start and end define the whole job.
    encoding: settings of the encoder, for the estimate.
    device: as in `upscale`.
    precision: as in `upscale`.
    progress: called after every frame, and with an `activity` before and after them. What it raises stops the preview.
    report: as in `upscale`.
    """
    origin, output = as_path(source, "source"), as_path(folder, "folder")
    refuse_clips(origin)
    video = video or VideoOptions()
    is_image = is_single_image(origin)
    is_open = leaves_scale_open(model, None, options)
    backend = Backend(device, precision)
    model, options = adopt_module(model, options, backend, report)
    settings = complete_options(model, None, options)
    if is_open and not (is_image or video.effective_size):
        settings = replace(settings, scale=fit_factor(origin, settings.scale, video))
    of_video = None if is_image else video
    target = output / f"sample{suffix}"
    with passing_errors(progress) as call, reporting_activity(call, Progress(0, None, 0.0)) as reports:
        with doing("checking the settings"):
            if is_image and model == UNNAMED:
                model = choose_image_model(settings, *backend).name
            upscaler = load_for_job(
                model, settings, of_video, None, backend, report, bool(video.size), source=origin, target=target
            )
        if is_image:
            return preview_image(origin, output, upscaler, video, suffix)
        is_video = suffix not in ("", ".gif")
        raw = target if is_video else output / "sample.mkv"
        whole = Order(origin, raw, upscaler.options.scale, encoding or Encoding(), video)
        sample = plan_sample(whole, None if at_s is None else to_fraction(at_s), Fraction(str(seconds)))
        made = preview_video(sample, output, upscaler, reports)
    return made if is_video else replace(made, whole_bytes=None)


def preview_video(planned: PlannedSample, folder: Path, upscaler: Upscaler, reports: ActivityReports) -> Preview:
    """Write both files. Nothing runs beside the sample, which is timed. Raises OseDiffError."""
    plan = planned.plan
    before = folder / "before.mp4"
    after = folder / "after.mp4"
    frames = plan.output_frames(plan.info.frame_count_estimate)
    reports.last = Progress(0, frames, 0.0)
    even = f"{plan.width + plan.width % 2}x{plan.height + plan.height % 2}"  # all that 4:2:0 takes
    unrestored = without_stages(replace(planned.order.options, size=even))
    run_side_job("encoding the source for comparison", Order(plan.path, before, 1, SOURCE_VIEW, unrestored))
    if playable := plan_playable(planned.order, plan, after):
        sample = run_sample(planned, shorten_lookahead(playable, frames), upscaler, reports)
    else:
        sample = run_sample(planned, plan, upscaler, reports)
        conversion = Order(plan.target, after, 1, VIEW, replace(AS_IT_IS, size=even))
        run_side_job("encoding the result for the browser", conversion)
        plan.target.unlink()
    result = sample.result
    return Preview(before, after, result.frames, result.elapsed_s, sample.whole_s, sample.whole_bytes)


def shorten_lookahead(plan: VideoPlan, frames: int | None) -> VideoPlan:
    """Let x264 work while a short sample is upscaled. With its usual lookahead it would begin after the last frame."""
    lookahead = max(LEAST_LOOKAHEAD, (frames or 0) // 2)
    if not frames or lookahead >= USUAL_LOOKAHEAD or plan.encoding.preset or plan.encoder.bitrate:
        return plan
    options = prepend_parameter(dict(plan.encoder.options), "x264-params", f"rc-lookahead={lookahead}:sync-lookahead=0")
    return replace(plan, encoder=replace(plan.encoder, options=tuple(sorted(options.items()))))


class Estimate(NamedTuple):
    """Hold the frames of a sample, and the time and size of the whole as in `Preview`."""

    frames: int
    whole_s: float | None
    whole_bytes: int | None


def quick_sample(order: Order, upscaler: Upscaler) -> Estimate:
    """Measure a job on up to a second of it, or more on a fast machine. Raises OseDiffError."""
    suffix = ending(order.target)
    with tempfile.TemporaryDirectory(prefix="osediff-sample-") as folder:
        if is_single_image(order.source):
            image = preview_image(order.source, Path(folder), upscaler, order.options, order.target.suffix.lower())
            return Estimate(1, image.whole_s, image.whole_bytes)
        info, is_video = open_source(order.source, order.options)[0].info, suffix not in ("", ".gif")

        def measure(name: str, seconds: float) -> Sample:
            target, length = Path(folder, name + (suffix if is_video else ".mkv")), Fraction(f"{seconds:.3f}")
            return make_sample(order.source, target, upscaler, order.encoding, order.options, None, length)

        seconds = min(
            1.0, max(LEAST_SAMPLE_FRAMES, SAMPLE_SHARE * (info.frame_count_estimate or 0)) / float(info.frame_rate)
        )
        sample = measure("first", seconds)
        if sample.result.elapsed_s < STEADY_S < (sample.whole_s or 0):
            sample = measure("second", min(2 * STEADY_S * seconds / sample.result.elapsed_s, LONGEST_SAMPLE_S))
    return Estimate(sample.result.frames, sample.whole_s, sample.whole_bytes if is_video else None)


@doing("upscaling the image")
def preview_image(source: Path, folder: Path, upscaler: Upscaler, video: VideoOptions, suffix: str) -> Preview:
    """Upscale the middle of an image. Raises ImageError or OutputError."""
    file = read_source_image(source, video)
    height, width = file.image.shape[:2]
    whole = output_size(height, width, upscaler.options.scale, video.size)
    top, left = max(0, height - LARGEST_CROP_PX) // 2, max(0, width - LARGEST_CROP_PX) // 2
    middle = slice(top, top + LARGEST_CROP_PX), slice(left, left + LARGEST_CROP_PX)
    image = file.model_input
    crop = image[middle]
    corrected = correct_image(image, upscaler.options, file.alpha)[0][middle]
    stages = list_image_stages(upscaler)
    shape = round(crop.shape[0] * whole[0] / height), round(crop.shape[1] * whole[1] / width)
    started = time.monotonic()
    after = keep_grey(corrected, filter_image(corrected, upscale_crop(upscaler, corrected, shape), stages))
    elapsed_s = time.monotonic() - started
    alpha = None if file.alpha is None else resize_bicubic(file.alpha[middle], *shape)
    after = keep_highlights(corrected, after) if file.is_linear else after
    header = file.metadata.header and file.metadata.header.reframe(shape[::-1])
    metadata = Metadata(colors=file.metadata.colors, header=header)
    shown = ImageFile(after, alpha, file.icc, is_grey=file.is_grey, metadata=metadata, sampling=file.sampling)
    for name, image in (("before.png", resize_bicubic(crop, *shape)), ("after.png", after)):
        write_image(folder / name, replace(shown, image=image).fitted(".png")[0], overwrite=True)
    share = whole[0] * whole[1] / (shape[0] * shape[1])
    written = folder / f"sample{suffix}"
    write_image(written, shown.fitted(suffix)[0], overwrite=True)
    whole_bytes = round(written.stat().st_size * share)
    written.unlink()
    return Preview(folder / "before.png", folder / "after.png", 1, elapsed_s, elapsed_s * share, whole_bytes)


def upscale_crop(upscaler: Upscaler, crop: ImageArray, size: tuple[int, int]) -> ImageArray:
    """Upscale with the finished share in the activity: a large model takes minutes on a CPU."""
    activity = get_activity()
    usual = upscaler.progress
    upscaler.progress = lambda share: activity.set(f"upscaling the image ({share:.0%})")
    try:
        return to_host(upscaler.upscale_arrays([crop], size)[0])
    finally:
        upscaler.progress = usual
