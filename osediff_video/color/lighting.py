"""Measure how dark and how tinted a picture is, for `auto` and for suggestions.

A subject can be dark or of one colour as well as the light can. So each measure asks what the brightest and the least
tinted parts of the picture say, and is cautious where these disagree with the rest.
"""

import numpy as np
from numpy.typing import NDArray

from image_core.images import Values
from image_core.upscalers.added_detail import ramp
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

# Each pair is where a sign of skin starts to count, or to fade, and where it has done so fully.
SKIN_MIN_WARMTH = (0.2, 0.6)
SKIN_MAX_WARMTH = (2.2, 2.8)
SKIN_MIN_TINT = (-0.16, -0.04)
SKIN_MAX_TINT = (0.15, 0.35)
"""Beyond a quarter of the warmth."""
SKIN_SHARE = (0.55, 0.85)
SKIN_OVER_WHITE = (0.0, 0.2)
MIN_WARM_SHARE = 0.02

MIN_SUGGESTED_LIFT = 1.5
NIGHT_MEDIAN = 0.04
NIGHT_WHITE = 0.2
"""Below either, a picture is a night or a title."""
MIN_SPREAD = 0.3
"""Of the midtones, as a share of their level. A dark program window has less."""

# The casts of white that are suggested. A weaker one may be wanted, and a stronger one is the colour of the subject.
WARM_CAST = (1.45, 2.9)
COOL_CAST = (0.6, 1.6)
TINTED_CAST = (0.6, 1.4)
MIN_SUGGESTED_TINT = 0.45
MIN_WHITE = 0.7
MIN_LIT_SHARE = 0.6
MIN_CAST_SPREAD = 1.5
"""Between the least and the most tinted parts. Water, sand and sepia have less."""
SUNSET_WARMTH = 4.0
NEAR_NEUTRAL = 0.35
MAX_NEUTRAL_SHARE = 0.08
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
    is_bright = luma >= np.quantile(luma, 1 - BRIGHT_SHARE)
    casts = compute_cast(pixels)
    of_white = compute_cast(np.quantile(pixels, 1 - WHITE_SHARE, axis=0))
    likely = np.median([of_white, np.median(casts[is_bright], axis=0), np.median(casts, axis=0)], axis=0)
    # cameras bleach highlights, but not to less than about half of the cast
    shared = np.median([likely, 2 * of_white, (0, 0)], axis=0)  # the smaller, and none if they are opposite
    of_skin = rate_skin(casts, is_bright, of_white[0]) * np.maximum(shared, 0)
    warmth, tint = np.clip(of_skin - shared, (-MAX_WARMTH, -MAX_TINT), (MAX_WARMTH, MAX_TINT))
    return round(float(warmth), 2), round(float(tint), 2)


def rate_skin(casts: Values, is_bright: NDArray[np.bool_], white_warmth: float) -> float:
    """Return from 0 to 1 how far well-lit skin explains the warm highlights of a picture.

    Skin is pinker than white things are under a lamp, paler than skin is there, and warmer than its own highlights.
    """
    warmth, tint = casts.T
    is_warm = ramp(warmth, SKIN_MIN_WARMTH)
    is_pink = ramp(tint, SKIN_MIN_TINT) * (1 - ramp(tint - warmth / 4, SKIN_MAX_TINT))
    is_skin = (is_warm - ramp(warmth, SKIN_MAX_WARMTH)) * is_pink
    if not is_skin.any():
        return 0.0
    share = is_skin[is_bright].mean() / (is_warm[is_bright].mean() + MIN_WARM_SHARE)
    over_white = np.average(warmth, weights=is_skin) - white_warmth
    return float(ramp(share, SKIN_SHARE) * ramp(over_white, SKIN_OVER_WHITE))


def is_clearly_dark(tones: Tones) -> bool:
    """Return whether a picture is underexposed throughout. A night has lights, or is mostly black."""
    low, median, high, white = np.quantile(tones.pixels.max(axis=1), (0.25, 0.5, 0.75, 1 - WHITE_SHARE))
    has_midtones = median > NIGHT_MEDIAN and white > NIGHT_WHITE and high - low > MIN_SPREAD * median
    return bool(has_midtones) and measure_lift(tones) >= MIN_SUGGESTED_LIFT


def is_clearly_tinted(tones: Tones) -> bool:
    """Return whether a picture of several colours has a tinted white, and nothing bright that is neutral."""
    white = np.quantile(tones.pixels, 1 - WHITE_SHARE, axis=0) + 1e-3
    pixels = select_measurable(tones)
    if white.max() < MIN_WHITE or len(pixels) < MIN_LIT_SHARE * len(tones.pixels) or has_bright_sky(tones):
        return False
    warmth, tint = measure_balance(tones)
    white_warmth, white_tint = compute_cast(white)
    is_warm = WARM_CAST[0] < min(-warmth, white_warmth) and white_warmth < WARM_CAST[1]
    is_cool = COOL_CAST[0] < min(warmth, -white_warmth) and -white_warmth < COOL_CAST[1]
    is_tinted = abs(tint) > MIN_SUGGESTED_TINT and TINTED_CAST[0] < -np.sign(tint) * white_tint < TINTED_CAST[1]
    if not (is_warm or is_cool or is_tinted):
        return False
    casts = compute_cast(pixels)
    luma = pixels @ LUMA
    bright = casts[luma >= np.median(luma)]
    is_neutral = np.hypot(bright[:, 0], 2 * bright[:, 1]) < NEAR_NEUTRAL  # a tint shows about twice as much
    coolest, median, warmest = np.quantile(casts[:, 0], (0.05, 0.5, 0.95))
    is_varied = warmest - coolest > MIN_CAST_SPREAD and median < SUNSET_WARMTH
    return bool(is_varied and is_neutral.mean() < MAX_NEUTRAL_SHARE)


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
