"""Confirm that motion caused the combs of a video that is taken for progressive.

Slats, scanlines and dither alternate from row to row as combs do. But the difference between two fields is a change of
the picture over time: it is no larger than the change from frame to frame, and correlates with it. That change is
measured after a vertical low-pass filter, which removes the alternation.
"""

import itertools
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, cast

import cv2
import numpy as np
from av.video.frame import VideoFrame
from av.video.reformatter import VideoReformatter
from numpy.typing import NDArray

from osediff_video.media.interlace.evidence import Evidence, remembered
from osediff_video.media.interlace.frames import woven
from osediff_video.media.interlace.measures import (
    BLOCK,
    COMB_ENERGY,
    COMB_RATIO,
    Luma,
    Mask,
    block_means,
    difference_within_fields,
    second_difference,
    weave,
)
from osediff_video.media.luma import read_gray

LOW_PASS = np.array([[0.25], [0.5], [0.25]], np.float32)
MOST_TEETH = 16
"""Energy of a comb over that of the change between frames. Interlacing has up to 8, slats that look combed over 60."""
LEAST_COHERENCE = 0.25
"""Share of a comb's energy that a horizontal low-pass filter leaves; of a checkerboard it leaves none."""
LEAST_CORRELATION = 0.15
"""In the mean over the combed blocks. Interlaced clips have 0.2 to 0.9, patterns about 0."""
LEAST_PER_FRAME, PATTERN_LEAK = 0.5, 0.02
"""What the correlations must add up to for each frame, and for each block of a pattern: a few blocks prove nothing."""
ALIGNED = 0.8
"""Share of its misfit that is left of a ticker once its fields are aligned."""
WITNESSES = 3
"""Frames to each side whose combs count too."""


class Correlation(NamedTuple):
    """Hold how the combs of frames correlate with the motion.

    total: summed over the combed blocks; its sign is the field order. combs: their number. patterns: the number of
    blocks that only look combed, and are left out.
    """

    total: float
    combs: int
    patterns: int


def comb_correlation(before: Luma, luma: Luma, after: Luma) -> Correlation:
    """Measure a frame between its neighbours, all at full width: averaging columns would hide a checkerboard."""
    near, far = second_difference(luma), difference_within_fields(luma)
    teeth, detail, coherent = (block_means(np.square(one)) for one in (near, far, filtered(near, LOW_PASS.T)))
    earlier, now, later = (filtered(one, LOW_PASS) for one in (before, luma, after))
    change = np.maximum(block_means(np.square(now - earlier)), block_means(np.square(later - now)))
    combed = teeth - COMB_RATIO * detail > COMB_ENERGY / 2
    patterns = combed & ((teeth > MOST_TEETH * change) | (coherent < LEAST_COHERENCE * teeth))
    combed &= cv2.dilate(patterns.astype(np.uint8), np.ones((3, 3), np.uint8)) == 0  # their moving edges pass for combs
    near[1::2] *= -1
    fields, motion = filtered(near, LOW_PASS), later - earlier
    scale = np.sqrt(block_means(np.square(fields)) * block_means(np.square(motion)) + 1)
    total = (block_means(fields * motion) / scale)[combed].sum()
    return Correlation(float(total), int(combed.sum()), int(patterns.sum()))


def is_steady_ticker(band: Luma, frames: Sequence[Luma], columns: NDArray[np.bool_]) -> bool:
    """Return whether a band moves sideways at a steady pace, and its fields fit far better with half a step between.

    frames: the band in consecutive frames. columns: those that count.
    """

    def step_between(before: Luma, after: Luma) -> int:
        reach = max(32, band.shape[1] // 30)
        return min(
            range(-reach, reach + 1), key=lambda px: cv2.absdiff(np.roll(before, px, 1), after)[:, columns].sum()
        )

    def misfit_at(right: int) -> float:
        both = weave(band, np.roll(band, right, 1)).astype(np.float32)
        return float(np.square(np.diff(both, 2, 0))[:, columns].sum())

    step, *others = itertools.starmap(step_between, itertools.pairwise(frames))
    if any(abs(other - step) > 1 for other in others):
        return False
    best, opposite = sorted(min(misfit_at(px // 2), misfit_at(-(-px // 2))) for px in (step, -step))
    # the rows of a checkerboard fit with a shift in either direction
    return best < ALIGNED * min(misfit_at(0), opposite) and opposite > misfit_at(0) / 2


def filtered(values: NDArray[np.uint8] | NDArray[np.float32], kernel: NDArray[np.float32]) -> NDArray[np.float32]:
    return cast(NDArray[np.float32], cv2.filter2D(values, cv2.CV_32F, kernel))


@dataclass
class StrictEvidence(Evidence):
    """Count only those combs that motion has caused. frames: the decoded ones, by the numbers of `luma`."""

    frames: dict[int, VideoFrame] = field(default_factory=dict)
    reformatter: VideoReformatter = field(default_factory=VideoReformatter)

    def forget(self, number: int) -> None:
        super().forget(number)
        self.frames.pop(number, None)

    def gray(self, number: int) -> Luma:
        frame = self.frames[number]  # another thread may be reading its tags
        return read_gray(self.reformatter, frame if frame.format.has_palette else woven(frame, frame))

    @remembered
    def correlation(self, number: int) -> Correlation:
        near = (other if other in self.frames else number for other in (number - 1, number, number + 1))
        return comb_correlation(*map(self.gray, near))

    def shows_motion(self, numbers: Sequence[int]) -> bool:
        """Return whether the combs of these frames follow the motion, with one field order."""
        total, combs, patterns = np.sum([self.correlation(number) for number in numbers], axis=0)
        by_chance = max(combs**0.5, LEAST_PER_FRAME * len(numbers), PATTERN_LEAK * patterns)
        return bool(abs(total) > max(LEAST_CORRELATION * combs, by_chance))

    def confirms_combs(self, number: int) -> bool:
        return self.shows_motion([other for other, _ in self.around(number, WITNESSES)])

    def confirms_ticker(self, step: int, top: int, bottom: int, blocks: Mask, row: int) -> bool:
        start = step - 1 if step - 1 in self.frames else step
        frames = [self.gray(number) for number in range(start, start + 3) if number in self.frames]
        height, width = frames[0].shape
        first = row * height // len(blocks) // 2 * 2
        rows, columns = slice(max(0, first - 2), first + BLOCK[0] + 2), np.arange(width) * blocks.shape[1] // width
        band = weave(self.gray(top), self.gray(bottom))[rows]
        return is_steady_ticker(band, [frame[rows] for frame in frames], blocks[row][columns])
