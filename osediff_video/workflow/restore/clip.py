"""Encode the report's short video, which shows a source and its result side by side."""

from collections.abc import Iterator
from fractions import Fraction
from io import BytesIO
from itertools import islice, takewhile
from typing import NamedTuple

import av
import cv2
import numpy as np

from image_core.images import ImageArray, to_eight_bit
from osediff_video.images.conversion import flatten_picture
from osediff_video.types import Frame, Source, VideoInfo

CLIP_S = 2
MOST_FRAMES = 120
HALF_SIZE = 560, 420
TIME_BASE = Fraction(1, 1000)
TOLERANCE_S = 0.002  # containers round times
ENCODER_OPTIONS = {"preset": "veryfast", "crf": "20", "colorspace": "bt709", "color_range": "tv"}


class Still(NamedTuple):
    """Hold a reduced frame, and its time from the first one."""

    time_s: Fraction
    image: ImageArray


def encode_clip(before: Source, after: Source, slowdown: Fraction) -> bytes:
    """Return the beginning of two sources as H.264 in MP4, which every browser plays. Raises MediaError."""
    width, height = size = choose_size(after.info)
    results = takewhile(lambda still: still.time_s < CLIP_S, read_stills(after, size))
    pairs = pair_stills(read_stills(before, size), islice(results, MOST_FRAMES), slowdown)
    file = BytesIO()
    with av.open(file, "w", "mp4") as container:
        stream = container.add_stream("libx264", after.info.frame_rate, ENCODER_OPTIONS)
        stream.codec_context.width = 2 * width
        stream.codec_context.height = height
        stream.codec_context.time_base = TIME_BASE
        for time_s, image in pairs:
            frame = av.VideoFrame.from_ndarray(image, "rgb24").reformat(format="yuv420p", dst_colorspace="ITU709")
            frame.pts = round(time_s / TIME_BASE)
            frame.time_base = TIME_BASE
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    return file.getvalue()


def choose_size(info: VideoInfo) -> tuple[int, int]:
    """Return the even width and height of one half."""
    aspect = float(info.display_aspect)
    width = min(HALF_SIZE[0], HALF_SIZE[1] * aspect)
    return 2 * max(1, round(width / 2)), 2 * max(1, round(width / aspect / 2))


def read_stills(source: Source, size: tuple[int, int]) -> Iterator[Still]:
    """Yield the frames with rising times."""
    first = None
    previous_s = -TIME_BASE
    for frame in source.frames():
        first = frame.pts if first is None else first
        time_s = (frame.pts - first) * source.info.time_base
        if time_s >= previous_s + TIME_BASE:
            previous_s = time_s
            yield Still(time_s, reduce_frame(frame, source.info, size))


def reduce_frame(frame: Frame, info: VideoInfo, size: tuple[int, int]) -> ImageArray:
    image = to_eight_bit(flatten_picture(frame.image, frame.alpha, info.color))
    method = cv2.INTER_AREA if image.shape[1] > size[0] else cv2.INTER_CUBIC
    return np.asarray(cv2.resize(image, size, interpolation=method), np.uint8)


def pair_stills(sources: Iterator[Still], results: Iterator[Still], slowdown: Fraction) -> Iterator[Still]:
    """Yield each frame of the result beside the source's frame of that time."""
    shown = next(sources, None)
    if shown is None:
        return
    coming = next(sources, None)
    for result in results:
        while coming and coming.time_s * slowdown <= result.time_s + TOLERANCE_S:
            shown = coming
            coming = next(sources, None)
        yield Still(result.time_s, np.hstack([shown.image, result.image]))
