"""Measure how dark and how tinted a picture is, for `auto` and for suggestions.

A subject can be dark or of one colour as well as the light can. So each measure asks what the brightest and the least
tinted parts of the picture say, and is cautious where these disagree with the rest.
"""

import numpy as np

from image_core.images import Values
from osediff_video.color.correction import GAMMA, LUMA, Correction
from osediff_video.color.fading import Tones

USUAL_MEDIAN = 0.5
USUAL_HIGHLIGHTS = 0.85
HIGHLIGHT_SHARE = 0.02
MAX_LIFT = 2.5
"""In stops. More would turn night into day."""

MEASURABLE = (0.06, 0.97)
"""Darker pixels are mostly noise, and brighter ones are clipped."""
MIN_MEASURABLE_SHARE = 0.1
BRIGHT_SHARE = 0.15
WHITE_SHARE = 0.005
MAX_WARMTH = 2.5
MAX_TINT = 0.5

DARK_MEDIAN = (0.07, 0.25)
DARK_WHITE = (0.2, 0.6)
"""Below either, a picture is a night or a title."""
MIN_SPREAD = 0.3
"""Of the midtones, as a share of their level. A dark program window has less."""

CAST_MEDIAN = (0.7, 2.3)
"""More is the colour of the subject, or of a sunset."""
MIN_CAST_SPREAD = 2.5
"""Between the least and the most tinted parts. Water, sand and sepia have less."""
MIN_SUGGESTED_WARMTH = 1.1
MAX_SUGGESTED_TINT = 0.35
SKY_RATIO = 2.5


def measure_correction(tones: Tones) -> Correction:
    """Return the brightness and the white balance that make a picture look well exposed and neutral."""
    return Correction(measure_lift(tones), *measure_balance(tones))


def measure_lift(tones: Tones) -> float:
    """Return the stops that bring the midtones or the highlights to their usual level. Nothing is darkened."""
    brightest = tones.pixels.max(axis=1)  # by luma, a deep red or blue would count as dark
    median, highlights = np.quantile(brightest, (0.5, 1 - HIGHLIGHT_SHARE)) + 1e-3
    stops = GAMMA * np.log2(min(USUAL_MEDIAN / median, USUAL_HIGHLIGHTS / highlights))
    return round(float(np.clip(stops, 0, MAX_LIFT)), 2)


def measure_balance(tones: Tones) -> tuple[float, float]:
    """Return the warmth and the tint that undo the colour of the light."""
    pixels = select_measurable(tones)
    if len(pixels) < MIN_MEASURABLE_SHARE * len(tones.pixels):
        return 0.0, 0.0
    luma = pixels @ LUMA
    of_white = compute_cast(np.quantile(pixels, 1 - WHITE_SHARE, axis=0))
    of_bright = np.median(compute_cast(pixels[luma >= np.quantile(luma, 1 - BRIGHT_SHARE)]), axis=0)
    of_all = np.median(compute_cast(pixels), axis=0)
    likely = np.median([of_white, of_bright, of_all], axis=0)
    # cameras bleach highlights, but not to less than about half of the cast
    shared = np.median([likely, 2 * of_white, (0, 0)], axis=0)  # the smaller, and none if they are opposite
    warmth, tint = np.clip(-shared, (-MAX_WARMTH, -MAX_TINT), (MAX_WARMTH, MAX_TINT))
    return round(float(warmth), 2), round(float(tint), 2)


def is_clearly_dark(tones: Tones) -> bool:
    """Return whether a picture is underexposed throughout. A night has lights, or is mostly black."""
    low, median, high, white = np.quantile(tones.pixels.max(axis=1), (0.25, 0.5, 0.75, 1 - WHITE_SHARE))
    is_dim = DARK_MEDIAN[0] < median < DARK_MEDIAN[1] and DARK_WHITE[0] < white < DARK_WHITE[1]
    return bool(is_dim and high - low > MIN_SPREAD * median)


def is_clearly_tinted(tones: Tones) -> bool:
    """Return whether things of several colours all have one warm or cool cast."""
    warmth, tint = measure_balance(tones)
    if abs(warmth) < MIN_SUGGESTED_WARMTH or abs(tint) > MAX_SUGGESTED_TINT or has_bright_sky(tones):
        return False
    coolest, median, warmest = np.quantile(compute_cast(select_measurable(tones))[:, 0], (0.05, 0.5, 0.95))
    if warmth < 0 and coolest < 0:  # sunlight is warm too, but leaves the sky and the shadows cool
        return False
    return bool(CAST_MEDIAN[0] < -np.sign(warmth) * median < CAST_MEDIAN[1] and warmest - coolest > MIN_CAST_SPREAD)


def has_bright_sky(tones: Tones) -> bool:
    """Return whether the upper third is much brighter than the lower one, as at sunset and at dusk."""
    upper, _, lower = np.array_split(tones.pixels @ LUMA, 3)
    return bool(upper.mean() > SKY_RATIO * lower.mean())


def select_measurable(tones: Tones) -> Values:
    pixels = tones.pixels
    return pixels[(pixels.min(axis=1) > MEASURABLE[0]) & (pixels.max(axis=1) < MEASURABLE[1])]


def compute_cast(colors: Values) -> Values:
    """Return the warmth and the tint (..., 2) of RGB (..., 3), in stops."""
    red, green, blue = GAMMA * np.log2(colors.T)
    return np.stack([red - blue, (red + blue) / 2 - green], axis=-1)
