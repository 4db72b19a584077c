"""Find edits: steps at which the content changes, and neither motion nor light explains it."""

from collections.abc import Iterable, Iterator
from enum import Enum, auto
from fractions import Fraction
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.structure import STRUCTURE_GAIN, extract_structure, read_small_luma
from osediff_video.flow.warp import warp
from osediff_video.flow.windows import slide_frames
from osediff_video.types import Frame

THUMBNAIL_PIXELS = 128 * 72
BRIGHTEST_BORDER = 60

REACH_S = 0.1
LEAST_REACH = 4
MOST_REACH = 6
"""A step is compared with those of this time on each side, in so many frames: repeats lie between the real steps."""

LIVE_LOOKAHEAD = 2
"""Live video waits for no more frames."""

CUT_NOVELTY = 0.3
CUT_EXCESS = 0.2
"""At a cut, at least this share of the structure is new, and so much more than in the steps nearby."""

UNRELATED_NOVELTY = 0.5
"""Pictures have nothing in common if more than this share of their structure is new, whatever the steps nearby."""

LEAP = 0.03
LEAP_RATIO = 6
"""It is also a cut if the view leaps by this share of its diagonal, and so many times as far as in any step nearby."""

JUMP_AREA = 0.02
JUMP_RATIO = 3
"""At a jump cut, the replaced area exceeds so many times that of the steps nearby by this share of the picture."""


class Edit(Enum):
    """Grade a step. At a jump only a part is replaced, such as a person or a caption, and the scene goes on."""

    NONE = auto()
    JUMP = auto()
    CUT = auto()


class Difference(NamedTuple):
    """Compare two pictures along their optical flow.

    novelty: one less the correlation of their structures.
    replaced: roughly the share of the area in which they are unrelated.
    speed: the median flow, in diagonals.
    """

    novelty: float
    replaced: float
    speed: float


class Sample(NamedTuple):
    """Hold a frame's reduced luma, and its difference from the previous one."""

    thumbnail: NDArray[np.float32]
    step: Difference | None


def count_reach(rate: Fraction) -> int:
    return min(max(round(REACH_S * rate), LEAST_REACH), MOST_REACH)


def find_edits(frames: Iterable[Frame], rate: Fraction, lookahead: int | None = None) -> Iterator[tuple[Frame, Edit]]:
    """Yield each frame with the edit that leads to it. At most `MOST_REACH` + 1 earlier frames have a say."""
    reach = count_reach(rate)
    for frame, near in slide_frames(sample_frames(frames), reach, reach if lookahead is None else lookahead):
        yield frame, classify_step(near)


def sample_frames(frames: Iterable[Frame]) -> Iterator[tuple[Frame, Sample]]:
    previous = np.empty(0, np.float32)
    for frame in frames:
        thumbnail = read_small_luma(frame, THUMBNAIL_PIXELS)
        is_comparable = previous.shape == thumbnail.shape
        yield frame, Sample(thumbnail, compare_thumbnails(previous, thumbnail) if is_comparable else None)
        previous = thumbnail


def find_lit_lines(means: NDArray[np.float32]) -> slice:
    """Return the lines within a dark border, whose strong edges would outlast every cut. means: of each line."""
    is_lit = means >= min(0.7 * means.min() + 0.3 * means.mean(), BRIGHTEST_BORDER)
    most = len(means) // 4
    first, last = (min(int(side.argmax()) + 1, most) for side in (is_lit, is_lit[::-1]))
    return slice(first, len(means) - last)


def find_shared_lines(count: int, shift: float) -> slice:
    """Return the lines into which a pan brings no new content."""
    margin = min(3 + round(abs(shift)), count // 4)
    return slice(margin, count - margin)


def compare_thumbnails(early: NDArray[np.float32], late: NDArray[np.float32]) -> Difference:
    both = (early + late) / 2
    lit = find_lit_lines(both.mean(1)), find_lit_lines(both.mean(0))
    before = extract_structure(early[lit])
    after = extract_structure(late[lit])
    difference = compare_structures(before, after, (0, 0))
    if difference.replaced < JUMP_AREA or min(after.shape) < 8:
        return difference
    # optical flow loses a fast pan
    (right, down), _ = cv2.phaseCorrelate(after - np.float32(128), before - np.float32(128))
    return min(difference, compare_structures(before, after, (round(right), round(down))))


def is_unrelated(early: NDArray[np.float32], late: NDArray[np.float32]) -> bool:
    """Return whether two thumbnails show different things, as at a cut, or at every step of a fast slide show."""
    return compare_thumbnails(early, late).novelty > UNRELATED_NOVELTY


def compare_structures(before: NDArray[np.uint8], after: NDArray[np.uint8], pan: tuple[int, int]) -> Difference:
    """Compare along the optical flow. pan: a first guess of it, right and down."""
    before = np.roll(before, (-pan[0], -pan[1]), (1, 0))
    flow = estimate_flow(after, before)
    warped = warp(before, cv2.merge(list(flow)), cv2.INTER_LINEAR)
    right, down = np.median(flow[:, ::6, ::6], axis=(1, 2)) + pan
    inner = find_shared_lines(after.shape[0], down), find_shared_lines(after.shape[1], right)
    first, second = ((one[inner] - np.float32(128)) / STRUCTURE_GAIN for one in (warped, after))
    error = np.square(first - second)
    energy = first * first + second * second
    novelty = error.mean() / (energy.mean() + 0.05)
    replaced = np.maximum(cv2.blur(error, (5, 5)) - 0.25, 0).mean()
    speed = np.hypot(right, down) / np.hypot(*after.shape)
    return Difference(float(novelty), float(replaced), float(speed))


def classify_step(near: dict[int, Sample]) -> Edit:
    """Grade the step to frame 0. near: the frames by their distance from it."""
    own = near[0].step
    if own is None:
        return Edit.CUT
    others = [sample.step for distance, sample in near.items() if distance and sample.step]
    if not others:
        return Edit.NONE
    novelties = sorted(step.novelty for step in others)
    usual = novelties[-2:][0]  # the largest may be another cut
    least = max(CUT_NOVELTY, usual + CUT_EXCESS)
    if own.novelty > least:
        return Edit.JUMP if is_interruption(near, own.novelty / 2) else Edit.CUT
    if own.speed > max(LEAP, LEAP_RATIO * max(step.speed for step in others)):
        return Edit.CUT
    is_jump = own.replaced > JUMP_AREA + JUMP_RATIO * max(step.replaced for step in others)
    return Edit.JUMP if is_jump else Edit.NONE


def is_interruption(near: dict[int, Sample], most_novelty: float) -> bool:
    """Return whether the same content shows on both sides of the step, as around a flash or a ruined frame."""
    pairs = [(-1, one) for one in near if one > 0] + [(one, 0) for one in near if one < -1]
    differences = (compare_thumbnails(near[early].thumbnail, near[late].thumbnail) for early, late in pairs)
    return any(difference.novelty < most_novelty for difference in differences)
