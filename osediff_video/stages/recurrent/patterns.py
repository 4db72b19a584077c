"""Keep patterns that the source lacks from growing through the recurrence.

On dither and on fine slats the network can amplify its own errors from frame to frame. Such a pattern hardly shows
once the result is reduced, so it is found by its slopes, which are steeper than any in the source.
"""

from typing import Any

import numpy as np

from image_core.arrays.expression import read_plane
from image_core.arrays.placement import get_device, make_contiguous, make_zeros, may_have_any
from image_core.arrays.steps import run_step
from image_core.networks.compact.doubler import Doubled, Floats, FrameInput
from osediff_video.flow.regions import convert_to_samples, find_disjoint_regions
from osediff_video.opencv import blur_box, resize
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
    """Fade a result to bicubic where it is too busy along its rows or its columns. Overwrites it."""
    gain = np.float32(GAIN * (1 + 2 * deblur))
    return run_step(get_device(doubled[0]), fade_patterns, source.luma, source.chroma, doubled, gain)


def fade_patterns(luma: Floats, chroma: Floats, doubled: Doubled, gain: np.float32) -> Doubled:
    made = doubled[0]
    tiles = len(luma) // TILE_PX, luma.shape[1] // TILE_PX
    # a checkerboard cancels in a pair of lines, and so justifies nothing
    lines = (luma[::2] + luma[1::2], 1), (luma[:, ::2] + luma[:, 1::2], 0), (made[1::4], 1), (made[:, 1::4], 0)
    steps = [resize_plane(measure_steps(*one), tiles) for one in lines]
    in_rows, in_columns, across, down = (blur_box(one, mirrors=False) for one in steps)
    in_rows /= 2
    in_columns /= 2
    across /= gain * in_rows + RIPPLE * in_columns + MARGIN
    down /= gain * in_columns + RIPPLE * in_rows + MARGIN
    share = (across.clip(1, None) + down.clip(1, None) - 2).clip(0, 1)
    if not may_have_any(share > 0):
        return doubled
    # on a GPU, many small calls take longer than one for the whole frame
    windows = (
        [np.s_[0 : tiles[0], 0 : tiles[1]]] if get_device(made) else find_disjoint_regions(share > 0, FILTER_TILES)
    )
    for window in windows:
        shares = share[window]
        for result, plane in zip((doubled[0], *doubled[1]), (luma, *chroma), strict=True):
            part, own = (one[convert_to_samples(window, len(one) // tiles[0], one.shape)] for one in (result, plane))
            part += resize(shares, part.shape) * (resize(own, part.shape, "bicubic") - part)
    return doubled


def measure_steps(lines: Any, axis: int) -> Any:
    """Return the absolute difference of each sample from the next along an axis."""
    steps = make_zeros(lines.shape, "float32", get_device(lines))
    earlier, later = (np.s_[:, :-1], np.s_[:, 1:]) if axis else (np.s_[:-1], np.s_[1:])
    lines = lines if axis else make_contiguous(lines)
    abs(read_plane(lines[earlier]) - lines[later]).compute(out=steps[earlier])
    return steps
