"""Find the bars around a picture, which the stabiliser leaves in place. On tape they are grey and noisy."""

from collections.abc import Sequence

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.planes.yuv import Floats
from osediff_video.stages.film.view import Box

BRIGHTEST_BAR = 48
LEAST_CONTRAST = 5
"""In 8-bit code values above black, and above the bar."""

RAGGED = 0.05
"""The share of the lines at each side that may hold head-switching noise or a timecode."""

UNKNOWN = -1
"""The size of a bar where the picture beside it is as dark."""


def measure_bars(luma: Floats) -> Box:
    rows, columns = (average_runs(one) for one in (luma, cv2.transpose(luma)))
    return tuple(measure_bar(lines) for lines in (rows, rows[::-1], columns, columns[::-1]))


def average_runs(lines: Floats) -> Floats:
    """Average the noise along each line, without its ragged ends."""
    length = lines.shape[1]
    margin = int(RAGGED * length)
    run = max(1, length // 40)
    count = (length - 2 * margin) // run
    return cv2.resize(lines[:, margin : margin + count * run], (count, len(lines)), interpolation=cv2.INTER_AREA)


def measure_bar(lines: Floats) -> int:
    """Return the lines of a bar, with any subtitle in it, or `UNKNOWN`. lines: from the border inwards."""
    ragged = int(RAGGED * len(lines)) + 1
    outer = lines[: len(lines) * 2 // 5 + 1]
    levels = np.median(outer[:ragged], axis=1)
    if levels.min() > BRIGHTEST_BAR:
        return 0
    # blanking may be darker than the bar within it
    candidates = (float(levels.min()), float(levels[-1]))
    sizes = [measure_dark_lines(outer, level, ragged) for level in candidates if level <= BRIGHTEST_BAR]
    return max(sizes)


def measure_dark_lines(lines: Floats, level: float, ragged: int) -> int:
    """Return how many lines of one level lie before a straight edge, or `UNKNOWN`."""
    lit = (np.abs(lines - level) > LEAST_CONTRAST).mean(1)
    dark = np.flatnonzero(lit < 0.05)
    if not len(dark) or dark[0] >= ragged:
        return 0
    size = int(dark[-1]) + 1
    near = lines[size - 1 : size + 5]
    if (near > level + LEAST_CONTRAST).mean(1).max() < 0.3:
        return UNKNOWN
    rise = near.mean(1) - near[0].mean()  # an edge is soft, and rings
    return size - 1 + int((rise >= rise.max() / 2).argmax())


def choose_bars(found: Sequence[Box], path_px: NDArray[np.float64]) -> Box:
    """Return the bars of consecutive pictures. path_px: (N, 2), the camera's position right and down in each."""
    right, down = path_px.T
    return tuple(map(choose_bar, np.transpose(found), (down, -down, right, -right)))


def choose_bar(sizes: NDArray[np.int64], path_px: NDArray[np.float64]) -> int:
    """Return the usual size, unless the edge moves with the scene, as that of a night sky does."""
    is_seen = sizes > 0
    if is_seen.sum() <= np.count_nonzero(sizes == 0):
        return 0
    sizes = sizes[is_seen]

    def measure_travel(places: NDArray[np.int64] | NDArray[np.float64]) -> float:
        steps = np.abs(np.diff(places))
        return float(np.minimum(steps, 2).sum())

    in_frame, in_scene = measure_travel(sizes), measure_travel(sizes + path_px[is_seen])
    return int(np.median(sizes)) if in_frame <= in_scene else 0
