"""Find small things in front of the background, and match them without it: it would outvote a ball in any block."""

from typing import NamedTuple

import cv2
import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from osediff_video.flow.warp import measure_length
from osediff_video.stages.interpolation.grids import (
    Array,
    compare_pixels,
    displace_grid,
    double_image,
    halve_image,
)

LEAST_STRENGTH, MOST_STARTS, MOST_ENDS = 10, 160, 900
"""The points that are matched, and those that they may match: the strongest, in code values of `compare_pixels`."""

RADIUS, REACH_PX = 3, 96
"""Of a patch, at half the working size, and of the search."""


class Matches(NamedTuple):
    """Hold points of one picture and their motions to the other, (n, 2), with a score of how sure each is."""

    starts: Array
    motions: Array
    scores: Array


def measure_contrast(half: Array, cells: Array) -> Array:
    """Return how much each pixel differs from its surroundings."""
    return compare_pixels(half, double_image(cv2.medianBlur(cv2.medianBlur(cells, 5), 5)))


def find_foreground(own: Array, other: Array, background: Array) -> Array:
    """Return the contrast that the other picture lacks. Both: Y, U, V and `measure_contrast`. background: its flow."""
    places = displace_grid(double_image(background), 1 / 2)
    moved = cv2.remap(other, places, None, cv2.INTER_LINEAR, borderValue=(0, 0, 0, 255))  # none beyond the border
    gained = cv2.addWeighted(cv2.extractChannel(own, 3), 1.5, cv2.extractChannel(moved, 3), -1.5, 0)
    return cv2.GaussianBlur(cv2.min(compare_pixels(own, moved), gained), (3, 3), 0.6)


def find_still_edges(first: list[Array], second: list[Array]) -> Array:
    """Return the strength of the edges that two pictures in YUV 4:2:0 have in the same place, as overlays do."""
    square, edges = np.ones((3, 3), np.uint8), []
    for a, b in zip(first, second, strict=True):
        shared = cv2.subtract(cv2.dilate(cv2.min(a, b), square), cv2.erode(cv2.max(a, b), square))
        edges.append(cv2.addWeighted(shared, 1, cv2.absdiff(a, b), -3, 0))
    return cv2.addWeighted(halve_image(edges[0]), 1, cv2.add(edges[1], edges[2]), 1.5, 0)


def match_foreground(own: Array, other: Array, cost: Array) -> Matches:
    """Match patches, weighted by their foreground. own, other: Y, U, V and `find_foreground`. cost: of the flow."""
    strength, peers = (cv2.extractChannel(picture, 3) for picture in (own, other))
    is_peak = strength >= cv2.dilate(strength, np.ones((2, 2), np.uint8))
    starts = pick_strongest(np.minimum(strength * is_peak, 3 * double_image(cost)), MOST_STARTS)
    ends = pick_strongest(peers, MOST_ENDS)
    if not len(starts) or not len(ends):
        return Matches(np.empty((0, 2), np.float32), np.empty((0, 2), np.float32), np.empty(0))
    # small whole numbers: the products are exact, in whatever order a machine adds them
    a, b = cut_patches(own, starts), cut_patches(other, ends)
    weights = np.rint(a[..., 3:] / a[..., 3:].max(1, keepdims=True) * (6, 12, 12, 0) + (0, 0, 0, 1))
    weights, a, b = (one.reshape(len(one), -1) for one in (weights, a, b))
    own_terms, other_terms = np.hstack([weights, -2 * weights * a]), np.hstack([b * b, b])
    errors = own_terms @ other_terms.T
    errors += (weights * a * a).sum(1)[:, None]
    errors *= (4 / weights.sum(1))[:, None]
    distances = measure_length(*map(np.subtract.outer, *(2 * one.T.astype(np.float32) for one in (starts, ends))))
    np.sqrt(errors, out=errors)
    errors += 4
    errors *= 1 + distances / REACH_PX + cv2.threshold(distances, REACH_PX, 1e6, cv2.THRESH_BINARY)[1]
    best = errors.argmin(1)
    scores = strength[starts[:, 1], starts[:, 0]] / errors[np.arange(len(best)), best]
    kept = scores > 0.5
    return Matches(
        (2 * starts[kept] + 1).astype(np.float32), 2 * (ends[best] - starts)[kept].astype(np.float32), scores[kept]
    )


def pick_strongest(strength: Array, most: int) -> Array:
    """Return (x, y) of the strongest pixels, (n, 2)."""
    found = np.flatnonzero(strength >= LEAST_STRENGTH)
    chosen = found[np.argsort(strength.ravel()[found], kind="stable")[-most:]]
    return np.column_stack(np.divmod(chosen, strength.shape[1])[::-1])


def cut_patches(picture: Array, points: Array) -> Array:
    """Return every second pixel of the patch around each point, (n, pixels, 4)."""
    side, padded = 2 * RADIUS + 1, cv2.copyMakeBorder(picture, RADIUS, RADIUS, RADIUS, RADIUS, cv2.BORDER_REPLICATE)
    patches = sliding_window_view(padded, (side, side, 4))[points[:, 1], points[:, 0]]
    return patches.reshape(len(points), -1, 4)[:, ::2].astype(np.float64)
