"""Describe what the code values of a video mean, by the numbers of ITU-T H.273."""

from dataclasses import dataclass
from functools import lru_cache

import numpy as np
from numpy.typing import NDArray

UNSAID, RGB, BT709, BT470BG, SMPTE170M, YCGCO, BT2020 = 2, 0, 1, 5, 6, 8, 9
"""Matrix coefficients."""

SRGB, PQ, HLG = 13, 16, 18
"""Transfer functions."""

LUMA_WEIGHTS = {
    BT709: (0.2126, 0.0722),
    4: (0.30, 0.11),
    BT470BG: (0.299, 0.114),
    SMPTE170M: (0.299, 0.114),
    7: (0.212, 0.087),
    BT2020: (0.2627, 0.0593),
    10: (0.2627, 0.0593),
}
"""Kr and Kb by matrix (H.273, table 4)."""


@dataclass(frozen=True)
class ColorTags:
    """State how the samples of a video stream mean colour: values of ITU-T H.273, as FFmpeg numbers them.

    matrix, primaries, transfer: 2 is "not said". full_range: samples use the whole code range.
    guessed: the file did not say its matrix and we chose by image size.
    """

    matrix: int
    primaries: int
    transfer: int
    full_range: bool
    guessed: bool = False

    @property
    def is_hdr(self) -> bool:
        return self.transfer in (PQ, HLG)

    def coding(self, bit_depth: int) -> NDArray[np.float64]:
        """Return the affine map (4, 4) from (R, G, B, 1), with black at 0 and white at 1, to code values."""
        top, unit = (1 << bit_depth) - 1, 2.0 ** (bit_depth - 8)
        if self.matrix == RGB:
            return np.diag([top, top, top, 1.0])
        red, blue = LUMA_WEIGHTS.get(self.matrix, LUMA_WEIGHTS[BT709])
        luma = np.array([red, 1 - red - blue, blue])
        rows = [luma, ([0, 0, 1] - luma) / (2 - 2 * blue), ([1, 0, 0] - luma) / (2 - 2 * red)]
        if self.matrix == YCGCO:
            rows = list(np.array([[0.25, 0.5, 0.25], [-0.25, 0.5, -0.25], [0.5, 0, -0.5]]))
        gains = [top] * 3 if self.full_range else [219 * unit, 224 * unit, 224 * unit]
        coding = np.eye(4)
        coding[:3, :3] = np.diag(gains) @ rows
        coding[:3, 3] = 0 if self.full_range else 16 * unit, 128 * unit, 128 * unit
        return coding


FULL_RGB = ColorTags(RGB, UNSAID, UNSAID, True)


@lru_cache(64)
def get_conversion(old: ColorTags, old_depth: int, new: ColorTags, new_depth: int) -> NDArray[np.float64]:
    """Return the affine map (4, 4) between two kinds of code values; read-only."""
    matrix = (new.coding(new_depth) @ np.linalg.inv(old.coding(old_depth))).round(10)
    matrix.flags.writeable = False
    return matrix
