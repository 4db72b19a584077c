"""Detect scene changes in a stream of frames."""

from bisect import bisect_right
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import cv2
import numpy as np

from image_core.errors import MediaError
from image_core.images import to_eight_bit
from image_core.storage.text import read_text
from osediff_video.options import parse_time
from osediff_video.types import Frame, VideoInfo
from osediff_video.types.color import FULL_RGB, get_conversion

LOOKAHEAD = 2
"""A frame is compared with so many on either side."""

SETTLED = 2 * LOOKAHEAD + 2
"""Frames after which detection no longer depends on where decoding began."""

SMALL_PX = 256
MIN_CHANGE, MIN_RATIO = 15.0, 3.0
"""At a cut: the mean difference in 8-bit HSV, and its ratio to that of the neighbouring frames."""


def mark_cuts(frames: Iterable[Frame]) -> Iterator[Frame]:
    """Yield the frames with `cut` set on those that begin a shot; runs two frames behind its input.

    The method and defaults of PySceneDetect's adaptive detector, whose import runs ffmpeg and delays the start: content
    change against that of the neighbouring frames, so that fast motion is no cut. Detection depends on its
    neighbours alone, so reading may begin anywhere.
    """
    changes: deque[float] = deque(maxlen=2 * LOOKAHEAD + 1)
    held: deque[Frame] = deque()
    previous = None
    for number, frame in enumerate(frames):
        hsv = cv2.cvtColor(thumbnail(frame), cv2.COLOR_BGR2HSV)
        changes.append(0.0 if previous is None else cv2.norm(hsv, previous, cv2.NORM_L1) / hsv.size)
        previous = hsv
        if number < LOOKAHEAD:  # too few earlier frames
            yield replace(frame, cut=number == 0)
            continue
        held.append(frame)
        if len(held) > LOOKAHEAD:
            own = changes[LOOKAHEAD]
            usual = (sum(changes) - own) / (2 * LOOKAHEAD)
            yield replace(held.popleft(), cut=own >= max(MIN_CHANGE, MIN_RATIO * usual))
    for frame in held:
        yield replace(frame, cut=False)


def thumbnail(frame: Frame) -> np.ndarray:
    """Return the frame as (h, w, 3) BGR uint8 with no side over 256. Planes are reduced before they are converted."""
    height, width = (frame.planes.y if frame.planes else frame.image).shape[:2]
    factor = min(1.0, SMALL_PX / max(height, width))
    size = max(1, round(width * factor)), max(1, round(height * factor))
    if (planes := frame.planes) is None or factor == 1:
        image = cv2.resize(to_eight_bit(frame.image), size, interpolation=cv2.INTER_AREA)
    else:
        yuv = cv2.merge([reduced(plane, size) for plane in (planes.y, planes.u, planes.v)])
        matrix = get_conversion(planes.color, planes.bit_depth, FULL_RGB, 8 * yuv.itemsize)
        image = to_eight_bit(cv2.transform(yuv, matrix[:3]))
    return cv2.cvtColor(image, cv2.COLOR_RGB2BGR)


def reduced(plane: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Resize to a width and height by halving, which OpenCV does much faster than averaging by any other factor."""
    while plane.shape[1] >= 2 * size[0] and plane.shape[0] >= 2 * size[1]:
        plane = cv2.resize(plane, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA)
    return cv2.resize(plane, size)


def mark_listed_cuts(frames: Iterable[Frame], times: list[Fraction], info: VideoInfo) -> Iterator[Frame]:
    """Yield the frames, `cut` set on the first at or after each of `times`: sorted, seconds from the first frame."""
    last: Fraction | None = None
    for frame in frames:
        now = info.since_start(frame.pts)
        yield replace(frame, cut=last is None or bisect_right(times, now) > bisect_right(times, last))
        last = now


def read_cut_list(path: Path) -> list[Fraction]:
    """Read times, one per line, in seconds or h:mm:ss. Raises MediaError for a file that is no such list."""
    times: list[Fraction] = []
    try:
        for number, line in enumerate(read_text(path).split("\n"), 1):
            if line.strip() and not line.lstrip().startswith("#"):
                try:
                    times.append(parse_time(line))
                except ValueError as error:
                    raise ValueError(f"line {number}: {error}") from error
    except FileNotFoundError as error:
        raise MediaError(f"{path}: no such file; expected a list of scene changes, one per line") from error
    except (OSError, ValueError) as error:
        raise MediaError(f"{path}: not a list of scene changes, one per line ({error})") from error
    if not times:
        raise MediaError(f"{path}: lists no scene changes; write one time per line, or use --cuts off")
    return sorted(times)
