"""Decode the bytes of an image file into colour, alpha and what the file says of itself; or refuse it."""

import io
import struct
from contextlib import suppress
from dataclasses import replace
from typing import cast

import numpy as np
from PIL import Image

from image_core.reporting.remarks import Remark
from osediff_video.images import cinema, deep, png, profiles
from osediff_video.images.avif import read_deep_avif
from osediff_video.images.decoded import Decoded, check_memory
from osediff_video.images.embedded import find_turn, parse_block, read_embedded, read_tiff_tags, turn_metadata
from osediff_video.images.gain_map import turn_gain_map
from osediff_video.images.hdr_stills import read_avif_hdr
from osediff_video.images.heic import decode_heic
from osediff_video.images.multi_picture import MP_ENTRIES
from osediff_video.images.pages import list_pages, select_page
from osediff_video.images.phone import GAIN_MAP, PREVIEW, Attached, find_attached
from osediff_video.images.png_metadata import read_profile
from osediff_video.images.record import CREDENTIALS, CREDENTIALS_NAME, find_record
from osediff_video.images.repair import repair
from osediff_video.images.sampling import read_sampling
from osediff_video.images.tiff_samples import decode_samples, find_dtype
from osediff_video.metadata.exif import ORIENTATION
from osediff_video.metadata.gif import find_profile
from osediff_video.metadata.tiff_block import SIGNATURES, TiffBlock
from osediff_video.metadata.tiff_tags import ICC
from osediff_video.metadata.xmp_geometry import ORIENTATIONS
from osediff_video.types import UPRIGHT, ImageArray, Orientation

HEIC_BRANDS = (b"heic", b"heix", b"heim", b"heis", b"hevc", b"hevx", b"mif1", b"msf1")
RAW = "RAW has to be developed first: export a 16-bit TIFF from your photo application (or `darktable-cli IN OUT.tif`)"
DNG_VERSION = 50706
"""Tag of a TIFF that is a RAW photo; what Pillow reads of it is a small preview."""

GREY_MODES = ("1", "L", "LA", "La", "I;16", "I;16B", "I;16L", "I", "F")
ANIMATIONS = ("GIF", "PNG", "WEBP", "AVIF")
TGA_DESCRIPTOR, TGA_ALPHA_BITS = 17, 15
"""The byte of a TGA's header that says how many bits of a pixel are alpha, and where in it. Many programs write 0."""


def decode(data: bytes) -> Decoded:
    """Decode a file by its content, whatever its name.

    Raises ValueError with a reason, or whatever else Pillow's decoders happen to meet in a malformed file.
    """
    if not data:
        raise ValueError("the file is empty")
    if data.startswith(cinema.SIGNATURES):
        return cinema.decode_cinema(data)
    if is_heic(data):
        result = decode_heic(data)
    elif data.startswith(SIGNATURES):
        result = decode_tiff(data)
    else:
        result = decode_by_pillow(data)
    if CREDENTIALS in data:
        result.metadata = replace(result.metadata, others=(CREDENTIALS_NAME, *result.metadata.others))
    if made := find_record((result.metadata.xmp or b"").decode("utf-8", "replace")):
        result.notes.append(Remark(f"the file says: {made}"))
    return result


def is_heic(head: bytes) -> bool:
    return head[4:8] == b"ftyp" and head[8:12] in HEIC_BRANDS and b"avif" not in head[8:40]


def open_image(data: bytes) -> Image.Image:
    """Open a file that fits into memory. Raises ValueError, or DecompressionBombError above Pillow's limit."""
    try:
        opened = Image.open(io.BytesIO(data))
    except Image.UnidentifiedImageError as error:
        raise ValueError("not an image of a kind or layout that is known here") from error
    check_memory(*opened.size)
    limit = Image.MAX_IMAGE_PIXELS
    if opened.format == "AVIF" and limit is not None and opened.width * opened.height > limit // 2:
        raise Image.DecompressionBombError  # Pillow gives its AVIF decoder half the limit, which then reports damage
    return opened


def decode_by_pillow(stored: bytes) -> Decoded:
    chunks = list(png.chunks(stored)) if stored.startswith(png.SIGNATURE) else []
    data = repair(stored)
    lacks_metadata = data != stored if data[4:8] == b"ftyp" else len(data) < len(stored) and not chunks
    notes = ["damaged metadata is left out"] if lacks_metadata else []
    with open_image(data) as opened:
        opened.info.setdefault("icc_profile", read_profile(chunks))
        more_images = first_of_many(opened)
        result = decode_pixels(opened, data, dict(chunks).get(b"tRNS"), notes)
        result.is_animated = opened.format in ANIMATIONS and getattr(opened, "n_frames", 1) > 1
        result.sampling = read_sampling(opened, data)
        read_embedded(opened, data, chunks, result)
        if result.icc is None and opened.info.get("icc_profile"):  # the colours were converted
            result.metadata = replace(result.metadata, colors=())
        if opened.format == "AVIF" and result.icc is None:
            result.metadata = replace(result.metadata, colors=read_avif_hdr(data))
        block = parse_block(result)
        turn = find_turn(block, result.metadata.xmp)
        if opened.format == "AVIF":  # whose own boxes count, which Pillow puts into EXIF
            turn = ORIENTATIONS.get(opened.getexif().get(ORIENTATION, 1), UPRIGHT)
        attached = find_attached(data, result.metadata.xmp, turn != UPRIGHT)
        attached, xmp = turn_gain_map(attached, result.metadata.xmp, turn)
        if more_images and attached.names == (PREVIEW,) and not has_only_previews(opened):
            attached = Attached()
    if not {GAIN_MAP, PREVIEW} & {*attached.names}:  # which Pillow counts as images
        result.notes[:0] = more_images
    result.metadata = replace(result.metadata, attached=attached, xmp=xmp)
    turn_pixels(result, turn)
    turn_metadata(result, block, turn)
    return result


def decode_page(page: int, data: bytes) -> Decoded:
    """Do as `decode` for one of a file's `pages`."""
    if is_heic(data):
        return decode_heic(data, page)
    return decode_tiff(select_page(data, page), is_first=False)


def decode_tiff(data: bytes, is_first: bool = True) -> Decoded:
    file = TiffBlock.view(data)
    if file.find("main", DNG_VERSION):
        raise ValueError(RAW)
    if dtype := find_dtype(file):
        result = with_profile(decode_samples(file, dtype), file.get_bytes("main", ICC) or None)
    else:
        with open_image(repair(data)) as opened:
            opened.info["icc_profile"] = file.get_bytes("main", ICC)
            result = decode_pixels(opened, data, None, [])
    if is_first:
        result.pages = tuple(list_pages(file))
        if len(file.list_directories()) > 1 + len(result.pages):
            result.notes.insert(0, "its preview images or masks are left out")
    read_tiff_tags(file, result)
    block = parse_block(result)
    turn = find_turn(block, result.metadata.xmp)
    if dtype:  # Pillow turns a TIFF itself
        turn_pixels(result, turn)
    turn_metadata(result, block, turn)
    return result


def turn_pixels(result: Decoded, turn: Orientation) -> None:
    result.color = turn(result.color)
    result.alpha = None if result.alpha is None else turn(result.alpha)


def has_only_previews(opened: Image.Image) -> bool:
    """Return whether the further images of a multi-picture JPEG are smaller copies of the first."""
    entries = getattr(opened, "mpinfo", {}).get(MP_ENTRIES, ())
    return all("Thumbnail" in entry["Attribute"]["MPType"] for entry in entries[1:])


def first_of_many(opened: Image.Image) -> list[str]:
    """Say that a file holds more images than the first, which alone is read."""
    count = int(getattr(opened, "n_frames", 1))
    if opened.format == "PSD":  # whose frames are its layers
        return ["its layers are merged"] if count > 1 else []
    opened.seek(0)
    if count < 2 or opened.format in ANIMATIONS:
        return []
    return [f"only the first of {count} views or images in the file"]


def decode_pixels(opened: Image.Image, data: bytes, clear: bytes | None, notes: list[str]) -> Decoded:
    """Return colour and alpha as deep as they are stored, and the profile that belongs to them.

    clear: the tRNS chunk of a PNG.
    """
    opened.load()
    icc = find_profile(data) if opened.format == "GIF" else opened.info.get("icc_profile") or None
    if opened.format == "PPM" and (pixels := deep.read_pnm(data)) is not None:
        return Decoded(pixels, notes=notes)
    is_deep_png = opened.format == "PNG" and data[24] == 16
    if is_deep_png or opened.format == "TIFF":
        pair = deep.read_deep_png(data, opened, clear) if is_deep_png else deep.read_twelve_bits(opened)
        if pair is not None:
            return with_profile(Decoded(pair[0], pair[1], notes=notes), icc)
    if opened.mode == "F" or opened.mode.startswith("I"):
        if opened.mode.startswith("I;16"):
            return with_profile(Decoded(np.asarray(opened).astype(np.uint16), notes=notes), icc)
        levels, note = deep.scale_floats(np.asarray(opened))
        return with_profile(Decoded(levels, notes=[*notes, note]), icc)
    if (bits := read_bit_depth(opened, data)) > 8:
        pair = read_deep_avif(data, opened) if opened.format == "AVIF" else deep.read_jpeg2000(data, opened, bits)
        if pair is not None:
            return with_profile(Decoded(pair[0], pair[1], notes=notes), icc)
        notes.append(f"its {bits} bits are read as 8 in this layout; convert it to a 16-bit PNG to keep them")
    if opened.mode in ("CMYK", "LAB"):
        return Decoded(through_profile(opened, icc, notes), notes=notes)
    has_alpha = opened.has_transparency_data
    if opened.mode in GREY_MODES:
        pixels = np.asarray(opened.convert("LA" if has_alpha else "L"))
        pair = (pixels[..., 0], pixels[..., 1]) if has_alpha else (pixels, None)
        return with_profile(Decoded(pair[0], pair[1], notes=notes), icc)
    pixels = np.asarray(opened.convert("RGBA" if has_alpha else "RGB"))
    alpha = pixels[..., 3] if has_alpha else None
    if alpha is not None and opened.format == "TGA" and not (data[TGA_DESCRIPTOR] & TGA_ALPHA_BITS and alpha.any()):
        notes.append(Remark("its fourth byte is unused and is not taken for transparency"))
        alpha = None
    return with_profile(Decoded(pixels[..., :3], alpha, notes=notes), icc)


def with_profile(result: Decoded, icc: bytes | None) -> Decoded:
    """Keep a profile that describes these pixels; leave any other out and say so."""
    if icc is None:
        return result
    space, expected = profiles.space_of(icc), "GRAY" if result.color.ndim == 2 else "RGB"
    if space == expected:
        result.icc = icc
    elif space is None:
        result.notes.append("its colour profile is malformed and left out")
    elif not (space == "RGB" and profiles.is_srgb(icc)):
        result.notes.append(f"its colour profile is for {space}, the image is {expected}: left out")
    return result


def through_profile(opened: Image.Image, icc: bytes | None, notes: list[str]) -> ImageArray:
    """Convert CMYK or LAB to sRGB."""
    if opened.mode == "LAB":
        notes.append("LAB becomes sRGB")
        return cast(ImageArray, np.asarray(profiles.converted(opened, None)))
    why = "without a colour profile" if icc is None else "with a colour profile that does not fit it"
    if icc is not None and profiles.space_of(icc) == "CMYK":
        with suppress(ValueError):
            pixels = np.asarray(profiles.converted(opened, icc))
            notes.append("CMYK becomes sRGB through the colour profile")
            return cast(ImageArray, pixels)
    notes.append(f"CMYK {why} becomes RGB; colours are approximate")
    return cast(ImageArray, np.asarray(opened.convert("RGB")))


def read_bit_depth(opened: Image.Image, data: bytes) -> int:
    """Return the bit depth of an AVIF or a JPEG 2000, whose colours Pillow reduces to 8 bits; 8 for other formats."""
    bits = 8
    if opened.format == "AVIF" and (place := data.find(b"av1C")) > 0 and len(data) > place + 6:
        bits = (8, 8, 10, 12)[data[place + 6] >> 5 & 3]  # the flags high_bitdepth and twelve_bit
    elif opened.format == "JPEG2000" and (place := data.find(b"\xff\x4f\xff\x51")) >= 0 and len(data) > place + 42:
        bits = (struct.unpack_from(">B", data, place + 42)[0] & 127) + 1
    return bits


def first_line(error: Exception) -> str:
    """Return what an error of a decoder says, in one line."""
    if isinstance(error, OSError) and error.errno is not None:
        return error.strerror or type(error).__name__
    lines = str(error).strip().splitlines()
    return lines[0][:300] if lines else f"it is malformed ({type(error).__name__})"
