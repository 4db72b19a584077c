"""Measure the camera's motion at a picture by tracking the background into the pictures before and after it.

Both steps are fitted to the same points, and only their difference builds the camera's path. So the speed of a passing
object never enters that path, even while the object hides most of the background.
Points and moves are complex numbers, x + iy, in half diagonals.
"""

from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.flow.structure import extract_structure, read_small_luma
from osediff_video.planes.yuv import Floats
from osediff_video.stages.film.view import View
from osediff_video.stages.film.window import read_flow
from osediff_video.types import Frame

Points = NDArray[np.complex128]

TRACKED_PIXELS = 480 * 360
PATCH_PX = 16
CONVERGED = (cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, 8, 0.03)

CELLS = 240
"""Each of so many cells gives one point, so that a region counts by its area and not by its contrast."""

MOST_MISMATCH = 0.6
"""A point is lost if its patches differ by more than this share of their contrast."""

CLEAR_CONTRAST = 20
"""Fainter patches count less: a codec freezes the noise of a plain sky while the camera moves."""

LEAST_POINTS = 8
LEAST_AGREEMENT = 0.2
"""The motion is unknown unless so many points, and this share of the tracked ones, follow it."""

TRIALS = 64
TOLERANCE = 1 / 400

STILL_PX = 0.12
STILL_SHARE = 0.35
"""The camera stands still if this share of the points moves less."""


class Texture(NamedTuple):
    """Hold a picture's `extract_structure`, and its `read_flow` as a first guess."""

    structure: NDArray[np.uint8]
    flow: Floats


class Track(NamedTuple):
    """Hold the camera's step from the previous picture and that to the next one: right, down, and the angle."""

    arrival: NDArray[np.float64]
    departure: NDArray[np.float64]


def read_texture(frame: Frame) -> Texture:
    return Texture(extract_structure(read_small_luma(frame, TRACKED_PIXELS)), read_flow(frame))


def track_camera(previous: Texture, own: Texture, following: Texture, view: View) -> Track | None:
    """Return the motion of the background between the view's bars; None where that is unsure."""
    scale = np.divide(view.size, own.structure.shape)[::-1]
    bars = np.divide(view.bars, scale[0])
    corners = choose_corners(own.structure, bars)
    if len(corners) < LEAST_POINTS:
        return None
    columns, rows = (corners * scale / 2).astype(int).T
    before, past_errors = follow_corners(own, previous, corners, 2 * own.flow[rows, columns] / scale)
    after, future_errors = follow_corners(own, following, corners, -2 * following.flow[rows, columns] / scale)
    contrasts = measure_contrasts(own.structure, corners)
    is_found = np.maximum(past_errors, future_errors) < MOST_MISMATCH * contrasts
    places = (np.stack([corners, before, after])[:, is_found] + 0.5) * scale
    points, earlier, later = view.locate(places[..., 1], places[..., 0])
    if len(points) < LEAST_POINTS:
        return None
    pixel = max(1, scale[0] / 2) / view.unit_px  # tracks in a reduced picture are less exact
    trust = 0.3 + np.abs(points)  # subjects are mostly in the middle
    trust *= np.minimum(contrasts[is_found] / CLEAR_CONTRAST, 1) ** 2
    return fit_background(points, np.stack([earlier - points, points - later]), trust, pixel)


def choose_corners(structure: NDArray[np.uint8], bars: NDArray[np.float64]) -> Floats:
    """Return column and row of the best corner in each cell that has one."""
    top, bottom, left, right = (bars.astype(int) + PATCH_PX // 2) // 2 + 1
    strength = cv2.cornerMinEigenVal(structure[::2, ::2], 5)[top:-bottom, left:-right]
    side = max(4, round((strength.size / CELLS) ** 0.5))
    rows, columns = (length // side for length in strength.shape)
    cells = strength[: rows * side, : columns * side].reshape(rows, side, columns, side)
    cells = cells.swapaxes(1, 2).reshape(rows, columns, side * side)
    row, column = np.nonzero(cells.max(2) > 1e-3)
    down, across = np.divmod(cells[row, column].argmax(1), side)
    return 2 * np.column_stack([left + column * side + across, top + row * side + down]).astype(np.float32)


def follow_corners(own: Texture, other: Texture, corners: Floats, guess: NDArray[np.floating]) -> tuple[Floats, Floats]:
    """Return where corners are in another picture, and how much their patches differ there."""
    patch = PATCH_PX, PATCH_PX
    start = (corners + guess).astype(np.float32)
    places, found, errors = cv2.calcOpticalFlowPyrLK(
        own.structure, other.structure, corners, start, None, None, patch, 1, CONVERGED, cv2.OPTFLOW_USE_INITIAL_FLOW
    )
    return places, np.where(found, errors, np.inf).ravel()


def measure_contrasts(structure: NDArray[np.uint8], corners: Floats) -> NDArray[np.uint8]:
    columns, rows = corners.astype(int).T
    return cv2.blur(cv2.convertScaleAbs(structure, beta=-128), (PATCH_PX, PATCH_PX))[rows, columns]


def fit_background(points: Points, moves: Points, trust: NDArray[np.float64], pixel: float) -> Track | None:
    """Return the two steps that most points share. moves: (2, N). pixel: the size of one."""
    if np.average(np.abs(moves).max(0) < STILL_PX * pixel, weights=trust) > STILL_SHARE:
        return Track(np.zeros(3), np.zeros(3))
    errors = try_pairs(points, moves, trust)
    for _ in range(5):
        spread = 6 * np.sort(errors)[len(errors) // 4] + 0.05 * pixel
        weights = trust / (1 + np.square(errors / spread)) ** 2
        turns, shifts = fit_similarities(points, moves, weights / weights.sum())
        errors = np.abs(moves - shifts - turns * points).mean(0)
    if np.count_nonzero(errors < 4 * TOLERANCE) < max(LEAST_POINTS, LEAST_AGREEMENT * len(points)):
        return None
    return Track(*np.hstack([shifts.real, shifts.imag, turns.imag]))


def try_pairs(points: Points, moves: Points, trust: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return the error of each point under the best of the motions that pairs of points suggest."""
    first = np.arange(TRIALS) * len(points) // TRIALS
    second = (first + len(points) * 2 // 5) % len(points)
    turns = (moves[:, first] - moves[:, second]) / (points[first] - points[second])
    offsets = points - points[first, None]
    expected = moves[:, first, None] + turns[..., None] * offsets
    errors = np.abs(moves[:, None] - expected).mean(0)
    support = (trust / (1 + np.square(errors / TOLERANCE))).sum(1)
    return errors[support.argmax()]


def fit_similarities(points: Points, moves: Points, weights: NDArray[np.float64]) -> tuple[Points, Points]:
    """Return for each step the a and b, (2, 1), for which the moves are closest to a * point + b."""
    centre = (weights * points).sum()
    means = (weights * moves).sum(1, keepdims=True)
    levers = weights * (points - centre).conj()
    inertia = (levers * (points - centre)).real.sum() + 1e-3
    turns = (levers * (moves - means)).sum(1, keepdims=True) / inertia
    return turns, means - turns * centre
