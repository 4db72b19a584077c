"""Find plain borders of any colour, which one file of a pair may have where the other has its picture."""

import numpy as np

from train.data.tuning.alignment import Plane

Window = tuple[slice, slice]
"""Rows and columns."""

PLAIN_LEVELS = 4.0
"""The mean difference of a border's line from the border's tone, in 8-bit code values."""

OTHER_LEVELS = 12.0
BLENDED_PX = 2
"""A line differs in the two files from this mean difference on. Resizing blends a border into so many more."""

LEAST_PX = 16


def find_picture(luma: Plane) -> Window:
    """Return what lies within the borders; the whole frame if that is next to nothing."""
    return find_picture_rows(luma), find_picture_rows(luma.T)


def find_picture_rows(luma: Plane) -> slice:
    first = count_plain_rows(luma)
    end = len(luma) - count_plain_rows(luma[::-1])
    return slice(first, end) if end - first >= max(LEAST_PX, len(luma) // 3) else slice(0, len(luma))


def count_plain_rows(luma: Plane) -> int:
    tone = luma[0].mean()
    if np.abs(luma[0] - tone).mean() > PLAIN_LEVELS:
        return 0
    return int(np.argmax(np.abs(luma - tone).mean(1) > PLAIN_LEVELS))


def find_shared_picture(high: Plane, low: Plane) -> Window:
    """Return the part of two registered lumas without the borders that only one has."""
    return find_shared_rows(high, low), find_shared_rows(high.T, low.T)


def find_shared_rows(high: Plane, low: Plane) -> slice:
    return slice(count_unshared_rows(high, low), len(low) - count_unshared_rows(high[::-1], low[::-1]))


def count_unshared_rows(high: Plane, low: Plane) -> int:
    plain = max(count_plain_rows(high), count_plain_rows(low))
    if not plain:
        return 0
    differences = np.abs(high - low).mean(1)
    least = OTHER_LEVELS + 2 * np.median(differences)  # other tones and noise make all lines differ
    (others,) = np.nonzero(differences[:plain] > least)
    return int(others[-1]) + 1 + BLENDED_PX if len(others) else 0
