"""Find the frame size that lasts longest in a video, from a few keyframes."""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import NamedTuple

import av
from av.container import InputContainer
from av.packet import Packet
from av.video.frame import VideoFrame
from av.video.stream import VideoStream

from image_core.errors import MediaError
from image_core.storage.reading import suppress_damage
from osediff_video.media.accessors import read_rational
from osediff_video.media.container import open_container, readable_packets, video_stream
from osediff_video.media.demuxing.successors import get_decoder
from osediff_video.media.demuxing.timeline import Timeline

RESIZABLE = {
    "h264", "hevc", "vp8", "vp9", "av1", "libdav1d", "mpeg1video", "mpeg2video", "mpeg4", "h263", "flv", "vp6f", "vc1",
    "mjpeg",
}  # fmt: skip
PLACES = (0.1, 0.3, 0.5, 0.7, 0.9)
SMALL_BYTES = 5_000_000
"""FFmpeg reads as much to open some files."""

MOST_UNTIMED_BYTES = 32_000_000
"""Read of a file that cannot be searched, such as a browser's recording of a call."""

UNINDEXED_LEAD_S = 1
MOST_PACKETS = 600


class Picture(NamedTuple):
    """Hold a decoded keyframe, and the pixel aspect that its bitstream states."""

    frame: VideoFrame
    aspect: Fraction | None

    @property
    def size(self) -> tuple[int, int]:
        return self.frame.width, self.frame.height


def find_usual_picture(path: Path, first: VideoFrame, begins_s: Fraction, duration_s: float | None) -> Picture | None:
    """Return a keyframe of the size that most samples have; None if that is the size of the first frame."""
    first_size = first.width, first.height
    pictures: dict[int | None, Picture] = {}
    votes = Counter({first_size: 0})  # which wins a tie
    with suppress_damage(av.FFmpegError, MediaError), open_container(path, packets_only=True) as container:
        stream = video_stream(container, path)
        if duration_s is None or path.stat().st_size <= SMALL_BYTES:
            keyframes = list_keyframes(container, stream)
        else:
            keyframes = seek_keyframes(container, stream, begins_s, duration_s)
        for packet in keyframes:
            if packet is None:
                votes[first_size] += 1
                continue
            if packet.pos not in pictures and (picture := decode_keyframe(packet)):
                pictures[packet.pos] = picture
            if packet.pos in pictures:
                votes[pictures[packet.pos].size] += 1
    usual = votes.most_common(1)[0][0]
    return None if usual == first_size else next(one for one in pictures.values() if one.size == usual)


def list_keyframes(container: InputContainer, stream: VideoStream) -> Iterator[Packet | None]:
    """Yield the keyframe before each place, or None for the file's first one, by reading from the beginning."""
    timeline = Timeline(container.format.name)
    keyframes: list[Packet] = []
    numbers: list[int] = []
    times: list[Fraction] = []
    count = 0
    for packet in readable_packets(container, [stream]):
        if not packet.size or (packet.pos or 0) > MOST_UNTIMED_BYTES:
            break
        timeline.adjust(packet)
        if packet.is_keyframe:
            keyframes.append(packet)
            numbers.append(count)
            times.append((packet.pts or 0) * packet.time_base)
        count += 1
    if len(keyframes) < 2:
        return
    for share in PLACES:
        if times[-1] > times[0]:
            index = bisect_right(times, times[0] + share * (timeline.end_s - times[0])) - 1
        else:  # a raw stream
            index = bisect_right(numbers, share * count) - 1
        yield keyframes[index] if index > 0 else None


def seek_keyframes(
    container: InputContainer, stream: VideoStream, begins_s: Fraction, duration_s: float
) -> Iterator[Packet]:
    """Yield a keyframe near each place."""
    lead_s = UNINDEXED_LEAD_S if "mpeg" in container.format.name else 0  # where a seek ends between keyframes
    for share in PLACES:
        container.seek(round((begins_s + share * duration_s - lead_s) * av.time_base))
        packets = islice(readable_packets(container, [stream]), MOST_PACKETS)
        yield from islice((packet for packet in packets if packet.is_keyframe), 1)


def decode_keyframe(packet: Packet) -> Picture | None:
    decoder = get_decoder(packet)
    assert isinstance(decoder, av.VideoCodecContext)
    frames = []
    with suppress(av.FFmpegError):
        frames = [*decoder.decode(packet), *decoder.decode(None)]
    decoder.flush_buffers()
    if not frames or frames[0].is_corrupt:
        return None
    return Picture(frames[0], read_rational(decoder.sample_aspect_ratio))
