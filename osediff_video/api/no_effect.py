"""Refuse options that a caller has set and that cannot take effect. The commands only note them."""

from collections.abc import Iterable, Mapping
from pathlib import Path

from image_core.options.objections import judge_backend, judge_options
from image_core.options.spec import specs_of
from image_core.options.upscale import Engine, Precision, UpscaleOptions
from osediff_video.files.suffixes import PIPE
from osediff_video.media.color import is_rgb
from osediff_video.options.encoding import Encoding
from osediff_video.options.parsing import AUTO_ASPECT, AUTO_CROP, AUTO_SHIFT
from osediff_video.options.specs import option_specs
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.output_format import get_suffix
from osediff_video.planning.resolve import ResolvedJob
from osediff_video.sources.animation import is_animation
from osediff_video.sources.frame_list import is_sequence

Reasons = dict[str, str]
"""Why options have no effect, by their names."""

OF_ENCODING = tuple(spec.name for spec in specs_of(Encoding))
OF_YUV = "input_matrix", "input_range"
OF_FILES = "keep_date", "keep_names", "keep_rotation", "audio"
OF_IMAGES = "size", "rotate", "crop", "record", "strict", "keep_date"
"""The `VideoOptions` that a single image takes."""
NEED_FILE = {"crop": AUTO_CROP, "aspect": AUTO_ASPECT, "chroma_shift": AUTO_SHIFT}
"""The values that are found on samples of a whole video."""


def list_changed(*settings: object) -> frozenset[str]:
    """Return the options that are not at their default."""
    values = {name: value for one in settings if one for name, value in vars(one).items()}
    return frozenset(spec.name for spec in option_specs() if values.get(spec.name, spec.default) != spec.default)


def refuse_unused(names: Iterable[str], reasons: Mapping[str, str]) -> None:
    """Raise ValueError if one of these options has a reason."""
    for name in sorted(reasons.keys() & names):
        raise ValueError(f"{name} has no effect: {reasons[name]}; leave it out")


def find_switched_off(options: UpscaleOptions, video: VideoOptions) -> Reasons:
    """Return the options that another one turns off. A strength of 0 is an amount, and a scene may set its own."""
    values = vars(options) | vars(video)
    varying = {"strength", *(spec.name for spec in option_specs() if spec.per_scene and video.shots)}
    reasons = {} if video.uncertainty else dict.fromkeys(("draws", "seed"), "uncertainty is None")
    for spec in option_specs():
        for other, value in spec.ignored_if.items():
            if other not in varying and values.get(other) == value:
                reasons[spec.name] = f"{other} is {value!r}"
    return reasons


def find_unused_by_model(
    job: ResolvedJob, options: UpscaleOptions, video: VideoOptions | None, precision: Precision, engine: Engine
) -> Reasons:
    model = job.capabilities
    objections = [*judge_options(model, options), *judge_backend(model, options, precision, engine)]
    objections += judge_options(model, video) if video else ()
    return {one.option: one.reason for one in objections if str(one) in job.notes}


def find_unused_by_image() -> Reasons:
    names = {spec.name for spec in specs_of(VideoOptions)}.difference(OF_IMAGES).union(OF_ENCODING)
    return dict.fromkeys(names, "the source is a single image")


def find_unused_by_frames(video: VideoOptions, is_yuv: bool) -> Reasons:
    """Return the options that frames in memory cannot take."""
    reasons = dict.fromkeys((*OF_FILES, "pipe_format", "allow_damaged"), "it is for files, and these are frames")
    reasons |= dict.fromkeys(("start_s", "end_s"), "all the frames that are passed are upscaled")
    reasons |= dict.fromkeys(list_deinterlacing(video), "frames in memory are read as progressive")
    reasons |= {} if is_yuv else dict.fromkeys(OF_YUV, "the frames are RGB")
    for name, auto in NEED_FILE.items():
        if getattr(video, name) == auto:
            reasons[name] = '"auto" has to look through a file first, so frames need a value'
    return reasons


def find_unused_by_video(order: Order) -> Reasons:
    """Return the options that this kind of source or target cannot take. What depends on the content is a note."""
    reasons = find_unused_by_source(order.source, order.options)
    if order.target == PIPE:
        reasons |= dict.fromkeys((*OF_FILES, "frames"), "standard output is a plain stream")
        is_raw = order.options.pipe_format == "y4m"
        return reasons | (dict.fromkeys({*OF_ENCODING} - {"pix_fmt", "tv"}, "y4m is uncompressed") if is_raw else {})
    reasons["pipe_format"] = 'it is for the target "-"'
    if suffix := get_suffix(order):
        reasons["keep_names"] = "the result is no image sequence"
    if suffix in ("", ".gif"):
        names = {*OF_ENCODING, "audio"} - {"frames", "pix_fmt"}
        reasons |= dict.fromkeys(names, f"the result is {'a GIF' if suffix else 'an image sequence'}")
    if not suffix and not is_rgb(order.encoding.pix_fmt or "rgb24"):
        reasons["pix_fmt"] = "an image sequence is RGB"
    return reasons


def find_unused_by_source(source: Path, video: VideoOptions) -> Reasons:
    reasons = {}
    if not is_sequence(source):
        reasons["fps"] = "it is the rate of an image sequence; interpolate raises that of a video"
        reasons["keep_names"] = "the source is no image sequence"
    if is_sequence(source) or is_animation(source):
        names = *list_deinterlacing(video), *OF_YUV, "keep_rotation", "audio"
        reasons |= dict.fromkeys(names, "the source consists of images")
    return reasons


def list_deinterlacing(video: VideoOptions) -> tuple[str, ...]:
    return ("deinterlacer",) if video.deinterlace == "off" else ("deinterlacer", "deinterlace")
