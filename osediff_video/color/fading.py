"""Tell a faded picture from one in coloured light, and fit the curves that undo the fading.

Dyes that have faded no longer block the light, so shadows turn pale and tinted. Coloured light leaves black black.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import ImageArray, Values, get_white
from image_core.upscalers.added_detail import ramp
from osediff_video.color.curves import Curves

THUMBNAIL = (128, 96)
MARGIN = 1 / 16
"""Of each side: the gate's edge, sprocket holes and a tape's head switch."""
BAR_LEVEL = 0.15
BAR_SPREAD = 0.04
OUTLIERS = 0.003
NEUTRAL = 0.02

# Each pair is where a sign starts to count, and where it counts fully.
TINTED_BLACK = (0.05, 0.09)
MAGENTA_BLACK = (0.02, 0.05)
RAISED_BLACK = (0.08, 0.13)
VIOLET_SHADOWS = (0.12, 0.2)
COOL_CAST = (0.05, 0.09)
UNIFORM_CAST = (0.85, 0.92)

# A faded photograph meets all of these.
SHADING = (0.015, 0.03)
CONTRAST = (0.12, 0.25)
CHANNEL_BALANCE = (0.35, 0.5)
CORRELATION = (0.45, 0.7)
TOE = (0.2, 0.12)
MIDTONE_CAST = (0.38, 0.28)
ORANGE = (0.14, 0.1)
BLUE_BLACK = (0.25, 0.15)
LIGHTEST_BLACK = (0.45, 0.33)

NEAR_GREY = 0.15
MAX_GAMMA = 1.6


@dataclass(frozen=True, eq=False)
class Tones:
    """Hold sampled colours of one or more pictures: RGB (N, 3) from 0 to 1."""

    pixels: Values

    @cached_property
    def ranked(self) -> Values:
        return np.sort(self.pixels, axis=0)

    def get_quantile(self, share: float) -> Values:
        return np.asarray(self.ranked[round(share * (len(self.pixels) - 1))])

    @property
    def black(self) -> Values:
        return self.get_quantile(OUTLIERS)

    @property
    def white(self) -> Values:
        return self.get_quantile(1 - OUTLIERS)

    @property
    def is_grey(self) -> bool:
        return bool(np.ptp(self.pixels, axis=1).mean() < NEUTRAL)

    def stretch(self, colors: Values) -> Values:
        """Return colours with this picture's black at 0 and its white at 1."""
        stretched: Values = (colors - self.black) / np.maximum(self.white - self.black, 1e-3)
        return np.clip(stretched, 1e-3, 1, out=stretched)


def sample_tones(image: ImageArray, alpha: NDArray | None = None) -> Tones:
    """Return the colours of an image without its bars, its margin and what is transparent."""
    # sampled, not averaged, which would lose the small shadows of a texture
    small = cv2.resize(image, THUMBNAIL) * np.float32(1 / get_white(image))
    green = small[..., 1]
    inside = find_picture_rows(green), find_picture_rows(green.T)
    if alpha is not None and (visible := cv2.resize(alpha, THUMBNAIL)[inside] > 0).any():
        return Tones(small[inside][visible])
    return Tones(small[inside].reshape(-1, 3))


def find_picture_rows(plane: Values) -> slice:
    """Return the rows between flat bars, if there is one at each end, less the margin."""
    margin = round(MARGIN * len(plane))
    ranked = np.sort(plane, axis=1)
    # not the extremes: a subtitle or a logo may lie in a bar
    levels = ranked[:, plane.shape[1] * 2 // 3]
    is_picture = (levels - ranked[:, 1] > BAR_SPREAD) | (levels > BAR_LEVEL)
    inner = is_picture[margin:-margin]
    bar = min(int(inner.argmax()), int(inner[::-1].argmax()), len(plane) // 3)
    skipped = margin + bar + 2  # a bar's edge is blurred, and rarely centred exactly
    return slice(skipped, -skipped)


def pool_tones(pictures: Sequence[Tones]) -> Tones:
    return Tones(np.concatenate([picture.pixels for picture in pictures]))


def measure_correlation(tones: Tones) -> float:
    """Return the lowest correlation between two channels: near 1 where one hue covers the picture."""
    covariance = np.cov(tones.pixels.T, bias=True) + 1e-8
    deviations = np.sqrt(covariance.diagonal())
    return float((covariance / np.outer(deviations, deviations)).min())


def measure_cool_cast(color: Values) -> float:
    """Return how far a colour leans to blue, green or magenta. A warm cast may be a lamp or the evening sun."""
    red, green, blue = color
    return float(max(blue - red, green - red, min(red, blue) - green))


def measure_tint(tones: Tones) -> float:
    """Return how far black is from neutral. Green does not count: that is foliage."""
    red, green, blue = tones.black
    return float(max(red, blue) - min(red, green, blue))


def measure_magenta(color: Values) -> float:
    """Return the cast that is rare in nature, and usual in film: its magenta dye lasts longest."""
    red, green, blue = color
    return float((red + blue) / 2 - green)


def measure_orange(color: Values) -> float:
    red, green, blue = color
    return float(min(red - green, green - blue))


def rate_signs(tones: Tones) -> float:
    """Return from 0 to 1 how clearly a picture shows any sign of fading."""
    red, _, blue = shadows = tones.get_quantile(0.25)
    violet = measure_magenta(shadows) / (shadows.mean() + 0.1)
    cool = min(measure_cool_cast(tones.get_quantile(share)) for share in (0.5, 0.9, 1 - OUTLIERS))
    is_uniform = ramp(measure_correlation(tones), UNIFORM_CAST)
    signs = (
        ramp(measure_tint(tones), TINTED_BLACK),
        ramp(tones.black.min(), RAISED_BLACK),
        ramp(violet, VIOLET_SHADOWS) * is_uniform * bool(blue > red),
        ramp(cool, COOL_CAST) * is_uniform,
    )
    return float(max(signs))


def rate_plausibility(tones: Tones) -> float:
    """Return from 0 to 1 whether fading can explain a picture, rather than its subject."""
    ranges = tones.white - tones.black + 1e-6
    shading = min((tones.get_quantile(share + 0.65) - tones.get_quantile(share)).max() for share in (0.05, 0.3))
    cast = max(np.ptp(tones.stretch(tones.get_quantile(share))) for share in (0.5, 0.8))
    toe = tones.stretch(tones.get_quantile(0.05)).mean()
    is_magenta = ramp(measure_magenta(tones.black), MAGENTA_BLACK)
    conditions = (
        ramp(shading, SHADING),  # a title card
        ramp(ranges.max(), CONTRAST),  # a wall, or leader
        ramp(ranges.min() / ranges.max(), CHANNEL_BALANCE),  # a stage in red light
        max(is_magenta, ramp(measure_correlation(tones), CORRELATION)),  # vivid colours
        max(is_magenta, ramp(toe, TOE)),  # a texture without shadows, such as a field
        ramp(cast, MIDTONE_CAST),  # coloured light
        ramp(max(measure_orange(tones.get_quantile(share)) for share in (0.5, 0.9)), ORANGE),  # a sunset
        ramp(tones.black[2] - tones.black[0], BLUE_BLACK),  # sky or sea
        ramp(tones.black.min(), LIGHTEST_BLACK),  # snow or fog
    )
    return float(min(conditions))


def rate_fading(tones: Tones) -> float:
    return rate_signs(tones) * rate_plausibility(tones)


def fit_curves(tones: Tones) -> Curves:
    """Return the curves that make black, white and the nearly grey midtones neutral."""
    if tones.is_grey:
        tones = Tones(tones.pixels.mean(1, keepdims=True).repeat(3, 1))
    amount = round(rate_fading(tones), 2)
    if not amount:
        return Curves()
    red, green, blue = tones.white
    # highlights are often yellow by nature, so half of that stays
    white = np.array([red, green, max(blue, (blue + min(red, green)) / 2)])
    gamma = fit_gamma(tones.stretch(tones.pixels))
    return Curves(round_levels(tones.black), round_levels(white), round_levels(gamma), amount)


def fit_gamma(stretched: Values) -> Values:
    """Return the exponents that balance the midtones. Which of them are grey shows only as the cast goes."""
    gamma = np.ones(3, np.float32)
    for _ in range(3):
        colors = stretched**gamma
        grey = colors.mean(1)
        weights = grey * (1 - grey) * np.exp(-np.square(np.ptp(colors, axis=1) / NEAR_GREY)) + 1e-9
        logarithms = np.log(np.average(colors, 0, weights).clip(0.01, 0.99))
        gamma = (gamma * logarithms[1] / logarithms).clip(1 / MAX_GAMMA, MAX_GAMMA)
    red, _, blue = gamma.tolist()
    # midtones are green, yellow or brown by nature, so only red, magenta and blue are removed
    return np.array([max(1, red * min(blue, 1)), 1, max(1, blue)], np.float32)


def round_levels(levels: Values) -> tuple[float, ...]:
    return tuple(round(float(level), 3) for level in levels)
