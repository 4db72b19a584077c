"""Find what need not be computed again: frames that repeat a drawing, and regions that stay as they are.

After compression nothing repeats exactly, so frames are compared by their signatures, in which codec noise is small.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import takewhile
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.flow.regions import Enclosure, convert_to_samples, enclose_groups

Signature = NDArray[np.uint8]
"""Smoothed luma, U and V on the grid of cells, (3, rows, columns)."""

HELD_AHEAD, HELD_SHARE, HELD_PEAK = 2, 0.12, 12
"""A frame repeats a drawing if its change has at most this share of the energy of one of so many next changes, and
is nowhere larger than the peak. Steady motion never does, however slow it is."""

HELD_FLOW = 0.03
"""Cells by which most of such a frame may seem to move: a camera pans in every frame, also over held drawings."""

BLOCK = 8
"""Cells along the side of a block."""

STILL_MEAN, STILL_PEAK = 0.35, 3
"""Code values by which a still block may differ from what it was when it was last computed."""

MARGIN, MOST_AREA = 1, 0.75
"""Blocks of context around a region, and the share of the frame above which all of it is computed."""


class Change(NamedTuple):
    """Hold the sum of squares and the largest value of the difference between two signatures."""

    energy: float
    peak: float


def make_signature(flow_input: NDArray[np.uint8], chroma: NDArray[np.float32]) -> Signature:
    return np.stack([flow_input, *map(cv2.convertScaleAbs, chroma)])


def compare_signatures(before: Signature, after: Signature) -> Change:
    first, second = (one.reshape(-1, one.shape[2]) for one in (before, after))
    return Change(cv2.norm(first, second, cv2.NORM_L2SQR), cv2.norm(first, second, cv2.NORM_INF))


def is_held(change: Change | None, flow: NDArray[np.float32] | None, later: Sequence[Change | None]) -> bool:
    """Return whether a frame repeats the one before it. later: the next changes. None is a scene change."""
    energies = [one.energy for one in takewhile(bool, later) if one]
    if change is None or change.peak > HELD_PEAK or change.energy >= HELD_SHARE * max(energies, default=0):
        return False
    return flow is None or bool(np.median(np.hypot(*flow[:, ::BLOCK, ::BLOCK])) < HELD_FLOW)


@dataclass
class StillBlocks:
    """Remember each block as it was last computed, so that slow changes add up, and for how long it has been still."""

    reference: Signature
    ages: NDArray[np.int32]

    @classmethod
    def start(cls, first: Signature) -> StillBlocks:
        return cls(first.copy(), np.zeros([-(-side // BLOCK) for side in first.shape[1:]], np.int32))

    def choose_regions(self, current: Signature, settling: int) -> list[Enclosure] | None:
        """Return what to compute of the next frame; None for all of it.

        settling: for how many frames the network still improves a block that does not change.
        """
        changed = cv2.dilate(self.find_changed(current).astype(np.uint8), np.ones((3, 3), np.uint8)) > 0
        self.ages = np.where(changed, 0, self.ages + 1)
        regions = choose_active_regions(self.ages < settling, current.shape[1:])
        for rows, columns in [np.s_[:, :]] if regions is None else [region.inner for region in regions]:
            self.reference[:, rows, columns] = current[:, rows, columns]
        return regions

    def find_changed(self, current: Signature) -> NDArray[np.bool_]:
        luma, u, v = (cv2.absdiff(*planes) for planes in zip(current, self.reference, strict=True))
        # one sum finds both: a single sample above the peak outweighs the allowed mean
        difference = cv2.max(luma, cv2.max(u, v))
        difference = cv2.max(difference, cv2.threshold(difference, STILL_PEAK, 255, cv2.THRESH_BINARY)[1])
        corners = [np.append(np.arange(0, side, BLOCK), side) for side in difference.shape]
        sums = np.diff(np.diff(cv2.integral(difference)[np.ix_(*corners)], axis=0), axis=1)
        return np.asarray(sums > STILL_MEAN * BLOCK**2)


def choose_active_regions(active: NDArray[np.bool_], cells: Sequence[int]) -> list[Enclosure] | None:
    """Return the cells to compute (outer) and to keep (inner) for active blocks; None if that saves too little."""
    groups = enclose_groups(active, MARGIN)
    if sum(active[group.outer].size for group in groups) > MOST_AREA * active.size:
        return None
    return [
        Enclosure(convert_to_samples(outer, BLOCK, cells), convert_to_samples(inner, BLOCK, cells))
        for outer, inner in groups
    ]
