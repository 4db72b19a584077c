"""Correct what a result lacks or adds, and the source's noise and compression cannot explain: the fidelity guard."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

import numpy as np

from osediff_video.filters.residual import MEAN_FRAMES, FaintPoints, Residual
from osediff_video.filters.yuv import Floats, with_changes, yuv_of
from osediff_video.images.edges import extend_colors
from osediff_video.options import VideoOptions
from osediff_video.stage import Stage
from osediff_video.types import Frame
from osediff_video.types.frame import Compare, Unrounded

LEAST_NOISE, NOISE_OF_BLOCKS = 0.3, 0.8
"""In 8-bit code values after smoothing: rounding, and what the strongest compression adds, which no mean removes."""

COARSER_CHROMA = 1.7
"""Codecs make larger errors in chroma, which would come back as colour fringes."""

USUAL_COMPRESSION = 0.3
"""Where no damage was estimated."""


class Guard(Stage):
    """Put back what the model has erased, and take out what it has invented."""

    def __init__(self, options: VideoOptions) -> None:
        self.context = 0 if options.temporal == "off" else MEAN_FRAMES

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        comparison = Comparison(FaintPoints() if self.context else None)
        for frame in frames:
            compare = partial(comparison.changes, frame.damage.deblock if frame.damage else USUAL_COMPRESSION)
            own = frame.pixels.corrected(compare) if isinstance(frame.pixels, Unrounded) else None
            yield replace(frame, pixels=own) if own else corrected(frame, compare)


class Comparison:
    """Compare the frames of a scene with their results. points: None takes each frame by itself."""

    def __init__(self, points: FaintPoints | None) -> None:
        self.points = points
        self.source: Sequence[Floats] = ()
        self.last: list[Floats | None] = []

    def changes(self, compression: float, source: Sequence[Floats], result: Sequence[Floats]) -> list[Floats | None]:
        """Return what to add to Y, U and V. A repeated frame gets the same, so that it stays still."""
        if self.points and self.source and all(map(np.array_equal, source, self.source)):
            return self.last
        floor = LEAST_NOISE + NOISE_OF_BLOCKS * compression
        luma, u, v = map(Residual, source, result, (floor, COARSER_CHROMA * floor, COARSER_CHROMA * floor))
        self.source, self.last = source, [self.of_luma(luma), u.content(), v.content()]
        return self.last

    def of_luma(self, luma: Residual) -> Floats | None:
        if self.points is None or (points := self.points.update(luma)) is None:
            return luma.content(streaks=True)
        luma.subtract(points)
        rest = luma.content(streaks=True)
        return points if rest is None else points + rest


def corrected(frame: Frame, compare: Compare) -> Frame:
    frame, source = replace(frame, pixels=frame.samples), frame.source
    if frame.alpha is not None:
        source = Frame(extend_colors(source.image, frame.alpha))  # as the model saw it
    elif frame.planes is None:
        source = Frame(source.image)  # RGB has lost what lies outside it
    size = min(source.size[0], frame.size[0]), min(source.size[1], frame.size[1])
    wanted = yuv_of(source, size)
    changes = compare(wanted, yuv_of(frame, size))
    if all(change is None for change in changes):
        return frame
    return with_changes(frame, [np.zeros_like(wanted[0]) if change is None else change for change in changes])
