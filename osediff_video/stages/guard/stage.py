"""Correct what a result lacks or adds, and the source's noise and compression cannot explain: the fidelity guard."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

import numpy as np

from osediff_video.images.edges import extend_colors
from osediff_video.options.video import VideoOptions
from osediff_video.planes.yuv import Floats, add_changes, read_yuv
from osediff_video.stage import Stage
from osediff_video.stages.guard.residual import MEAN_FRAMES, FaintPoints, Residual
from osediff_video.stages.motion import get_movement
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

    uses_device = False

    def __init__(self, options: VideoOptions) -> None:
        self.context = 0 if options.temporal == "off" else MEAN_FRAMES

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        comparison = Comparison(FaintPoints() if self.context else None)
        for frame in frames:
            compression = frame.damage.deblock if frame.damage else USUAL_COMPRESSION
            compare = partial(comparison.find_changes, compression, get_movement(frame).is_identical)
            own = frame.pixels.correct(compare) if isinstance(frame.pixels, Unrounded) else None
            yield replace(frame, pixels=own) if own else correct_frame(frame, compare)


class Comparison:
    """Compare the frames of a scene with their results. points: None takes each frame by itself."""

    def __init__(self, points: FaintPoints | None) -> None:
        self.points = points
        self.last: list[Floats | None] = []

    def find_changes(
        self, compression: float, is_identical: bool, source: Sequence[Floats], result: Sequence[Floats]
    ) -> list[Floats | None]:
        """Return what to add to Y, U and V. A repeated frame gets the same, so that it stays still."""
        if self.points and self.last and is_identical:
            return self.last
        floor = LEAST_NOISE + NOISE_OF_BLOCKS * compression
        luma, u, v = map(Residual, source, result, (floor, COARSER_CHROMA * floor, COARSER_CHROMA * floor))
        self.last = [self.find_luma_changes(luma), u.content(), v.content()]
        return self.last

    def find_luma_changes(self, luma: Residual) -> Floats | None:
        if self.points is None or (points := self.points.update(luma)) is None:
            return luma.content(streaks=True)
        luma.subtract(points)
        rest = luma.content(streaks=True)
        return points if rest is None else points + rest


def correct_frame(frame: Frame, compare: Compare) -> Frame:
    frame, source = replace(frame, pixels=frame.samples), frame.source
    if frame.alpha is not None:
        source = Frame(extend_colors(source.image, frame.alpha))  # as the model saw it
    elif frame.planes is None:
        source = Frame(source.image)  # RGB has lost what lies outside it
    size = min(source.size[0], frame.size[0]), min(source.size[1], frame.size[1])
    wanted = read_yuv(source, size)
    changes = list(compare(wanted, read_yuv(frame, size)))
    while changes and changes[-1] is None:
        changes.pop()
    if not changes:
        return frame
    return add_changes(frame, [np.zeros_like(wanted[0]) if change is None else change for change in changes])
