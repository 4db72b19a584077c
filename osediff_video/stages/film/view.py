"""Describe the part of a frame that the stabiliser shows.

Points are complex numbers, x + iy, from the frame's centre, in half diagonals of the displayed picture.
"""

from typing import Any, NamedTuple

import numpy as np

from osediff_video.stages.film.overlays import Luma

Box = tuple[int, ...]
"""The black bars at the top, bottom, left and right, in source pixels."""


class View(NamedTuple):
    """Show the point `turn * z + shift` at z, between the bars. size: the source's. aspect: of its pixels.

    pinned: the mask of subtitles and date stamps, which do not move.
    """

    turn: complex
    shift: complex
    bars: Box
    size: tuple[int, int]
    aspect: float
    pinned: Luma | None = None

    @property
    def unit_px(self) -> float:
        return float(np.hypot(self.size[0], self.size[1] * self.aspect)) / 2

    def locate(self, rows: Any, columns: Any) -> Any:
        """Return points. rows, columns: in source pixels from the top left corner."""
        return ((columns - self.size[1] / 2) * self.aspect + 1j * (rows - self.size[0] / 2)) / self.unit_px

    def measure_overhang(self) -> float:
        """Return the share by which the view must shrink to show no border."""
        (top, bottom, left, right), (height, width) = self.bars, self.size
        corners = self.locate(np.array([[top], [height - bottom]]), np.array([left, width - right])).ravel()
        turned = (corners * self.turn).view(float)
        return max(0.0, float((1 - (corners - self.shift).view(float) / turned).max()))
