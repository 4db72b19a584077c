"""Estimate the optical flow between two pictures in several ways, each of which fails in other places."""

from typing import NamedTuple

import cv2
import numpy as np

from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.warp import filter_median
from osediff_video.stages.interpolation.camera import add_camera, estimate_camera, undo_camera
from osediff_video.stages.interpolation.foreground import (
    Matches,
    find_foreground,
    find_still_edges,
    match_foreground,
    measure_contrast,
)
from osediff_video.stages.interpolation.grids import (
    CELL_PX,
    Array,
    compare_pixels,
    compute_l1_norm,
    displace_grid,
    double_image,
    halve_image,
    sample_image,
)
from osediff_video.stages.interpolation.search import search_motion

AGREEING_PX, USUAL_COST = 5, 4.5
"""Any match may be so far from the flow; further with its score, and the flow's cost in this unit."""


class Pyramid(NamedTuple):
    """Hold a picture in 8 bits at half the working size, and in cells: Y, U, V and a fourth channel."""

    half: Array
    cells: Array


class Flows(NamedTuple):
    """Hold where each cell of one picture is in the other, (h, w, 2).

    fine: dense inverse search. coarse: the same at half the size, starting from `camera`, the whole picture's motion.
    matched: with `search_motion`, which reaches further. background: the motion of the surroundings.
    evidence: (h, w, 4), `matched`, its cost and the background's. nearness: (h, w), larger in front.
    """

    fine: Array
    coarse: Array
    camera: Array
    matched: Array
    background: Array
    evidence: Array
    nearness: Array


class Pair(NamedTuple):
    """Hold what all frames between two pictures share.

    first, second: Y, U, V and `find_foreground`, at half the working size. still: `find_still_edges`.
    matches: from the first picture to the second, found from either side.
    """

    first: Array
    second: Array
    still: Array
    forward: Flows
    backward: Flows
    matches: Matches


def analyse_pair(first: list[Array], second: list[Array]) -> Pair:
    """Estimate the flows between two pictures in 8-bit YUV 4:2:0, whose sides are multiples of 16."""
    a, b = make_pyramid(*first), make_pyramid(*second)
    there, back = estimate_fine_flow(first[0], second[0]), estimate_fine_flow(second[0], first[0])
    camera = estimate_camera(halve_image(first[0]), halve_image(second[0]), there)
    forward, backward = (
        estimate_flows(a, b, there, camera),
        estimate_flows(b, a, back, cv2.invertAffineTransform(camera)),
    )
    one, other = a.half, b.half
    one[..., 3], other[..., 3] = (
        find_foreground(one, other, forward.background),
        find_foreground(other, one, backward.background),
    )
    ends, motions, scores = match_foreground(other, one, backward.evidence[..., 2])
    both = zip(match_foreground(one, other, forward.evidence[..., 2]), (ends + motions, -motions, scores), strict=True)
    return Pair(one, other, find_still_edges(first, second), forward, backward, Matches(*map(np.concatenate, both)))


def drop_doubtful_matches(pair: Pair) -> Pair:
    """Keep a match that contradicts the flow only if it is sure, and the flow fits at neither end.

    The gaps between limbs look like small objects, and like each other. Training keeps all, as examples to reject.
    """
    starts, motions, scores = pair.matches
    start, end = (tuple((points // CELL_PX).astype(int).T[::-1]) for points in (starts, starts + motions))
    errors = motions - pair.forward.matched[start], motions + pair.backward.matched[end]
    start_cost, end_cost = measure_isolated_cost(pair.forward)[start], measure_isolated_cost(pair.backward)[end]
    cost = np.minimum(start_cost, end_cost)
    kept = np.linalg.norm(errors, axis=2).min(0) < AGREEING_PX + scores * np.square(cost / USUAL_COST)
    return pair._replace(matches=Matches(starts[kept], motions[kept], scores[kept]))


def measure_isolated_cost(flows: Flows) -> Array:
    """Return how badly the flow fits each cell, where the background fits around it: at a ball, not along a body."""
    excess = flows.evidence[..., 2] - 2 * cv2.blur(flows.evidence[..., 3], (13, 13))
    return np.maximum(excess, 0)


def make_pyramid(y: Array, u: Array, v: Array) -> Pyramid:
    half = cv2.merge([halve_image(y), u, v, v])
    cells = halve_image(cv2.GaussianBlur(half, (3, 3), 0))  # aliasing does not move with the scene
    half[..., 3] = measure_contrast(half, cells)
    return Pyramid(half, cells)


def estimate_fine_flow(own: Array, other: Array) -> Array:
    return cv2.merge([halve_image(halve_image(part)) for part in estimate_flow(own, other)])


def estimate_flows(own: Pyramid, other: Pyramid, fine: Array, camera: Array) -> Flows:
    coarse = add_camera(estimate_half_flow(own, undo_camera(cv2.extractChannel(other.half, 0), camera)), camera)
    background = estimate_background(coarse)
    matched = match_cells(own, other, coarse, background)
    cost, misfit = measure_cost(own, other, matched), measure_cost(own, other, background)
    # what matches, stands out from its surroundings and does not move with them, is taken to be in front
    around = double_image(cv2.medianBlur(cv2.medianBlur(halve_image(own.cells), 5), 5))
    nearness = misfit + 1.5 * (np.minimum(cv2.blur(compare_pixels(own.cells, around), (3, 3)), 2 * misfit) - cost)
    evidence = cv2.merge([matched, cost, misfit])
    return Flows(fine, coarse, add_camera(np.zeros_like(fine), camera), matched, background, evidence, nearness)


def estimate_background(flow: Array) -> Array:
    """Return a flow without the objects that are narrower than about 60 pixels."""
    small = filter_median(filter_median(halve_image(filter_median(halve_image(flow), 5)), 5), 5)
    return cv2.resize(small, flow.shape[1::-1])


def measure_cost(own: Pyramid, other: Pyramid, flow: Array) -> Array:
    moved = sample_image(other.cells, displace_grid(flow, 1 / CELL_PX))
    return cv2.GaussianBlur(compare_pixels(own.cells, moved).astype(np.float32), (5, 5), 0)


def match_cells(own: Pyramid, other: Pyramid, coarse: Array, background: Array) -> Array:
    """Return the coarse flow where it fits, else the search's, and refine both."""
    found = filter_median(search_motion(own.cells, other.cells, background), 3)
    # cells are too coarse for a fine pattern, and would reject its true motion
    costs = [
        cv2.blur(halve_image(compare_pixels(own.half, warp_half(other.half, one))), (5, 5)) for one in (coarse, found)
    ]
    cv2.copyTo(coarse, ((compute_l1_norm(found - coarse) <= CELL_PX) | (costs[0] < costs[1])).view(np.uint8), found)
    rest = estimate_half_flow(own, warp_half(cv2.extractChannel(other.half, 0), found))
    return filter_median(found + rest.clip(-CELL_PX, CELL_PX), 3)


def warp_half(picture: Array, flow: Array) -> Array:
    return sample_image(picture, displace_grid(double_image(flow), 1 / 2))


def estimate_half_flow(own: Pyramid, luma: Array) -> Array:
    return 2 * cv2.merge([halve_image(part) for part in estimate_flow(cv2.extractChannel(own.half, 0), luma)])
