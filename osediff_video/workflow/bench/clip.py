"""Make the clip that is measured: a synthetic one, or a video that is cut or repeated."""

import math
from collections.abc import Iterator
from fractions import Fraction
from itertools import islice
from pathlib import Path

import av
import numpy as np

from image_core.errors import MediaError
from image_core.images import ImageArray
from osediff_video.media.container import reason

FRAMES, HEIGHT, WIDTH, SCALE = 72, 180, 320, 4
COMPACT_CLIP = 96, 540, 960
"""Frames, height and width for the x2 models: four seconds, to 1080p."""


def picture(number: int, height: int = HEIGHT, width: int = WIDTH) -> ImageArray:
    """Return a frame of a clip that moves: waves and grain, (height, width, 3)."""
    rows, columns = (axis.astype(np.float32) for axis in np.ogrid[0:height, 0:width])
    waves = np.stack([np.sin((columns + 3 * number) / (5 + 2 * c)) * np.cos(rows / (7 + c)) for c in range(3)], -1)
    grain = np.random.default_rng(number).normal(0, 4, waves.shape)
    levels = 128 + 90 * waves + grain
    return np.clip(levels, 0, 255).astype(np.uint8)


def write_clip(target: Path, frames: int = FRAMES, height: int = HEIGHT, width: int = WIDTH) -> Path:
    """Write the clip of `picture`, encoded as videos are."""
    with av.open(str(target), "w") as writer:
        stream = writer.add_stream("libx264", rate=Fraction(24))
        stream.codec_context.options = {"crf": "20"}
        stream.codec_context.height = height
        stream.codec_context.width = width
        stream.codec_context.pix_fmt = "yuv420p"
        for number in range(frames):
            writer.mux(stream.encode(av.VideoFrame.from_ndarray(picture(number, height, width), "rgb24")))
        writer.mux(stream.encode())
    return target


def first_frames(source: Path, frames: int, target: Path) -> Path:
    """Copy the first frames of a video without re-encoding them, and no other stream. Raises MediaError."""
    try:
        with av.open(str(source)) as reader, av.open(str(target), "w") as writer:
            stream = writer.add_stream_from_template(reader.streams.video[0], opaque=True)
            for packet in islice((packet for packet in reader.demux(video=0) if packet.size), frames):
                packet.stream = stream
                writer.mux(packet)
    except (av.FFmpegError, ValueError) as error:
        raise MediaError(f"{source}: cannot be cut to {frames} frames ({reason(error)}); give a short video") from error
    return target


def repeat_frames(source: Path, frames: int, target: Path) -> Path:
    """Copy so many frames of a video as `first_frames` does, starting over where it ends. Raises MediaError."""
    try:
        with av.open(str(source)) as reader, av.open(str(target), "w") as writer:
            stream = writer.add_stream_from_template(reader.streams.video[0], opaque=True)
            for packet in islice(loop_packets(source), frames):
                packet.stream = stream
                writer.mux(packet)
    except (av.FFmpegError, ValueError) as error:
        raise MediaError(f"{source}: cannot be repeated to {frames} frames ({reason(error)}); give an MP4") from error
    return target


def loop_packets(source: Path) -> Iterator[av.Packet]:
    """Yield the packets of a video endlessly, with timestamps that go on rising."""
    offset = 0
    last_dts: int | None = None
    while True:
        start = math.inf
        end = -math.inf
        with av.open(str(source)) as reader:
            for packet in (packet for packet in reader.demux(video=0) if packet.size):
                time = packet.dts if packet.pts is None else packet.pts
                if time is not None:
                    start = min(start, time)
                    end = max(end, time + (packet.duration or 1))
                if packet.pts is not None:
                    packet.pts += offset
                if packet.dts is not None:
                    packet.dts += offset
                elif last_dts is not None:  # Matroska gives none for its first packets, and the muxer would guess wrong
                    packet.dts = last_dts + 1
                last_dts = packet.dts
                yield packet
        if end < start:
            raise ValueError("it has no timestamps")
        offset += int(end - start)
