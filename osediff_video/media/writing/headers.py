"""Check that segments can share one header: a file has the parameter sets of its first segment alone."""

import itertools
import zlib
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import av
from av.packet import Packet
from av.video.codeccontext import VideoCodecContext
from av.video.reformatter import VideoReformatter
from av.video.stream import VideoStream

from osediff_video.media.container import open_container, video_stream
from osediff_video.media.luma import read_gray
from osediff_video.media.writing.segment import Segment

HEVC_ARRAYS_AT, HEVC_PARAMETER_SETS = 22, (32, 33, 34)
"""In the configuration record of ISO 14496-15, 8.3.3.1. x265 also puts a text there, which names the machine's CPU."""

DECODED_PACKETS = 4
"""Of each segment: a keyframe and frames that are predicted in both directions."""


def share_header(segments: Sequence[Segment], folder: Path) -> bool:
    """Return whether all segments have the same parameters. Raises MediaError."""
    return len({parameters_of(segment.file(folder)) for segment in segments}) == 1


def parameters_of(path: Path) -> tuple[str, bytes]:
    with open_container(path, packets_only=True) as container:
        context = container.streams.video[0].codec_context
        name, record = context.name, context.extradata or b""
    if name != "hevc" or len(record) <= HEVC_ARRAYS_AT:
        return name, b"" if "vp9" in name else record  # every keyframe of VP9 has its own
    sets, at = b"", HEVC_ARRAYS_AT + 1
    for _ in range(record[HEVC_ARRAYS_AT]):
        kind, count, at = record[at] & 63, int.from_bytes(record[at + 1 : at + 3]), at + 3
        for _ in range(count):
            end = at + 2 + int.from_bytes(record[at : at + 2])
            sets, at = sets + record[at:end] * (kind in HEVC_PARAMETER_SETS), end
    return name, sets


def decoding_differences(result: Path, segments: Sequence[Segment], folder: Path) -> Iterator[str]:
    """Yield a phrase if the first frames of a segment decode otherwise in the result than in their own file."""
    if len(segments) < 2:
        return
    with open_container(result) as container:
        stream = video_stream(container, result)
        if not stream.codec_context.extradata:
            return
        packets, number = (packet for packet in container.demux(stream) if packet.size), 0
        for segment in segments:
            joined = list(itertools.islice(packets, min(DECODED_PACKETS, len(segment.order))))
            with open_container(segment.file(folder), packets_only=True) as own:
                alone = (packet for packet in own.demux(video=0) if packet.size)
                expected = checksums(own.streams.video[0], itertools.islice(alone, len(joined)))
            if checksums(stream, joined) != expected:
                yield f"the frames from number {number} on do not decode as they were encoded"
                return
            number += len(segment.order)
            for _ in itertools.islice(packets, len(segment.order) - len(joined)):
                pass


def checksums(stream: VideoStream, packets: Iterable[Packet]) -> list[int] | None:
    """Return those of the frames that a new decoder with the stream's header makes of packets; None where it fails."""
    decoder = VideoCodecContext.create(stream.codec_context.name, "r")
    assert isinstance(decoder, VideoCodecContext)
    decoder.extradata, decoder.thread_count = stream.codec_context.extradata, 1
    decoder.width, decoder.height = stream.codec_context.width, stream.codec_context.height
    try:
        frames = [frame for packet in (*packets, None) for frame in decoder.decode(packet)]
    except av.FFmpegError:
        return None
    reformatter = VideoReformatter()
    return [zlib.crc32(read_gray(reformatter, frame).tobytes()) for frame in frames]
