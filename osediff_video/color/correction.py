"""Correct the brightness, the white balance and the saturation of a picture in SDR."""

from functools import lru_cache
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import ImageArray, get_white, strips
from image_core.options.upscale import UpscaleOptions
from image_core.reporting.remarks import Remark

GAMMA = 2.2
LUMA = np.array([0.2126, 0.7152, 0.0722])
BALANCE_KNEE = 0.7
BRIGHTNESS_KNEE = 0.4
"""Linear light above which what was raised is compressed, so that white stays white."""


class Correction(NamedTuple):
    """Hold a correction, in stops of linear light. warmth: of red against blue. tint: of magenta against green."""

    brightness: float = 0.0
    warmth: float = 0.0
    tint: float = 0.0
    saturation: float = 1.0

    @property
    def noise_gain(self) -> float:
        """Return by how much the code values of the shadows grow, and with them the noise."""
        return float(2 ** (self.brightness / GAMMA))


NO_CORRECTION = Correction()


def choose_correction(options: UpscaleOptions, measured: Correction = NO_CORRECTION) -> Correction:
    """Return what the options ask for. measured: in the picture, for those that are auto."""
    brightness = measured.brightness if options.brightness == "auto" else options.brightness
    balance = measured if options.white_balance == "auto" else Correction(warmth=options.white_balance)
    tint = balance.tint if options.tint is None else options.tint
    return Correction(brightness, balance.warmth, tint, options.saturation)


def list_measured(options: UpscaleOptions, measured: Correction) -> dict[str, float]:
    """Return the numbers that auto has chosen, by the options that take them."""
    chosen = {}
    if options.brightness == "auto":
        chosen["brightness"] = measured.brightness
    if options.white_balance == "auto":
        chosen["white_balance"] = measured.warmth
        if options.tint is None:
            chosen["tint"] = measured.tint
    return {name: value + 0 for name, value in chosen.items()}  # never -0


def describe_measured(options: UpscaleOptions, measured: Correction, where: str = "") -> list[str]:
    """Return a line with the numbers that auto has chosen, if any option is auto."""
    chosen = [f"--{name.replace('_', '-')} {value:g}" for name, value in list_measured(options, measured).items()]
    line = f"auto{where}: {' '.join(chosen)}"
    return [Remark(line, line)] if chosen else []


def apply_correction(image: ImageArray, correction: Correction) -> NDArray[np.uint16]:
    """Return the corrected RGB image in 16 bits. Black and white stay, as in bars and subtitles."""
    table = build_table(correction, get_white(image))
    result = np.empty(image.shape, np.uint16)
    mixing = correction.saturation * np.eye(3) + (1 - correction.saturation) * LUMA
    for rows in strips(*image.shape[:2]):
        toned = cv2.LUT(image[rows], table)
        result[rows] = toned if correction.saturation == 1 else cv2.transform(toned, mixing)
    return result


@lru_cache(8)
def build_table(correction: Correction, white: int) -> NDArray[np.uint16]:
    """Return the new value of each code value in each channel, (1, white + 1, 3)."""
    light = np.linspace(0, 1, white + 1)[:, None] ** GAMMA
    stops = np.array([correction.warmth / 2, -correction.tint, -correction.warmth / 2])
    gains = 2 ** (stops - stops.min())  # none is lowered, which would tint clipped highlights
    balanced = compress_highlights(light * gains, gains, BALANCE_KNEE)
    gain = 2**correction.brightness / (LUMA @ gains)
    if gain >= 1:
        exposed = compress_highlights(balanced * gain, gain, BRIGHTNESS_KNEE)
    else:
        exposed = gain * balanced / (1 + (gain - 1) * balanced)  # that gain in the shadows, and none at white
    return np.rint(65535 * exposed ** (1 / GAMMA)).astype(np.uint16)[None]


def compress_highlights(
    light: NDArray[np.float64], peak: float | NDArray[np.float64], knee: float
) -> NDArray[np.float64]:
    """Map light from `knee` to `peak` smoothly onto the range from `knee` to 1."""
    excess = np.maximum(light - knee, 0)
    bend = 1 / (1 - knee) - 1 / (peak - knee)
    return np.minimum(light, knee) + excess / (1 + bend * excess)
