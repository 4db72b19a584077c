"""Tell a cartoon from live action, and from test patterns, titles and screens, which are flat too."""

from collections.abc import Sequence

import cv2
import numpy as np

from image_core.images import ImageArray, Values
from osediff_video.stages.live_action import flatness
from osediff_video.workflow.inspect.film.changes import read_luma
from osediff_video.workflow.inspect.film.look import measure_look

LEAST_COLORS = 10
LEAST_FLATNESS = 0.36
LEAST_OBLIQUE = 0.08
MOST_UPRIGHT = 0.26

FLAT_FILLS = 0.45
CLEAR_INK = 1.8
"""A sparse drawing has few curves, and is told by its fills and dark outlines."""

EDGE_SLOPE = 12  # code values per pixel


def is_cartoon(frames: Sequence[ImageArray]) -> bool:
    """Return whether most of some small frames from all over a video are drawn."""
    return 2 * sum(map(is_cel, frames)) > len(frames)


def is_cel(frame: ImageArray) -> bool:
    luma = read_luma(frame).astype(np.float32)
    flat = flatness(luma)
    if flat < LEAST_FLATNESS or (look := measure_look(frame)).colors < LEAST_COLORS:
        return False
    return has_curves(luma) or (flat > FLAT_FILLS and look.ink > CLEAR_INK)


def has_curves(luma: Values) -> bool:
    """Return whether many edges run in all directions. Those of rooms and graphics are upright or level."""
    slopes = (cv2.Scharr(luma, -1, 1, 0) + 1j * cv2.Scharr(luma, -1, 0, 1)) / 32
    angles = np.angle(slopes[np.abs(slopes) > EDGE_SLOPE])
    oblique = np.count_nonzero(np.abs(np.sin(2 * angles)) > 0.5) / luma.size
    return bool(oblique > LEAST_OBLIQUE and abs(np.exp(4j * angles).mean()) < MOST_UPRIGHT)
