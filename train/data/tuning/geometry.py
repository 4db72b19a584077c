"""Estimate where a source lies in its ground truth: a scale and an offset on each axis.

The fit is Lucas and Kanade's, with robust weights so that subtitles and logos do not count. OpenCV's ECC has neither
those weights nor the uncertainty, without which noise could not be told from a small shift.
"""

from collections.abc import Sequence
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from train.data.tuning.alignment import FINE_SIGMA_PX, Plane, blur, resize_plane

Edges = NDArray[np.float64]
"""(2, 2): the source's top and bottom, and its left and right, as shares of the ground truth's height and width."""

WHOLE: Edges = np.array([[0.0, 1.0], [0.0, 1.0]])

COARSE_SIGMA_PX = 3.0
MARGIN_PX = 2
"""The band that is fitted, and the rim that is left out of it."""

COARSEST_PX = 20
MOST_ITERATIONS = 8
SETTLED_PX = 0.02
EXPECTED_PX = 2.0
"""A step is expected to be about so large. This holds an axis still along which the picture has no structure."""

SAMPLED_PIXELS = 20_000
NOISE_AREA_PX = 4 * np.pi * FINE_SIGMA_PX**2
"""A larger picture is fitted on a sparser grid. So many pixels of the band share their noise."""

LEAST_SHARE = 0.4
"""Of either picture's side, which the other must cover."""

LEAST_FEATURES = 8


class View(NamedTuple):
    """Hold a frame's luma, in 8-bit code values, and a mask that is 1 within its borders."""

    luma: Plane
    mask: Plane

    def resize(self, height: int, width: int) -> View:
        return View(*(resize_plane(plane, height, width) for plane in self))

    def warp(self, edges: Edges, size: Sequence[int] | NDArray[np.int64]) -> View:
        """Return the part between the edges, at a height and width."""
        starts, ends = edges.T * self.luma.shape
        steps = (ends - starts) / size
        top, left = starts + steps / 2 - 0.5
        matrix = np.array([[steps[1], 0, left], [0, steps[0], top]])
        flags = cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP
        luma = cv2.warpAffine(self.luma, matrix, (size[1], size[0]), flags=flags, borderMode=cv2.BORDER_REPLICATE)
        mask = cv2.warpAffine(self.mask, matrix, (size[1], size[0]), flags=flags)
        return View(np.asarray(luma, np.float32), np.asarray(mask, np.float32))


Views = Sequence[tuple[View, View]]
"""Frames of the ground truth, each with its source. All have the same edges."""


class Fit(NamedTuple):
    """Hold estimated edges. covariance: (2, 2, 2), of the two edges on each axis."""

    edges: Edges
    covariance: NDArray[np.float64]


def fit_edges(views: Views, edges: Edges, from_coarse: bool) -> Fit | None:
    """Refine edges that are right to a pixel or two, or with `from_coarse` to a tenth. Returns None if it fails."""
    size = np.array(views[0][1].luma.shape)
    halvings = max(0, int(np.log2(size.min() / COARSEST_PX))) if from_coarse else 0
    for level in range(halvings, -1, -1):
        if not is_plausible(edges):
            return None
        level_size = size >> level
        high_size = np.rint(level_size / np.diff(edges)[:, 0]).astype(int)
        bands = [(prepare_band(high, high_size), prepare_band(low, level_size)) for high, low in views]
        for _ in range(MOST_ITERATIONS):
            step_px, covariance = solve_step([(high.warp(edges, level_size), low) for high, low in bands])
            share_per_px = np.diff(edges) / level_size[:, None]
            edges = edges + step_px * share_per_px
            if np.abs(step_px).max() < SETTLED_PX * 4**level:
                break
    return Fit(edges, covariance * share_per_px[:, :, None] ** 2) if is_plausible(edges) else None


def is_plausible(edges: Edges) -> bool:
    shared = np.diff(edges.clip(0, 1))
    return bool((shared >= LEAST_SHARE * np.maximum(1, np.diff(edges))).all())


def prepare_band(view: View, size: NDArray[np.int64]) -> View:
    luma, mask = view.resize(*size)
    band = blur(luma, FINE_SIGMA_PX) - blur(luma, COARSE_SIGMA_PX)
    kernel = np.ones((2 * MARGIN_PX + 1, 2 * MARGIN_PX + 1), np.uint8)
    inner = cv2.erode(mask, kernel, borderType=cv2.BORDER_CONSTANT, borderValue=(0,))
    return View(band / (band.std() + 0.01), np.asarray(inner, np.float32))


def solve_step(bands: Views) -> tuple[NDArray[np.float64], NDArray[np.float64]]:
    """Return how far to move each edge, in pixels of the source, and the covariance of that."""
    information = np.eye(4) / EXPECTED_PX**2
    evidence = np.zeros(4)
    for high, low in bands:
        own_information, own_evidence = weigh_frame(high, low)
        information += own_information
        evidence += own_evidence
    covariance = np.linalg.inv(information)
    return (covariance @ evidence).reshape(2, 2), np.stack([covariance[:2, :2], covariance[2:, 2:]])


def weigh_frame(high: View, low: View) -> tuple[NDArray[np.float64], NDArray[np.float64]]:
    """Return the normal equations of the four edges, weighted by the inverse of the local error."""
    stride = max(1, round(np.sqrt(low.luma.size / SAMPLED_PIXELS)))

    def sample(plane: Plane, down: int = 0, right: int = 0) -> Plane:
        height, width = plane.shape
        return plane[1 + down : height - 1 + down : stride, 1 + right : width - 1 + right : stride]

    centre = sample(high.luma)
    above, below, left, right = (sample(high.luma, *offset) for offset in ((-1, 0), (1, 0), (0, -1), (0, 1)))
    rows, columns = ((np.arange(1, side - 1, stride, dtype=np.float32) + 0.5) / side for side in low.luma.shape)
    down = (below - above) / 2
    across = (right - left) / 2
    moves = [down * (1 - rows[:, None]), down * rows[:, None], across * (1 - columns), across * columns]
    looks = [centre, above + below - 2 * centre, left + right - 2 * centre]  # another contrast and sharpness
    terms = np.stack([*moves, *looks]).reshape(7, -1)
    error = sample(low.luma) - centre
    power = np.asarray(cv2.blur(np.square(error), (7, 7)))
    is_valid = (sample(high.mask) > 0.99) & (sample(low.mask) > 0.99)
    weighted = terms * (is_valid / (power + power.mean() / 2 + 1e-4)).ravel() / max(1, NOISE_AREA_PX / stride**2)
    normal = (weighted @ terms.T).astype(np.float64) + 1e-6 * np.eye(7)
    products = weighted @ error.ravel()
    explained = np.linalg.solve(normal[4:, 4:], normal[4:, :4]).T
    return normal[:4, :4] - explained @ normal[4:, :4], products[:4] - explained @ products[4:]


def match_features(high: View, low: View) -> Edges | None:
    """Return rough edges from SIFT features, however far they are from the ground truth's own."""
    size = low.luma.shape
    sift = cv2.SIFT.create(nfeatures=1000, contrastThreshold=0.02)
    (high_points, high_codes), (low_points, low_codes) = (
        sift.detectAndCompute(resize_plane(view.luma, *size).clip(0, 255).astype(np.uint8), None)
        for view in (high, low)
    )
    if min(len(high_points), len(low_points)) < LEAST_FEATURES:
        return None
    nearest = cv2.BFMatcher().knnMatch(low_codes, high_codes, k=2)
    matches = [best for best, second in nearest if best.distance < 0.8 * second.distance]
    if len(matches) < LEAST_FEATURES:
        return None
    in_low = np.array([low_points[match.queryIdx].pt for match in matches])
    in_high = np.array([high_points[match.trainIdx].pt for match in matches])
    matrix, is_inlier = cv2.estimateAffine2D(in_low, in_high)
    if matrix is None or is_inlier.sum() < LEAST_FEATURES:
        return None
    centre = (matrix @ [size[1] / 2, size[0] / 2, 1])[::-1] / size
    half = matrix.diagonal()[::-1] / 2
    return np.stack([centre - half, centre + half], 1)
