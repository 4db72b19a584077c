"""Videos whose containers say in their own ways when an image is shown, each written by a few lines."""

import struct
from fractions import Fraction
from pathlib import Path

import av
from av.codec.context import Flags

from tests.support.media_files import HEIGHT, WIDTH, sample_image, write_video

TICK = Fraction(1, 25)
VOP = b"\0\0\1\xb6"
NOT_CODED = VOP + b"\x50\x40"
"""An image of MPEG-4 that says "as before"."""


def remux(source: Path, target: Path, first: int = 0, **options: str) -> Path:
    """Copy the packets of a video from number `first` on."""
    with av.open(str(source)) as opened, av.open(str(target), "w", container_options=options) as output:
        stream = output.add_stream_from_template(opened.streams.video[0], opaque=True)
        for packet in [packet for packet in opened.demux(video=0) if packet.size][first:]:
            packet.stream = stream
            output.mux_one(packet)
    return target


def mpeg4_packets(count: int, b_frames: int = 0) -> tuple[list[bytes], bytes]:
    """Return encoded images in the order of decoding, and their header."""
    context = av.CodecContext.create("mpeg4", "w")
    context.width, context.height, context.pix_fmt, context.time_base = WIDTH, HEIGHT, "yuv420p", TICK
    context.max_b_frames = b_frames
    context.flags |= Flags.global_header
    packets = []
    for number in range(count):
        frame = av.VideoFrame.from_ndarray(sample_image(number), "rgb24")
        frame.pts, frame.time_base = number, TICK
        packets += context.encode(frame)
    return [bytes(packet) for packet in packets + context.encode(None)], context.extradata


def write_packets(target: Path, packets: list[bytes], header: bytes, codec: str = "mpeg4") -> Path:
    """Write packets at 25 a second, in the order of decoding; the first alone is a key frame."""
    with av.open(str(target), "w") as output:
        stream = output.add_stream(codec, rate=25)
        stream.codec_context.width = WIDTH
        stream.codec_context.height = HEIGHT
        stream.codec_context.pix_fmt = "yuv420p"
        stream.codec_context.time_base = TICK
        output.start_encoding()
        for number, data in enumerate(packets):
            packet = av.Packet(header + data if number == 0 else data)
            packet.pts = packet.dts = number
            packet.time_base, packet.duration, packet.is_keyframe = TICK, 1, number == 0
            packet.stream = stream
            output.mux_one(packet)
    return target


def packed_divx(target: Path) -> Path:
    """Write 24 images as DivX 5 did: an image and the B-frame after it in one packet, then one that says nothing."""
    coded, header = mpeg4_packets(24, b_frames=1)
    packets: list[bytes] = []
    for data in coded:
        if data.startswith(VOP) and data[4] >> 6 == 2:
            packets[-1] += data
            packets.append(NOT_CODED)
        else:
            packets.append(data)
    return write_packets(target, packets, header.partition(b"\0\0\1\xb2")[0] + b"\0\0\1\xb2DivX503b1393p")


def still_xvid(target: Path) -> Path:
    """Write 24 images, of which XviD found eight to be as the one before."""
    coded, header = mpeg4_packets(16)
    return write_packets(target, coded[:6] + [NOT_CODED] * 8 + coded[6:], header)


def still_fraps(target: Path, repeat: bytes) -> Path:
    """Write 24 frames of Fraps version 1, which is raw BGR from the bottom up; eight are this packet for a repeat."""
    coded = [b"\1\0\0\0" + sample_image(number)[::-1, :, ::-1].tobytes() for number in range(16)]
    write_packets(target, coded[:6] + [repeat] * 8 + coded[6:], b"", codec="ffv1")  # FFmpeg has no encoder of Fraps
    target.write_bytes(target.read_bytes().replace(b"FFV1", b"FPS1"))
    return target


def still_capture(target: Path) -> Path:
    """Write a capture of 24 images, of which three in the middle and four at the end are empty chunks."""
    times = [n for n in range(20) if n not in (11, 12, 13)]
    write_video(target, times, time_base=TICK, codec="mjpeg", pix_fmt="yuvj420p", tags=None, last_duration=1)
    data = bytearray(target.read_bytes())
    data[48:52] = struct.pack("<I", 24)  # the numbers of images in the headers of file and stream
    at = data.index(b"strh") + 8 + 32
    data[at : at + 4] = struct.pack("<I", 24)
    target.write_bytes(data)
    return target


def still_samples(target: Path) -> Path:
    """Write an MP4 of 24 images, three of which are samples of no bytes: their own belong to the one before."""
    write_video(target, list(range(24)), time_base=TICK, codec="mjpeg", pix_fmt="yuvj420p", tags=None, last_duration=1)
    data = target.read_bytes()
    at = data.index(b"stsz") + 16
    sizes = list(struct.unpack(">24I", data[at : at + 96]))
    for number in (7, 8, 23):
        before = max(n for n in range(number) if sizes[n])
        sizes[before], sizes[number] = sizes[before] + sizes[number], 0
    target.write_bytes(data[:at] + struct.pack(">24I", *sizes) + data[at + 96 :])
    return target


def edited(target: Path, *parts: tuple[float, float], **options: object) -> Path:
    """Write a video of three seconds, of which an edit list shows parts, given by start and length in seconds."""
    source = write_video(target.with_stem("whole"), [512 * n for n in range(75)], options={"bf": "2", "g": "25"},
                         **options)  # fmt: skip
    data = source.read_bytes()
    at = data.rindex(b"moov") - 4  # behind the images, whose places stay
    target.write_bytes(data[:at] + edit_atom(data[at:], parts))
    return target


def edit_atom(data: bytes, parts: tuple[tuple[float, float], ...], scale: int = 0, movie_scale: int = 0) -> bytes:
    """Return atoms of MP4 with another edit list in each track."""
    written = b""
    while data:
        size, kind = struct.unpack(">I4s", data[:8])
        body, data = data[8:size], data[size:]
        if kind == b"mvhd":
            movie_scale = struct.unpack(">I", body[12:16])[0]
        if kind == b"trak":
            scale = struct.unpack(">I", body[body.index(b"mdhd") + 16 :][:4])[0]
        if kind in (b"moov", b"trak", b"edts"):
            body = edit_atom(body, parts, scale, movie_scale)
        if kind == b"elst":
            begin = struct.unpack(">i", body[12:16])[0]  # where the encoder's delay ends
            entries = [(round(length * movie_scale), begin + round(start * scale), 1 << 16) for start, length in parts]
            body = struct.pack(">II", 0, len(parts)) + b"".join(struct.pack(">IiI", *entry) for entry in entries)
        written += struct.pack(">I4s", len(body) + 8, kind) + body
    return written


def open_gop(target: Path) -> Path:
    """Write HEVC cut at a key frame after which images come that need others, from before it."""
    options = {
        "x265-params": "log-level=none:open-gop=1:keyint=20:min-keyint=20:scenecut=0:bframes=3",
        "preset": "ultrafast",
    }
    source = write_video(target.with_stem("whole"), [512 * n for n in range(60)], codec="libx265", options=options)
    with av.open(str(source)) as opened:
        keys = [n for n, packet in enumerate(p for p in opened.demux(video=0) if p.size) if packet.is_keyframe]
    return remux(source, target, keys[1])


def cut_fragment(target: Path) -> Path:
    """Write a fragmented MP4, as recorders do, that ends in the middle of a fragment's images."""
    source = write_video(
        target.with_stem("whole"), [512 * n for n in range(100)], options={"g": "25", "bf": "0", "sc_threshold": "0"}
    )
    data = remux(source, target, movflags="frag_keyframe+empty_moov").read_bytes()
    begin, end = data.rindex(b"mdat"), data.rindex(b"mfra")
    target.write_bytes(data[: (begin + end) // 2])
    return target
