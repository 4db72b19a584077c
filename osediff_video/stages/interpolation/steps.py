"""Classify the step from one source frame to the next: motion, a duplicate, a pause or a cut."""

from collections.abc import Mapping
from fractions import Fraction
from typing import NamedTuple

import cv2
import numpy as np

from osediff_video.flow.duplicates import HELD_PEAK, HELD_SHARE, Change
from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.warp import warp
from osediff_video.stages.interpolation.grids import Array, compute_l1_norm, halve_image

REFINED = Change(energy=0.02, peak=0.15)
"""A codec goes on refining a picture in its duplicates, by up to these shares of the change that led to it."""

JUMP_RATIO, LEAST_JUMP = 10, 12
"""At a jump cut the background stays, but so much more is unexplained than in the steps beside it."""

CODEC_NOISE, NOISE = 1, 6
START = Change(np.inf, 255)


class Match(NamedTuple):
    """Hold the flow from one smoothed luma of half the working size to another, and the difference along it."""

    flow: Array
    difference: Array


class Step(NamedTuple):
    """Describe a source frame, and how it differs from the previous one.

    luma, match: as in `Match`. is_return: the first frame of a looping source, once more after its last.
    """

    luma: Array
    start_s: Fraction
    is_cut: bool
    settings_index: int | None
    is_return: bool
    change: Change = START
    match: Match | None = None
    unexplained: float = np.inf


Window = Mapping[int, Step]
"""Consecutive frames, by their distance from the present one."""


def is_moving(window: Window, start: int, end: int, detects_cuts: bool) -> bool:
    """Return whether motion leads from one picture to the next. The frames between them are duplicates."""
    early, late = window[start], window[end]
    if not late.change.peak:
        return False
    if late.is_return:  # many animations simply start again
        is_near = late.change.energy < 4 * early.change.energy and measure_speed(late) < 2 * measure_speed(early) + 0.5
        return is_near and not is_jump_beside(late, early)
    if end - start == 1:
        beside = [one for one in (early, window.get(end + 1)) if one and one.match and not one.is_return]
        is_slide = beside and all(is_duplicate(one.change, late.change) for one in beside)
        is_jump = detects_cuts and beside and all(is_jump_beside(late, one) for one in beside)
        return not (late.is_cut or is_slide or is_jump)
    # next to duplicates, the detector takes every step of fast motion for a cut; dropped frames lengthen the step
    most_energy = 1.5 * early.change.energy * (1 if is_jump_beside(late, early) else end - start) ** 2
    is_step = detects_cuts and late.change.energy < most_energy
    return not late.is_cut or (is_step and early.settings_index == late.settings_index)


def measure_change(before: list[Array], after: list[Array]) -> Change:
    """Compare two working pictures, smoothed: after compression no duplicate is exact."""
    a, b = (cv2.blur(np.vstack([halve_image(y), u, v]), (3, 3)) for y, u, v in (before, after))
    difference = cv2.absdiff(a, b)
    above_noise = cv2.threshold(difference, CODEC_NOISE, 0, cv2.THRESH_TOZERO)[1]
    return Change(cv2.norm(above_noise, cv2.NORM_L2SQR), float(difference.max()))


def match_lumas(own: Array, other: Array) -> Match:
    flow = cv2.merge(list(estimate_flow(own, other)))
    difference = np.subtract(warp(other, flow, cv2.INTER_LINEAR), own, dtype=np.float32)
    return Match(flow, np.abs(difference - np.median(difference[::3, ::3])))


def measure_speed(step: Step) -> float:
    return float(compute_l1_norm(step.match.flow).mean()) if step.match else 0


def measure_unexplained(match: Match) -> float:
    """Return the mean square of what neither motion, light nor noise explains."""
    rows, columns = (side // 10 for side in match.difference.shape)  # a pan brings new content in at the borders
    return float(np.square(np.maximum(match.difference[rows:-rows, columns:-columns] - NOISE, 0)).mean())


def is_jump_beside(step: Step, neighbour: Step) -> bool:
    return step.unexplained > JUMP_RATIO * neighbour.unexplained + LEAST_JUMP


def is_duplicate(change: Change, motion: Change) -> bool:
    """Return whether a change is only noise beside that of a neighbour. Steady motion never is, however slow."""
    if change.peak <= HELD_PEAK:
        return change.energy < HELD_SHARE * motion.energy
    return change.peak < REFINED.peak * motion.peak and change.energy < REFINED.energy * motion.energy


def find_duplicates_around(window: Window, most: int) -> tuple[int, int]:
    """Return the first frame that shows frame 0's picture, and the next with another. In a pause each stands alone."""
    for length in range(most, 1, -1):
        for start in range(1 - length, 1):
            if start in window and (end := start + length) in window:
                motion = min(window[start].change, window[end].change)
                if all(is_duplicate(window[inner].change, motion) for inner in range(start + 1, end)):
                    return start, end
    return 0, 1
