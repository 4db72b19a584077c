"""Keep patterns that the source lacks from growing through the recurrence.

On dither and on fine slats the network can amplify its own errors from frame to frame. Such a pattern hardly shows
once the result is reduced, so it is found by its slopes, which are steeper than any in the source.
"""

from typing import Any

import cv2
import numpy as np

from image_core.networks.compact.doubler import Doubled, FrameInput
from osediff_video.flow.regions import convert_to_samples, find_disjoint_regions
from osediff_video.planes.yuv import resize_plane

TILE_PX = 4
"""Of the source. Slopes are averaged over three tiles each way."""

FILTER_TILES = 2
"""The margin that the resampling filters read around a corrected tile."""

GAIN, MARGIN = 1.15, 0.5
"""The result's mean step from pixel to pixel may be so many times the source's, and so many code values more.

Bicubic has a gain of 0.5, and the network usually less than 1.
"""

RIPPLE = 0.04
"""The share of a straight edge's step by which the result may vary along it, or such edges would turn soft."""


def remove_patterns(source: FrameInput, doubled: Doubled, deblur: float) -> Doubled:
    """Fade a result to bicubic, in place, where it is too busy along its rows or its columns."""
    luma, made = source.luma, doubled[0]
    tiles, gain = (len(luma) // TILE_PX, luma.shape[1] // TILE_PX), GAIN * (1 + 2 * deblur)
    # a checkerboard cancels in a pair of lines, and so justifies nothing
    in_rows = measure_steps(luma[::2] + luma[1::2], 1, tiles) / 2
    in_columns = measure_steps(luma[:, ::2] + luma[:, 1::2], 0, tiles) / 2
    across = measure_steps(made[1::4], 1, tiles) / (gain * in_rows + RIPPLE * in_columns + MARGIN)
    down = measure_steps(made[:, 1::4], 0, tiles) / (gain * in_columns + RIPPLE * in_rows + MARGIN)
    share = (across.clip(1, None) + down.clip(1, None) - 2).clip(0, 1)
    if not (share > 0).any():
        return doubled
    doubled = made.view(), doubled[1].view()  # an engine would take the same arrays for unchanged
    for window in find_disjoint_regions(share > 0, FILTER_TILES):
        for result, plane in zip((doubled[0], *doubled[1]), (luma, *source.chroma), strict=True):
            part, own = (one[convert_to_samples(window, len(one) // tiles[0], one.shape)] for one in (result, plane))
            plain = cv2.resize(own, part.shape[::-1], interpolation=cv2.INTER_CUBIC)
            part += cv2.resize(share[window], part.shape[::-1]) * (plain - part)
    return doubled


def measure_steps(lines: Any, axis: int, tiles: tuple[int, int]) -> Any:
    """Return the mean absolute difference of neighbouring samples around each tile."""
    lines, steps = lines if axis else np.ascontiguousarray(lines), np.empty(lines.shape, np.float32)
    steps[-1] = steps[:, -1] = 0
    earlier, later = (np.s_[:, :-1], np.s_[:, 1:]) if axis else (np.s_[:-1], np.s_[1:])
    cv2.absdiff(lines[earlier], lines[later], steps[earlier])
    return cv2.blur(resize_plane(steps, tiles), (3, 3), borderType=cv2.BORDER_REPLICATE)
