"""Find burnt-in subtitles and date stamps, and keep them in place while the picture moves beneath them."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

Luma = NDArray[np.uint8]

MOST_LINES = 576
BRIGHT, STROKE, STABLE, EXPECTED = 140, 40, 36, 48
"""In 8-bit code values: a stroke's luma, contrast and largest change, and the least that the camera would cause."""

LEAST_PIXELS, LEAST_PROVEN, TALLEST = 60, 0.2, 0.25
"""Of a line of text: its strokes, the share of them that should have changed, and its share of the picture's height."""


class Overlay(NamedTuple):
    """Hold a line of text: its place, masks of its strokes and of the area around them, and their contrast."""

    box: tuple[slice, slice]
    strokes: Luma
    area: Luma
    contrast: float = 0

    def measure_contrast(self, luma: Luma) -> float:
        return cv2.mean(luma[self.box], self.strokes)[0] - cv2.mean(luma[self.box], self.area - self.strokes)[0]


def reduce_luma(luma: NDArray[Any]) -> Luma:
    factor = -(-min(luma.shape) // MOST_LINES)
    return cv2.resize(cv2.convertScaleAbs(luma), None, fx=1 / factor, fy=1 / factor, interpolation=cv2.INTER_AREA)


def find_overlays(lumas: Sequence[Luma], own: Luma, moved: Luma) -> list[Overlay]:
    """Return the bright lettering that stays in consecutive pictures. moved: one of them, as the camera shifts it."""
    darkest, side, margin = np.min(lumas, 0), 2 * (min(own.shape) // 80) + 5, 2 + min(own.shape) // 200
    change, expected = np.max(lumas, 0) - darkest, cv2.absdiff(own, moved)
    heights = [
        cv2.morphologyEx(one, cv2.MORPH_TOPHAT, np.ones((side, side))) for one in (own, darkest, lumas[0], lumas[-1])
    ]
    is_stroke = np.min(heights, 0) > STROKE
    is_stroke &= (
        cv2.dilate((is_stroke & (darkest > BRIGHT) & (change < STABLE)).view(np.uint8), np.ones((side, side))) > 0
    )
    strokes = (is_stroke & (change < STABLE)).view(np.uint8)
    is_expected = (expected > EXPECTED) & (cv2.dilate(strokes, np.ones((3, 3))) > 0)
    is_proven = is_expected & (change < expected // 3)
    _, labels, stats, _ = cv2.connectedComponentsWithStats(cv2.dilate(strokes, np.ones((2 * margin + 1, 3 * side))))
    found, disc = [], cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (2 * margin + 1,) * 2)
    for label in np.flatnonzero(np.bincount(labels[is_proven]) > LEAST_PIXELS * LEAST_PROVEN):
        left, top, width, height, _ = stats[label]
        is_own = labels[box := np.s_[top : top + height, left : left + width]] == label
        count, proven, tested = (np.count_nonzero(one[box] & is_own) for one in (strokes, is_proven, is_expected))
        is_line = count > max(LEAST_PIXELS, width * height / 10) and height < min(TALLEST * len(own), width - 3 * side)
        if is_line and proven > max(LEAST_PROVEN * count, 0.66 * tested):
            letters = (is_stroke[box] & is_own).view(np.uint8)
            overlay = Overlay(box, letters, cv2.dilate(letters, disc))
            found.append(overlay._replace(contrast=overlay.measure_contrast(own)))
    return found


def mask_overlays(overlays: Iterable[Overlay], luma: Luma) -> Luma | None:
    """Return the area of those overlays that a picture shows, also while they fade; None without any."""
    mask = np.zeros_like(luma)
    for overlay in overlays:
        if overlay.measure_contrast(luma) > 0.4 * overlay.contrast:
            mask[overlay.box] |= overlay.area
    return mask if mask.any() else None


def move_beneath(plane: NDArray[Any], mask: Luma, move: Callable[[NDArray[Any]], NDArray[Any]]) -> NDArray[Any]:
    """Move a plane or an image of any size without its overlays. What they hid is filled from around them."""
    share = cv2.resize(255 * mask, plane.shape[1::-1])
    reach, (left, top, width, height) = 2 + min(share.shape) // 100, cv2.boundingRect(share)
    box = np.s_[max(0, top - reach) : top + height + reach, max(0, left - reach) : left + width + reach]
    part, bare = plane[box].astype(np.float32), plane.copy()
    hidden = cv2.merge([share[box] / np.float32(255)] * part[0, 0].size)
    fill = part
    for side in (8 * reach + 1, 2 * reach + 1):
        total, weight = (
            cv2.blur(cv2.blur(one, (side, side)), (reach | 1,) * 2) for one in (part * (1 - hidden), 1 - hidden)
        )
        fill = (total + 0.01 * fill) / (weight + 0.01)
    rounding = 0.5 * (plane.dtype.kind == "u")
    bare[box] = part + hidden * (fill - part) + rounding
    result = move(bare)
    result[box] = result[box] + hidden * (part - result[box]) + rounding
    return result
