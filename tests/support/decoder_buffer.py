"""Simulate the buffer of a decoder for a video's level, from the sizes of its packets."""

import hashlib
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

import av
import cv2
import numpy as np

H264_LIMITS = {20: (2, 2), 40: (20, 25), 41: (50, 62.5), 42: (50, 62.5), 51: (240, 240)}
HEVC_LIMITS = {120: (12, 12), 123: (20, 20), 150: (25, 25), 153: (40, 40)}
"""Mbit/s and Mbit by the level in the header: what every profile of H.264 allows, and HEVC's Main tier."""


class Playback(NamedTuple):
    """least_fill: the share of the buffer that is left at the worst frame; below 0, the decoder stalls."""

    level: int
    mbit_per_s: float
    least_fill: float
    digest: str


def simulate_buffer(path: Path) -> Playback:
    with av.open(path) as container:
        stream = container.streams.video[0]
        header = stream.codec_context.extradata
        is_hevc = stream.codec_context.name == "hevc"
        assert not (is_hevc and header[1] & 0x20), "the High tier"
        level = header[12] if is_hevc else header[3]
        packets = [bytes(packet) for packet in container.demux(stream) if packet.size]
        frame_s = float(1 / stream.average_rate)
    rate, size = (HEVC_LIMITS if is_hevc else H264_LIMITS)[level]
    fill = least = size
    for packet in packets:
        fill -= 8e-6 * len(packet)
        least = min(least, fill)
        fill = min(size, fill + rate * frame_s)
    data = b"".join(packets)
    return Playback(level, 8e-6 * len(data) / len(packets) / frame_s, least / size, hashlib.sha256(data).hexdigest())


def write_grainy(path: Path, size: tuple[int, int], count: int, grain: float, rate: int = 25) -> Path:
    """Write a slow pan with so much grain, in code values, as uncompressed y4m."""
    height, width = size
    rng = np.random.default_rng(0)
    scene = cv2.resize(rng.uniform(60, 190, (18, 32)).astype(np.float32), (width + count, height))
    with av.open(path, "w") as container:
        stream = container.add_stream("rawvideo", Fraction(rate), width=width, height=height, pix_fmt="yuv420p")
        for number in range(count):
            planes = np.full((height * 3 // 2, width), 128, np.uint8)
            luma = scene[:, number : number + width] + grain * rng.standard_normal(size, np.float32)
            planes[:height] = luma.clip(16, 235)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(planes, "yuv420p")))
    return path
