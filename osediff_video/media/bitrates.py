"""Measure the data rates of a file's audio and frames, for the estimate of a result's size."""

from collections.abc import Sequence
from pathlib import Path

import av

from osediff_video.media.audio import BITS_A_CHANNEL
from osediff_video.media.container import UnreadableError, open_container, readable_packets, video_stream
from osediff_video.media.stream_plan import StreamPlan

MEASURED_S = 10


def audio_bytes_per_s(path: Path, streams: Sequence[StreamPlan]) -> float:
    """Return the data rate of the audio in a result. path, streams: of the source. Raises MediaError."""
    audio = [stream for stream in streams if stream.kind == "audio"]
    copied = [stream.index for stream in audio if stream.action == "copy"]
    converted = [stream.index for stream in audio if stream.action == "convert"]
    return measure_rate(path, copied) + count_channels(path, converted) * BITS_A_CHANNEL / 8


def count_channels(path: Path, indices: Sequence[int]) -> int:
    """Return the number of channels in some audio streams. Raises MediaError."""
    if not indices:
        return 0
    with open_container(path) as container:
        return sum(stream.codec_context.channels for stream in container.streams.audio if stream.index in indices)


def measure_rate(path: Path, copied: Sequence[int]) -> float:
    """Return the bytes per second of the streams with these indices, from the start of the file. Raises MediaError."""
    if not copied:
        return 0.0
    size, duration_s = 0, 0.0
    with open_container(path) as container:
        try:
            for packet in readable_packets(container, [container.streams[index] for index in copied]):
                size += packet.size
                duration_s += float((packet.duration or 0) * packet.time_base) / len(copied)
                if duration_s > MEASURED_S:
                    break
            else:  # all of it was read, and may be shorter than the video
                duration_s = max(duration_s, (container.duration or 0) / av.time_base)
        except UnreadableError:
            pass  # the job reports damage; what was read so far is enough for an estimate
    return size / duration_s if duration_s else 0.0


def read_frame_sizes(path: Path) -> list[int]:
    """Return the bytes of each encoded frame of a video, in decoding order. Raises MediaError."""
    with open_container(path) as container:
        return [packet.size for packet in container.demux(video_stream(container, path)) if packet.size]
