"""Fit the frames of a live source whose size changes into results of one size."""

from dataclasses import replace
from typing import NamedTuple, cast

import numpy as np

from image_core.images import resize_bicubic
from image_core.upscalers.interface import Size
from osediff_video.types import Frame, ImageArray, Plane

MAX_STRETCH = 1.03
"""By which the shape of a frame may be off and still fill the result, since senders round its sides."""


class Fit(NamedTuple):
    """Hold the size that a picture gets, and that of the black canvas on whose middle it lies."""

    picture: Size
    canvas: Size

    def apply(self, frame: Frame) -> Frame:
        if frame.size == self.canvas:
            return frame
        spare = [whole - part for whole, part in zip(self.canvas, self.picture, strict=True)]
        margins = [(pixels // 2, pixels - pixels // 2) for pixels in spare]
        image = cast(ImageArray, np.pad(resize_bicubic(frame.image, *self.picture), [*margins, (0, 0)]))
        alpha = frame.alpha
        if alpha is not None:
            alpha = cast(Plane, np.pad(resize_bicubic(alpha, *self.picture), margins))
        return replace(frame, pixels=image, original=image, alpha=alpha)


def choose_fit(size: Size, first: Size, max_growth: float) -> Fit:
    """Return how a frame gets the shape of the first one. It keeps its pixels, unless it would outgrow the results.

    max_growth: how many times as large as the first frame a canvas may be.
    """
    growth = max(own / usual for own, usual in zip(size, first, strict=True))
    reduction = min(1, max_growth / growth)
    height, width = (max(1, round(side * reduction)) for side in size)
    canvas = max(height, round(first[0] * growth * reduction)), max(width, round(first[1] * growth * reduction))
    has_same_shape = max(canvas[0] / height, canvas[1] / width) <= MAX_STRETCH
    return Fit((height, width), (height, width) if has_same_shape else canvas)
