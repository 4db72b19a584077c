"""Look at a video or an image before the work: what would become of it, and how it looks at one moment."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path

from image_core.errors import MediaError
from image_core.images import ImageArray, factor_between, resize_bicubic, to_eight_bit
from image_core.models.catalogue import usable_names
from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.upscale import UpscaleOptions
from osediff_video.api.folders import refuse_clips
from osediff_video.api.loading import as_path, complete_options, leaves_scale_open
from osediff_video.files.target import check_image_target, default_image_target, default_target, result_name
from osediff_video.images.conversion import flatten_picture
from osediff_video.images.image_file import read_image
from osediff_video.images.restore import check_nothing_is_lost, check_size_fits
from osediff_video.job.default_scale import choose_scale
from osediff_video.options.encoding import Encoding
from osediff_video.options.parsing import to_fraction
from osediff_video.options.video import VideoOptions
from osediff_video.planning.image_model import UNNAMED, choose_image_model
from osediff_video.planning.order import Order
from osediff_video.planning.output_format import output_size, square_size
from osediff_video.planning.plan import VideoPlan, deciding_factor, plan_video
from osediff_video.planning.resolve import ResolvedJob, resolve_job
from osediff_video.sources.animation import is_single_image
from osediff_video.sources.names import resolved_label
from osediff_video.sources.open import open_source
from osediff_video.sources.still_image import read_source_image
from osediff_video.types import Frame, VideoInfo

END_MARGIN_S = Fraction(1, 50)  # the time at which a video ends, perhaps rounded, still has its last frame


@dataclass(frozen=True)
class ImagePlan:
    """Hold what will be done with one image.

    source: path of the image.
    target: path of the result.
    source_size: height and width of the image in pixels.
    height, width: size of the result in pixels.
    bit_depth: bits per sample, 8 or 16.
    alpha: the image has transparency.
    notes: sentences on what the result will not hold.
    """

    source: Path
    target: Path
    source_size: tuple[int, int]
    height: int
    width: int
    bit_depth: int
    alpha: bool
    notes: tuple[str, ...]


@check_arguments
def probe(
    source: AnyPath,
    target: AnyPath | None = None,
    *,
    model: AnyPath = "auto",
    scale: float | None = None,
    size: str | int | None = None,
    overwrite: bool = False,
    video: VideoOptions | None = None,
    encoding: Encoding | None = None,
    options: UpscaleOptions | None = None,
    report: Callable[[str], None] | None = None,
) -> VideoPlan | ImagePlan:
    """Inspect a video, an image sequence or an image, and return what upscaling would do with it.

    source: what to look at; nothing is written.
    target: path of the result, or a folder that would hold it; None is beside the source.
    model: name or folder of the model, which advises the scale.
    report: called with a note on each option that has no effect with the model.
    scale, size, overwrite, video, encoding, options: as in `upscale`.

    Raises what `upscale` raises before it loads the model.
    """
    origin, video = as_path(source, "source"), video or VideoOptions()
    video = video if scale is None else replace(video, auto_size=False)
    video = replace(video, size=size or video.size)
    is_open = leaves_scale_open(model, scale or None, options)
    options = complete_options(model, scale or None, options)
    output = None if target is None else as_path(target, "target")
    refuse_clips(origin, output)
    plan: VideoPlan | ImagePlan
    if is_single_image(origin):
        plan = plan_single_image(origin, output, options.scale, video, overwrite)
    else:

        def build_order(factor: float) -> Order:
            label = resolved_label(origin, video.size or f"x{factor:g}", video)
            place = in_folder(output, result_name(origin, label)) or default_target(origin, label)
            return Order(origin, place, factor, encoding or Encoding(), video, overwrite)

        if is_open:
            options = replace(options, scale=choose_scale(options.scale, build_order))
        plan = plan_video(build_order(options.scale))
    resolve_plan(plan, model, options).accept(report)
    return plan


def resolve_plan(
    plan: VideoPlan | ImagePlan, model: AnyPath, options: UpscaleOptions | None, video: VideoOptions | None = None
) -> ResolvedJob:
    """Do as `resolve_job` for a planned source. video: in place of the plan's settings; an image has none."""
    factor = compute_factor(plan)
    if isinstance(plan, ImagePlan):
        if model == UNNAMED:
            model = choose_image_model(options or UpscaleOptions()).name
        return resolve_job(model, options, factor=factor, source=plan.source)
    return resolve_job(model, options, video or plan.options, factor=factor, source=plan.path, target=plan.target)


def compute_factor(plan: VideoPlan | ImagePlan) -> float:
    """Return the upscale factor by which a model is chosen."""
    if isinstance(plan, ImagePlan):
        return factor_between(plan.source_size, (plan.height, plan.width))
    return deciding_factor(plan)


def plan_single_image(
    source: Path, target: Path | None, scale: float, video: VideoOptions, overwrite: bool
) -> ImagePlan:
    """Plan one image. target: a file, the folder of the result, or None for the usual place. Raises as `probe`."""
    usual = default_image_target(source, resolved_label(source, video.size or f"x{scale:g}", video))
    return plan_image(source, in_folder(target, usual.name) or usual, scale, video, overwrite)


def in_folder(target: Path | None, name: str) -> Path | None:
    """Return the path of a result that is named by a file, or by the folder that holds it."""
    return target / name if target is not None and target.is_dir() else target


def plan_image(source: Path, target: Path, scale: float, video: VideoOptions, overwrite: bool) -> ImagePlan:
    """Read an image and decide on its result. Raises ImageError or OutputError."""
    check_image_target(source, target, overwrite)
    file = read_source_image(source, video)
    if video.strict:
        check_nothing_is_lost(file, target)
    height, width = file.image.shape[:2]
    result_height, result_width = output_size(height, width, scale, video.size)
    check_size_fits(target, (result_height, result_width))
    _, lost = file.fitted(target.suffix)
    return ImagePlan(
        source,
        target,
        (height, width),
        result_height,
        result_width,
        8 * file.image.dtype.itemsize,
        file.alpha is not None,
        (*file.notes, *lost),
    )


@check_arguments
def read_frame(source: AnyPath, at_s: float | Fraction = 0.0) -> ImageArray:
    """Return an image, or the first frame of a video from a time on, upright and in 8 bits.

    source: a video, an image sequence or an image.
    at_s: seconds from the first frame.

    Returns (H, W, 3) RGB of uint8; a frame has square pixels, and HDR is tone-mapped. A time during the last frame
    returns that frame. Raises ImageError or MediaError, also for a time after the end.
    """
    path = as_path(source, "source")
    if is_single_image(path):
        return to_eight_bit(read_image(path).flattened)
    if not path.exists():
        raise MediaError(f"{path}: no such file")
    start_s = to_fraction(at_s)
    opened = open_source(path, VideoOptions(start_s=max(Fraction(0), start_s - END_MARGIN_S), deinterlace="off"))[0]
    for frame in opened.frames():
        if opened.info.since_start(frame.pts) >= start_s:
            break
    return display_frame(frame, opened.info)


def read_video_frame(path: Path, at_s: Fraction, options: VideoOptions) -> ImageArray:
    """Return the frame on screen at a time, with the crop and the aspect ratio of the options. Raises MediaError."""
    opened = open_source(path, replace(options, start_s=at_s, deinterlace="off"))[0]
    return display_frame(next(opened.frames()), opened.info)


def display_frame(frame: Frame, info: VideoInfo) -> ImageArray:
    """Return a frame as `read_frame` does."""
    image = to_eight_bit(flatten_picture(frame.image, frame.alpha, info.color))
    return resize_bicubic(image, *square_size(info.height, info.width, info.sample_aspect_ratio))


def model_names() -> list[str]:
    """Return the names of the models on this machine."""
    return usable_names()
