"""Turn the light that was measured over a stretch of one scene into the correction of one moment.

Lasting changes are followed where they happen. Flashes, passing objects and fades are not changes of the light.
"""

from collections.abc import Callable
from typing import NamedTuple

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from osediff_video.color.correction import LUMA
from osediff_video.color.fading import Tones
from osediff_video.color.lighting import measure_correction

type Series = NDArray[np.float64]
"""Values by sample, (N, ...)."""

SAMPLES_PER_S = 4

# Each is a number of samples before a moment, and as many after it.
REACH = 28
FLASH = 2
LASTING = 6

WANDER = (0.35, 0.35, 0.08)
"""Stops of brightness, warmth and tint. Smaller changes come from the content, and to follow them would pump."""

BLACK = 0.03
FADED = 0.12
"""The share of its contrast that a picture has at the end of a fade."""


class Light(NamedTuple):
    """Hold what is measured in one frame: a correction, and the mean luma of its darker and its lighter tones."""

    brightness: float
    warmth: float
    tint: float
    darker: float
    lighter: float


def measure_light(tones: Tones) -> Light:
    correction = measure_correction(tones)
    # without the extremes, since a logo or a subtitle stays through a fade
    deciles = np.quantile(tones.pixels @ LUMA, np.linspace(0.1, 0.9, 9))
    return Light(correction.brightness, correction.warmth, correction.tint, deciles[:4].mean(), deciles[5:].mean())


def follow_light(lights: Series, at: int) -> Series:
    """Return the brightness, the warmth and the tint for one of the evenly spaced `Light`s, (N, 5)."""
    darker, lighter = lights[:, 3:].T
    contrast = lighter - darker
    is_fading = find_fade_ins(contrast) | find_fade_ins(contrast[::-1])[::-1]
    lit = np.flatnonzero(~is_fading & (lighter > BLACK))
    if not len(lit):
        return np.zeros(3)
    lasting = keep_lasting(lights[lit, :3])
    present = np.array([np.interp(at, lit, channel) for channel in lasting.T])
    differences = lasting - present
    weights = np.exp(-np.square(differences / WANDER) / 2)
    pull = (weights * differences).sum(axis=0) / (weights.sum(axis=0) + 1)
    # while the light changes, that pull would make steps of a slope
    change = np.abs(differences[np.abs(lit - at) <= LASTING]).max(axis=0, initial=0)
    calmed: Series = present + pull * np.exp(-np.square(change / WANDER) / 2)
    return calmed


def find_fade_ins(contrast: Series) -> NDArray[np.bool_]:
    """Return the samples in which the contrast rises steadily from almost none, as from black or from white."""
    rises = np.split(contrast, np.flatnonzero(np.diff(contrast) <= 0) + 1)
    return np.concatenate([np.full(len(rise), rise[0] < FADED * rise[-1]) for rise in rises])


def keep_lasting(values: Series) -> Series:
    """Remove short peaks and troughs, and keep steps and slopes where they are."""

    def remove_peaks(values: Series) -> Series:
        return slide(slide(values, LASTING, np.min), LASTING, np.max)

    def remove_troughs(values: Series) -> Series:
        return -remove_peaks(-values)

    steady = slide(values, FLASH, np.median)
    # each order alone would settle on one side of a light that swings
    return (remove_troughs(remove_peaks(steady)) + remove_peaks(remove_troughs(steady))) / 2


def slide(values: Series, radius: int, reduce: Callable[..., Series]) -> Series:
    padded = np.pad(values, ((radius, radius), (0, 0)), "symmetric")
    return reduce(sliding_window_view(padded, 2 * radius + 1, axis=0), axis=-1)
