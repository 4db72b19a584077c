"""Make the result of an image file: what the model gives, with what the file says of itself; or as published."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
from humanize import naturalsize

from image_core.arrays.placement import Device, move, to_host
from image_core.device.free_memory import free_ram
from image_core.errors import NotFiniteError, OutputError
from image_core.images import ImageArray, factor_between, scaled_size, with_depth
from image_core.options.upscale import AsPublished, UpscaleOptions
from image_core.reporting.remarks import Remark
from image_core.upscalers.interface import Size, Upscaler
from osediff_video.color.brightness import keep_brightness
from osediff_video.color.correction import NO_CORRECTION, apply_correction, choose_correction, describe_measured
from osediff_video.color.curves import HARDLY, apply_curves
from osediff_video.color.fading import find_obstacle, fit_curves, sample_tones
from osediff_video.color.lighting import measure_correction
from osediff_video.images import exr
from osediff_video.images.alpha import upscale_alpha
from osediff_video.images.edges import hides_picture
from osediff_video.images.grey import keep_grey
from osediff_video.images.highlights import keep_highlights
from osediff_video.images.image_file import ImageFile
from osediff_video.images.parts import upscale_in_parts
from osediff_video.images.record import Record, describe
from osediff_video.stage import Stage
from osediff_video.types import Plane
from osediff_video.warmup import filter_image

LONGEST_SIDE_PX = {".jpg": 65500, ".jpeg": 65500, ".webp": 16383, ".avif": 65536}
"""What a side of an image can have in formats with a narrow limit."""

RESULT_BYTES = 8
"""What each pixel of a result takes at least while it is written: the array, and Pillow's image."""


def check_size_fits(target: Path, size: Size) -> None:
    """Refuse a result of this size that its format or memory cannot hold, before the work. Raises OutputError."""
    if target.suffix.lower() == ".exr":
        exr.check_writable(target)
    longest = max(size)
    limit = LONGEST_SIDE_PX.get(target.suffix.lower(), longest)
    if longest > limit:
        raise OutputError(
            f"{target}: would have a side of {longest} px, {target.suffix} holds {limit}; write .png or .tif"
        )
    needed, free = size[0] * size[1] * RESULT_BYTES, free_ram()
    if needed > free:
        raise OutputError(
            f"{target}: a result of {size[1]} x {size[0]} px takes {naturalsize(needed)} of memory, "
            f"{naturalsize(free)} are free; choose a smaller --scale, or cut the image into parts"
        )


def check_nothing_is_lost(file: ImageFile, target: Path, as_published: bool = False) -> None:
    """Refuse an image of which the result would lack something, before the work. Raises OutputError."""
    if target.suffix.lower() == ".exr":
        exr.check_writable(target)
    lost = [note for note in file.notes if not isinstance(note, Remark)]
    lost += list_published_losses(file) if as_published else file.fitted(target.suffix)[1]
    if lost:
        raise OutputError(f"{target}: with --strict nothing may be lost ({'; '.join(lost)})")


def restore_file(
    upscaler: Upscaler,
    file: ImageFile,
    where: str,
    size: Size,
    wish: AsPublished | None = None,
    record: bool = True,
    stages: Sequence[Stage] = (),
    device: Device = None,
) -> tuple[ImageFile, list[str]]:
    """Return the result for an image file, and sentences on what is special about it.

    where: what errors call the file. size: height and width of the result.
    wish: make it as the authors' test code does, by the scale. record: the file says what was done with it.
    stages: follow the model. device: the GPU that is to hold the result; None is the host.

    Raises NotFiniteError, OutOfMemoryError, and what `upscale_as_published` raises.
    """
    try:
        if wish is not None:
            return published_file(upscaler, file.in_srgb() if file.is_linear else file, wish)
        upscaler = upscaler.for_factor(factor_between(file.image.shape, size)).with_damage_sample(file.visible_part)
        options = upscaler.options

        def upscale(image: ImageArray) -> tuple[ImageArray, list[str]]:
            source, notes = correct_image(image, options, file.alpha)
            upscaled = upscale_in_parts(upscaler, source, size, device)
            if file.is_linear:
                upscaled = keep_highlights(source, to_host(upscaled))
            upscaled = filter_image(source, upscaled, stages)
            return upscaled if file.is_grey else keep_grey(source, upscaled), notes  # grey is written as one channel

        upscaled, notes = upscale(file.model_input)
        alpha = None
        if file.alpha is not None:
            alpha = upscale_alpha(upscaler, file.alpha, (len(upscaled), upscaled.shape[1]))
            # what is visible still gets no fringe from it
            if file.transparency is not None and hides_picture(file.image, file.alpha):
                is_visible = alpha[..., None] > 0
                upscaled = np.where(is_visible, to_host(upscaled), to_host(upscale(file.image)[0]))
        result = file.with_image(move(upscaled, device), alpha)
        is_generated = upscaler.generative or bool(upscaler.options.faces)
        text = describe(upscaler.identity, file.image.shape[0], size[0]) if record else None
        return replace(result, record=Record(text, is_generated) if text else None), notes
    except NotFiniteError as error:
        raise NotFiniteError(error.index, where) from error


def correct_image(image: ImageArray, options: UpscaleOptions, alpha: Plane | None) -> tuple[ImageArray, list[str]]:
    """Return the source with the corrections of its colours that precede the model, and notes."""
    image, notes = restore_color(image, options.restore_color, alpha, options.force_color)
    measured = measure_correction(sample_tones(image, alpha)) if options.measures_light else NO_CORRECTION
    if (correction := choose_correction(options, measured)) != NO_CORRECTION:
        image = with_depth(apply_correction(image, correction), image.dtype)
    return image, [*notes, *describe_measured(options, measured)]


def restore_color(
    image: ImageArray, strength: float, alpha: Plane | None = None, force: bool = False
) -> tuple[ImageArray, list[str]]:
    """Return an image without its fading, and a note if it has little or none. force: correct it in any case."""
    if not strength:
        return image, []
    tones = sample_tones(image, alpha)
    if tones.is_flat:
        return image, ["--restore-color: it does not look faded: it is one flat colour"]
    curves = keep_brightness(fit_curves(tones, force), tones)
    if not curves.amount:
        reason = find_obstacle(tones) or "its black is nearly neutral"
        return image, [f"--restore-color: it does not look faded: {reason}; add --force-color to correct it anyway"]
    slight = "--restore-color: it looks hardly faded, and changes little; add --force-color for a full correction"
    corrected = apply_curves(image, curves._replace(amount=strength * curves.amount))
    return with_depth(corrected, image.dtype), [slight] if curves.amount < HARDLY else []


def published_file(upscaler: Upscaler, file: ImageFile, wish: AsPublished) -> tuple[ImageFile, list[str]]:
    """Return a result as the authors' test code makes it: plain RGB of 8 bit, without what the file says of itself."""
    from image_core.upscalers.as_published import upscale_as_published  # imports torch

    result = upscale_as_published(upscaler, file.image, wish)
    height, width = result.shape[:2]
    plain = scaled_size(file.image.shape[0], file.image.shape[1], upscaler.options.scale)
    notes = []
    if (height, width) != plain:
        notes.append(
            f"{width} x {height} and not {plain[1]} x {plain[0]}: the published code upscales small images to "
            f"{wish.process_px} px and cuts sides to multiples of 8"
        )
    return ImageFile(result), notes + list_published_losses(file)


def list_published_losses(file: ImageFile) -> list[str]:
    has_metadata = file.icc or file.exif or file.metadata.xmp or file.metadata.iptc
    if file.alpha is not None or has_metadata or file.image.itemsize > 1:
        return ["transparency, colour profile, EXIF, XMP, IPTC and 16 bits are left out, as the published code does"]
    return []
