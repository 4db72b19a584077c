"""Tell clear fading from a subject without black, for suggestions and for a scene in an unfaded video."""

from image_core.images import Values
from osediff_video.color.fading import Tones, measure_correlation, measure_magenta, measure_tint, rate_fading

CLEAR_TINT = 0.14
CLEAR_MAGENTA = 0.05
"""Of black. One that is only raised, or slightly brown, may belong to the subject."""

SLIGHT_TINT = 0.09
VEILED_TOE = 0.05
VEILED_CORRELATION = 0.9
"""A slighter tint counts in a muted picture whose shadows all lie on it. A subject has few tones near its darkest."""

COLORFUL = 0.3
"""Channels that agree less show a vivid subject, such as a red dress."""

LEAST_SHADING = 0.03
LEAST_CORRELATION = 0.7
MOST_TOE = 0.12
MOST_BLUE = 0.15
MOST_ORANGE = 0.1
LEAST_BALANCE = 0.5


def is_clearly_faded(tones: Tones) -> bool:
    is_tinted = measure_tint(tones) > CLEAR_TINT or measure_magenta(tones.black) > CLEAR_MAGENTA
    if not (is_tinted or is_veiled(tones)) or measure_correlation(tones) < COLORFUL:
        return False
    return rate_fading(tones) == 1 and is_typical_print(tones)


def is_veiled(tones: Tones) -> bool:
    is_muted = measure_correlation(tones) > VEILED_CORRELATION
    return measure_tint(tones) > SLIGHT_TINT and measure_toe(tones) < VEILED_TOE and is_muted


def measure_toe(tones: Tones) -> float:
    """Return how far the shadows lie above black, as a share of the contrast."""
    return float(tones.stretch(tones.get_quantile(0.05)).mean())


def is_typical_print(tones: Tones) -> bool:
    """Return whether fading explains a tinted black better than the subject does."""
    red, green, blue = tones.black
    if blue - red > MOST_BLUE or green > max(red, blue):  # sky, sea or foliage
        return False
    ranges = tones.white - tones.black
    if ranges.min() < LEAST_BALANCE * ranges.max():  # a stage in red light
        return False
    if max(measure_orange(tones.get_quantile(share)) for share in (0.5, 0.9)) > MOST_ORANGE:  # a sunset
        return False
    shading = min((tones.get_quantile(share + 0.65) - tones.get_quantile(share)).max() for share in (0.05, 0.3))
    if shading < LEAST_SHADING:  # a title card
        return False
    has_shadows = measure_toe(tones) < MOST_TOE
    is_muted = measure_correlation(tones) > LEAST_CORRELATION
    return (has_shadows and is_muted) or measure_magenta(tones.black) > CLEAR_MAGENTA


def measure_orange(color: Values) -> float:
    red, green, blue = color
    return float(min(red - green, green - blue))
