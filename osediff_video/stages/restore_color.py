"""Apply the curves that the analysis has chosen for each scene: `--restore-color`."""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from image_core.upscalers.added_detail import ramp
from osediff_video.color.curves import Curves, apply_curves
from osediff_video.color.fading import Tones, sample_tones
from osediff_video.stage import Stage
from osediff_video.stages.source import replace_source_image
from osediff_video.types import Frame

BLACK_TOLERANCE = 0.03
"""A frame's black may lie so far below its scene's, by grain and flicker, before it counts as dimmed."""

SHADOWS = 0.04
OTHER_FILM = (0.04, 0.1)
"""If that share of a frame is so far below its scene's black, the scene has dissolved into unfaded film."""


@dataclass(frozen=True)
class RestoreColor(Stage):
    uses_device = own_thread = restarts = False

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        return (correct_frame(frame, frame.side[Curves]) for frame in frames)


def correct_frame(frame: Frame, curves: Curves) -> Frame:
    if not curves.amount:
        return frame
    tones = sample_tones(frame.image, frame.alpha)
    dimming = measure_dimming(tones, curves)
    too_dark = (dimming * np.array(curves.black) - tones.get_quantile(SHADOWS)).max()
    curves = curves._replace(amount=curves.amount * (1 - float(ramp(too_dark, OTHER_FILM))))
    return replace_source_image(frame, apply_curves(frame.image, curves, dimming))


def measure_dimming(tones: Tones, curves: Curves) -> float:
    """Return the gain of a fade that an editor has added, else 1. Below the film's black, the curves would tint it."""
    channel = int(np.argmax(curves.black))
    of_black = (tones.black[channel] + 1e-3) / max(curves.black[channel] - BLACK_TOLERANCE, 1e-3)
    of_white = tones.white[channel] / curves.white[channel]
    return float(min(1, max(of_black, of_white)))
