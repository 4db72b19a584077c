"""Find how much of its colour detail an image file holds, so that the result holds no less."""

import io
from typing import Any, Literal

from PIL import Image, JpegImagePlugin

Sampling = Literal["lossless", "4:4:4", "4:2:2", "4:2:0"]

LOSSY_QUALITY = 95
OF_JPEG: dict[int, Sampling] = {0: "4:4:4", 1: "4:2:2"}
"""By Pillow's numbers."""

OF_HEIC: dict[int, Sampling] = {444: "4:4:4", 422: "4:2:2"}
OF_AV1: dict[int, Sampling] = {0b00: "4:4:4", 0b10: "4:2:2"}
"""By the flags chroma_subsampling_x and _y."""


def read_sampling(opened: Image.Image, data: bytes) -> Sampling:
    """Return the sampling of a file that Pillow has opened; of an animation, that of its first frame."""
    if isinstance(opened, JpegImagePlugin.JpegImageFile):
        if opened.mode == "L":
            return "4:2:0"
        return OF_JPEG.get(JpegImagePlugin.get_sampling(opened), "4:4:4" if opened.mode == "CMYK" else "4:2:0")
    if opened.format == "WEBP":
        return "lossless" if is_lossless_webp(data) else "4:2:0"
    if opened.format == "AVIF":
        flags = data.partition(b"av1C")[2][2:3]
        return OF_AV1.get(flags[0] >> 2 & 3, "4:2:0") if flags else "4:2:0"
    return "lossless"


def read_file_sampling(data: bytes) -> Sampling:
    """Return the sampling of an image or an animation."""
    try:
        with Image.open(io.BytesIO(data)) as opened:
            return read_sampling(opened, data)
    except OSError, ValueError, SyntaxError, Image.DecompressionBombError:  # a frame that Pillow does not open
        return "lossless"


def is_lossless_webp(data: bytes) -> bool:
    position = 12
    while (name := data[position : position + 4]) not in (b"", b"VP8 ", b"VP8L"):
        size = int.from_bytes(data[position + 4 : position + 8], "little")
        position += 8 + (16 if name == b"ANMF" else size + size % 2)  # a frame's chunks follow its header
    return name == b"VP8L"


def choose_quality(suffix: str, sampling: Sampling) -> dict[str, Any]:
    """Return Pillow's options for JPEG, WebP or AVIF."""
    if suffix == ".webp":  # whose lossy kind has only 4:2:0
        is_full = sampling in ("lossless", "4:4:4")
        return {"lossless": True, "quality": 50, "method": 2} if is_full else {"quality": LOSSY_QUALITY}
    if sampling == "lossless":
        return {"quality": 100 if suffix == ".avif" else LOSSY_QUALITY, "subsampling": "4:4:4"}
    return {"quality": LOSSY_QUALITY, "subsampling": sampling}
