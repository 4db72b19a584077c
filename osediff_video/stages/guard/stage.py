"""Correct what a result lacks or adds, and the source's noise and compression cannot explain: the fidelity guard."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from osediff_video.images.edges import extend_colors
from osediff_video.options.video import VideoOptions
from osediff_video.planes.picture import Picture
from osediff_video.planes.yuv import Floats, add_changes, read_yuv
from osediff_video.prefetch import parallel_map
from osediff_video.stage import Stage
from osediff_video.stages.guard.residual import MEAN_FRAMES, FaintPoints, Residual
from osediff_video.stages.motion import get_movement
from osediff_video.types import Frame, Planes

LEAST_NOISE, NOISE_OF_BLOCKS = 0.3, 0.8
"""In 8-bit code values after smoothing: rounding, and what the strongest compression adds, which no mean removes."""

COARSER_CHROMA = 1.7
"""Codecs make larger errors in chroma, which would come back as colour fringes."""

USUAL_COMPRESSION = 0.3
"""Where no damage was estimated."""

Changes = list[Floats | None]
"""What to add to each plane, if anything."""

Compared = tuple[Residual, Changes]
"""The difference in luma, and the changes of chroma."""


class Guard(Stage):
    """Put back what the model has erased, and take out what it has invented. threads: that compare ahead."""

    uses_device = False

    def __init__(self, options: VideoOptions, threads: int = 1) -> None:
        self.context = 0 if options.temporal == "off" else MEAN_FRAMES
        self.threads = threads

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        points = FaintPoints() if self.context else None
        changes: Changes = []
        for frame, compared in parallel_map(frames, self.compare_ahead, self.threads):
            if is_checked(frame):
                if compared or not changes:  # else it is repeated, and gets the same, so that it stays still
                    luma, chroma = compared or compare_frame(frame)
                    changes = [find_luma_changes(luma, points), *chroma]
                frame = correct_frame(frame, changes)
            yield frame

    def compare_ahead(self, frame: Frame) -> tuple[Frame, Compared | None]:
        """Do what depends on no other frame."""
        is_repeated = self.context and get_movement(frame).is_identical
        return frame, compare_frame(frame) if is_checked(frame) and not is_repeated else None


def is_checked(frame: Frame) -> bool:
    """Return False for the network for clean sources: it removes no noise, and `patterns` bounds what it adds."""
    picture = frame.pixels
    return not isinstance(picture, Picture) or (picture.doubled is not None and picture.model.restores)


def compare_frame(frame: Frame) -> Compared:
    source, result = frame.pixels.reduce_result() if isinstance(frame.pixels, Picture) else reduce_frame(frame)
    floor = LEAST_NOISE + NOISE_OF_BLOCKS * (frame.damage.deblock if frame.damage else USUAL_COMPRESSION)
    luma, u, v = map(Residual, source, result, (floor, COARSER_CHROMA * floor, COARSER_CHROMA * floor))
    return luma, [u.content(), v.content()]


def reduce_frame(frame: Frame) -> tuple[Sequence[Floats], Sequence[Floats]]:
    """Return Y, U and V of the source and of the result, at one size."""
    source = frame.source
    if frame.alpha is not None:
        source = Frame(extend_colors(source.image, frame.alpha))  # as the model saw it
    elif not isinstance(frame.rounded, Planes):
        source = Frame(source.image)  # RGB has lost what lies outside it
    size = get_compared_size(frame)
    return read_yuv(source, size), read_yuv(frame, size)


def get_compared_size(frame: Frame) -> tuple[int, int]:
    height, width = map(min, frame.source.size, frame.size)
    return height, width


def find_luma_changes(luma: Residual, faint: FaintPoints | None) -> Floats | None:
    """Return what to add to luma. faint: None takes each frame by itself."""
    if faint is None or (points := faint.update(luma)) is None:
        return luma.content(streaks=True)
    luma.subtract(points)
    rest = luma.content(streaks=True)
    return points if rest is None else points + rest


def correct_frame(frame: Frame, changes: Changes) -> Frame:
    if isinstance(frame.pixels, Picture):
        return replace(frame, pixels=frame.pixels.add_changes(changes))
    changes = list(changes)
    while changes and changes[-1] is None:
        changes.pop()
    if not changes:
        return frame
    nothing = np.zeros(get_compared_size(frame), np.float32)
    return add_changes(frame, [nothing if change is None else change for change in changes])
