"""Upscale one image, as an array or as a file."""

from collections.abc import Callable, Sequence
from functools import partial
from os import PathLike
from pathlib import Path
from typing import overload

import numpy as np
from PIL import Image

from image_core.images import ImageArray, factor_between
from image_core.options.arguments import AnyPath, check_argument, check_arguments
from image_core.options.upscale import AsPublished, Engine, Precision, UpscaleOptions
from image_core.reporting.remarks import add_prefix
from image_core.upscalers.interface import Size, Upscaler
from osediff_video.api.errors import naming_arguments
from osediff_video.api.loading import (
    Backend,
    Model,
    adopt_module,
    as_path,
    complete_options,
    load_for_job,
    note_default_scale,
)
from osediff_video.chain import list_image_stages
from osediff_video.files.target import default_image_target
from osediff_video.images.held import Held, give_image, take_image
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.output_format import output_size
from osediff_video.sources.names import resolved_label
from osediff_video.stage import Stage, checked_stages


@overload
def upscale_image(
    source: Held,
    *,
    model: Model = ...,
    scale: float | None = ...,
    size: str | int | None = ...,
    options: UpscaleOptions | None = ...,
    device: str = ...,
    precision: Precision = ...,
    engine: Engine = ...,
    as_published: AsPublished | None = ...,
    report: Callable[[str], None] | None = ...,
    stages: Sequence[Stage] = ...,
) -> Held: ...
@overload
def upscale_image(
    source: AnyPath,
    target: AnyPath | None = None,
    *,
    model: Model = ...,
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
@naming_arguments(strict="strict=True")
def upscale_image(
    source: ImageArray | Image.Image | AnyPath,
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
) -> ImageArray | Image.Image | Path:
    """Upscale one image: an array gives an array, a PIL image a PIL image, a file a file.

    source: the path of an image, a PIL image, or an array of uint8 or uint16: (H, W) grey, (H, W, 2) grey and alpha,
        (H, W, 3) RGB or (H, W, 4) RGBA.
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

    Returns an image with the channels and the type of the source, or the path of the file that was written.
    A PIL image with a palette, or in CMYK, comes back as RGB or RGBA.
    Alpha, ICC profile, metadata and 16 bits are kept where the target can hold them.
    Raises TypeError or ValueError for a wrong argument, and an `OseDiffError` for everything that the command refuses.
    """
    # not at the top: videos do not need these
    from osediff_video.images.restore import restore_file
    from osediff_video.run.image import run_image

    check_argument("source", source, np.ndarray | Image.Image | AnyPath)  # the decorator cannot test `ImageArray`
    backend = Backend(device, precision, engine)
    model, options = adopt_module(model, options, backend, report)
    settings = complete_options(model, scale, options)
    if scale is None and size is None:
        note_default_scale(model, options, report)
    stages = checked_stages(stages)
    size = None if size is None else str(size)
    load = partial(load_for_job, model, settings, None, backend=backend, report=report)
    if as_published is not None:
        if stages:
            raise ValueError("stages: as_published follows the published code alone; leave one of them out")
        as_published.check(settings)
        if size is not None:
            raise ValueError("size: as_published goes by scale, a whole number, as the published code does")
    if not isinstance(source, str | PathLike):
        if target is not None:
            raise TypeError("target: an image in memory is returned, not written; leave target out, or pass a file")
        file = take_image(source, "source")
        shape = output_size(file.image.shape[0], file.image.shape[1], settings.scale, size)
        factor = factor_between(file.image.shape, shape)
        upscaler = load(factor, any_factor=bool(size), as_published=as_published is not None)
        stages = [*list_image_stages(upscaler), *stages]
        result, notes = restore_file(upscaler, file, "source", shape, as_published, record=False, stages=stages)
        tell = report or upscaler.report
        for note in (*file.notes, *notes):
            tell(add_prefix("note: ", note))
        return give_image(result, source)
    origin = as_path(source, "source")
    output = (
        default_image_target(origin, resolved_label(origin, size or f"x{settings.scale:g}"))
        if target is None
        else as_path(target, "target")
    )

    def load_model(source_size: Size, result_size: Size) -> Upscaler:
        factor = factor_between(source_size, result_size)
        return load(factor, any_factor=bool(size), as_published=as_published is not None, source=origin)

    video = VideoOptions(size=size, record=record, strict=strict)
    order = Order(
        origin, output, settings.scale, options=video, overwrite=overwrite, stages=stages, keeps_private=target is None
    )
    for note in run_image(order, load_model, as_published).notes:
        if report:
            report(add_prefix(f"{origin}: ", note))
    return output
