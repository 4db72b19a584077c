"""Measure a change of brightness between two pictures, as in a fade, a flash or the flicker of old film."""

from typing import NamedTuple

import cv2
import numpy as np

from osediff_video.flow.estimate import estimate_flow
from osediff_video.stages.interpolation.grids import Array, displace_grid, halve_image, sample_image

LEAST_CHANGE = 2
"""In 8-bit code values, over half of the picture. The network copes with less."""


class Exposure(NamedTuple):
    """Map luma from 0 to 255 of one picture to that of another."""

    gain: float = 1.0
    offset: float = 0.0

    def inverse(self) -> Exposure:
        return Exposure(1 / self.gain, -self.offset / self.gain)

    def partly(self, share: float) -> Exposure:
        return Exposure(1 + share * (self.gain - 1), share * self.offset)

    def applied(self, plane: Array, unit: float = 1.0, black: float = 0.0) -> Array:
        """Return a changed plane as float32. unit, black: its code values for one step of 255, and for 0."""
        offset = unit * self.offset + black * (1 - self.gain)
        return cv2.addWeighted(plane, self.gain, plane, 0, offset, dtype=cv2.CV_32F)


def fit_exposure(first: Array, second: Array) -> Exposure:
    """Compare two lumas along their flow, so that what a pan brings into the picture does not count."""
    first, second = halve_image(halve_image(first)), halve_image(halve_image(second))
    moved = sample_image(second, displace_grid(cv2.merge(list(estimate_flow(first, second))), 1))
    if abs(np.median(moved.astype(np.int16) - first)) < LEAST_CHANGE:
        return Exposure()
    before, after = (np.quantile(cv2.blur(luma, (5, 5)), np.linspace(0.1, 0.9, 9)) for luma in (first, moved))
    gain = float((after.std() + 1) / (before.std() + 1))
    return Exposure(gain, float(np.median(after - gain * before)))
