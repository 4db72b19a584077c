"""Open the formats of film scans and visual effects, DPX and EXR, whose headers are carried to the result."""

import io
import os
from typing import BinaryIO

from osediff_video.images import dpx, exr
from osediff_video.images.decoded import Decoded, check_memory
from osediff_video.images.metadata import CinemaHeader, Metadata

SIGNATURES = (*dpx.SIGNATURES, exr.SIGNATURE)
NOT_FINITE = "NaN becomes 0, and values beyond 65504 are clipped"


def read_cinema_header(file: BinaryIO) -> CinemaHeader:
    """Raises ValueError, OSError or ReadError."""
    file_bytes = file.seek(0, os.SEEK_END)
    file.seek(0)
    is_exr = file.read(4) == exr.SIGNATURE
    file.seek(0)
    return exr.read_header(file) if is_exr else dpx.read_header(file, file_bytes)


def decode_cinema(data: bytes) -> Decoded:
    """Raises ValueError or FFmpegError."""
    header = read_cinema_header(io.BytesIO(data))
    check_memory(*header.size)
    is_finite = True
    if isinstance(header, exr.ExrHeader):
        pixels, is_finite = exr.decode(data, header)
    else:
        pixels = dpx.decode(data, header)
    color = pixels[..., :3] if header.channels > 2 else pixels[..., 0]
    alpha = None if header.channels % 2 else pixels[..., -1]
    return Decoded(color, alpha, metadata=Metadata(header=header), notes=[] if is_finite else [NOT_FINITE])
