"""Refine optical flow to a fraction of a pixel, and invert it."""

from collections.abc import Sequence

import cv2
import numpy as np

from image_core.arrays.expression import read_plane
from image_core.arrays.filters import blur, read_box_mean
from image_core.images import Values
from osediff_video.flow.warp import Flow, get_positions, mask_inside, warp

WIDE_PX = 12
NARROW_PX = 2
"""Sigmas of the two windows. The wide one decides along straight edges and in flat areas."""

WIDE_PRIOR = 0.1
NARROW_PRIOR = 4.0
"""The mean squared gradient at which a window's own fit weighs as much as its prior."""

FLOW_NOISE_PX = 0.06

DERIVATIVE = np.array([[-0.1, 0.35, -0.9, 0, 0.9, -0.35, 0.1]], np.float32)
"""Central differences underrate fine texture, and the fit would overshoot."""

OVERLAY_GAIN = 1.5
"""In 8-bit code values: where the warp adds more error than this, the flow fades to 0."""

OUTLIER = 3.0
"""The error, in 8-bit code values, at which a pixel counts half."""

LIGHT_PX = 11
"""The mean error of such a square is a change of light, not motion."""


def refine_flow(flow: Flow, own: Values, other: Values) -> Flow:
    """Fit the flow from one luma plane to another by robust least squares (Lucas and Kanade, 1981).

    Patch search drifts along edges and jumps between patches, which upscaling makes visible.
    """
    flow = cv2.GaussianBlur(flow, (0, 0), 1)
    terms = [halve_plane(term) for term in list_terms(flow, own, other)]
    mean = [blur(halve_plane(part), WIDE_PX / 2, WIDE_PX / 2).compute() for part in cv2.split(flow)]
    wide = solve_window(terms, WIDE_PX / 2, mean, WIDE_PRIOR)
    narrow = solve_window(terms, NARROW_PX / 2, wide, NARROW_PRIOR)
    return pin_overlays(np.asarray(cv2.resize(drop_noise(narrow, wide), own.shape[::-1]), np.float32), own, other)


def halve_plane(plane: Values) -> Values:
    height, width = (-(-side // 2) for side in plane.shape)
    return np.asarray(cv2.resize(plane, (width, height), interpolation=cv2.INTER_AREA), np.float32)


def pin_overlays(flow: Flow, own: Values, other: Values) -> Flow:
    """Return the flow with 0 where no motion fits clearly better: a pan would drag subtitles and logos along."""
    moved_error, still_error = np.abs(warp(other, flow) - own), np.abs(other - own)
    gain = blur(moved_error - still_error, 1, 1).compute()
    return flow * (2 - gain / OVERLAY_GAIN).clip(0, 1)[..., None]


def drop_noise(narrow: Sequence[Values], wide: Sequence[Values]) -> Flow:
    """Return the narrow window's flow where it clearly differs from the wide one's, which is less noisy."""
    right, down = (own - mean for own, mean in zip(narrow, wide, strict=True))
    energy = blur(right * right + down * down, NARROW_PX, NARROW_PX).compute()
    share = energy / (energy + FLOW_NOISE_PX**2)
    return cv2.merge([wide[0] + share * right, wide[1] + share * down])


def list_terms(flow: Flow, own: Values, other: Values) -> list[Values]:
    """Return each pixel's share of the normal equations: xx, xy and yy of the matrix, then the right-hand side."""
    warped = warp(other, flow)
    mean = (warped + own) / 2
    gradient_x = cv2.filter2D(mean, -1, DERIVATIVE)
    gradient_y = cv2.filter2D(mean, -1, DERIVATIVE.T)
    error = warped - own
    error = (read_plane(error) - read_box_mean(error, LIGHT_PX)).compute()
    inside = mask_inside(own, get_positions(*own.shape) + flow)
    weight = read_plane(inside) / (blur(error * error, 1, 1) * OUTLIER**-2 + 1)
    right, down = cv2.split(flow)
    target = (read_plane(gradient_x) * right + read_plane(gradient_y) * down - error).compute()
    x = (weight * gradient_x).compute()
    y = (weight * gradient_y).compute()
    return [x * gradient_x, x * gradient_y, y * gradient_y, x * target, y * target]


def solve_window(terms: Sequence[Values], sigma: float, prior: Sequence[Values], weight: float) -> list[Values]:
    """Return the flow, right and down, that fits a Gaussian window and stays near a prior."""
    xx, xy, yy, x_target, y_target = (blur(term, sigma, sigma).compute() for term in terms)
    xx += weight
    yy += weight
    x_target += weight * prior[0]
    y_target += weight * prior[1]
    determinant = np.maximum(xx * yy - xy * xy, weight**2)
    return [(yy * x_target - xy * y_target) / determinant, (xx * y_target - xy * x_target) / determinant]


def invert_flow(flow: Flow) -> Flow:
    """Return the flow in the other direction. It is wrong at occlusions, as an estimate would be."""
    inverse = -flow
    for _ in range(2):
        inverse = -warp(flow, inverse, cv2.INTER_LINEAR)
    return inverse
