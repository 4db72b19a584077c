"""Find the black bars around a picture.

A bar is as dark as the frame's edge in every sample, and ends at a straight, visible edge in at least one. A dark scene
or a title on black has no such edge, and the tallest picture of a film decides.
"""

import itertools
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

import av
import cv2
import numpy as np
from av.video.reformatter import VideoReformatter
from numpy.typing import NDArray

from osediff_video.media.container import UnreadableError, open_container, readable_packets, video_stream
from osediff_video.types import Crop, VideoInfo

Luma = NDArray[np.uint8]
"""(H, W), with black at 0."""

DARKEST_PICTURE = 20
"""The bars of a tape lie up to about here."""
NOISE, SPOT, EDGE = 3, 40, 10
"""How far above the bar's level the mean of a row may lie, and a spot in it; and how far the picture must."""
RINGING_PX = 8
"""A codec spills the picture's edge over a block."""

SHORT_S, SAMPLE_EVERY_S, MOST_SAMPLES = 30, 2, 600
QUICK_SAMPLES, QUICK_FRAMES = 12, 48


def find_bars(samples: Iterable[Luma]) -> Crop:
    """Return the even margins that are bars in all samples. Reading ends once each side is known to have none."""
    rows = columns = None
    edges = []
    for luma in samples:
        down, across = profile(luma), profile(luma.T)
        if rows is None or columns is None:
            rows, columns = down, across
        elif luma.shape != (rows.shape[1], columns.shape[1]):
            continue
        rows, columns = np.maximum(rows, down), np.maximum(columns, across)
        edges.append([across[0, 0], down[0, 0], across[0, -1], down[0, -1]])
        if np.max(edges, 0).min() > DARKEST_PICTURE:
            break
    if rows is None or columns is None:
        return Crop()
    levels = np.quantile(edges, 0.25, axis=0, method="lower")
    return Crop(*map(bar, (columns, rows, columns[:, ::-1], rows[:, ::-1]), levels))


def profile(luma: Luma) -> NDArray[np.float32]:
    """Return the mean, the median and the brightest spot of each row, (3, H)."""
    spots = cv2.resize(luma, (max(1, luma.shape[1] // 8), luma.shape[0]), interpolation=cv2.INTER_AREA)
    return np.stack([spots.mean(1), np.median(spots, 1), spots.max(1)]).astype(np.float32)


def bar(lines: NDArray[np.float32], level: float) -> int:
    """Return how many lines from the first on are a bar. lines: as `profile` returns them. level: its black."""
    mean, median, spot = lines - level
    is_picture = (mean > NOISE) | (spot > SPOT)
    first = int(is_picture.argmax())
    near = mean[first : first + RINGING_PX + 2]
    edge = first + int((near > near.max() / 3).argmax())
    is_straight = median[edge : edge + 3].max() > EDGE + max(0, median[max(0, edge - 3)])
    if level > DARKEST_PICTURE or not is_picture.any() or not is_straight or edge > 0.45 * len(mean):
        return 0
    return edge + edge % 2


def shows_picture(luma: NDArray[Any], bars: Crop, bit_depth: int) -> bool:
    """Return whether something is seen in the bars of a frame, away from the picture's edge."""
    left, top, right, bottom = (max(0, side - RINGING_PX) for side in (bars.left, bars.top, bars.right, bars.bottom))
    height, width = luma.shape
    parts = luma[:top], luma[height - bottom :], luma[:, :left], luma[:, width - right :]
    bright = 16 + DARKEST_PICTURE + SPOT << bit_depth - 8
    return any(np.count_nonzero(part[::2, ::2] > bright) > max(4, part.size / 2000) for part in parts)


def sampled(info: VideoInfo, quick: bool) -> Iterator[Luma]:
    """Yield upright frames from all over a video: of a short one all. quick: a few. Raises MediaError."""
    reformatter = VideoReformatter()
    for frame in decoded(info, quick):
        gray = reformatter.reformat(frame, format="gray", dst_color_range=2, threads=1).to_ndarray()
        yield info.orientation(info.crop(gray.astype(np.uint8, copy=False)))


def decoded(info: VideoInfo, quick: bool) -> Iterator[av.VideoFrame]:
    with open_container(info.path) as container:
        stream = video_stream(container, info.path)

        def from_here() -> Iterator[av.VideoFrame]:
            with suppress(av.FFmpegError, UnreadableError):  # damage is reported by the reader
                for packet in readable_packets(container, [stream]):
                    yield from stream.decode(packet)

        if info.duration_s is None or (info.duration_s < SHORT_S and not quick):
            yield from itertools.islice(from_here(), QUICK_FRAMES if quick else None)
            return
        count = min(QUICK_SAMPLES if quick else MOST_SAMPLES, max(3, round(info.duration_s / SAMPLE_EVERY_S)))
        for number in sorted(range(count), key=lambda number: abs(number - count / 2)):  # films begin in black
            with suppress(av.FFmpegError):
                container.seek(round((float(info.begins_s) + number / count * info.duration_s) * 1_000_000))
                yield from itertools.islice((frame for frame in from_here() if not frame.is_corrupt), 1)
