"""Make a sample of a result, and two files that show it before and after; measure what the whole would take."""

import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

from image_core.arguments import AnyPath, check_arguments
from image_core.errors import MediaError
from image_core.images import resize_bicubic
from image_core.options import Precision, UpscaleOptions
from image_core.upscalers.interface import Upscaler
from image_core.upscalers.lanczos import Lanczos
from osediff_video.api.loading import Backend, as_path, complete_options, load_for_job
from osediff_video.chain import list_image_stages
from osediff_video.encoding import Encoding
from osediff_video.images.grey import keep_grey
from osediff_video.images.image_file import ImageFile, read_image, write_image
from osediff_video.images.metadata import Metadata
from osediff_video.images.restore import restore_color
from osediff_video.job.begin import plan_run
from osediff_video.job.resume import choose_job_model
from osediff_video.options import Order, VideoOptions, list_stage_options
from osediff_video.output_format import output_size
from osediff_video.parsing import to_fraction
from osediff_video.plan import VideoPlan
from osediff_video.run import Progress, Result, upscale_planned, upscale_video
from osediff_video.sources.open import open_source
from osediff_video.suffixes import ending
from osediff_video.types import MILLISECOND
from osediff_video.warmup import filter_image
from osediff_video.workflow.batch.estimate import estimate_job
from osediff_video.workflow.probe import is_single_image
from osediff_video.workflow.size_estimate import whole_bytes
from osediff_video.workflow.still import around

VIEW = Encoding("x264", crf=14, preset="veryfast", pix_fmt="yuv420p")
"""What every browser plays."""

AS_IT_IS = VideoOptions(temporal="off", cuts="off", deinterlace="off")
LARGEST_CROP_PX = 384
LEAST_SAMPLE_FRAMES, SAMPLE_SHARE = 8, 0.1
STEADY_S, LONGEST_SAMPLE_S = 5.0, 30.0
"""A sample that takes less than the first is mostly start-up time."""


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


def make_sample(
    source: Path,
    target: Path,
    upscaler: Upscaler,
    encoding: Encoding,
    options: VideoOptions,
    at_s: Fraction | None,
    seconds: Fraction,
    progress: Callable[[Progress], None] = lambda _: None,
    planned: Callable[[VideoPlan], None] = lambda _: None,
) -> Sample:
    """Upscale a sample of a video. at_s: where it begins; None is after a third. Raises OseDiffError."""
    options = replace(options, keep_rotation=False)  # the sample is shown upright
    info = open_source(source, options)[0].info
    begins_s, ends_s = options.start_s or Fraction(0), options.end_s or Fraction(info.duration_s or 0)
    start_s = at_s if at_s is not None else begins_s + (ends_s - begins_s) / 3
    part = select_part(source, options, start_s, seconds)
    plan, finished = plan_run(Order(source, target, upscaler.options.scale, encoding, part))
    result = upscale_planned(plan, upscaler, finished, progress=progress, planned=planned)
    frames = info.frame_count_estimate
    if finished or not frames:
        return Sample(result, part, frames)
    model = choose_job_model(plan, upscaler)
    sampled = result.frames * frames / (plan.output_frames(frames) or frames)  # in source frames
    frame_s = result.elapsed_s / estimate_job(plan, model, max(1, round(sampled)), 1.0)
    whole_s = estimate_job(plan, model, frames, frame_s)
    return Sample(result, part, plan.output_frames(frames), whole_bytes(plan, result, options, frames), whole_s)


def select_part(source: Path, options: VideoOptions, start_s: Fraction, seconds: Fraction) -> VideoOptions:
    """Return the options with a range in which a frame begins. Raises MediaError."""
    part = replace(options, start_s=start_s, end_s=start_s + seconds)
    if holds_frame(source, part):
        return part
    # a still part of a screen recording: begin with the frame that is shown there
    start_s = max(Fraction(0), Fraction(around(source, start_s)[2]) - MILLISECOND)
    return replace(options, start_s=start_s, end_s=start_s + seconds)


def holds_frame(source: Path, part: VideoOptions) -> bool:
    """Return whether a frame begins in the selected range."""
    try:
        return next(open_source(source, part)[0].frames(), None) is not None
    except MediaError:
        return False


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
    model: AnyPath | Upscaler = "auto",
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
    model: as in `upscale`.
    at_s: where the sample begins, in seconds from the first frame; None is after a third.
    seconds: length of the sample.
    suffix: ending of the result that the disk space is estimated for.
    options: settings for each image, the scale among them.
    video: input and temporal settings; its start and end define the whole job.
    encoding: settings of the encoder, for the estimate.
    device: as in `upscale`.
    precision: as in `upscale`.
    progress: called after every frame.
    report: as in `upscale`.

    Raises an `OseDiffError` for everything that `upscale` refuses.
    """
    origin, output = as_path(source, "source"), as_path(folder, "folder")
    video = video or VideoOptions()
    is_image = is_single_image(origin)
    settings = complete_options(model, None, None if isinstance(model, Upscaler) else options)
    of_video = None if is_image else video
    backend = Backend(device, precision)
    target = output / f"sample{suffix}"
    upscaler = load_for_job(
        model, settings, of_video, None, backend, report, bool(video.size), source=origin, target=target
    )
    if is_image:
        return preview_image(origin, output, upscaler, video.size, suffix)
    is_video = suffix not in ("", ".gif")
    raw = target if is_video else output / "sample.mkv"
    start_s = None if at_s is None else to_fraction(at_s)
    sample = make_sample(
        origin, raw, upscaler, encoding or Encoding(), video, start_s, Fraction(str(seconds)), progress
    )
    after, before = output / "after.mp4", output / "before.mp4"
    info = open_source(raw, AS_IT_IS)[0].info
    even = f"{info.width + info.width % 2}x{info.height + info.height % 2}"  # all that 4:2:0 takes
    browser_clip(raw, after, replace(AS_IT_IS, size=even))
    browser_clip(origin, before, replace(sample.part, size=even))
    raw.unlink()
    size = sample.whole_bytes if is_video else None
    return Preview(before, after, sample.result.frames, sample.result.elapsed_s, sample.whole_s, size)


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
            image = preview_image(order.source, Path(folder), upscaler, order.options.size, order.target.suffix.lower())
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


@check_arguments
def browser_clip(source: AnyPath, target: AnyPath, video: VideoOptions | None = None) -> Path:
    """Convert a video, without a model, to the H.264 that every browser plays, and return its path.

    source: a video or an image sequence; never changed.
    target: an MP4 that does not exist yet.
    video: which part to take, how to deinterlace it, and its size, which is reached by Lanczos.

    Raises an `OseDiffError` for everything that `upscale` refuses.
    """
    video = video or VideoOptions()
    stages = (spec for spec in list_stage_options(video) if spec.name != "slow_motion")  # the length has to match
    plain = replace(video, detail_every=None, **{spec.name: spec.default for spec in stages})
    plain = replace(plain, temporal="off", fuse=None, cuts="off", shots=None, uncertainty=None, strict=False)
    return upscale_video(as_path(source, "source"), as_path(target, "target"), Lanczos(), VIEW, plain).target


def preview_image(source: Path, folder: Path, upscaler: Upscaler, size: str | None, suffix: str) -> Preview:
    """Upscale the middle of an image. Raises ImageError or OutputError."""
    file = read_image(source)
    height, width = file.image.shape[:2]
    whole = output_size(height, width, upscaler.options.scale, size)
    top, left = max(0, height - LARGEST_CROP_PX) // 2, max(0, width - LARGEST_CROP_PX) // 2
    middle = slice(top, top + LARGEST_CROP_PX), slice(left, left + LARGEST_CROP_PX)
    image = file.model_input
    crop = image[middle]
    options = upscaler.options
    corrected = restore_color(image, options.restore_color, file.alpha, options.force_color)[0][middle]
    stages = list_image_stages(upscaler)
    shape = round(crop.shape[0] * whole[0] / height), round(crop.shape[1] * whole[1] / width)
    started = time.monotonic()
    after = keep_grey(corrected, filter_image(corrected, upscaler([corrected], shape)[0], stages))
    elapsed_s = time.monotonic() - started
    alpha = None if file.alpha is None else resize_bicubic(file.alpha[middle], *shape)
    shown = ImageFile(after, alpha, file.icc, metadata=Metadata(colors=file.metadata.colors), sampling=file.sampling)
    for name, image in (("before.png", resize_bicubic(crop, *shape)), ("after.png", after)):
        write_image(folder / name, replace(shown, image=image).fitted(".png")[0], overwrite=True)
    share = whole[0] * whole[1] / (shape[0] * shape[1])
    written = folder / f"sample{suffix}"
    write_image(written, shown.fitted(suffix)[0], overwrite=True)
    whole_bytes = round(written.stat().st_size * share)
    written.unlink()
    return Preview(folder / "before.png", folder / "after.png", 1, elapsed_s, elapsed_s * share, whole_bytes)
