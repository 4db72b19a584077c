"""Read a few neighbouring frames from anywhere in a video: with decord where it is reliable, else with PyAV.

Both give the same frames, but for the rounding of colours. decord exists on few platforms, reads the whole file when it
opens one, and miscounts videos with edit lists or deep colour: it reads what is short and plain.
"""

import functools
import importlib.util
import itertools
from bisect import bisect_right
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from operator import itemgetter
from pathlib import Path
from typing import NamedTuple

import av
import numpy as np
from av.container import InputContainer
from av.video.frame import VideoFrame
from av.video.reformatter import VideoReformatter
from numpy.typing import NDArray

from image_core.errors import MediaError
from image_core.images import ImageArray
from osediff_video.media.color import ColorConverter
from osediff_video.media.container import open_container, readable_packets, reason, refuse_missing, video_stream
from osediff_video.media.probe import UPRIGHT, VideoInfo, probe
from osediff_video.media.reading.fields import TALLEST_SD
from osediff_video.options.quoting import quote_argument
from osediff_video.options.video import VideoOptions
from osediff_video.sources.interlacing import choose_deinterlacer

INDEXED = ("mov,mp4", "matroska")  # FFmpeg's names: containers where decord finds the frame it is asked for
SHORT_FRAMES = 2000
THUMBNAIL_SIZE = 128, 72
HAS_DECORD = importlib.util.find_spec("decord") is not None


@dataclass(frozen=True)
class Index:
    """List where the frames of a video are.

    times: pts of each frame, ascending. keys: time and seek position of the key frames.
    counted: packets carry no pts, so `times` are numbers from 0. A short video is then read from its beginning; in a
    long one, frames are counted from a key frame, which may be off by a few. alone: it has no other video stream.
    """

    info: VideoInfo
    times: tuple[int, ...]
    keys: tuple[tuple[int, int], ...]
    counted: bool
    alone: bool

    @property
    def is_exact(self) -> bool:
        return not (self.counted and self.keys)


class Stamp(NamedTuple):
    """Hold what the index needs of a packet. The packets themselves would hold the whole file in memory."""

    pts: int | None
    dts: int | None
    is_keyframe: bool
    is_discard: bool


def index_video(path: Path) -> Index:
    """Read every packet, and decode only samples. Raises MediaError, also for interlaced video."""
    refuse_missing(path)
    status = path.stat()
    index = build_index(path, status.st_size, status.st_mtime_ns)
    if index is None:
        names = (quote_argument(str(file)) for file in (path, path.with_name(f"{path.stem}-progressive.mkv")))
        command = "osediff-video upscale {} --model none --scale 1 --codec ffv1 -o {}".format(*names)
        raise MediaError(f"{path}: is interlaced or telecined; replace it with a progressive copy: {command}")
    return index


@functools.lru_cache(maxsize=4096)
def build_index(path: Path, size: int, changed_ns: int) -> Index | None:  # noqa: ARG001 - keys of the cache
    """Return None for a video whose fields show that it is interlaced."""
    info = probe(path)
    is_suspect = info.interlaced or info.height <= TALLEST_SD  # a look at the fields of HD takes a second
    if is_suspect and choose_deinterlacer(info, VideoOptions())[0]:
        return None
    with open_container(path) as container:
        packets = readable_packets(container, [video_stream(container, path)])
        stamps = [Stamp(one.pts, one.dts, one.is_keyframe, one.is_discard) for one in packets if one.size]
        alone = len(container.streams.video) == 1
    shown = [stamp for stamp in stamps if not stamp.is_discard]
    if any(stamp.pts is None for stamp in shown):
        numbered = enumerate(shown) if len(shown) > SHORT_FRAMES else ()
        keys = [(number, one.dts) for number, one in numbered if one.is_keyframe and one.dts is not None]
        return Index(info, tuple(range(len(shown))), tuple(keys), counted=True, alone=alone)
    keys = [(p.pts, p.pts if p.dts is None else p.dts) for p in stamps if p.is_keyframe and p.pts is not None]
    times = sorted({stamp.pts for stamp in shown if stamp.pts is not None})
    return Index(info, tuple(times), tuple(sorted(keys)), counted=False, alone=alone)


def read_frames(path: Path, first: int, count: int) -> NDArray[np.uint8]:
    """Return frames `first` to `first + count` of a video, in order of presentation, (count, H, W, 3) RGB.

    Deeper videos come in 8 bit. Raises MediaError for a video that cannot be read or has no such frames.
    """
    index = index_video(path)
    if first < 0 or first + count > len(index.times):
        raise MediaError(f"{path}: has {len(index.times)} frames, wanted {first} to {first + count - 1}")
    frames = read_with_decord(index, first, count) if HAS_DECORD and is_plain(index) else None
    return read_with_av(index, first, count) if frames is None else frames


def is_plain(index: Index) -> bool:
    """Decide whether decord can be asked at all."""
    info = index.info
    indexed = info.container.startswith(INDEXED) and not index.counted and len(index.times) <= SHORT_FRAMES
    return indexed and index.alone and info.bit_depth == 8 and info.orientation == UPRIGHT and not info.alpha


def read_with_decord(index: Index, first: int, count: int) -> NDArray[np.uint8] | None:
    """Read with decord; None when it fails, or sees another video than FFmpeg: other frames, times or sizes."""
    import decord  # not on every platform

    decord.logging.set_level(decord.logging.QUIET)
    info = index.info
    try:
        reader = decord.VideoReader(str(info.path), num_threads=1)
        if len(reader) != len(index.times):
            return None
        starts = reader.get_frame_timestamp(range(len(reader)))[:, 0]
        frames = reader.get_batch(range(first, first + count)).asnumpy()
    except decord.DECORDError:
        return None
    times = (np.array(index.times) - index.times[0]) * float(info.time_base)
    if np.abs(starts - starts[0] - times).max() > 0.001 or frames.shape[1:3] != (info.height, info.width):
        return None
    return frames


def read_with_av(index: Index, first: int, count: int) -> NDArray[np.uint8]:
    return np.stack(read_converted(index, range(first, first + count), make_rgb_converter(index.info, deep=False)))


def make_rgb_converter(info: VideoInfo, deep: bool) -> Callable[[VideoFrame], ImageArray]:
    """Return what makes upright RGB of a video's frames. deep: of 16 bits."""
    converter = ColorConverter(info.color)
    size = (info.height, info.width) if info.orientation.transpose else (info.width, info.height)
    return lambda frame: info.orientation(converter.to_rgb(frame, *size, deep=deep)[0])


def read_thumbnails(path: Path, numbers: range) -> list[NDArray[np.float32]]:
    """Return the luma of some frames at `THUMBNAIL_SIZE`, upright, in 8-bit code values. Raises MediaError."""
    index = index_video(path)
    orientation = index.info.orientation
    width, height = THUMBNAIL_SIZE[::-1] if orientation.transpose else THUMBNAIL_SIZE
    reformatter = VideoReformatter()

    def reduce(frame: VideoFrame) -> NDArray[np.float32]:
        luma = reformatter.reformat(frame, width, height, "gray", interpolation="AREA").to_ndarray()
        return orientation(luma).astype(np.float32)

    return read_converted(index, numbers, reduce)


def read_converted[T](index: Index, numbers: range, convert: Callable[[VideoFrame], T]) -> list[T]:
    """Return what `convert` makes of some frames. Raises MediaError.

    Decoding begins at the key frame before them; where seeking misses that, at an earlier one, or at the beginning.
    """
    path = index.info.path
    times = [index.times[number] for number in numbers]
    before = index.keys[: bisect_right(index.keys, times[0], key=itemgetter(0))]
    for key in (*before[-1:], *before[-3:-2], None):
        with open_container(path) as container:
            decoded = decode_frames(container, index, key, times[0])
            frames = [convert(frame) for frame in select_frames(decoded, times)]
        if len(frames) == len(times):
            return frames
    raise MediaError(f"{path}: frames {numbers[0]} to {numbers[-1]} cannot all be decoded")


def select_frames(decoded: Iterator[tuple[int | None, VideoFrame]], times: Sequence[int]) -> Iterator[VideoFrame]:
    """Yield the frames of the requested times; fewer when one does not come."""
    found = 0
    for time, frame in decoded:
        if time is None or time > times[found]:
            return
        if time == times[found]:
            yield frame
            found += 1
            if found == len(times):
                return


def decode_frames(
    container: InputContainer, index: Index, key: tuple[int, int] | None, first_time: int
) -> Iterator[tuple[int | None, VideoFrame]]:
    """Yield frames with their times, from a key frame or the beginning. Some before `first_time` may be left out."""
    stream = video_stream(container, index.info.path)
    context = stream.codec_context
    context.thread_count = 1  # the loader runs many of these side by side
    numbers = itertools.count(key[0] if key else 0)
    try:
        if key:
            container.seek(key[1], stream=stream)
        for packet in readable_packets(container, [stream]):
            is_early = not index.counted and packet.pts is not None and packet.pts < first_time
            context.skip_frame = "NONREF" if is_early else "DEFAULT"
            for frame in stream.decode(packet):
                yield next(numbers) if index.counted else frame.pts, frame
    except av.FFmpegError as error:
        raise MediaError(f"{index.info.path}: decoding failed ({reason(error)})") from error
