"""Tell lighting from flicker. Film and projectors vary the exposure by less than strobes and coloured lamps do."""

import math

import numpy as np
from numpy.typing import NDArray

LARGE_SWING = math.log(2)
COLORED_SWING = 0.16
"""Light that goes up and down by more belongs to the scene: as a log ratio of luma, and in chroma over luma."""

TRANSITION = 0.15
"""The correction fades out within this share on each side of those limits, so that it does not pop."""

DARKEST = 16
"""In 8-bit code values. Ratios of darker samples are noise."""


def measure_swing(series: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return how far each of (T, ...) both rises and falls. That is 0 for a fade, or a lamp that is switched on."""
    rise = (series - np.minimum.accumulate(series)).max(0)
    fall = (np.maximum.accumulate(series) - series).max(0)
    swing = np.minimum(rise, fall)
    return np.asarray(swing)


def weigh_flicker(effects: NDArray[np.float64], samples: NDArray[np.float32], side: int) -> float:
    """Return 1 for flicker, 0 for lighting, or a value between.

    samples: Y, U and V of a picture, (3, N). effects: what the light of each nearby picture does to them, (T, 3, N).
    side: lighting recurs, so it must show in so many pictures at both ends, unlike a flash.
    """
    luma = samples[0]
    luma = np.maximum(luma, DARKEST)
    gains = effects[:, 0] / luma
    tints = effects[:, 1:] - gains[:, None] * samples[1:]  # a change of exposure scales chroma too

    def measure_excess(part: slice) -> float:
        swing = np.average(measure_swing(gains[part]), weights=luma)
        tint = np.linalg.norm(measure_swing(tints[part]), axis=0).mean() / luma.mean()
        return float(max(swing / LARGE_SWING, tint / COLORED_SWING))

    excess = min(measure_excess(slice(side)), measure_excess(slice(-side, None)))
    return float(np.interp(excess, (1 - TRANSITION, 1 + TRANSITION), (1, 0)))
