"""Give a corrected picture the brightness back that it loses with the veil over its shadows."""

import numpy as np
from numpy.typing import NDArray

from image_core.upscalers.added_detail import ramp
from osediff_video.color.curves import Curves
from osediff_video.color.fading import Tones

LUMA = np.float32([0.299, 0.587, 0.114])
MOST_LIFT = 2.5

MOST_VEIL = 0.15
"""The luma of a faded black. Beyond it a print is washed out, and the excess is not its own brightness."""

NIGHT = (0.6, 0.8)
"""Where the veil is this share of the median brightness, the picture under it is dark, and stays so."""


def keep_brightness(curves: Curves, tones: Tones) -> Curves:
    """Return the curves with the lift that keeps the median luma of a picture."""
    if not curves.amount:
        return curves
    unveiling = curves._replace(amount=1.0, lift=1.0)
    pixels = tones.pixels.astype(np.float64)
    corrected = np.stack([unveiling.map_levels(pixels[:, channel], channel) for channel in range(3)], 1)
    veil = float(LUMA @ curves.black)
    excess = max(0, veil - MOST_VEIL)
    median = measure_median(pixels)
    wanted = (median - excess) / (1 - excess)
    lift = np.clip(to_odds(wanted) / to_odds(measure_median(corrected)), 1 / MOST_LIFT, MOST_LIFT)
    is_lit = 1 - ramp(veil / median, NIGHT)
    return curves._replace(lift=round(float(lift**is_lit), 3))


def to_odds(level: float) -> float:
    """Return a level on the scale on which a lift is a factor."""
    return level / (1 - level)


def measure_median(colors: NDArray[np.float64]) -> float:
    return float(np.median(colors @ LUMA).clip(0.01, 0.99))
