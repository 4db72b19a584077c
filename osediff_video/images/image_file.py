"""Read and write one image file: upright RGB of 8 or 16 bit, with everything its file says carried along."""

import os
import struct
import warnings
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any, Literal, cast

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import sum_weighted
from image_core.arrays.placement import split_channels, stack
from image_core.errors import ImageError, OutputError, ReadError
from image_core.images import get_white, resize_bicubic, to_eight_bit, with_depth
from image_core.storage.files import flush_to_disk
from image_core.storage.parts import name_part
from image_core.storage.permissions import restrict
from image_core.storage.reading import retry_read
from osediff_video.files.placing import put_in_place
from osediff_video.files.suffixes import RAW_IMAGES, is_video
from osediff_video.images import exr, profiles, scene_linear
from osediff_video.images.conversion import (
    Background,
    choose_background,
    convert_picture,
    describe_colors,
    describe_compositing,
    flatten_picture,
)
from osediff_video.images.decode import RAW, decode, decode_page, first_line
from osediff_video.images.decoded import Decoded
from osediff_video.images.edges import cut_visible_part, extend_colors
from osediff_video.images.encode import SIXTEEN_BIT, encode
from osediff_video.images.hdr_stills import SRGB_TAGS, is_like_srgb, parse_color, tag_color, to_full_range
from osediff_video.images.metadata import BARE, JPEG, TIFF, XMP_ROOM, Metadata, describe_losses
from osediff_video.images.pages import append_pages, flatten_exif
from osediff_video.images.phone import MOVING_PART, NOTHING, without_claims
from osediff_video.images.pixel_limit import read_without_pixel_limit
from osediff_video.images.record import Record, with_record
from osediff_video.images.sampling import Sampling
from osediff_video.metadata.exif import HEADER, JPEG_ROOM, pack_exif, parse_exif, replace_thumbnail, resize_exif
from osediff_video.metadata.xmp import strip_padding
from osediff_video.types import ColorTags, ImageArray, Plane

OPAQUE = (*JPEG, ".bmp")
"""Formats without transparency: a BMP has bits for it that hardly a program reads."""
CLIPPED = "linear light becomes sRGB, and highlights above 1 are clipped; write .exr to keep them"
NO_GREY = (".webp", ".avif")


@dataclass(frozen=True)
class ImageFile:
    """Hold an image and what its file says of it.

    image: (H, W, 3) RGB, uint8 or uint16; of an EXR, the code values of `scene_linear`.
    alpha: (H, W) of the same dtype, or None.
    icc, exif: as they stood in the file, with an upright orientation.
    is_grey: the file has one channel for colour, and so has the result; those of `image` are then alike.
    metadata: resolution, XMP, texts.
    notes: sentences on what differs from the file.
    record: what was done with it, written where the format has room for it.
    sampling: how much colour detail the source had, which a JPEG, WebP or AVIF keeps.
    pages, is_animated: as in `Decoded`.
    """

    image: ImageArray
    alpha: Plane | None = None
    icc: bytes | None = None
    exif: bytes | None = None
    is_grey: bool = False
    metadata: Metadata = field(default_factory=Metadata)
    notes: tuple[str, ...] = ()
    record: Record | None = None
    sampling: Sampling = "4:2:0"
    pages: tuple[int, ...] = ()
    is_animated: bool = False

    @property
    def color(self) -> ColorTags:
        """Return what its tags say of its colours; sRGB where a profile describes them as well."""
        tags = parse_color(self.metadata.colors)
        return SRGB_TAGS if tags is None or (self.icc and not tags.is_hdr) else tags

    @property
    def is_linear(self) -> bool:
        return isinstance(self.metadata.header, exr.ExrHeader)

    @property
    def transparency(self) -> Plane | None:
        """Return the alpha that hides colours. That of an EXR is premultiplied, and that of a DPX may mark dirt."""
        return None if self.metadata.header else self.alpha

    @property
    def flattened(self) -> ImageArray:
        """Return the image for display: tone-mapped, and on a background."""
        return flatten_picture(self.convert_colors().image, self.alpha)

    @property
    def model_input(self) -> ImageArray:
        """Return the image with its colours extended under what is transparent, so that none bleed out from there."""
        return extend_colors(self.image, self.transparency)

    @property
    def visible_part(self) -> ImageArray | None:
        """Return the part on which damage is estimated, since extended colours have no noise; None for all."""
        return cut_visible_part(self.image, self.transparency)

    def with_image(self, image: ImageArray, alpha: Plane | None = None) -> ImageFile:
        """Return the same file around a larger image; resolution and stated sizes grow. alpha: None is bicubic."""
        height, width = image.shape[:2]
        if alpha is None and self.alpha is not None:
            alpha = resize_bicubic(self.alpha, height, width)
        factors = width / self.image.shape[1], height / self.image.shape[0]
        metadata = self.metadata.resize((width, height), factors)
        exif = self.exif and redraw_exif(self.exif, image, factors)
        return replace(self, image=image, alpha=alpha, metadata=metadata, exif=exif)

    def in_srgb(self) -> ImageFile:
        """Return the image converted to sRGB, without a profile, for what can carry none."""
        if isinstance(header := self.metadata.header, exr.ExrHeader):
            shown = scene_linear.to_srgb(self.image, self.alpha, header.primaries)
            return replace(self, image=shown, metadata=replace(self.metadata, header=None))
        if self.icc is None:
            return self
        image = profiles.to_srgb(self.image, self.icc)
        return replace(self, image=image, icc=None, metadata=replace(self.metadata, colors=()))

    def in_linear_light(self) -> ImageFile:
        """Return an image in sRGB as an EXR holds it."""
        height, width = self.image.shape[:2]
        header = exr.create_header((width, height), (1 if self.is_grey else 3) + (self.alpha is not None))
        image = scene_linear.from_srgb(self.image, self.alpha)
        alpha = None if self.alpha is None else cast(Plane, with_depth(self.alpha, np.uint16))
        return replace(self, image=image, alpha=alpha, metadata=replace(self.metadata, header=header))

    def convert_colors(self) -> ImageFile:
        """Return the image in sRGB and full range, for a format without colour tags."""
        if self.is_linear:
            return self.in_srgb()
        color = self.color
        image = self.image if color.full_range else to_full_range(self.image)
        if is_like_srgb(color):
            return replace(self, image=image)
        image = convert_picture(image, None, color, None)
        return replace(self, image=image, icc=None, metadata=replace(self.metadata, colors=()))

    def convert(self, suffix: str, background: Background | Literal["auto"] | None) -> tuple[ImageFile, list[str]]:
        """Return the image with the colours and the transparency that a format holds, and notes."""
        result = self
        notes = []
        if self.is_linear:
            if suffix != ".exr":
                result = self.in_srgb()
                notes.append(CLIPPED)
        elif suffix != ".png":
            result = self.convert_colors()
            notes += [note] if (note := describe_colors(self.color, suffix)) else []
        if (alpha := result.alpha) is not None and suffix in OPAQUE:
            chosen = choose_background([(result.image, alpha)]) if background == "auto" else background
            result = replace(result, image=convert_picture(result.image, alpha, SRGB_TAGS, chosen), alpha=None)
            if alpha.min() < get_white(alpha):
                notes.append(describe_compositing(chosen, "JPEG" if suffix in JPEG else "BMP", ".png"))
        if result.exif and result.image is not self.image:
            result = replace(result, exif=redraw_exif(result.exif, result.image, (1, 1)))
        return result, notes

    def fitted(
        self, suffix: str, background: Background | Literal["auto"] | None = "auto"
    ) -> tuple[ImageFile, list[str]]:
        """Return what a file with this suffix can hold, and describe what is lost.

        background: for a frame, that of its video.
        """
        suffix = suffix.lower()
        result, lost = self.convert(suffix, background)
        # 16-bit grey with alpha in a TIFF is read by hardly a program
        rare = result.alpha is not None and (suffix == ".dpx" or (suffix in TIFF and result.image.dtype == np.uint16))
        if result.is_grey and (suffix in NO_GREY or rare):
            result = replace(result.in_srgb(), is_grey=False)
        if result.icc is not None and suffix in BARE:
            if not profiles.is_srgb(result.icc):
                lost.append(f"colours are converted to sRGB, {suffix} holds no profile")
            result = result.in_srgb()
        if result.image.dtype == np.uint16 and suffix not in SIXTEEN_BIT:
            alpha = None if result.alpha is None else to_eight_bit(result.alpha)
            result = replace(result, image=to_eight_bit(result.image), alpha=alpha)
            lost.append(f"16 bits become 8 in {suffix}; write .png or .tif to keep them")
        attached = result.metadata.attached
        if attached.names and not (attached.data and suffix in JPEG):
            metadata = replace(result.metadata, attached=NOTHING, xmp=without_claims(result.metadata.xmp))
            result = replace(result, metadata=metadata)
            if names := [name for name in attached.names if not (name == MOVING_PART and attached.video)]:
                lost.append(f"left out: {', '.join(names)}{'; a .jpg takes it over' if attached.data else ''}")
        metadata, unheld = result.metadata.fit(suffix)
        result = replace(result, metadata=metadata)
        if suffix == ".exr" and not result.is_linear:
            result = result.in_linear_light()
        if result.exif and suffix in BARE:
            result = replace(result, exif=None)
            unheld.insert(0, ("date, place and camera data (EXIF)", ".png"))
        elif result.exif and suffix in JPEG and len(result.exif.removeprefix(HEADER)) > JPEG_ROOM:
            lost.append("its EXIF block of over 64 KB is kept in parts, of which some programs read only the first")
        return result, lost + describe_losses(unheld)


def wrap_frame(image: ImageArray, alpha: Plane | None, color: ColorTags, sampling: Sampling) -> ImageFile:
    """Return a frame of a video as an image with the same colours."""
    return ImageFile(image, alpha, metadata=Metadata(colors=tag_color(color)), sampling=sampling)


def redraw_exif(exif: bytes, image: ImageArray, factors: tuple[float, float]) -> bytes:
    """Return an EXIF block with the size and the thumbnail of an upscaled image. factors: across and down."""
    height, width = image.shape[:2]
    block = parse_exif(exif)
    resize_exif(block, (width, height), factors)
    replace_thumbnail(block, image)
    return pack_exif(block)


def read_image(path: Path, *, was_readable: bool = False) -> ImageFile:
    """Read any image PIL knows, and DPX and EXR, by its content; deep ones get 16 bits. Raises ImageError.

    was_readable: a file that is gone is waited for, as on a disk that reconnects.
    """
    with reporting_damage(path):
        if path.suffix.lower() in RAW_IMAGES and path.is_file():
            raise ValueError(RAW)  # several of them look like a TIFF with a small preview
        data = retry_read(path, path.read_bytes, was_readable=was_readable)
        return wrap_decoded(read_without_pixel_limit(decode, data))


def read_pages(path: Path, pages: Sequence[int]) -> Iterator[ImageFile]:
    """Yield the further `pages` of a file. Raises ImageError."""
    data = retry_read(path, path.read_bytes, was_readable=True)
    for number, start in enumerate(pages, 2):
        with reporting_damage(f"{path}, page {number}"):
            page = wrap_decoded(read_without_pixel_limit(partial(decode_page, start), data))
        yield page


@contextmanager
def reporting_damage(path: Path | str) -> Iterator[None]:
    """Turn whatever reading an image raises into ImageError."""
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # what Pillow mutters of malformed metadata
            yield
    except ReadError:
        raise
    except FileNotFoundError as error:
        raise ImageError(f"{path}: no such file") from error
    except MemoryError as error:
        raise ImageError(f"{path}: not enough memory for this image ({error or 'none is left'})") from error
    except Exception as error:  # decoders of malformed files raise what they happen to meet
        hint = "; osediff-video upscale makes videos" if is_video(Path(path)) else ""
        raise ImageError(f"{path}: not a readable image: {first_line(error)}{hint}") from error


def wrap_decoded(result: Decoded) -> ImageFile:
    color: NDArray[Any]
    color, is_grey = result.color, result.color.ndim == 2
    if not color.size:
        raise ValueError("it has no pixels")
    image = cast(ImageArray, np.repeat(color[..., None], 3, axis=-1) if is_grey else np.ascontiguousarray(color))
    alpha = None if result.alpha is None else cast(Plane, np.ascontiguousarray(result.alpha))
    notes = tuple(dict.fromkeys(result.notes))
    file = ImageFile(image, alpha, result.icc, result.exif, is_grey, result.metadata, notes, sampling=result.sampling)
    return replace(file, pages=result.pages, is_animated=result.is_animated)


def write_image(path: Path, image: ImageFile, *, overwrite: bool = False) -> None:
    """Write an image in the format of the suffix of `path`, which appears whole or not at all.

    What it may replace is what `put_in_place` says. Raises OutputError, also for what `fitted` would have changed.
    """
    with writing_beside(path, image) as part:
        put_in_place(part, path, overwrite)


@contextmanager
def writing_beside(
    path: Path, image: ImageFile, guards: Sequence[Path] = (), pages: Iterable[ImageFile] | None = None
) -> Iterator[Path]:
    """Yield a hidden file with an image for `path`, which is removed unless it is renamed. Raises OutputError.

    guards: as in `restrict`; what it will replace is one too. pages: the further ones of a TIFF.
    """
    part = name_part(path)
    try:
        with part.open("xb") as file:
            restrict(part, [path, *guards])
            file.write(encode_image(image, path.suffix))
            file.flush()
            os.fsync(file.fileno())  # for frames on macOS, one `sync_folder` then flushes the drive's cache
        if pages is not None:
            flattened = (replace(page, exif=flatten_exif(page.exif, image.exif)) for page in pages)
            append_pages(part, (encode_image(page, path.suffix) for page in flattened))
            flush_to_disk(part)
        yield part
    except (OSError, ValueError, RuntimeError, SystemError, struct.error, KeyError) as error:
        raise OutputError(f"{path}: cannot write this image: {first_line(error)}") from error
    except MemoryError as error:
        raise OutputError(f"{path}: not enough memory to write this image") from error
    finally:
        with suppress(OSError):  # a card that was locked meanwhile; the first error is the one to read
            part.unlink(missing_ok=True)


def encode_image(image: ImageFile, suffix: str) -> bytes:
    return encode(pixels_of(image), suffix, image.icc, image.exif, written_metadata(image, suffix), image.sampling)


def written_metadata(image: ImageFile, suffix: str) -> Metadata:
    """Return what is written besides pixels, profile and EXIF, with the record of what was done."""
    if image.record is None or suffix.lower() in BARE:
        return image.metadata
    xmp = with_record(image.metadata.xmp, image.record)
    if suffix.lower() in JPEG and len(xmp) > XMP_ROOM:
        xmp = strip_padding(xmp)
    fits = suffix.lower() not in JPEG or len(xmp) <= XMP_ROOM
    return replace(image.metadata, xmp=xmp) if fits else image.metadata


def pixels_of(image: ImageFile) -> NDArray[Any]:
    """Return (H, W, C) as it is stored: one to four channels."""
    if not image.is_grey and image.alpha is None:
        return image.image
    channels = split_channels(image.image)
    if image.is_grey:
        channels = [sum_weighted(channels, 3 * [1 / 3]).compute(8 * image.image.itemsize)]
    return stack(channels if image.alpha is None else [*channels, image.alpha], -1)
