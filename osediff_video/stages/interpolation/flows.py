"""Estimate the optical flow between two pictures in several ways, each of which fails in other places."""

from typing import NamedTuple

import cv2
import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.warp import filter_median, get_positions
from osediff_video.stages.interpolation.grids import CELL_PX, Array, displace_grid, halve_image, sample_image

REACH_X, REACH_Y = 12, 8
"""How many cells block matching searches around the camera's motion."""

NEIGHBOURS = (3, 0), (0, 3), (-3, 0), (0, -3)
"""Cells whose vectors a cell tries."""


class Pyramid(NamedTuple):
    """Hold a picture in 8 bits. luma: at the working size. half, cells: Y, U, V and `find_still_edges`, reduced."""

    luma: Array
    half: Array
    cells: Array


class Flows(NamedTuple):
    """Hold where each cell of one picture is in the other, (h, w, 2).

    fine, coarse: dense inverse search at full and half size. matched: with block matching, which finds small, fast
    objects. background: the motion of the surroundings. evidence: (h, w, 4), `matched`, its cost and the background's.
    """

    fine: Array
    coarse: Array
    matched: Array
    background: Array
    evidence: Array


class Pair(NamedTuple):
    """Hold what all frames between two pictures share."""

    first: Pyramid
    second: Pyramid
    forward: Flows
    backward: Flows


def analyse_pair(first: list[Array], second: list[Array]) -> Pair:
    """Estimate the flows between two pictures in 8-bit YUV 4:2:0, whose sides are multiples of 16."""
    still = find_still_edges(first[0], second[0])
    halves = [cv2.merge([halve_image(y), u, v, still]) for y, u, v in (first, second)]
    cells = [halve_image(cv2.GaussianBlur(half, (3, 3), 0)) for half in halves]  # aliasing does not move with the scene
    a, b = map(Pyramid, (first[0], second[0]), halves, cells)
    return Pair(a, b, estimate_flows(a, b), estimate_flows(b, a))


def find_still_edges(first: Array, second: Array) -> Array:
    """Return the strength of the edges that both lumas have in the same place, as subtitles and logos do."""
    square = np.ones((3, 3), np.uint8)
    shared = cv2.subtract(cv2.dilate(cv2.min(first, second), square), cv2.erode(cv2.max(first, second), square))
    return halve_image(cv2.addWeighted(shared, 1, cv2.absdiff(first, second), -6, 0))


def estimate_flows(own: Pyramid, other: Pyramid) -> Flows:
    lumas = [cv2.extractChannel(picture.half, 0) for picture in (own, other)]
    fine = cv2.merge([halve_image(halve_image(part)) for part in estimate_flow(own.luma, other.luma)])
    coarse = 2 * cv2.merge([halve_image(part) for part in estimate_flow(*lumas)])
    background = estimate_background(coarse)
    matched = choose_vectors(own, other, [coarse, fine, background, search_blocks(own, other, background)])
    evidence = cv2.merge([matched, measure_cost(own, other, matched), measure_cost(own, other, background)])
    return Flows(fine, coarse, matched, background, evidence)


def estimate_background(flow: Array) -> Array:
    """Return a flow without the objects that are narrower than about 60 pixels."""
    small = filter_median(filter_median(halve_image(filter_median(halve_image(flow), 5)), 5), 5)
    return cv2.resize(small, flow.shape[1::-1])


def compare_cells(first: Array, second: Array) -> Array:
    """Return the matching cost of two pictures of a `Pyramid`, in 8 bits."""
    y, u, v, _ = cv2.split(cv2.absdiff(first, second))
    return cv2.addWeighted(y, 1, cv2.add(u, v), 1.5, 0)


def measure_cost(own: Pyramid, other: Pyramid, flow: Array) -> Array:
    moved = sample_image(other.cells, displace_grid(flow, 1 / CELL_PX))
    return cv2.GaussianBlur(compare_cells(own.cells, moved).astype(np.float32), (5, 5), 0)


def choose_vectors(own: Pyramid, other: Pyramid, fields: list[Array]) -> Array:
    """Take for each cell the vector that matches best, of several flows and then of its neighbours."""
    best, least = fields[0].copy(), measure_cost(own, other, fields[0])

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
