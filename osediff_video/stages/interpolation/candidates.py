"""Project the flows to a time between two pictures, and describe for the network how well each fits there."""

from collections.abc import Sequence

import cv2
import numpy as np

from osediff_video.flow.warp import mask_inside
from osediff_video.stages.interpolation.flows import Flows, Pair, compare_cells
from osediff_video.stages.interpolation.grids import (
    CELL_PX,
    Array,
    compress_values,
    compute_l1_norm,
    displace_grid,
    double_image,
    halve_image,
    sample_image,
)

CANDIDATES, BACKGROUND = 8, 6
"""Three flows in two directions, then the background's motion, then none."""

CANDIDATE_FEATURES, LAYER_FEATURES = 10, 16
INDEX_BITS = 20


def list_candidates(pair: Pair, time: float) -> Array:
    """Return motions from the first picture to the second that pass through each cell at `time`: (8, h, w, 2)."""
    forward, backward = project_flows(pair.forward, time), project_flows(pair.backward, 1 - time)
    background = (1 - time) * forward[3] - time * backward[3]
    return np.stack([*forward[:3], *(-flow for flow in backward[:3]), background, np.zeros_like(background)])


def project_flows(flows: Flows, time: float) -> list[Array]:
    background = follow_flow(flows.background, time)
    # what matches, and does not move with its surroundings, is taken to be in front
    depth = flows.evidence[..., 3] - 1.5 * flows.evidence[..., 2]
    sharp = [splat_flow(flow, time, depth, background) for flow in (flows.matched, flows.fine)]
    return [*sharp, follow_flow(flows.coarse, time), background]


def follow_flow(flow: Array, time: float) -> Array:
    """Move a smooth flow along itself."""
    return sample_image(flow, displace_grid(sample_image(flow, displace_grid(flow, -time / CELL_PX)), -time / CELL_PX))


def splat_flow(flow: Array, time: float, priority: Array, background: Array) -> Array:
    """Move each vector along itself. Where several arrive the highest priority wins; where none, the background."""
    height, width = priority.shape
    places = np.rint(displace_grid(flow, time / CELL_PX)).astype(np.int32) + 1
    targets = places[..., 1].clip(0, height + 1) * (width + 2) + places[..., 0].clip(0, width + 1)
    keys = ((4 * priority + 2048).astype(np.int64).ravel() << INDEX_BITS) + np.arange(priority.size)
    padded = np.zeros((height + 2, width + 2), np.int64)
    np.maximum.at(padded.ravel(), targets.ravel(), keys)
    arrived = padded[1:-1, 1:-1]
    closed = cv2.morphologyEx(arrived.astype(np.float64), cv2.MORPH_CLOSE, np.ones((3, 3))).astype(np.int64)
    winners = np.where(arrived > 0, arrived, closed)  # rounding leaves cracks
    result = flow.reshape(-1, 2).take(winners & (1 << INDEX_BITS) - 1, 0)
    return cv2.copyTo(background, (winners == 0).view(np.uint8), result)


def find_ends(motion: Array, time: float, sample_px: int) -> tuple[Array, Array]:
    """Return where a motion starts in the first picture and ends in the second, on its own grid."""
    return displace_grid(motion, -time / sample_px), displace_grid(motion, (1 - time) / sample_px)


def extract_candidate_features(pair: Pair, motions: Array, time: float) -> Array:
    """Return the selector's input, (h, w, 80)."""
    planes, mean = [], motions[:BACKGROUND].mean(0)
    for motion in motions:
        start, end = find_ends(double_image(motion), time, 2)
        cost = compare_cells(sample_image(pair.first.half, start), sample_image(pair.second.half, end))
        planes += [
            compress_values(halve_image(cost.astype(np.float32)), 3),
            *cv2.split(compress_values(motion - mean, 1)),
        ]
        start, end = find_ends(motion, time, CELL_PX)
        across, down = cv2.split(motion)
        for flows, places, sign in ((pair.forward, start, 1), (pair.backward, end, -1)):
            x, y, *costs = cv2.split(sample_image(flows.evidence, places))
            planes += [
                compress_values(abs(sign * x - across) + abs(sign * y - down), 2),
                *(compress_values(c, 5) for c in costs),
            ]
        planes.append(mask_inside(motion, start) - mask_inside(motion, end))
    planes[-1] += 4 * time - 2  # a free plane: no motion never leaves the picture
    return interleave_planes(planes)


def measure_disagreement(motions: Array) -> Array:
    """Return the unit of the refiner's corrections in pixels, (h, w): large where the flows differ."""
    own = motions[:BACKGROUND]
    return 0.5 + cv2.blur(np.minimum(compute_l1_norm(own - own.mean(0)).mean(0), 12), (5, 5))


def extract_layer_features(
    first: Array, second: Array, motions: Array, time: float, corner: Sequence[int] = (0, 0)
) -> Array:
    """Return the refiner's input, (h, w, 64): both pictures, moved by two motions and by none, and compared.

    first, second: `Pyramid.half`. motions: (2, h, w, 2). corner: (x, y) in the pictures, of motions that cover a part.
    """
    moved, planes = [], []
    for motion in motions:
        start, end = (cv2.add(places, (*corner, 0, 0)) for places in find_ends(double_image(motion), time, 2))
        a, b = (
            [p.astype(np.float32) for p in cv2.split(x)]
            for x in (sample_image(first, start), sample_image(second, end))
        )
        planes += [compress_values(abs(a[1] - b[1]) + abs(a[2] - b[2]), 3), (a[3] - b[3]) / 48]
        planes.append(mask_inside(first, start) - mask_inside(second, end))
        moved.append((a[0], b[0]))
    part = np.s_[corner[1] : corner[1] + start.shape[0], corner[0] : corner[0] + start.shape[1]]
    moved.append((first[part][..., 0].astype(np.float32), second[part][..., 0].astype(np.float32)))
    main, *others = ((1 - time) * a + time * b for a, b in moved)
    errors = [compress_values(a - b, 3) for a, b in moved]
    planes += [errors[0], abs(errors[1]), abs(errors[2]), *(compress_values(other - main, 3) for other in others)]
    planes += [abs(errors[0]), compress_values(main - cv2.blur(main, (7, 7)), 4), first[part][..., 3] / np.float32(48)]
    # error times gradient points to a better match, as in the method of Lucas and Kanade
    planes += [errors[0] * compress_values(cv2.Sobel(main, -1, x, 1 - x, ksize=1), 8) for x in (1, 0)]
    height, width = motions.shape[1:3]
    return interleave_planes(planes).reshape(height, 2, width, -1).swapaxes(1, 2).reshape(height, width, -1)


def interleave_planes(planes: Sequence[Array]) -> Array:
    """Stack planes along a last axis, several times faster than NumPy does."""
    return cv2.transpose(np.stack(planes).reshape(len(planes), -1)).reshape(*planes[0].shape, -1)
