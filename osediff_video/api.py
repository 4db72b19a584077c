"""Upscale a video, an image, or frames in memory: the public functions, which commands and programs call."""

import warnings
from collections.abc import Callable, Generator, Iterable, Sequence
from contextlib import closing
from dataclasses import replace
from fractions import Fraction
from functools import partial
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, overload

from image_core.arguments import AnyPath, check_arguments
from image_core.images import ImageArray, factor_between
from image_core.models.catalogue import advised_scale
from image_core.options import AsPublished, Engine, Precision, UpscaleOptions
from image_core.remarks import add_prefix
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.interface import Upscaler
from osediff_video.chain import list_image_stages
from osediff_video.encoding import Encoding
from osediff_video.job.begin import plan_run
from osediff_video.job.edits import keep_edits
from osediff_video.job.resume import choose_job_model, resumed_backend
from osediff_video.media.writing.samples import rgb_of
from osediff_video.options import Order, VideoOptions
from osediff_video.parsing import AUTO_ASPECT, AUTO_CROP, exact_rate
from osediff_video.plan import VideoPlan, deciding_factor, output_size, plan_pipe, video_size
from osediff_video.resolve.job import resolve_job
from osediff_video.run import Progress, Result, build_pipeline, upscale_planned
from osediff_video.sources.arrays import ArraySource
from osediff_video.sources.aspect import with_aspect
from osediff_video.sources.cropping import cropped_images
from osediff_video.sources.folder import is_sequence
from osediff_video.sources.names import resolved_label
from osediff_video.stage import Stage, checked_stages
from osediff_video.suffixes import PIPE
from osediff_video.target import check_image_target, default_image_target, default_target
from osediff_video.warmup import filter_image

if TYPE_CHECKING:
    from osediff_video.images.image_file import ImageFile

MAX_FPS = 1000


class Backend(NamedTuple):
    device: str = "auto"
    precision: Precision = "auto"
    engine: Engine = "auto"


@check_arguments
def upscale(
    source: AnyPath,
    target: AnyPath | None = None,
    *,
    model: AnyPath | Upscaler = "auto",
    scale: float | None = None,
    overwrite: bool = False,
    progress: Callable[[Progress], None] | None = None,
    options: UpscaleOptions | None = None,
    video: VideoOptions | None = None,
    encoding: Encoding | None = None,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    restart: bool = False,
    planned: Callable[[VideoPlan], None] | None = None,
    report: Callable[[str], None] | None = None,
    stages: Sequence[Stage] = (),
    size: str | int | None = None,
) -> Result:
    """Upscale a video or an image sequence and keep every frame, timestamp and stream.

    source: a video, an image sequence, or "-" for standard input; never changed.
    target: a video, an image sequence, or "-" for standard output; None is beside the source, such as in_x4.mp4.
    model: a name, a bundle folder, a community weights file, or a loaded `Upscaler` with its options.
    scale: output size / input size, 1 to 8; None is that of `options`, or the model's: 4 for auto, 2 for lite-x2.
    overwrite: replace an existing target. An edited result is moved aside; without `target`, so is an unknown file.
    progress: called after every frame. An exception that it raises cancels the job and keeps the finished segments.
    options: settings for each image. Their scale is 4 unless set, whatever the model.
    video: input and temporal settings.
    encoding: settings of the encoder.
    device: "auto", "cpu", "cuda", "cuda:1", "mps" or "xpu".
    precision: "auto", "fp32", "fp16", "bf16", or "mixed": the autoencoder in bf16, the UNet in fp32.
    engine: the backend: "torch" (on `device`), "kernel" (built in, on the CPU), "vulkan" (any GPU with a Vulkan
        driver), "onnxruntime" (ONNX files), or "auto": torch on a GPU that it supports, otherwise what `bench --tune`
        found fastest, else "vulkan" or "kernel" where they can be used. "openvino" and "openvino-int8" are former
        names, which choose "kernel".
    restart: discard the unfinished work of an earlier call.
    planned: called with the plan (size, encoder, streams, notes) before the work begins.
    report: called with messages about the model and memory fallbacks.
    stages: filters of your own, which follow the model in this order.
    size: "auto", "1080p", "4k", a short side in pixels, or WIDTHxHEIGHT, in place of the scale.

    Returns what was written and how it compares with the source. Interrupted at any moment, the same call resumes.
    Raises TypeError or ValueError for a wrong argument, and an `OseDiffError` for everything that the command refuses.
    """
    video = video or VideoOptions()
    encoding = encoding or Encoding()
    video = video if scale is None else replace(video, auto_size=False)
    video = video if size is None else replace(video, size=size)
    settings = complete_options(model, scale, options)
    origin = as_path(source, "source")
    label = video.size or f"x{settings.scale:g}"
    output = (
        default_target(origin, resolved_label(origin, label, video)) if target is None else as_path(target, "target")
    )
    order = Order(origin, output, settings.scale, encoding, video, overwrite, restart, checked_stages(stages))
    plan, finished = plan_run(order)
    backend = Backend(device, precision, engine)
    upscaler = load_for_job(model, settings, video, deciding_factor(plan), backend, report)
    if report and video.fps != VideoOptions.fps and not is_sequence(origin):
        report("note: fps: without effect, it is the rate of an image sequence; interpolate raises that of a video")
    asked = {"precision": precision, "engine": engine}
    if not isinstance(model, Upscaler) and (how := resumed_backend(order, upscaler, asked)):
        upscaler = load_upscaler(model, settings, device=device, report=report, **(asked | how))  # type: ignore[arg-type]
    return upscale_planned(
        plan,
        upscaler,
        finished,
        progress=progress or (lambda _: None),
        planned=planned or (lambda _: None),
        keep=partial(keep_edits, is_named=target is not None),
    )


@overload
def upscale_image(
    source: ImageArray,
    *,
    model: AnyPath | Upscaler = ...,
    scale: float | None = ...,
    size: str | int | None = ...,
    options: UpscaleOptions | None = ...,
    device: str = ...,
    precision: Precision = ...,
    engine: Engine = ...,
    as_published: AsPublished | None = ...,
    report: Callable[[str], None] | None = ...,
    stages: Sequence[Stage] = ...,
) -> ImageArray: ...
@overload
def upscale_image(
    source: AnyPath,
    target: AnyPath | None = None,
    *,
    model: AnyPath | Upscaler = ...,
    scale: float | None = ...,
    size: str | int | None = ...,
    overwrite: bool = ...,
    options: UpscaleOptions | None = ...,
    device: str = ...,
    precision: Precision = ...,
    engine: Engine = ...,
    as_published: AsPublished | None = ...,
    record: bool = ...,
    report: Callable[[str], None] | None = ...,
    stages: Sequence[Stage] = ...,
    strict: bool = ...,
) -> Path: ...
@check_arguments
def upscale_image(
    source: ImageArray | AnyPath,
    target: AnyPath | None = None,
    *,
    model: AnyPath | Upscaler = "auto",
    scale: float | None = None,
    size: str | int | None = None,
    overwrite: bool = False,
    options: UpscaleOptions | None = None,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    as_published: AsPublished | None = None,
    record: bool = True,
    report: Callable[[str], None] | None = None,
    stages: Sequence[Stage] = (),
    strict: bool = False,
) -> ImageArray | Path:
    """Upscale one image: an array gives an array, a file gives a file.

    source: (H, W, 3) RGB of uint8 or uint16, or the path of an image.
    target: path of the result, for a source that is a file; None is NAME_x4.png beside it.
    model: as in `upscale`.
    scale: as in `upscale`.
    size: "1080p", "4k", a short side in pixels, or WIDTHxHEIGHT, in place of the scale.
    overwrite: as in `upscale`.
    options: settings for the image.
    device: as in `upscale`.
    precision: as in `upscale`.
    engine: as in `upscale`.
    as_published: follow OSEDiff's published test code; needs sd21 with a tagger, and refuses other settings.
    record: write provenance metadata to the XMP.
    report: called with messages about the model, memory fallbacks and lost metadata.
    stages: as in `upscale`; they get the image as a video of one frame.
    strict: refuse a file of which something would be lost.

    Returns an array of the same type, (H * scale, W * scale, 3) or of `size`, or the path of the file that was written.
    Alpha, ICC profile, metadata and 16 bits are kept where the target can hold them.
    Raises TypeError or ValueError for a wrong argument, and an `OseDiffError` for everything that the command refuses.
    """
    # not at the top: videos do not need the image formats
    from osediff_video.images.grey import keep_grey
    from osediff_video.images.image_file import read_image
    from osediff_video.images.restore import check_nothing_is_lost, check_size_fits, restore_color
    from osediff_video.job.place_image import place_image

    settings = complete_options(model, scale, options)
    stages = checked_stages(stages)
    size = None if size is None else str(size)
    load = partial(load_for_job, model, settings, None, backend=Backend(device, precision, engine), report=report)
    if as_published is not None:
        if stages:
            raise ValueError("stages: as_published follows the published code alone; leave one of them out")
        as_published.check(settings)
        if size is not None:
            raise ValueError("size: as_published goes by scale, a whole number, as the published code does")
    if not isinstance(source, str | PathLike):
        if target is not None:
            raise TypeError("target: an array is returned, not written; leave target out, or give a path as source")
        image = ArraySource([source]).first
        if as_published is not None:
            upscaler = load(None, as_published=True)
            from image_core.upscalers.as_published import upscale_as_published  # imports torch

            return upscale_as_published(upscaler, image, as_published)
        shape = output_size(image.shape[0], image.shape[1], settings.scale, size)
        upscaler = load(factor_between(image.shape, shape), any_factor=bool(size))
        image, notes = restore_color(image, settings.restore_color, force=settings.force_color)
        for note in notes:
            upscaler.report(f"note: {note}")
        return keep_grey(
            image, filter_image(image, upscaler([image], shape)[0], [*list_image_stages(upscaler), *stages])
        )
    origin = as_path(source, "source")
    output = (
        default_image_target(origin, resolved_label(origin, size or f"x{settings.scale:g}"))
        if target is None
        else as_path(target, "target")
    )
    check_image_target(origin, output, overwrite)
    file = read_image(origin)
    if strict:
        check_nothing_is_lost(file, output, as_published is not None)
    shape = output_size(file.image.shape[0], file.image.shape[1], settings.scale, size)
    check_size_fits(output, shape)
    factor = factor_between(file.image.shape, shape)
    upscaler = load(factor, any_factor=bool(size), as_published=as_published is not None)
    result, notes = make_image_file(upscaler, file, origin, output, shape, as_published, record, stages)
    notes += place_image(output, result, overwrite, is_named=target is not None)
    if report:
        for note in notes:
            report(add_prefix(f"{origin}: ", note))
    return output


def make_image_file(
    upscaler: Upscaler,
    file: "ImageFile",
    source: Path,
    target: Path,
    size: tuple[int, int],
    as_published: AsPublished | None,
    record: bool,
    stages: Sequence[Stage] = (),
) -> tuple["ImageFile", list[str]]:
    """Return the upscaled image as the target can hold it, and notes on what it lacks. Raises as `restore_file`."""
    from osediff_video.images.restore import restore_file

    stages = [*list_image_stages(upscaler), *stages]
    made, notes = restore_file(upscaler, file, str(source), size, as_published, record, stages)
    result, lost = made.fitted(target.suffix)
    return result, [*file.notes, *notes, *lost]


@check_arguments
def upscale_frames(
    frames: Iterable[ImageArray],
    *,
    model: AnyPath | Upscaler = "auto",
    scale: float | None = None,
    fps: Fraction | float = 25,
    options: UpscaleOptions | None = None,
    video: VideoOptions | None = None,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    report: Callable[[str], None] | None = None,
    stages: Sequence[Stage] = (),
    size: str | int | None = None,
) -> Generator[ImageArray, None, None]:
    """Upscale frames as they arrive, with temporal consistency; memory does not depend on their number.

    frames: (H, W, 3) RGB of uint8 or uint16, all of one size and type. Each is copied, so a buffer may be reused.
        All but the first are read in another thread, so that a source that waits does not hold up finished frames;
        open SQLite with `check_same_thread=False`.
    model: as in `upscale`.
    scale: as in `upscale`.
    fps: frame rate, for settings in seconds.
    options: as in `upscale`.
    video: temporal settings. A ratio in `aspect` stretches the frames to it. Frames are not deinterlaced.
    device: as in `upscale`.
    precision: as in `upscale`.
    engine: as in `upscale`.
    report: as in `upscale`.
    stages: as in `upscale`.
    size: as in `upscale`.

    Yields one array for each frame, in order, (H * scale, W * scale, 3), of the same type. About 25 frames are read
    before the first result, and more for film repair or interpolation. `close()` stops the work.
    Raises TypeError or ValueError for a wrong argument, MediaError for a frame that is not like the first.
    """
    video = video or VideoOptions()
    video = video if size is None else replace(video, size=size)
    settings = complete_options(model, scale, options)
    if video.deinterlace not in ("auto", "off"):
        warnings.warn("deinterlace has no effect on frames in memory; pass the file to upscale", stacklevel=2)
    if not 0 < fps <= MAX_FPS:
        raise ValueError(f"fps: expected a number above 0, up to {MAX_FPS}, got {fps}")
    if video.realtime:
        raise ValueError("video: realtime is for videos written to standard output; frames in memory can wait")
    if video.crop == AUTO_CROP:
        raise ValueError('video: crop "auto" has to look through a file first; for frames, give the part as WxH+X+Y')
    arrays = ArraySource(frames, exact_rate(Fraction(fps)))
    arrays.info = with_aspect(arrays.info, None if video.aspect == AUTO_ASPECT else video.aspect)
    source = cropped_images(arrays, video.crop)
    as_images = Order(PIPE, Path(), settings.scale, options=replace(video, auto_size=False))
    height, width = video_size(source.info, as_images)  # with square pixels, since an array has no tag
    # planned as a pipe, which comes once too; what it would encode is not used
    order = Order(PIPE, PIPE, settings.scale, options=replace(video, pipe_format="y4m"), stages=checked_stages(stages))
    plan = plan_pipe(source, order, height, width)
    loaded = load_for_job(model, settings, video, deciding_factor(plan), Backend(device, precision, engine), report)
    upscaler = choose_job_model(plan, loaded)
    pipeline = build_pipeline(plan, upscaler)

    def results() -> Generator[ImageArray, None, None]:
        workers = upscaler.scheduler.running(height, width)
        with workers, closing(pipeline.frames()) as numbered:
            for _, frame in numbered:
                yield rgb_of(frame)

    return results()


def as_path(value: object, name: str) -> Path:
    """Return a str or path as a Path. Raises TypeError."""
    if isinstance(value, str) and value:
        return Path(value)
    if isinstance(value, PathLike):
        return Path(value)
    raise TypeError(f"{name}: expected a str or a path, got {value!r} of type {type(value).__name__}")


def complete_options(model: AnyPath | Upscaler, scale: float | None, options: UpscaleOptions | None) -> UpscaleOptions:
    """Return the options with the scale that holds. Raises ValueError."""
    if isinstance(model, Upscaler):
        if options is not None:
            raise ValueError("options: an Upscaler brings its own; give them to load_upscaler, or use model by name")
        return model.options if scale is None else replace(model.options, scale=float(scale))
    given = options or UpscaleOptions()
    if scale is None:
        return given if options is not None else replace(given, scale=advised_scale(str(model)))
    return replace(given, scale=float(scale))


def load_for_job(
    model: AnyPath | Upscaler,
    settings: UpscaleOptions,
    video: VideoOptions | None,
    factor: float | None,
    backend: Backend,
    report: Callable[[str], None] | None,
    any_factor: bool = False,
    as_published: bool = False,
) -> Upscaler:
    """Check a job, then load its model. The arguments and errors are those of `resolve_job` and `load_upscaler`."""
    if isinstance(model, Upscaler):
        model = model if settings == model.options else model.with_options(settings)
        report = report or model.report
    arguments: dict[str, Any] = backend._asdict() | {"any_factor": any_factor or bool(video and video.effective_size)}
    resolve_job(model, settings, video, factor=factor, as_published=as_published, **arguments).accept(report)
    return model if isinstance(model, Upscaler) else load_upscaler(model, settings, report=report, **arguments)
