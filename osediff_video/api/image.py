"""Upscale one image, as an array or as a file."""

from collections.abc import Callable, Sequence
from functools import partial
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, overload

from image_core.arguments import AnyPath, check_arguments
from image_core.images import ImageArray, factor_between
from image_core.options import AsPublished, Engine, Precision, UpscaleOptions
from image_core.remarks import add_prefix
from image_core.upscalers.interface import Upscaler
from osediff_video.api.errors import naming_arguments
from osediff_video.api.loading import Backend, as_path, complete_options, load_for_job
from osediff_video.chain import list_image_stages
from osediff_video.output_format import output_size
from osediff_video.sources.arrays import ArraySource
from osediff_video.sources.names import resolved_label
from osediff_video.stage import Stage, checked_stages
from osediff_video.target import check_image_target, default_image_target
from osediff_video.warmup import filter_image

if TYPE_CHECKING:
    from osediff_video.images.image_file import ImageFile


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
@naming_arguments(strict="strict=True")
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
    upscaler = load(factor, any_factor=bool(size), as_published=as_published is not None, source=origin)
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
