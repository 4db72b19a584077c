"""Write small videos with seeded damage to their headers and their index."""

import random
import struct
from fractions import Fraction

import av
import numpy as np

FRAMES = 60
CODECS = {"mp4": "libx264", "mkv": "libx264", "avi": "mpeg4", "nut": "mpeg4"}


def write_intact(path):
    """Write video and audio, so that they are stored in many chunks."""
    with av.open(str(path), "w", container_options={"fflags": "+bitexact"}) as container:
        video = container.add_stream(CODECS[path.suffix[1:]], 25, {"g": "12", "threads": "1"}, width=32, height=32)
        audio = container.add_stream("mp2", 32000, layout="mono", bit_rate=32000)
        for number in range(FRAMES):
            frame = av.VideoFrame.from_ndarray(np.full((32, 32, 3), 4 * number, np.uint8), "rgb24")
            frame.pts = number
            frame.time_base = Fraction(1, 25)
            container.mux(video.encode(frame))
            samples = av.AudioFrame.from_ndarray(np.zeros((1, 1280), np.int16), "s16", "mono")
            samples.sample_rate = 32000
            samples.pts = 1280 * number
            container.mux(audio.encode(samples))
        container.mux(video.encode())
        container.mux(audio.encode())
    if path.suffix == ".mp4":
        path.write_bytes(widen_offsets(path.read_bytes()))
    return path


def widen_offsets(boxes):
    """Return MP4 boxes with 64-bit chunk offsets, as files above 4 GB have them. The index must come last."""
    result = b""
    while boxes:
        size, kind = struct.unpack_from(">I4s", boxes)
        body = boxes[8:size]
        boxes = boxes[size:]
        if kind in (b"moov", b"trak", b"mdia", b"minf", b"stbl"):
            body = widen_offsets(body)
        elif kind == b"stco":
            kind = b"co64"
            body = body[:8] + np.frombuffer(body[8:], ">u4").astype(">u8").tobytes()
        result += struct.pack(">I4s", 8 + len(body), kind) + body
    return result


def list_regions(data):
    """Return the ranges of bytes that hold the headers and the index."""
    if b"co64" in data:
        offsets = data.index(b"co64") + 12
        count = int.from_bytes(data[offsets - 4 : offsets])
        return [range(data.rindex(b"moov"), len(data)), range(offsets, offsets + 8 * count)]
    if b"idx1" in data:
        return [
            range(600),
            range(data.index(b"movi") - 8, data.index(b"movi") + 64),
            range(data.index(b"idx1"), len(data)),
        ]
    return [range(700), range(len(data) - 100, len(data))]


def damage(data, seed):
    """Return a file with flipped bits or overwritten bytes in one of those regions, or cut off."""
    draw = random.Random(seed)
    damaged = bytearray(data)
    region = draw.choice(list_regions(data))
    if seed % 4 == 0:
        return data[: draw.randrange(len(data) // 8, len(data))]
    if seed % 4 == 1:
        start = draw.choice(region)
        damaged[start : start + 8] = draw.randbytes(8)
    else:
        for _ in range(draw.randint(1, 3)):
            damaged[draw.choice(region)] ^= 1 << draw.randrange(8)
    return bytes(damaged)
