"""Read a few runs of frames as small copies, at a cost that does not depend on the length of the video."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import islice
from typing import Any, NamedTuple, cast

import av
import cv2
from av.video.frame import VideoFrame
from av.video.reformatter import VideoReformatter

from image_core.device.processor import default_threads
from image_core.images import ImageArray, to_eight_bit
from osediff_video.files.suffixes import PIPE
from osediff_video.media.container import open_container, video_stream
from osediff_video.media.luma import LumaReader
from osediff_video.media.reading.aspects import Aspects
from osediff_video.media.reading.fields import (
    LEAST_FRAMES,
    TALLEST_SD,
    Place,
    classify_fields,
    decode_frames,
    judged_closely,
)
from osediff_video.media.reading.frame_converter import FrameConverter
from osediff_video.media.reading.reader import VideoSource
from osediff_video.pipeline.samples import read_samples
from osediff_video.prefetch import parallel_map
from osediff_video.types import Faults, Frame, Source, VideoInfo

MOST_PLACES = 5
RUN_FRAMES = 20
PIXEL_BUDGET = 5_000_000
"""For one frame of each place together. 1080p is read in two places, or in one at a high bitrate."""
PIXELS_PER_BYTE = 12  # decoding takes time for both
LONG_SIDE_PX = 384
SHORTEST_SIDE_PX = 32


class Sample(NamedTuple):
    """Hold small RGB copies of consecutive frames, the last one in full, and what their fields are."""

    frames: list[ImageArray]
    still: Frame
    fields: Place | None = None


def sample_source(source: Source) -> list[Sample]:
    """Sample a video or an image sequence; nothing of a pipe or an animation. Raises MediaError."""
    if isinstance(source, VideoSource) and source.info.path != PIPE:
        return sample_video(source.info)
    runs = read_samples(source, LEAST_FRAMES)
    return [Sample([shrink_image(to_eight_bit(frame.image)) for frame in run], run[-1]) for run in runs]


def sample_video(info: VideoInfo) -> list[Sample]:
    return list(parallel_map(read_runs(info), partial(build_sample, info=info), min(default_threads(), 2)))


def read_runs(info: VideoInfo) -> Iterator[list[VideoFrame]]:
    """Yield the frames after evenly spread keyframes. Where there is no new keyframe, the frames that follow."""
    count = info.frame_count_estimate or RUN_FRAMES
    cost = info.width * info.height + PIXELS_PER_BYTE * info.path.stat().st_size // count
    places = max(1, min(PIXEL_BUDGET // cost, MOST_PLACES))
    with open_container(info.path) as container:
        stream = video_stream(container, info.path)
        frames = decode_frames(container, stream, info)
        seen: set[int] = set()
        for place in range(places):
            if info.duration_s and count > 2 * places * RUN_FRAMES:
                time_s = info.begins_s + info.duration_s * (place + 0.5) / places
                with suppress(av.FFmpegError):  # a raw stream has no times to look for
                    container.seek(round(time_s * av.time_base))
                    frames = decode_frames(container, stream, info)
            run = list(islice((frame for frame in frames if frame.pts not in seen), RUN_FRAMES))
            seen.update(frame.pts for frame in run if frame.pts is not None)
            # what follows a corrupt frame looks like flicker and dirt
            if len({(frame.width, frame.height) for frame in run}) == 1 and not any(one.is_corrupt for one in run):
                yield run


def build_sample(run: Sequence[VideoFrame], info: VideoInfo) -> Sample:
    fields = None
    if len(run) > LEAST_FRAMES and run[0].height >= 2 * SHORTEST_SIDE_PX:
        rows = list(map(LumaReader(), run))
        fields = classify_fields(rows)
        if fields is None and info.height <= TALLEST_SD:
            fields = judged_closely(rows, info.interlaced)
    reformatter = VideoReformatter()
    is_interlaced = fields is not None and fields.kind != "whole"
    images = [read_small_image(reformatter, frame, is_interlaced) for frame in run]
    converter = FrameConverter(replace(info, alpha=False), Faults(), False, Aspects())
    return Sample(images, converter.convert(run[-1], 0, 1), fields)


def read_small_image(reformatter: VideoReformatter, frame: VideoFrame, is_interlaced: bool) -> ImageArray:
    """Return a frame in RGB, or one of its fields, which shows one moment."""
    height, width = choose_small_size(frame.height, frame.width)
    # the matrix hardly matters here, and FFmpeg refuses some
    options: dict[str, Any] = {"src_colorspace": "ITU601", "dst_colorspace": "ITU601", "interpolation": "AREA"}
    rows = frame.height if is_interlaced else height
    image = cast(ImageArray, reformatter.reformat(frame, width, rows, "rgb24", threads=1, **options).to_ndarray())
    return cv2.resize(image[::2], (width, height), interpolation=cv2.INTER_AREA) if is_interlaced else image


def choose_small_size(height: int, width: int) -> tuple[int, int]:
    factor = min(1.0, LONG_SIDE_PX / max(height, width))
    return max(SHORTEST_SIDE_PX, round(height * factor)), max(SHORTEST_SIDE_PX, round(width * factor))


def shrink_image(image: ImageArray) -> ImageArray:
    return cv2.resize(image, choose_small_size(*image.shape[:2])[::-1], interpolation=cv2.INTER_AREA)
