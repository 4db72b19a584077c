"""Correct what a result lacks or adds, and the source's noise and compression cannot explain: the fidelity guard."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

import numpy as np

from image_core.arrays.placement import start_download
from osediff_video.images.edges import Unfilled, extend_colors
from osediff_video.options.video import VideoOptions
from osediff_video.planes.picture import Picture, convert_for_network
from osediff_video.planes.yuv import Floats, Reduced, add_changes, halve_size, read_yuv, start_reading_yuv
from osediff_video.prefetch import map_ahead, parallel_map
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


class Compared(NamedTuple):
    """Hold the difference in luma, and the changes of chroma."""

    luma: Residual
    chroma: Changes


class Guard(Stage):
    """Put back what the model has erased, and take out what it has invented.

    threads: with more than 1, they compare on the host while a GPU computes as many further frames.
    """

    uses_device = False
    is_asynchronous = True

    def __init__(self, options: VideoOptions, threads: int = 1) -> None:
        self.context = 0 if options.temporal == "off" else MEAN_FRAMES
        self.threads = threads

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        compared = parallel_map(self.start_reducing(frames), compare_frame, self.threads)
        in_order = partial(find_changes, FaintPoints() if self.context else None)
        changes: Changes = []
        for frame, new in map_ahead(compared, in_order) if self.threads > 1 else map(in_order, compared):
            changes = new or changes  # a repeated frame gets the same, so that it stays still
            yield correct_frame(frame, changes) if is_checked(frame) else frame

    def start_reducing(self, frames: Iterator[Frame]) -> Iterator[tuple[Frame, Reduced | None]]:
        """Yield each frame with its reduced result, if it has to be compared."""
        has_changes = False
        for frame in frames:
            is_repeated = has_changes and self.context and get_movement(frame).is_identical
            if not is_checked(frame) or is_repeated:
                yield frame, None
                continue
            has_changes = True
            if isinstance(frame.pixels, Picture):
                yield frame, start_download(frame.pixels.reduce_result())
            else:
                yield frame, start_reading_yuv(frame, get_compared_size(frame))


def is_checked(frame: Frame) -> bool:
    """Return False for the network for clean sources: it removes no noise, and `patterns` bounds what it adds."""
    picture = frame.pixels
    return not isinstance(picture, Picture) or (picture.doubled is not None and picture.model.restores)


def compare_frame(pair: tuple[Frame, Reduced | None]) -> tuple[Frame, Compared | None]:
    """Do what depends on no other frame."""
    frame, wait = pair
    if wait is None:
        return frame, None
    floor = LEAST_NOISE + NOISE_OF_BLOCKS * (frame.damage.deblock if frame.damage else USUAL_COMPRESSION)
    luma, u, v = map(Residual, read_source(frame), wait(), (floor, COARSER_CHROMA * floor, COARSER_CHROMA * floor))
    return frame, Compared(luma, [u.content(), v.content()])


def read_source(frame: Frame) -> Sequence[Floats]:
    """Return Y, U and V of the source, at the size of the comparison."""
    if isinstance(frame.pixels, Picture):
        luma, chroma = convert_for_network(frame.pixels.planes)
        return luma, *chroma
    source = frame.source
    if frame.alpha is not None and Unfilled not in frame.side:
        source = Frame(extend_colors(source.image, frame.alpha))  # as the model saw it
    elif not isinstance(frame.rounded, Planes):
        source = Frame(source.image)  # RGB has lost what lies outside it
    return read_yuv(source, get_compared_size(frame))


def get_compared_size(frame: Frame) -> tuple[int, int]:
    height, width = map(min, frame.source.size, frame.size)
    return height, width


def find_changes(faint: FaintPoints | None, pair: tuple[Frame, Compared | None]) -> tuple[Frame, Changes | None]:
    frame, compared = pair
    return frame, [find_luma_changes(compared.luma, faint), *compared.chroma] if compared else None


def find_luma_changes(luma: Residual, faint: FaintPoints | None) -> Floats | None:
    """Return what to add to luma. faint: None takes each frame by itself."""
    if faint is None or (points := faint.update(luma)) is None:
        return luma.content(streaks=True)
    luma.subtract(points)
    rest = luma.content(streaks=True)
    return points if rest is None else points + rest


def correct_frame(frame: Frame, changes: Changes) -> Frame:
    if all(change is None for change in changes):
        return frame
    picture = frame.pixels
    if isinstance(picture, Picture):
        assert picture.doubled is not None
        size = halve_size(picture.doubled[0].shape)
        return replace(frame, pixels=picture.add_changes(fill_changes(changes, size) if picture.device else changes))
    filled = fill_changes(changes, get_compared_size(frame))
    while not frame.device and changes[len(filled) - 1] is None:
        filled.pop()
    return add_changes(frame, filled)


def fill_changes(changes: Changes, size: tuple[int, int]) -> list[Floats]:
    """Return zeros in place of None, so that a GPU replays one graph for all frames. size: of luma."""
    pairs = zip(changes, (size, halve_size(size), halve_size(size)), strict=True)
    return [np.zeros(shape, np.float32) if change is None else change for change, shape in pairs]
