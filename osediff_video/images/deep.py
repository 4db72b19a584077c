"""Decode more than 8 bits per sample, which Pillow reduces or clips without a word."""

import re
from typing import Any, cast

import cv2
import numpy as np
from numpy.typing import NDArray
from PIL import Image

from image_core.images import to_eight_bit
from osediff_video.types import Plane

WHITE = 65535
BITS, PHOTOMETRIC, SAMPLE_FORMAT = 258, 262, 339
WHITE_IS_ZERO, UNSIGNED = 0, 1
MOST_CLIPPED = 0.25
"""The share of floats that may lie outside 0 to 1, as highlights do; with more, white is not at 1."""

Deep = NDArray[np.uint16]


def rescale(codes: NDArray[Any], white: int) -> Deep:
    """Return samples with their `white` at 65535."""
    return cast(Deep, ((np.minimum(codes, white).astype(np.uint32) * WHITE + white // 2) // white).astype(np.uint16))


def read_pnm(data: bytes) -> Deep | None:
    """Return the pixels of a PGM or PPM of more than 8 bits, (H, W) or (H, W, 3); None for any other file.

    Raises ValueError for one that is cut off.
    """
    gap = rb"(?:\s|#[^\n\r]*[\n\r])+"
    head = re.match(rb"P([2356])" + gap + rb"(\d{1,6})" + gap + rb"(\d{1,6})" + gap + rb"(\d{1,5})\s", data)
    if head is None or not 255 < int(head[4]) <= WHITE:
        return None
    channels, width, height, peak = 3 if head[1] in b"36" else 1, int(head[2]), int(head[3]), int(head[4])
    count, rest = width * height * channels, data[head.end() :]
    if head[1] in b"56":
        codes = np.frombuffer(rest[: 2 * count], ">u2") if len(rest) >= 2 * count else np.zeros(0, np.uint16)
    else:
        codes = np.array(re.sub(rb"#[^\n\r]*", b"", rest).split()[:count], np.uint32)
    if len(codes) < count or count == 0:
        raise ValueError(f"holds {len(codes)} samples of {count}: it is cut off")
    return rescale(codes, peak).reshape((height, width, 3)[: 2 if channels == 1 else 3])


def read_deep_png(data: bytes, loaded: Image.Image, clear: bytes | None) -> tuple[Deep, Plane | None]:
    """Return colour and alpha of a PNG of 16 bits.

    loaded: the same file as Pillow has it, to compare with. clear: what its tRNS chunk says is transparent.
    """
    color, alpha = agreed(decoded(data), loaded)
    is_grey = not data[25] & 2  # the colour type
    if is_grey and color.ndim == 3:
        color = np.ascontiguousarray(color[..., 0])
    if is_grey and alpha is None and clear is not None and len(clear) == 2:
        alpha = np.where(color == int.from_bytes(clear, "big"), 0, WHITE).astype(np.uint16)
    return color, alpha


def read_jpeg2000(data: bytes, loaded: Image.Image, bits: int) -> tuple[Deep, Plane | None] | None:
    """Return colour and alpha of a JPEG 2000 in RGB of more than 8 bits; None for another layout."""
    if loaded.mode not in ("RGB", "RGBA") or bits > 16:
        return None
    try:
        pixels = rescale(decoded(data), (1 << bits) - 1)
    except ValueError:
        return None
    return pixels[..., 2::-1], pixels[..., 3] if loaded.mode == "RGBA" else None


def read_twelve_bits(loaded: Image.Image) -> tuple[Deep, None] | None:
    """Return the levels of a grey TIFF of 12 bits; None for at most 8 bits, and for 32-bit integers.

    Raises ValueError for other depths, whose samples `tiff_samples` does not read either.
    """
    tags = loaded.tag_v2  # type: ignore[attr-defined]
    bits = set(tags.get(BITS, (1,)))
    if max(bits) <= 8 or loaded.mode in ("F", "I"):  # those are judged by their values
        return None
    if set(tags.get(SAMPLE_FORMAT, (UNSIGNED,))) != {UNSIGNED} or bits != {12}:
        raise ValueError(f"holds signed or {max(bits)}-bit numbers as {loaded.mode}; save it as unsigned 16 bit")
    codes = rescale(np.asarray(loaded), 4095)
    return (WHITE - codes if tags.get(PHOTOMETRIC) == WHITE_IS_ZERO else codes), None


def decoded(data: bytes) -> Deep:
    """Return the samples as OpenCV decodes them. Raises ValueError where it does not, or not to 16 bits."""
    try:
        pixels = cv2.imdecode(np.frombuffer(data, np.uint8), cv2.IMREAD_UNCHANGED)
    except cv2.error as error:
        raise ValueError(f"its 16 bits cannot be decoded ({error.err})") from error
    if pixels is None or pixels.dtype != np.uint16:
        raise ValueError("its 16 bits cannot be decoded in this layout; save it as a plain 16-bit PNG")
    return cast(Deep, pixels)


def agreed(pixels: Deep, loaded: Image.Image) -> tuple[Deep, Plane | None]:
    """Return RGB or grey, and alpha, from OpenCV's order of channels.

    loaded: what Pillow made of the same file, the upper byte of each sample. Raises ValueError where both differ.
    """
    grey = loaded.mode in ("L", "LA", "I", "I;16", "I;16B")
    alpha = np.ascontiguousarray(pixels[..., 3]) if pixels.ndim == 3 and pixels.shape[2] == 4 else None
    color = pixels if pixels.ndim == 2 else np.ascontiguousarray(pixels[..., 2::-1])
    if grey and color.ndim == 3:
        color = np.ascontiguousarray(color[..., 0])
    eight = np.asarray(loaded)
    if loaded.mode.startswith("I"):
        same = np.array_equal(eight, color)
    else:
        expected = eight.reshape(*eight.shape[:2], -1)[..., : 1 if grey else 3]
        upper = color if color.ndim == 3 else color[..., None]
        expected = expected.reshape(upper.shape)
        same = expected.shape == upper.shape and bool(
            np.all((expected == upper >> 8) | (expected == to_eight_bit(upper)))
        )
    if not same:
        raise ValueError("two decoders read its 16 bits differently; save it as a plain 16-bit PNG")
    return color, alpha


def scale_floats(values: NDArray[Any]) -> tuple[Deep, str]:
    """Return the levels of floats with white at 1, and a sentence on it. Raises ValueError for other numbers."""
    is_float = values.dtype.kind == "f"
    if not np.isfinite(values).all():
        raise ValueError("holds values that are not finite (NaN or infinity); save it as 16 bit")
    clipped = np.count_nonzero((values < -0.5 / 255) | (values > 255.5 / 255)) / values.size
    if not is_float or clipped > MOST_CLIPPED:
        kind = "floating-point numbers" if is_float else "signed or 32-bit integers"
        raise ValueError(
            f"holds {kind} from {values.min():g} to {values.max():g}, "
            "of which it is not known what is black and what is white; save it as 16 bit, or as floats from 0 to 1"
        )
    note = "floating-point numbers from 0 to 1 become 16 bits"
    if clipped:
        note += f"; {100 * clipped:.2g}% of them lie outside and are clipped"
    return np.rint(values.clip(0, 1).astype(np.float32) * WHITE).astype(np.uint16), note
