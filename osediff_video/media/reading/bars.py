"""Find the black bars around a picture.

A bar is as dark as the frame's edge in every sample, and ends at a straight, visible edge in at least one. A dark scene
or a title on black has no such edge, and the tallest picture of a film decides. The outermost lines may
carry data, as the captions of a broadcast do. A bar into which text reaches stays as far as that text needs it.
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

from osediff_video.media.container import open_container, video_stream
from osediff_video.media.luma import read_gray
from osediff_video.media.reading.fields import decode_frames
from osediff_video.types import Crop, VideoInfo

Luma = NDArray[np.uint8]
"""(H, W), with black at 0."""
Lines = NDArray[np.float32]
"""(4, N): what `profile` measures of N rows or columns, from one side of the frame on."""

DARKEST_PICTURE = 20
"""The bars of a tape lie up to about here."""
NOISE, SPOT, EDGE = 3, 40, 10
"""How far above the bar's level the mean of a row may lie, and a spot in it; and how far the picture must."""
RINGING_PX = 8
"""A codec spills the picture's edge over a block."""
STROKE = 60
"""How far above the bar's level the stroke of a letter lies, in the mean of two pixels."""
RINGING_SHARE = 0.35
"""Of the picture's brightest stroke: what ringing reaches, and a line at the edge that a resize has blended."""
TEXT_MARGIN = 1 / 24
"""Of the frame, kept beyond text: other lines have descenders."""
LEAST_GAP_PX = 4
"""So many black lines part a data line from the picture."""

SHORT_S, SAMPLE_EVERY_S, MOST_SAMPLES = 30, 2, 600
QUICK_SAMPLES, QUICK_FRAMES = 12, 48
MOST_PIXELS, DENSE_EVERY_S = 2e9, 0.2
"""A video with no more pixels than 30 s of 1080p is decoded as a whole, and sampled more often than text changes."""


def find_bars(samples: Iterable[Luma], is_plain: bool = False) -> Crop:
    """Return the even margins that are bars in all samples. Reading ends once each side is known to have none.

    is_plain: without regard to data lines and text.
    """
    sides: list[Lines] = []
    shape, edges = None, []
    for luma in samples:
        if luma.shape != (shape := shape or luma.shape):
            continue
        rim = 0 if is_plain else data_lines(luma)
        down, across = (profile(one[:, rim : one.shape[1] - rim]) for one in (luma, luma.T))
        seen = [across, down, across[:, ::-1], down[:, ::-1]]
        sides = list(map(np.maximum, sides or seen, seen))
        edges.append([(lines[0, 0], lines[0, rim]) for lines in seen])
        if np.max(edges, 0).min() > DARKEST_PICTURE:
            break
    if not sides:
        return Crop()
    margins = []
    for lines, (outer, inner) in zip(sides, np.quantile(edges, 0.25, axis=0, method="lower"), strict=True):
        skipped, level = (rim, inner) if bar(lines[:, rim:], inner) >= LEAST_GAP_PX else (0, outer)
        size = bar(lines[:, skipped:], level)
        margins.append(size if is_plain else beyond_text(lines - level, skipped, skipped + size))
    return Crop(*margins)


def data_lines(luma: NDArray[Any]) -> int:
    """Return how many lines at each side may hold captions, teletext or a head switch, and their ringing."""
    return min(max(RINGING_PX, min(luma.shape) // 48), 12, min(luma.shape) // 8) // 2 * 2


def profile(luma: Luma) -> Lines:
    """Return the mean, the median, the brightest spot and the brightest stroke of each row."""
    spots, strokes = (
        cv2.resize(luma, (max(1, luma.shape[1] // px), len(luma)), interpolation=cv2.INTER_AREA) for px in (8, 2)
    )
    return np.stack([spots.mean(1), np.median(spots, 1), spots.max(1), strokes.max(1)]).astype(np.float32)


def bar(lines: Lines, level: float) -> int:
    """Return how many lines from the first on are a bar. level: its black."""
    mean, median, spot = lines[:3] - level
    is_picture = (mean > NOISE) | (spot > SPOT)
    first = int(is_picture.argmax())
    near = mean[first : first + RINGING_PX + 2]
    edge = first + int((near > near.max() / 3).argmax())
    is_straight = median[edge : edge + 3].max() > EDGE + max(0, median[max(0, edge - 3)])
    if level > DARKEST_PICTURE or not is_picture.any() or not is_straight or edge > 0.45 * len(mean):
        return 0
    return edge + edge % 2


def beyond_text(lines: Lines, first: int, size: int) -> int:
    """Return how many of the `size` lines of a bar can go without cutting text.

    lines: above black. first: the first line that is no data line.
    """
    _, median, _, strokes = lines
    limits = np.full(size + 1, STROKE, np.float32)
    limits[-RINGING_PX - 2 :] = max(STROKE, RINGING_SHARE * strokes[size : size + 2].max())
    is_lit = strokes[: size + 1] > limits
    is_text = (is_lit[:-1] & is_lit[1:])[first:]  # it is more than one line tall, unlike a dropout
    if size and median[size - 1] > median[size : size + 3].max() / 4:  # a line of the picture, for an even size
        is_text = is_text[:-1]
    if not is_text.any():
        return size
    margin = max(first, round(TEXT_MARGIN * len(strokes)))  # text may go on among the data lines
    return max(0, first + int(is_text.argmax()) - margin) // 2 * 2


def shows_picture(luma: NDArray[Any], bars: Crop, bit_depth: int) -> bool:
    """Return whether something is seen in the bars of a frame; near the picture it must be brighter than ringing."""
    rim = data_lines(luma)
    sides = (luma.T, bars.left), (luma, bars.top), (luma.T[::-1], bars.right), (luma[::-1], bars.bottom)
    for lines, size in sides:
        inner = max(rim, size - RINGING_PX)
        for first, end, level in ((rim, inner, DARKEST_PICTURE + SPOT), (inner, max(0, size - 2), 2 * STROKE)):
            part = lines[first:end, rim : lines.shape[1] - rim]
            if np.count_nonzero(part[:, ::2] > 16 + level << bit_depth - 8) > max(8, part.size / 4000):
                return True
    return False


def sample_frames(info: VideoInfo, quick: bool) -> Iterator[Luma]:
    """Yield upright frames from all over a video: of a short one all. Raises MediaError.

    quick: a few.
    """
    reformatter = VideoReformatter()
    for frame in choose_frames(info, quick):
        gray = read_gray(reformatter, frame, dst_color_range=2)
        yield info.orientation(info.crop(gray))


def has_usual_size(frame: av.VideoFrame, info: VideoInfo) -> bool:
    return (frame.width, frame.height) == info.coded_size


def choose_frames(info: VideoInfo, quick: bool) -> Iterator[av.VideoFrame]:
    with open_container(info.path) as container:
        stream = video_stream(container, info.path)

        def from_here() -> Iterator[av.VideoFrame]:
            frames = decode_frames(container, stream, info)
            return frames if info.usual_aspect is None else (one for one in frames if has_usual_size(one, info))

        if info.duration_s is None or (info.duration_s < SHORT_S and not quick):
            yield from itertools.islice(from_here(), QUICK_FRAMES if quick else None)
            return
        if not quick and info.duration_s * info.frame_rate * info.width * info.height <= MOST_PIXELS:
            yield from itertools.islice(from_here(), 0, None, max(1, int(DENSE_EVERY_S * info.frame_rate)))
            return
        count = min(QUICK_SAMPLES if quick else MOST_SAMPLES, max(3, round(info.duration_s / SAMPLE_EVERY_S)))
        for number in sorted(range(count), key=lambda number: abs(number - count / 2)):  # films begin in black
            with suppress(av.FFmpegError):
                container.seek(round((float(info.begins_s) + number / count * info.duration_s) * 1_000_000))
                yield from itertools.islice((frame for frame in from_here() if not frame.is_corrupt), 1)
