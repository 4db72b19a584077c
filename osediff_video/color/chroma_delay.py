"""Measure how far a tape's colour lies beside its luma: the offset at which their edges correlate best."""

import math
from collections.abc import Sequence

import cv2
import numpy as np

from image_core.images import Values
from osediff_video.types.planes import FULL, Planes, read_on_grid

REACH_PX = 10
MAX_SHORT_SIDE_PX = 720
"""A larger frame is an upscaled capture, and is measured at a reduced size."""

LINES = 64
"""A frame is averaged into so many rows for the horizontal delay, and so many columns for the vertical one."""

BLUR_PX = 1.5
SHADING_PX = 4.0
"""Wider slopes are removed: in shading, colour and brightness change at different places by nature."""

MIN_CORRELATION = 0.05
MAX_ERROR_PX = 0.5
NO_DELAY_PX = (-1.5, 0.45)
"""Digital video measures within this range, from wrong chroma siting. A tape's chroma is late: right and down."""

PARTS = 8


def find_chroma_delay(samples: Sequence[Planes]) -> tuple[float, float]:
    """Return by how many pixels chroma lies right of and below luma; 0 where that is small or uncertain."""
    if not samples or min(samples[0].y.shape) < 4 * REACH_PX:
        return 0.0, 0.0
    reduction = math.ceil(min(samples[0].y.shape) / MAX_SHORT_SIDE_PX)
    height, width = (side // reduction for side in samples[0].y.shape)
    across: list[Values] = []
    down: list[Values] = []
    for planes in samples:
        chroma = [read_on_grid(plane, planes.grid, FULL, planes.y.shape).compute() for plane in (planes.u, planes.v)]
        yuv = [plane * np.float32(2.0 ** (8 - planes.bit_depth)) for plane in (planes.y, *chroma)]
        rows = [cv2.resize(plane, (width, LINES), interpolation=cv2.INTER_AREA) for plane in yuv]
        columns = [cv2.resize(plane, (LINES, height), interpolation=cv2.INTER_AREA).T for plane in yuv]
        across.append(score_offsets(rows))
        down.append(score_offsets(columns))
    right, below = (round(reduction * choose_delay(np.mean(scores, 0)), 1) for scores in (across, down))
    return right, below


def find_edges(planes: Sequence[np.ndarray]) -> Values:
    """Return the strength of the edges along the rows, with a mean of 0 and a deviation of up to 1."""
    slopes = [np.gradient(cv2.GaussianBlur(plane, (0, 1), BLUR_PX), axis=1) for plane in planes]
    edges = np.sqrt(np.linalg.norm(slopes, axis=0))  # the root keeps a few strong ones from deciding
    edges -= cv2.GaussianBlur(edges, (0, 1), SHADING_PX)
    return np.asarray(edges / (edges.std() + 0.01), np.float32)


def score_offsets(yuv: Sequence[np.ndarray]) -> Values:
    """Return the correlation of luma's edges with chroma's in each row, (LINES, offsets)."""
    luma = find_edges(yuv[:1])[:, REACH_PX:-REACH_PX]
    chroma = find_edges(yuv[1:])
    width = luma.shape[1]
    return np.stack([(luma * chroma[:, start : start + width]).mean(1) for start in range(2 * REACH_PX + 1)], 1)


def choose_delay(scores: Values) -> float:
    """Return the best offset if the parts of the picture agree on it, by a jackknife; else 0."""
    total = scores.mean(0)
    delay = locate_peak(total)
    without_one = [locate_peak(PARTS * total - part.mean(0)) for part in np.split(scores, PARTS)]
    error = np.std(without_one) * np.sqrt(PARTS - 1)
    is_sure = total.max() > MIN_CORRELATION and error < MAX_ERROR_PX and abs(delay) < REACH_PX
    is_small = NO_DELAY_PX[0] - 2 * error < delay < NO_DELAY_PX[1] + 2 * error
    return delay if is_sure and not is_small else 0.0


def locate_peak(scores: Values) -> float:
    best = int(scores.argmax())
    if best in (0, len(scores) - 1):
        return best - REACH_PX
    left, peak, right = scores[best - 1 : best + 2]
    return best - REACH_PX + float((left - right) / (2 * (left - 2 * peak + right) - 1e-12))
