"""Search exhaustively for large motion. A search from coarse to fine loses what moves further than its size."""

import cv2
import numpy as np

from image_core.kernel.binding import pointer
from image_core.kernel.usable import shared_binding
from osediff_video.flow.warp import get_positions
from osediff_video.stages.interpolation.grids import CELL_PX, Array, compare_pixels, halve_image, sample_image

SIDE = 32
"""Cells that are tried along each axis, around the camera's motion; as in search.c."""

LIMIT, STEP, JUMPS, EDGE, DISTANCE = 50, 9, (50, 150), 16, 0.15
"""Costs: the most of a cell; of a neighbouring vector; of any other, at an edge and far below one; of a cell's way."""


def search_motion(own: Array, other: Array, background: Array) -> Array:
    """Return a vector for each cell. own, other: `Pyramid.cells`."""
    (height, width), blocks = own.shape[:2], halve_image(own)
    corner = np.rint(np.median(background[::4, ::4], (0, 1)) / CELL_PX) - SIDE // 2
    area = sample_image(other, get_positions(height + SIDE, width + SIDE) + corner)
    edges = np.array([compare_pixels(blocks, np.roll(blocks, 1, axis)) for axis in (1, 0)], np.float32)
    jumps = (JUMPS[0] + (JUMPS[1] - JUMPS[0]) / (1 + np.square(edges / EDGE))).astype(np.uint8)
    prior = np.ceil(DISTANCE * abs(get_positions(SIDE, SIDE) - SIDE // 2).sum(2)).astype(np.uint8)
    down, right = np.divmod(match_blocks(list_planes(own), list_planes(area), prior, jumps), SIDE)
    return (CELL_PX * (np.dstack([right, down]).astype(np.float32) + corner)).repeat(2, 0).repeat(2, 1)


def list_planes(cells: Array) -> Array:
    y, *chroma, _ = cv2.split(cells)
    return np.stack([y, *(cv2.addWeighted(plane, 1.5, plane, 0, -64) for plane in chroma)])


def match_blocks(own: Array, other: Array, prior: Array, jumps: Array) -> Array:
    """Do as `search_motion` of search.c."""
    if (binding := shared_binding()) is None:
        return match_with_numpy(own, other, prior, jumps)
    found = np.empty(jumps.shape[1:], np.int32)
    scratch = np.empty(3 * SIDE**2 * found.size + SIDE * (SIDE + 2) * (jumps.shape[2] + 1), np.uint8)
    a, b, costs, penalties, room = (pointer(one, np.uint8) for one in (own, other, prior, jumps, scratch))
    binding.functions.search_motion(a, b, *own.shape[1:], costs, LIMIT, STEP, penalties, pointer(found, np.int32), room)
    return found


def match_with_numpy(own: Array, other: Array, prior: Array, jumps: Array) -> Array:
    (_, rows, columns), own = jumps.shape, own.astype(np.int16)
    costs, totals = np.zeros((2, rows, columns, SIDE**2), np.int16)
    for number, (y, x) in enumerate(np.ndindex(SIDE, SIDE)):
        shifted = other[:, y : y + 2 * rows, x : x + 2 * columns]
        mismatch = abs(own - shifted).sum(0)
        cells = np.minimum(mismatch, LIMIT)
        costs[..., number] = cells.reshape(rows, 2, columns, 2).sum((1, 3)) // 2 + prior[y, x]
    for axis, is_back in np.ndindex(2, 2):
        arrays = costs, totals, np.roll(jumps[1 - axis], -is_back, axis)[..., None]
        path = np.zeros_like(costs.take(0, axis))
        in_order = [one.swapaxes(0, axis)[:: 1 - 2 * is_back] for one in arrays]
        for cost, total, jump in zip(*in_order, strict=True):
            padded = np.pad(path, ((0,), (SIDE,)), constant_values=255)
            neighbours = [padded[:, SIDE + shift :][:, : SIDE**2] for shift in (-SIDE, -1, 1, SIDE)]
            stepped = np.min(neighbours, 0) + STEP
            cheapest = np.minimum(path, jump)
            cheapest = np.minimum(cheapest, stepped)
            path = np.minimum(cost + cheapest, 255)
            total += path
            path -= path.min(1, keepdims=True)
    return totals.argmin(2)
