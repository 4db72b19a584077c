"""Keep patterns that the source lacks from growing through the recurrence. Planes are arrays or tensors.

On dither and on fine slats the network can amplify its own errors from frame to frame. Such a pattern hardly shows
once the result is reduced, so it is found by its slopes, which are steeper than any in the source.
"""

from typing import Any

import cv2
import numpy as np

from image_core.compact.doubler import Doubled, FrameInput

TILE_PX = 4
"""Of the source. Slopes are averaged over three tiles each way."""

GAIN, MARGIN = 1.15, 0.5
"""The result's mean step from pixel to pixel may be so many times the source's, and so many code values more.

Bicubic has a gain of 0.5, and the network usually less than 1.
"""

RIPPLE = 0.04
"""The share of a straight edge's step by which the result may vary along it, or such edges would turn soft."""


def without_patterns(source: FrameInput, doubled: Doubled, deblur: float) -> Doubled:
    """Fade a result to bicubic where it is too busy along its rows or its columns. Changes arrays in place."""
    luma, made = source.luma, doubled[0]
    tiles, gain = (len(luma) // TILE_PX, luma.shape[1] // TILE_PX), GAIN * (1 + 2 * deblur)
    # a checkerboard cancels in a pair of lines, and so justifies nothing
    in_rows = mean_step(luma[::2] + luma[1::2], 1, tiles) / 2
    in_columns = mean_step(luma[:, ::2] + luma[:, 1::2], 0, tiles) / 2
    across = mean_step(made[1::4], 1, tiles) / (gain * in_rows + RIPPLE * in_columns + MARGIN)
    down = mean_step(made[:, 1::4], 0, tiles) / (gain * in_columns + RIPPLE * in_rows + MARGIN)
    share = (across.clip(1, None) + down.clip(1, None) - 2).clip(0, 1)
    if not isinstance(share, np.ndarray):
        return faded_on_gpu(source, doubled, share)
    for window in windows(share > 0):
        for result, plane in zip((made, *doubled[1]), (luma, *source.chroma), strict=True):
            part, own = (one[scaled(window, len(one) // tiles[0])] for one in (result, plane))
            plain = cv2.resize(own, part.shape[::-1], interpolation=cv2.INTER_CUBIC)
            part += cv2.resize(share[window], part.shape[::-1]) * (plain - part)
    return doubled


def mean_step(lines: Any, axis: int, tiles: tuple[int, int]) -> Any:
    """Return the mean absolute difference of neighbouring samples around each tile."""
    if isinstance(lines, np.ndarray):
        padded = cv2.copyMakeBorder(lines, 0, 1 - axis, 0, axis, cv2.BORDER_REPLICATE)
        steps = cv2.absdiff(padded[1 - axis :, axis:], padded[: len(lines), : lines.shape[1]])
        halved = cv2.resize(steps, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA)  # OpenCV's fast case first
        means = cv2.resize(halved, tiles[::-1], interpolation=cv2.INTER_AREA)
        return cv2.blur(means, (3, 3), borderType=cv2.BORDER_REPLICATE)
    from torch.nn import functional as F

    padded = F.pad(lines.diff(dim=axis).abs(), (0, axis, 0, 1 - axis))[None]
    means = F.avg_pool2d(padded, (len(lines) // tiles[0], lines.shape[1] // tiles[1]))
    return F.avg_pool2d(F.pad(means, (1, 1, 1, 1), "replicate"), 3, 1)[0]


def faded_on_gpu(source: FrameInput, doubled: Any, share: Any) -> Any:
    """Fade whole planes: to find the few tiles concerned, the CPU would have to wait for the GPU."""
    from torch.nn import functional as F

    def faded(result: Any, planes: Any) -> Any:
        plain = F.interpolate(planes[None], scale_factor=2, mode="bicubic")[0]
        return result.lerp(plain, F.interpolate(share[None, None], plain.shape[1:], mode="bilinear")[0])

    return faded(doubled[0][None], source.luma[None])[0], faded(doubled[1], source.chroma)


def windows(marked: Any, margin: int = 2) -> list[tuple[slice, slice]]:
    """Return disjoint rectangles that hold the marked tiles, with a margin for the filters."""
    if not marked.any():
        return []
    wide = cv2.dilate(marked.view(np.uint8), np.ones((2 * margin + 1,) * 2, np.uint8))
    return [(rows, columns) for rows in runs(wide.any(1)) for columns in runs(wide[rows].any(0))]


def runs(marked: Any) -> list[slice]:
    edges = np.flatnonzero(np.diff(marked, prepend=False, append=False)).tolist()
    return [slice(*pair) for pair in zip(edges[::2], edges[1::2], strict=True)]


def scaled(window: tuple[slice, slice], factor: int) -> tuple[slice, ...]:
    return tuple(slice(factor * along.start, factor * along.stop) for along in window)
