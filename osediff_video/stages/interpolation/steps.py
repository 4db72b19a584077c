"""Classify the step from one source frame to the next: motion, a duplicate, a pause or a cut."""

from collections.abc import Mapping
from fractions import Fraction
from typing import NamedTuple

import cv2
import numpy as np

from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.warp import warp
from osediff_video.stages.interpolation.grids import Array, compute_l1_norm
from osediff_video.stages.pictures import Showing, is_duplicate


class Match(NamedTuple):
    """Hold the flow from one smoothed luma of half the working size to another, and the difference along it."""

    flow: Array
    difference: Array


class Step(NamedTuple):
    """Describe a source frame, and how it differs from the previous one.

    is_edit: a scene change or a jump cut leads to it.
    luma, match: as in `Match`. is_return: the first frame of a looping source, once more after its last.
    """

    luma: Array
    start_s: Fraction
    is_edit: bool
    is_return: bool
    showing: Showing
    match: Match | None


Window = Mapping[int, Step]
"""Consecutive frames, by their distance from the present one."""


def is_moving(window: Window, start: int, end: int) -> bool:
    """Return whether motion leads from one picture to the next. The frames between them are duplicates."""
    early = window[start]
    late = window[end]
    change = late.showing.change
    if not change.peak or any(window[one].is_edit for one in range(start + 1, end + 1)):
        return False
    if late.is_return:  # many animations simply start again
        is_near = change.energy <= 4 * early.showing.change.energy
        return is_near and measure_speed(late) < 2 * measure_speed(early) + 0.5
    beside = [one for one in (early, window.get(end + 1)) if one and one.match and not one.is_return]
    is_slide = end - start == 1 and beside and all(is_duplicate(one.showing.change, change) for one in beside)
    return not is_slide


def match_lumas(own: Array, other: Array) -> Match:
    flow = cv2.merge(list(estimate_flow(own, other)))
    difference = np.subtract(warp(other, flow, cv2.INTER_LINEAR), own, dtype=np.float32)
    return Match(flow, np.abs(difference - np.median(difference[::3, ::3])))


def measure_speed(step: Step) -> float:
    return float(compute_l1_norm(step.match.flow).mean()) if step.match else 0
