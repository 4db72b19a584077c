"""Encode pixels with what belongs to them in the format of a suffix."""

import io
from typing import Any

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from osediff_video.images import dpx, exr, png, tiff
from osediff_video.images.jpeg_metadata import insert_segments
from osediff_video.images.metadata import JPEG, TIFF, Metadata
from osediff_video.images.multi_picture import joined
from osediff_video.images.png_metadata import make_chunks
from osediff_video.images.sampling import Sampling, choose_quality
from osediff_video.metadata.exif import ORIENTATION, add_resolution, pack_exif, parse_exif

SIXTEEN_BIT = {".png", ".tif", ".tiff", ".dpx", ".exr"}


def encode(
    pixels: NDArray[Any], suffix: str, icc: bytes | None, exif: bytes | None, metadata: Metadata, sampling: Sampling
) -> bytes:
    """Encode (H, W, C) of uint8 or uint16: grey, grey with alpha, RGB or RGBA. Raises ValueError or OSError."""
    suffix = suffix.lower()
    if pixels.dtype == np.uint16 and suffix not in SIXTEEN_BIT:
        raise ValueError(f"a 16-bit image needs one of {' '.join(sorted(SIXTEEN_BIT))}")
    if suffix == ".dpx":
        assert not isinstance(metadata.header, exr.ExrHeader)
        return dpx.encode(pixels, metadata.header)
    if suffix == ".exr":
        assert isinstance(metadata.header, exr.ExrHeader)
        return exr.encode(pixels, metadata.header)
    if suffix in TIFF:
        return tiff.encode(pixels, icc=icc, exif=exif, metadata=metadata)
    if suffix == ".png":
        plain = png.encode_deep(pixels) if pixels.dtype == np.uint16 else by_pillow(pixels, ".png", {})
        return png.with_chunks(plain, make_chunks(icc, exif, metadata))
    if suffix == ".bmp":
        return by_pillow(pixels, suffix, {"dpi": metadata.dpi})
    carried: dict[str, Any] = choose_quality(suffix, sampling) | {"icc_profile": icc}
    if suffix in JPEG:
        carried["dpi"] = metadata.dpi if metadata.dpi and max(metadata.dpi) < 65535 else None
        plain = insert_segments(by_pillow(pixels, suffix, carried), exif, metadata)
        return joined(plain, metadata.attached.data, metadata.attached.segment)
    return by_pillow(pixels, suffix, carried | {"exif": complete_exif(exif, metadata, suffix), "xmp": metadata.xmp})


def complete_exif(exif: bytes | None, metadata: Metadata, suffix: str) -> bytes | None:
    """Return the EXIF block for WebP or AVIF, which have no other place for the resolution."""
    if exif is None and metadata.dpi is None:
        return None
    block = parse_exif(exif)
    add_resolution(block, metadata.dpi)
    if suffix == ".avif":  # Pillow would rewrite the whole block to remove it
        block.keep_entries("main", [entry for entry in block.list_entries("main") if entry.tag != ORIENTATION])
    return pack_exif(block)


def by_pillow(pixels: NDArray[Any], suffix: str, carried: dict[str, Any]) -> bytes:
    """Return the file as Pillow writes it."""
    plain = pixels[..., 0] if pixels.shape[2] == 1 else pixels
    image = Image.fromarray(np.ascontiguousarray(plain))
    result = io.BytesIO()
    given = {name: value for name, value in carried.items() if value}
    image.save(result, format=Image.registered_extensions()[suffix], **given)
    return result.getvalue()
