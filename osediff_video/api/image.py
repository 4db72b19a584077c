"""Upscale one image, in memory or as a file."""

import io
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any, BinaryIO, TypedDict, Unpack, overload

from av import VideoFrame
from PIL import Image

from image_core.arrays.layouts import is_array
from image_core.images import factor_between
from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.upscale import AsPublished, Engine, Precision, UpscaleOptions
from image_core.reporting.callbacks import passing_errors
from image_core.reporting.remarks import add_prefix
from image_core.upscalers.interface import Size, Upscaler
from osediff_video.api.call import Call, prepare_call
from osediff_video.api.errors import naming_arguments
from osediff_video.api.held import Encoded, Held, HeldImageJob
from osediff_video.api.loading import Backend, Model, as_path
from osediff_video.api.no_effect import OF_IMAGES
from osediff_video.api.presets import Arguments
from osediff_video.files.target import default_image_target
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.image_model import UNNAMED, choose_image_model
from osediff_video.planning.order import Order
from osediff_video.sources.names import resolved_label
from osediff_video.stage import Stage, checked_stages

if TYPE_CHECKING:
    from osediff_video.run.image import ImageResult

MODEL_SHARE = 0.95
"""Of the progress of an image. The rest is for what follows the model."""


class ImageSettings(TypedDict, total=False):
    """Name the keyword arguments of `upscale_image` for type checkers."""

    model: Model
    scale: float | None
    size: str | int | None
    overwrite: bool
    options: UpscaleOptions | None
    device: str
    precision: Precision
    engine: Engine
    as_published: AsPublished | None
    record: bool
    report: Callable[[str], None] | None
    stages: Sequence[Stage]
    strict: bool
    preset: AnyPath | None
    rotate: int | None
    crop: str | None
    progress: Callable[[float], None] | None


@dataclass
class ImageProgress:
    """Join the passes of a model, over the images of a batch or an alpha channel, into one rising share."""

    progress: Callable[[float], None]
    number: int = 0
    count: int = 1
    reached: float = 0.0

    def count_image(self, number: int, count: int) -> None:
        self.number = number
        self.count = count

    def __call__(self, share: float) -> None:
        self.reached = max(self.reached, (self.number + MODEL_SHARE * share) / self.count)
        self.progress(self.reached)


@dataclass
class ImageCall:
    """Load the model for an image, and remember what was chosen."""

    call: Call
    stages: tuple[Stage, ...]
    as_published: AsPublished | None
    progress: ImageProgress | None
    result_size: Size = (0, 0)
    model_name: str = ""

    def load_model(self, source_size: Size, result_size: Size, source: Path | None = None) -> Upscaler:
        call = self.call
        factor = factor_between(source_size, result_size)
        is_published = self.as_published is not None
        if call.model == UNNAMED:
            chosen = choose_image_model(call.options, *call.backend, needs_latent=is_published)
            call = replace(call, model=chosen.name)
            if chosen.message:
                call.report(chosen.message)
        is_sized = bool(call.video.size)
        model = call.load_model(factor, is_video=False, any_factor=is_sized, as_published=is_published, source=source)
        self.result_size = result_size
        self.model_name = model.name if is_published else model.for_factor(factor).name
        return model.with_callbacks(call.report, self.progress) if self.progress else model

    def upscale_file(self, source: Path, target: AnyPath | None, overwrite: bool) -> tuple[Path, "ImageResult"]:
        """Return the path of the result, and what was made."""
        from osediff_video.run.image import run_image  # videos do not need it

        video = self.call.video
        scale = self.call.options.scale
        if target is None:
            output = default_image_target(source, resolved_label(source, video.size or f"x{scale:g}", video))
        else:
            output = as_path(target, "target")
        order = Order(source, output, scale, options=video, overwrite=overwrite, stages=self.stages)
        order = replace(order, keeps_private=target is None, has_default_model=self.call.model == UNNAMED)
        return output, run_image(order, partial(self.load_model, source=source), self.as_published)


@overload
def upscale_image(source: Held, **settings: Unpack[ImageSettings]) -> Held: ...
@overload
def upscale_image(source: Encoded, **settings: Unpack[ImageSettings]) -> bytes: ...
@overload
def upscale_image(source: BinaryIO, **settings: Unpack[ImageSettings]) -> io.BytesIO: ...
@overload
def upscale_image(source: AnyPath, target: AnyPath | None = None, **settings: Unpack[ImageSettings]) -> Path: ...
@check_arguments
@naming_arguments(strict="strict=True")
def upscale_image(
    source: Any,
    target: AnyPath | None = None,
    *,
    model: Model = "auto",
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
    preset: AnyPath | None = None,
    progress: Callable[[float], None] | None = None,
    rotate: int | None = None,
    crop: str | None = None,
) -> Any:
    """Upscale one image, or each of a batch, and return the same kind of object.

    source: an image or a batch; or a file, as its path, its bytes or an open binary file.
    target: path of the result, for a source that is a path; None is NAME_x4.png beside it.
    model: as in `upscale`, but "auto" is best where that is installed and takes the options, unless sd21 runs on a GPU.
        "standard" keeps the bundled models.
    as_published: follow OSEDiff's published test code; needs sd21 with a tagger, and refuses other settings.
    record: write provenance metadata to the XMP.
    strict: refuse a file of which something would be lost.
    preset: as in `upscale`; its model and its settings for images apply.
    progress: called with the finished share, 0 to 1. An exception that it raises cancels the work.
    rotate, crop: as in `VideoOptions`.
    scale, size, overwrite, options, device, precision, engine, report, stages: as in `upscale`.

    Returns for bytes the bytes of a file in the same format (PNG for GIF or HEIC), and for an open file a `BytesIO`.
    A PIL image with a palette, or in CMYK, comes back as RGB or RGBA.
    Alpha, ICC profile, metadata and 16 bits are kept where the result can hold them.
    """
    check_source(source, target)
    named: dict[str, Any] = {"record": record, "strict": strict, "rotate": rotate, "crop": crop}
    video = replace(VideoOptions(), **named)  # a copy, whose defaults leave the preset's values alone
    given = Arguments(model, options, video, Encoding())
    call = prepare_call(given, scale, size, preset, Backend(device, precision, engine), report, beside=source)
    call = replace(call, video=select_image_options(call.video))
    stages = checked_stages(stages)
    if as_published is not None:
        check_published(as_published, call.options, stages, call.video.size)

    with passing_errors(progress or (lambda _: None)) as advance:
        passes = ImageProgress(advance)
        work = ImageCall(call, stages, as_published, passes if progress else None)
        advance(0.0)
        if isinstance(source, str | PathLike):
            result, made = work.upscale_file(as_path(source, "source"), target, overwrite)
            for note in made.notes:
                if report:
                    report(add_prefix(f"{source}: ", note))
        else:
            job = HeldImageJob(
                work.load_model, call.options, call.video, as_published, stages, call.report, passes.count_image
            )
            result = job.upscale(source)
        advance(1.0)
    return result


def select_image_options(video: VideoOptions) -> VideoOptions:
    """Return the options that concern an image, without the others of a preset."""
    return VideoOptions(**{name: getattr(video, name) for name in OF_IMAGES}, from_preset=video.from_preset)


def check_source(source: object, target: AnyPath | None) -> None:
    if isinstance(source, str | PathLike):
        return
    if not (is_array(source) or isinstance(source, Image.Image | VideoFrame | Encoded) or hasattr(source, "read")):
        raise TypeError(f"source: expected an image, a path, bytes or an open file, got a {type(source).__name__}")
    if target is not None:
        raise TypeError("target: an image in memory is returned, not written; leave target out, or pass a path")


def check_published(wish: AsPublished, settings: UpscaleOptions, stages: Sequence[Stage], size: str | None) -> None:
    if stages:
        raise ValueError("stages: as_published follows the published code alone; leave one of them out")
    wish.check(settings)
    if size is not None:
        raise ValueError("size: as_published goes by scale, a whole number, as the published code does")
