"""Decode the colours of an AVIF of 10 or 12 bits with FFmpeg. Pillow reads them at 8."""

import io
import math
from typing import TYPE_CHECKING

import numpy as np
from PIL import Image

from osediff_video.images.deep import Deep, rescale
from osediff_video.types import Plane

if TYPE_CHECKING:
    from av import VideoFrame

FULL_RANGE = 2
MAX_MEAN_ERROR = 4
"""In 8-bit code values. The two decoders round and upsample chroma differently."""


def read_deep_avif(data: bytes, loaded: Image.Image) -> tuple[Deep, Plane | None] | None:
    """Return colour and alpha as stored, or None if FFmpeg does not give the picture that Pillow has `loaded`.

    FFmpeg presents each tile of a grid as a stream, row by row and before those of alpha and thumbnails.
    """
    import av  # other images must not wait for it

    try:
        with av.open(io.BytesIO(data), "r") as container:
            streams = container.streams.video
            columns = math.ceil(loaded.width / streams[0].width)
            count = columns * math.ceil(loaded.height / streams[0].height)
            tiles: dict[int, Deep] = {}
            for packet in container.demux(*streams[:count]):
                for frame in packet.decode():
                    assert isinstance(frame, av.VideoFrame)
                    tiles[packet.stream_index] = to_rgb(frame)
        rows = [np.hstack([tiles[first + column] for column in range(columns)]) for first in range(0, count, columns)]
    except av.FFmpegError, LookupError, ValueError:
        return None
    color = np.vstack(rows)[: loaded.height, : loaded.width]
    expected = np.asarray(loaded.convert("RGB"))[::4, ::4]
    error = color[::4, ::4] / 257 - expected
    if np.abs(error).mean() > MAX_MEAN_ERROR:
        return None
    alpha = rescale(np.asarray(loaded.getchannel("A")), 255) if loaded.has_transparency_data else None
    return color[..., 0] if loaded.mode == "L" else color, alpha


def to_rgb(frame: "VideoFrame") -> Deep:
    """Return the frame with white at 65535; FFmpeg only shifts the bits."""
    from av.video.reformatter import Interpolation

    exact = Interpolation.BILINEAR | Interpolation.FULL_CHR_H_INT | Interpolation.ACCURATE_RND
    pixels = frame.to_ndarray(format="gbrp16le", interpolation=exact)
    bits = frame.format.components[0].bits if frame.color_range == FULL_RANGE else 8
    return rescale(pixels, ((1 << bits) - 1) << (16 - bits))
