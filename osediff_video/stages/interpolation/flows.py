"""Estimate the optical flow between two pictures in several ways, each of which fails in other places."""

from typing import NamedTuple

import cv2
import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.warp import filter_median, get_positions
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
    displace_grid,
    double_image,
    halve_image,
    sample_image,
)

REACH_X, REACH_Y = 12, 8
"""How many cells block matching searches around the camera's motion."""

AGREEING_PX, USUAL_COST = 5, 4.5
"""Any match may be so far from the flow; further with its score, and the flow's cost in this unit."""

NEIGHBOURS = (3, 0), (0, 3), (-3, 0), (0, -3)
"""Cells whose vectors a cell tries."""


class Pyramid(NamedTuple):
    """Hold a picture in 8 bits at half the working size, and in cells: Y, U, V and a fourth channel."""

    half: Array
    cells: Array


class Flows(NamedTuple):
    """Hold where each cell of one picture is in the other, (h, w, 2).

    fine: dense inverse search. coarse: the same at half the size, starting from `camera`, the whole picture's motion.
    matched: with block matching, which reaches further. background: the motion of the surroundings.
    evidence: (h, w, 4), `matched`, its cost and the background's.
    """

    fine: Array
    coarse: Array
    camera: Array
    matched: Array
    background: Array
    evidence: Array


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
    cost = np.minimum(measure_isolated_cost(pair.forward)[start], measure_isolated_cost(pair.backward)[end])
    kept = np.linalg.norm(errors, axis=2).min(0) < AGREEING_PX + scores * np.square(cost / USUAL_COST)
    return pair._replace(matches=Matches(starts[kept], motions[kept], scores[kept]))


def measure_isolated_cost(flows: Flows) -> Array:
    """Return how badly the flow fits each cell, where the background fits around it: at a ball, not along a body."""
    return np.maximum(flows.evidence[..., 2] - 2 * cv2.blur(flows.evidence[..., 3], (13, 13)), 0)


def make_pyramid(y: Array, u: Array, v: Array) -> Pyramid:
    half = cv2.merge([halve_image(y), u, v, v])
    cells = halve_image(cv2.GaussianBlur(half, (3, 3), 0))  # aliasing does not move with the scene
    half[..., 3] = measure_contrast(half, cells)
    return Pyramid(half, cells)


def estimate_fine_flow(own: Array, other: Array) -> Array:
    return cv2.merge([halve_image(halve_image(part)) for part in estimate_flow(own, other)])


def estimate_flows(own: Pyramid, other: Pyramid, fine: Array, camera: Array) -> Flows:
    rest = estimate_flow(cv2.extractChannel(own.half, 0), undo_camera(cv2.extractChannel(other.half, 0), camera))
    coarse = add_camera(2 * cv2.merge([halve_image(part) for part in rest]), camera)
    background = estimate_background(coarse)
    matched = choose_vectors(own, other, [coarse, fine, background, search_blocks(own, other, background)])
    evidence = cv2.merge([matched, measure_cost(own, other, matched), measure_cost(own, other, background)])
    return Flows(fine, coarse, add_camera(np.zeros_like(fine), camera), matched, background, evidence)


def estimate_background(flow: Array) -> Array:
    """Return a flow without the objects that are narrower than about 60 pixels."""
    small = filter_median(filter_median(halve_image(filter_median(halve_image(flow), 5)), 5), 5)
    return cv2.resize(small, flow.shape[1::-1])


def measure_cost(own: Pyramid, other: Pyramid, flow: Array) -> Array:
    moved = sample_image(other.cells, displace_grid(flow, 1 / CELL_PX))
    return cv2.GaussianBlur(compare_pixels(own.cells, moved).astype(np.float32), (5, 5), 0)


def choose_vectors(own: Pyramid, other: Pyramid, fields: list[Array]) -> Array:
    """Take for each cell the vector that matches best, of several flows and then of its neighbours."""
    best = fields[0].copy()
    finer = compare_pixels(own.half, sample_image(other.half, displace_grid(double_image(best), 1 / 2)))
    # cells are too coarse for a fine pattern, and would reject its true motion
    least = np.minimum(
        measure_cost(own, other, best), 0.7 * cv2.GaussianBlur(halve_image(finer).astype(np.float32), (5, 5), 0)
    )

    def attempt(flow: Array) -> None:
        cost = measure_cost(own, other, flow)
        is_better = (1.15 * cost + 0.5 < least).view(np.uint8)  # a fence matches as well one bar further on
        cv2.copyTo(flow, is_better, best)
        cv2.copyTo(cost, is_better, least)

    for flow in fields[1:]:
        attempt(flow)
    for step in NEIGHBOURS:
        attempt(np.roll(best, step, (1, 0)))
    return filter_median(best, 3)


def search_blocks(own: Pyramid, other: Pyramid, background: Array) -> Array:
    """Match blocks of 6 x 6 cells exhaustively. A search from coarse to fine loses what moves further than its size."""
    (height, width), columns = own.cells.shape[:2], 2 * REACH_X + 1
    corner = np.rint(np.median(background[::4, ::4], (0, 1)) / CELL_PX) - np.array([REACH_X, REACH_Y], np.float32)
    area = sample_image(other.cells, get_positions(height + 2 * REACH_Y, width + 2 * REACH_X) + corner)
    # rows of the picture, then horizontal shifts: one call of OpenCV serves a whole row of vectors
    shifted = [sliding_window_view(plane, width, 1).reshape(len(area), -1) for plane in split_luma_and_hue(area)]
    repeated = [np.tile(plane, columns) for plane in split_luma_and_hue(own.cells)]
    best = np.full((height // 2, columns * width // 2), 65535, np.uint16)
    for row in range(2 * REACH_Y + 1):
        luma, hue = (cv2.absdiff(a, b[row : row + height]) for a, b in zip(repeated, shifted, strict=True))
        capped = cv2.threshold(halve_image(cv2.add(luma, hue, luma)), 48, 0, cv2.THRESH_TRUNC)[1]
        keys = cv2.GaussianBlur(capped * 5, (3, 3), 1.2).astype(np.uint16)
        keys *= 64  # the low bits carry the vector through the minimum
        keys += 32 * abs(row - REACH_Y) + row
        np.minimum(best, keys, out=best)
    across = np.arange(columns, dtype=np.int32)[:, None]
    found = ((best.reshape(len(best), columns, -1) + 32 * abs(across - REACH_X)) * 32 + across).min(1)
    return (CELL_PX * (np.dstack([found & 31, found >> 5 & 31]).astype(np.float32) + corner)).repeat(2, 0).repeat(2, 1)


def split_luma_and_hue(picture: Array) -> tuple[Array, Array]:
    y, u, v, _ = cv2.split(picture)
    return y, cv2.addWeighted(u, -1.5, v, 1.5, 128)
