"""Tell from single pictures whether a video is drawn, and whether it has one colour only."""

from typing import NamedTuple

import cv2
import numpy as np

from image_core.images import ImageArray
from osediff_video.shots.edits import find_lit_lines
from osediff_video.workflow.inspect.film.changes import read_luma

OUTLINED = 1.5
INK_PER_TEXTURE = 20
"""A drawing has this much ink at least, and so many times its texture: the more its fills vary, the more it needs."""
FLAT = 0.015
"""With less texture, a picture is a graphic even without outlines."""
MOST_TINT_ERROR = 4.5


class Look(NamedTuple):
    """Describe a picture.

    texture: the contrast in its calmer parts against that of its edges. Fills have none.
    ink: the energy of thin dark lines against that of thin bright ones. A photograph has about as much of each.
    colors: the chroma that brightness does not explain, in 8-bit code values. A tint or toning has none.
    """

    texture: float
    ink: float
    colors: float

    @property
    def is_drawn(self) -> bool:
        return self.texture < FLAT or self.ink > max(OUTLINED, INK_PER_TEXTURE * self.texture)

    @property
    def is_monochrome(self) -> bool:
        return self.colors < MOST_TINT_ERROR


def measure_look(image: ImageArray) -> Look:
    luma = read_luma(image).astype(np.float32)
    inside_bars = find_lit_lines(luma.mean(1)), find_lit_lines(luma.mean(0))
    luma = luma[inside_bars]
    calm, edges = np.quantile(cv2.morphologyEx(luma, cv2.MORPH_GRADIENT, np.ones((3, 3))), (0.4, 0.95))
    lines = (cv2.morphologyEx(luma, kind, np.ones((5, 5))) for kind in (cv2.MORPH_BLACKHAT, cv2.MORPH_TOPHAT))
    dark, bright = (float(np.square(one).mean()) + 1 for one in lines)
    return Look(calm / (edges + 1), dark / bright, measure_colors(image[inside_bars]))


def measure_colors(image: ImageArray) -> float:
    sampled = image[::4, ::4]
    pixels = np.ascontiguousarray(sampled)
    luma = read_luma(pixels).reshape(-1, 1).astype(np.float64)
    chroma = pixels.reshape(-1, 3).astype(np.float64) - luma
    terms = (luma / 255) ** np.arange(4)
    return float((chroma - terms @ np.linalg.lstsq(terms, chroma, rcond=None)[0]).std())
