"""Measure how steady videos are, by published definitions. Images are (H, W, 3) RGB, uint8."""

from collections.abc import Collection
from typing import NamedTuple, cast

import cv2
import numpy as np

from osediff_video.flow.estimate import Estimator
from osediff_video.flow.warp import Flow, find_inside, resize_flow, warp
from osediff_video.metrics.image import Scorers, image_scores
from osediff_video.metrics.names import METRICS
from osediff_video.types import ImageArray

VIDEO_DEFINITIONS = {
    "vmaf": "0 to 100, Netflix's VMAF (model v0.6.1) of the luma, mean over frames; rewards sharpening",
    "e_warp": "x 1e-4, Lai et al. 2018: squared error after warping by the reference's flow, outside occlusions",
    "e_star_warp": "x 1e-3, EvalCrafter: squared error along the result's own flow, at half size; rewards blur",
    "mawe": "StreamingT2V: e_star_warp on 0..255, divided by the mean flow x 9.5, per pair; rewards blur",
    "tof": "px, TecoGAN: mean distance between Farneback flows of result and reference",
    "tlp": "TecoGAN: 100 x |LPIPS from frame to frame - the reference's|",
    "flicker": "8-bit code values: mean change from frame to frame where the reference stands still",
    "flow_flicker": "8-bit code values: mean change from frame to frame along the motion; lower is steadier",
    "detail": "8-bit code values: mean contrast of the finest detail; falls where flicker is only blurred away",
}

DIS_LEAST_SIDE_PX = 16  # what the coarsest patch of the estimator needs
MAWE_MOTION = 9.5
STILL_LEVELS = 2
"""What a colour of the reference may change while it counts as standing still."""

UNITS = {"e_warp": 1e4, "e_star_warp": 1e3}

Measured = dict[str, tuple[float, float]]
"""By name, a sum and its weight."""


class Pair(NamedTuple):
    result: ImageArray
    reference: ImageArray


def dense_flow(source: ImageArray, target: ImageArray) -> Flow:
    """Estimate motion with DIS, medium, on the unfiltered images; zero where they are smaller than its window.

    An Estimator.
    """
    a, b = (cv2.cvtColor(image.astype(np.uint8), cv2.COLOR_RGB2GRAY) for image in (source, target))
    if min(a.shape) < DIS_LEAST_SIDE_PX:
        return np.zeros((*a.shape, 2), np.float32)
    return cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM).calc(a, b, None)


def still_or_seen(backward: Flow, forward: Flow) -> np.ndarray:
    """Return where a pixel is in both frames and not at the border of a motion, (H, W) of bool (Lai et al. 2018)."""
    returned = warp(forward, backward)
    own = square_length(backward)
    seen = square_length(backward + returned) <= 0.01 * (own + square_length(returned)) + 0.5
    slopes = sum(square_length(np.gradient(backward, axis=axis)) for axis in (0, 1))
    return cast(np.ndarray, seen & (slopes <= 0.01 * own + 0.002))


def square_length(vectors: np.ndarray) -> np.ndarray:
    """Return the sum of squares over the last axis, which NumPy is slow at."""
    return cv2.transform(np.square(vectors), np.ones((1, vectors.shape[-1])))


def warping_error(before: ImageArray, now: ImageArray, backward: Flow, forward: Flow) -> tuple[float, float]:
    """Return the summed squared difference along the motion, in [0, 1], mean of channels; and the number of pixels."""
    seen = still_or_seen(backward, forward)
    error = square_length(warp(before.astype(np.float32), backward) - now)
    return float(error[seen].sum(dtype=np.float64)) / (3 * 255**2), float(np.count_nonzero(seen))


def measure_flicker(previous: Pair, pair: Pair) -> tuple[float, float]:
    """Return the summed change of the result where the reference stands still, and the number of those pixels."""
    still = cv2.inRange(cv2.absdiff(pair.reference, previous.reference), (0,) * 3, (STILL_LEVELS,) * 3)
    count = cv2.countNonZero(still)
    change = cv2.mean(cv2.absdiff(pair.result, previous.result), still)[:3]
    return count * sum(change) / 3, count


def measure_flow_flicker(before: ImageArray, now: ImageArray, backward: Flow, forward: Flow) -> tuple[float, float]:
    """Return the summed change along the motion, outside occlusions, and the number of those pixels.

    The flows have half the size, at which they follow objects rather than their flicker.
    """
    size = now.shape[1], now.shape[0]
    flow = resize_flow(backward, *now.shape[:2])
    seen = cv2.resize(still_or_seen(backward, forward).view(np.uint8), size)
    seen[find_inside(flow) == 0] = 0
    change = cv2.absdiff(warp(before.astype(np.float32), flow), now.astype(np.float32))
    count = cv2.countNonZero(seen)
    return count * sum(cv2.mean(change, seen)[:3]) / 3, count


def farneback(before: ImageArray, now: ImageArray) -> Flow:
    """Estimate motion by Farnebäck's method with the parameters of TecoGAN's tOF."""
    a, b = (cv2.cvtColor(image.astype(np.uint8), cv2.COLOR_RGB2GRAY) for image in (before, now))
    start = np.zeros((*a.shape, 2), np.float32)
    return cv2.calcOpticalFlowFarneback(a, b, start, 0.5, 3, 15, 3, 5, 1.2, 0)


def half(image: ImageArray) -> ImageArray:
    height, width = (max(1, side // 2) for side in image.shape[:2])
    return cv2.resize(image, (width, height), interpolation=cv2.INTER_AREA)


class VideoScores:
    """Accumulate scores frame by frame; holds only the last frame. Comparisons across a `cut` are left out.

    estimate: what finds the motion of E_warp and its relatives. scorers: more scores; "lpips" gives tLP too.
    names: the built-in scores to compute.
    """

    def __init__(
        self, estimate: Estimator = dense_flow, scorers: Scorers | None = None, names: Collection[str] = METRICS
    ) -> None:
        self.estimate = estimate
        self.scorers = scorers or {}
        self.names = names
        self.totals: Measured = {}
        self.last: Pair | None = None

    def add(self, result: ImageArray, reference: ImageArray, cut: bool = False) -> None:
        pair = Pair(result, reference)
        self.count(self.measure(pair, None if cut else self.last))
        self.last = pair

    def measure(self, pair: Pair, previous: Pair | None) -> Measured:
        """Score one frame. Threads may call this at once."""
        measured = {name: (score, 1.0) for name, score in image_scores(*pair, self.scorers, self.names).items()}
        return measured if previous is None else measured | self.measure_step(previous, pair)

    def measure_step(self, previous: Pair, pair: Pair) -> Measured:
        measured: Measured = {}
        if "e_warp" in self.names:
            backward = self.estimate(pair.reference, previous.reference)
            forward = self.estimate(previous.reference, pair.reference)
            measured["e_warp"] = warping_error(previous.result, pair.result, backward, forward)
        if any(name in self.names for name in ("e_star_warp", "mawe", "flow_flicker")):
            measured |= self.measure_own_motion(previous.result, pair.result)
        if "flicker" in self.names:
            measured["flicker"] = measure_flicker(previous, pair)
        if "tof" in self.names:
            difference = farneback(previous.result, pair.result) - farneback(previous.reference, pair.reference)
            measured["tof"] = float(np.sqrt(square_length(difference)).mean()), 1
        if "tlp" in self.names and (lpips := self.scorers.get("lpips")):
            jump = 100 * abs(lpips(previous.result, pair.result) - lpips(previous.reference, pair.reference))
            if not np.isnan(jump):  # it is for images too small
                measured["tlp"] = jump, 1
        return {name: value for name, value in measured.items() if name in self.names}

    def measure_own_motion(self, before: ImageArray, now: ImageArray) -> Measured:
        small_before = half(before)
        small_now = half(now)
        backward = self.estimate(small_now, small_before)
        forward = self.estimate(small_before, small_now)
        error, weight = warping_error(small_before, small_now, backward, forward)
        measured = {"e_star_warp": (error, weight)}
        if "flow_flicker" in self.names:
            measured["flow_flicker"] = measure_flow_flicker(before, now, backward, forward)
        moved_px = float(np.sqrt(square_length(backward)).mean())
        if weight and moved_px > 0:
            measured["mawe"] = 255**2 * error / weight / (MAWE_MOTION * moved_px), 1
        return measured

    def count(self, measured: Measured) -> None:
        for name, (value, weight) in measured.items():
            total, weights = self.totals.get(name, (0, 0))
            self.totals[name] = total + value, weights + weight

    def means(self) -> dict[str, float]:
        """Return every score that could be computed."""
        return {name: UNITS.get(name, 1) * total / weight for name, (total, weight) in self.totals.items() if weight}
