"""Measure the signs of fading in a picture, and fit the curves that undo it.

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
PATCHES = (20, 15)
MARGIN = 1 / 16
"""Of each side: the gate's edge, sprocket holes and a tape's head switch."""
BAR_LEVEL = 0.15
BAR_SPREAD = 0.04
OUTLIERS = 0.003
NEUTRAL = 0.02

# Each pair is where a sign starts to count, and where it counts fully.
TINTED_BLACK = (0.05, 0.09)
RAISED_BLACK = (0.08, 0.13)
VIOLET_SHADOWS = (0.12, 0.2)
COOL_CAST = (0.05, 0.09)
UNIFORM_CAST = (0.85, 0.92)

# A picture beyond one of these limits is corrected only by force.
LEAST_CONTRAST = 0.06
LIGHTEST_BLACK = 0.6
MONOCHROME = 0.04
"""See `measure_hues`. Tinted film has up to 0.03 after compression, and faded prints have over 0.05."""

WHITE_TRUST = 0.5
"""The share of the highlights' cast that is put down to fading; the rest may be the subject's colour."""

NEAR_GREY = 0.15
DEEP_TINT = (0.2, 0.35)
MAX_GAMMA = (1.6, 2.4)
"""At these two tints of black: a dye that is nearly gone bends its curve further."""


@dataclass(frozen=True, eq=False)
class Tones:
    """Hold sampled colours of one or more pictures: RGB (N, 3) from 0 to 1.

    patches: the same, averaged over areas in which grain and the errors of compression cancel out; None is `pixels`.
    """

    pixels: Values
    patches: Values | None = None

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

    @property
    def is_flat(self) -> bool:
        return bool((self.white - self.black).max() < 1 / 255)

    def stretch(self, colors: Values) -> Values:
        """Return colours with this picture's black at 0 and its white at 1."""
        span = np.maximum(self.white - self.black, 1e-3)
        stretched: Values = (colors - self.black) / span
        return np.clip(stretched, 1e-3, 1, out=stretched)


def sample_tones(image: ImageArray, alpha: NDArray | None = None) -> Tones:
    """Return the colours of an image without its bars, its margin and what is transparent."""
    # sampled, not averaged, which would lose the small shadows of a texture
    small = cv2.resize(image, THUMBNAIL) * np.float32(1 / get_white(image))
    green = small[..., 1]
    inside = find_picture_rows(green), find_picture_rows(green.T)
    if alpha is not None and (visible := cv2.resize(alpha, THUMBNAIL)[inside] > 0).any():
        return Tones(small[inside][visible])
    patches = cv2.resize(small[inside], PATCHES, interpolation=cv2.INTER_AREA)
    return Tones(small[inside].reshape(-1, 3), patches.reshape(-1, 3))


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
    patches = [picture.pixels if picture.patches is None else picture.patches for picture in pictures]
    return Tones(np.concatenate([picture.pixels for picture in pictures]), np.concatenate(patches))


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
    """Return how far black is from neutral."""
    return float(np.ptp(tones.black))


def measure_magenta(color: Values) -> float:
    """Return the cast that is rare in nature, and usual in film: its magenta dye lasts longest."""
    red, green, blue = color
    return float((red + blue) / 2 - green)


def measure_hues(tones: Tones) -> float:
    """Return how much colour varies at equal brightness, relative to the contrast; near 0 for tinted monochrome."""
    # averaging removes noise, but mixes the two hues of a film that is both toned and tinted
    scatter = min(measure_scatter(colors) for colors in (tones.pixels, tones.patches) if colors is not None)
    return scatter / float(tones.pixels.mean(1).std() + 1e-6)


def measure_scatter(colors: Values) -> float:
    """Return the standard deviation of chroma among colours of nearly the same brightness."""
    grey = colors.mean(1, keepdims=True)
    chroma = (colors - grey)[grey[:, 0].argsort(kind="stable")]
    steps = np.diff(chroma, axis=0, prepend=chroma[:1])
    return float(np.sqrt(np.square(steps).mean() / 2))


def is_tinted_monochrome(tones: Tones, limit: float = MONOCHROME) -> bool:
    return not tones.is_grey and measure_hues(tones) < limit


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


def find_obstacle(tones: Tones) -> str | None:
    """Return why a picture's black says nothing about fading; None where it does."""
    if (tones.white - tones.black).max() < LEAST_CONTRAST or tones.black.min() > LIGHTEST_BLACK:
        return "it has no shadows to judge by"
    return "it has a single tint, like sepia or a tinted film" if is_tinted_monochrome(tones) else None


def rate_fading(tones: Tones) -> float:
    return 0.0 if find_obstacle(tones) else rate_signs(tones)


def fit_curves(tones: Tones, force: bool = False) -> Curves:
    """Return the curves that make black and the nearly grey midtones neutral. force: also if it does not look faded."""
    if tones.is_grey:
        tones = Tones(tones.pixels.mean(1, keepdims=True).repeat(3, 1))
    amount = 1.0 if force else round(rate_fading(tones), 2)
    if not amount or tones.is_flat:
        return Curves()
    gamma = fit_gamma(tones.stretch(tones.pixels), float(np.interp(measure_tint(tones), DEEP_TINT, MAX_GAMMA)))
    return Curves(round_levels(tones.black), round_levels(fit_white(tones)), round_levels(gamma), amount)


def fit_white(tones: Tones) -> Values:
    """Return the colour that is to become neutral in the highlights."""
    red, green, blue = tones.white
    # highlights are often yellow by nature, so half of that stays
    white = np.array([red, green, max(blue, (blue + min(red, green)) / 2)])
    room = 1 - tones.black
    contrast = (white - tones.black) / (room + 1e-6)
    # one hue over all tones is a cast, whatever the subject
    trust = 1.0 if is_tinted_monochrome(tones) else WHITE_TRUST
    return np.asarray(tones.black + room * contrast.max() * (contrast / contrast.max()) ** trust)


def fit_gamma(stretched: Values, limit: float) -> Values:
    """Return the exponents that balance the midtones. Which of them are grey shows only as the cast goes."""
    gamma = np.ones(3, np.float32)
    for _ in range(3):
        colors = stretched**gamma
        grey = colors.mean(1)
        saturation = np.ptp(colors, axis=1) / NEAR_GREY
        weights = grey * (1 - grey) * np.exp(-np.square(saturation)) + 1e-9
        logarithms = np.log(np.average(colors, 0, weights).clip(0.01, 0.99))
        gamma = (gamma * logarithms[1] / logarithms).clip(1 / limit, limit)
    red, _, blue = gamma.tolist()
    # midtones are green, yellow or brown by nature, so only red, magenta and blue are removed
    return np.array([max(1, red * min(blue, 1)), 1, max(1, blue)], np.float32)


def round_levels(levels: Values) -> tuple[float, ...]:
    return tuple(round(float(level), 3) for level in levels)
