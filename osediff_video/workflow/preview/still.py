"""Make one image of a moment of a video, from as many frames around it as help."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple, cast

import numpy as np

from image_core.errors import MediaError
from image_core.images import ImageArray
from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.needs import LATENT
from image_core.options.objections import require
from image_core.options.upscale import MAX_SCALE, UpscaleOptions, check_range
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.interface import Request, Upscaler
from osediff_video.api.loading import as_path
from osediff_video.files.privacy import find_guards
from osediff_video.files.target import check_image_target
from osediff_video.images.conversion import choose_background, convert_picture, describe_colors
from osediff_video.images.grey import keep_grey
from osediff_video.images.image_file import wrap_frame
from osediff_video.images.record import Record, describe
from osediff_video.job.ending import place_image
from osediff_video.options.parsing import parse_crop, to_fraction
from osediff_video.options.video import VideoOptions
from osediff_video.planning.output_format import square_size
from osediff_video.planning.plan import VideoPlan
from osediff_video.planning.resolve import resolve_job
from osediff_video.sources.animation import is_single_image
from osediff_video.sources.open import open_source
from osediff_video.sources.sampling import find_sampling
from osediff_video.stages.deinterlace import Deinterlace
from osediff_video.types import Frame, VideoInfo
from osediff_video.workflow.preview.moment import Corrector, find_corrector
from osediff_video.workflow.preview.multi_frame import fuse_burst

EACH_WAY = 7
"""Frames before the moment, and after it: more brought nothing."""

MARGIN_PX, MOST_PX = 16, 64_000_000


@dataclass(frozen=True)
class Still:
    """Describe a multi-frame still.

    target, width, height: of the image.
    frames: how many it is made of.
    time_s: of the moment's frame.
    """

    target: Path
    width: int
    height: int
    frames: int
    time_s: float


class Burst(NamedTuple):
    """Hold the frames around a moment, the number and the time of its own, and the facts of the video."""

    frames: list[ImageArray]
    at: int
    time_s: float
    info: VideoInfo


@check_arguments
def still(
    source: AnyPath,
    target: AnyPath,
    *,
    at_s: float | Fraction = 0,
    crop: str | None = None,
    aspect: str | None = None,
    scale: float = 4.0,
    model: AnyPath | Upscaler | None = None,
    overwrite: bool = False,
    report: Callable[[str], None] = lambda _: None,
) -> Still:
    """Write a still from a video, by multi-frame super-resolution.

    source: a video or an image sequence.
    target: an image, or a folder for NAME_12.5s.png.
    at_s: the moment, in seconds from the first frame.
    crop: part of the frame, in its pixels: "300x120+640+200" is 300 wide and 120 high, 640 from the left, 200 from the
        top. None is all of it.
    aspect: as in `VideoOptions`.
    scale: output size / input size, 1 to 8. Anamorphic video is also stretched to square pixels.
    model: what sharpens the result, as in `upscale`. None adds nothing that the video does not hold.
    overwrite: as in `upscale`.
    report: called with a sentence when the work begins.

    Raises an `OseDiffError` for a moment or crop that the video does not have.
    """
    origin, output = as_path(source, "source"), as_path(target, "target")
    check_range("at_s", float(at_s), 0, math.inf)
    is_beside = output.is_dir() and output.resolve() == origin.parent.resolve()
    if output.is_dir():
        output /= f"{origin.stem}_{float(at_s):g}s.png"
    check_range("scale", scale, 1, MAX_SCALE)
    if crop is not None:
        parse_crop(crop)
    reading = VideoOptions(aspect=aspect)
    check_image_target(origin, output, overwrite)
    if is_single_image(origin):
        raise MediaError(f"{origin}: is an image, not a video; use osediff-video image")
    burst = around(origin, to_fraction(at_s), reading)
    guards = find_guards(origin, output) if is_beside else ()
    return write_still(burst, output, crop, scale, model, overwrite, guards, report)


def still_as_planned(plan: VideoPlan, options: UpscaleOptions, target: Path, at_s: float) -> Still:
    """Write a still with the rotation, the crop and the corrections of a job. Raises OseDiffError."""
    reading = replace(plan.options, end_s=None, keep_rotation=False, strict=False)
    burst = around(plan.path, to_fraction(at_s), reading, lambda time_s: find_corrector(plan, options, time_s))
    return write_still(burst, target)


def write_still(
    burst: Burst,
    output: Path,
    crop: str | None = None,
    scale: float = 4.0,
    model: AnyPath | Upscaler | None = None,
    overwrite: bool = False,
    guards: Sequence[Path] = (),
    report: Callable[[str], None] = lambda _: None,
) -> Still:
    frames, at, time_s, info = burst
    height, width = frames[at].shape[:2]
    left, top, wide, high = (0, 0, width, height) if crop is None else parse_crop(crop)
    if left + wide > width or top + high > height:
        raise MediaError(f"{info.path}: is {width}x{height}; the crop {crop} reaches beyond it")
    size = square_size(high, wide, info.sample_aspect_ratio, scale)
    if size[0] * size[1] > MOST_PX:
        raise MediaError(
            f"{size[1]}x{size[0]} is more than {MOST_PX // 10**6} megapixels: choose a part by --crop, or a lower scale"
        )
    report(f"the moment at {time_s:.3f} s, and {len(frames) - 1} frames around it")
    if info.alpha:
        report("transparency is lost: the still is put on a plain background; upscale to .png frames to keep it")
    upscaler = None if model is None else load_generator(model, scale, report)
    # what moves over the edge of the crop is seen too
    y, x = max(0, top - MARGIN_PX), max(0, left - MARGIN_PX)
    seen = [cut(frame, y, x, top + high + MARGIN_PX, left + wide + MARGIN_PX) for frame in frames]
    factors = size[0] / high, size[1] / wide
    larger = round(seen[at].shape[0] * factors[0]), round(seen[at].shape[1] * factors[1])
    image, used = fuse_burst(seen, at, *larger)
    record = None
    if upscaler is not None:
        request = Request(seen[at], start=image, is_multi_frame=True, is_video=True)
        image = upscaler.predict([request], larger)[0].array()
        text = describe(upscaler.identity, high, size[0])
        record = Record(text, upscaler.generative) if text else None
    edges = zip((top - y, left - x), factors, larger, size, strict=True)
    first, begin = (min(round(edge * factor), all_ - own) for edge, factor, all_, own in edges)
    image = cut(keep_grey(seen[at], image), first, begin, first + size[0], begin + size[1])
    file, lost = replace(wrap_frame(image, None, info.color, find_sampling(info)), record=record).fitted(output.suffix)
    kept = place_image(output, file, overwrite, guards)
    for note in filter(None, dict.fromkeys((describe_colors(info.color, output.suffix), *lost, *kept))):
        report(note)
    return Still(output, size[1], size[0], used, time_s)


def load_generator(model: AnyPath | Upscaler, scale: float, report: Callable[[str], None]) -> Upscaler:
    """Return a model that can start from the fused image. Raises as `load_upscaler`."""
    options = UpscaleOptions(scale)
    require(resolve_job(model, options, factor=math.inf).capabilities, LATENT, "--model for a still")
    loaded = model if isinstance(model, Upscaler) else load_upscaler(model, options, report=report)
    loaded.refuse_stages("a still")
    return loaded.for_factor(math.inf)


def cut(image: ImageArray, top: int, left: int, bottom: int, right: int) -> ImageArray:
    """Return a part of an image, as far as there is one."""
    return cast(ImageArray, np.ascontiguousarray(image[top:bottom, left:right]))


def around(
    path: Path,
    at_s: Fraction,
    reading: VideoOptions | None = None,
    corrector_at: Callable[[Fraction], Corrector] | None = None,
) -> Burst:
    """Return the frames around a moment. Raises MediaError where the video shows nothing then."""
    reading = reading or VideoOptions()
    try:
        frames, times, info = near(path, replace(reading, start_s=max(Fraction(0), at_s - 1)), at_s)
    except MediaError:  # a raw stream has to be read to say where it ends
        frames, times, info = near(path, replace(reading, start_s=None), at_s)
    at = max(0, sum(time_s <= at_s for time_s in times) - 1)
    frames = list(Deinterlace().run(iter(frames)))
    if corrector_at:
        frames = list(map(corrector_at(max(Fraction(0), times[at])), frames))
    background = choose_background([(one.image, one.alpha) for one in frames if one.alpha is not None], info.color)
    images = [convert_picture(one.image, one.alpha, info.color, background, keeps_color=True) for one in frames]
    return Burst(images, at, float(times[at]), info)


def near(path: Path, part: VideoOptions, at_s: Fraction) -> tuple[list[Frame], list[Fraction], VideoInfo]:
    """Return the frames of a part that are nearest to a moment, and their times. Raises MediaError."""
    source, _ = open_source(path, part)
    info, frames, times = source.info, list[Frame](), list[Fraction]()
    end_s = Fraction(info.duration_s or 0)
    for frame in source.frames() if at_s <= end_s or not end_s else ():
        frames.append(frame)
        times.append(info.since_start(frame.pts))
        end_s = max(end_s, info.since_start(frame.pts + frame.duration))
        before = sum(time_s <= at_s for time_s in times)
        if len(frames) - before == EACH_WAY:
            break
        if before > EACH_WAY + 1:
            del frames[0], times[0]
    if at_s > end_s:
        raise MediaError(f"{path}: ends at {float(end_s):.3f} s, and shows nothing at {float(at_s):g} s")
    return frames, times, info
