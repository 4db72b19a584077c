"""Hold the tone curves that undo fading, one for each of red, green and blue, and apply them."""

import math
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import ImageArray, Values, get_white, strips

NEW_BLACK = 0.02
"""Leaves room for the grain below a picture's black."""

HARDLY = 0.5
"""A correction of a smaller amount gets a note on how to force it."""


class Curves(NamedTuple):
    """Map a faded picture to a neutral one. Levels run from 0 to 1.

    black, white: where each channel of the faded picture begins and ends. gamma: balances its midtones.
    amount: how much of the correction applies; 0 for a picture that is not faded.
    lift: the gain of the corrected shadows. It falls towards white, so nothing clips.
    """

    black: tuple[float, ...] = (0.0, 0.0, 0.0)
    white: tuple[float, ...] = (1.0, 1.0, 1.0)
    gamma: tuple[float, ...] = (1.0, 1.0, 1.0)
    amount: float = 0.0
    lift: float = 1.0

    @property
    def gain(self) -> float:
        """Return roughly how much the contrast grows, and with it the noise."""
        return math.pow(self.lift, self.amount / 2) / (1 - self.amount * sum(self.black) / 3)

    def map_levels(self, levels: NDArray[np.float64], channel: int) -> NDArray[np.float64]:
        """Return the corrected levels of a channel. Pure black and white stay, for bars and subtitles."""
        bottom = min(NEW_BLACK, *self.black)
        # white is not stretched to 1, which would turn night into day
        contrast = max((white - black) / (1.001 - black) for black, white in zip(self.black, self.white, strict=True))
        shares = np.linspace(0, 1, 33)
        before = self.black[channel] + shares * (self.white[channel] - self.black[channel])
        after = bottom + shares ** self.gamma[channel] * contrast * (1 - bottom)
        corrected = np.interp(levels, [0, *before, 1], [0, *after, 1])
        lifted = self.lift * corrected / (1 + (self.lift - 1) * corrected)
        return levels + self.amount * (lifted - levels)

    def map_colors(self, colors: Values) -> Values:
        """Do the same with RGB (N, 3)."""
        channels = [self.map_levels(levels, channel) for channel, levels in enumerate(colors.T.astype(np.float64))]
        return np.stack(channels, 1).astype(np.float32)


def parse_curves(values: Any) -> Curves | None:
    """Return the curves that were stored as JSON; None for None."""
    if values is None:
        return None
    black, white, gamma, amount, *later = values  # 0.12.0 stored no lift, and 0.13.0 one more value after it
    return Curves(tuple(black), tuple(white), tuple(gamma), amount, *later[:1])


def apply_curves(image: ImageArray, curves: Curves, dimming: float = 1.0) -> NDArray[np.uint16]:
    """Return the corrected image in 16 bits. dimming: the gain of a fade that was added after the film had faded."""
    levels = np.linspace(0, 1, get_white(image) + 1)
    undimmed = np.minimum(levels / dimming, 1)
    changes = np.stack([curves.map_levels(undimmed, channel) - undimmed for channel in range(3)], 1)
    table = np.rint(65535 * (levels[:, None] + dimming * changes).clip(0, 1)).astype(np.uint16)
    if image.dtype == np.uint8:
        corrected = cv2.LUT(image, table[None])
        return np.asarray(corrected, np.uint16)
    result = np.empty(image.shape, np.uint16)
    for rows in strips(*image.shape[:2]):
        for channel in range(3):
            result[rows, :, channel] = table[:, channel].take(image[rows, :, channel])
    return result
