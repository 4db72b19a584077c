"""Project the flows to a time between two pictures, and describe for the network how well each fits there."""

from collections.abc import Sequence
from functools import cache

import cv2
import numpy as np

from osediff_video.flow.warp import filter_median, mask_inside
from osediff_video.stages.interpolation.flows import Flows, Pair
from osediff_video.stages.interpolation.foreground import Matches
from osediff_video.stages.interpolation.grids import (
    CELL_PX,
    Array,
    compare_pixels,
    compress_values,
    compute_l1_norm,
    displace_grid,
    double_image,
    halve_image,
    sample_image,
)

CANDIDATES, BACKGROUND = 9, 6
"""Two sharp flows in two directions, the coarse flow and the matches; then background, camera and no motion."""

CANDIDATE_FEATURES, SELECTOR_FEATURES, LAYER_FEATURES = 10, 96, 20
INDEX_BITS = 20


def list_candidates(pair: Pair, time: float) -> Array:
    """Return motions from the first picture to the second that pass through each cell at `time`: (9, h, w, 2)."""
    forward, backward = project_flows(pair.forward, time), project_flows(pair.backward, 1 - time)
    coarse, background = ((1 - time) * forward[number] - time * backward[number] for number in (2, 3))
    matches, camera = splat_matches(pair.matches, time, background), follow_flow(pair.forward.camera, time)
    sharp = *forward[:2], -backward[0], -backward[1]
    return np.stack([*sharp, coarse, matches, background, camera, np.zeros_like(camera)])


def splat_matches(matches: Matches, time: float, background: Array) -> Array:
    """Give each cell the motion of the surest match that passes nearest to it."""
    order, ranks = matches.scores.argsort(kind="stable"), np.zeros(background.shape[:2], np.uint16)
    x, y = ((matches.starts + time * matches.motions)[order] // CELL_PX).astype(int).T
    np.maximum.at(ranks, (y, x), np.arange(1, len(order) + 1, dtype=np.uint16))
    near, far = (cv2.dilate(ranks, np.ones((side, side), np.uint8)) for side in (3, 5))
    motions = np.pad(matches.motions[order], ((1, 0), (0, 0))).take(np.where(near, near, far), 0)
    return cv2.copyTo(background, (far == 0).view(np.uint8), motions)


def project_flows(flows: Flows, time: float) -> list[Array]:
    background = follow_flow(flows.background, time)
    matched, fine = (splat_flow(flow, time, flows.nearness, background) for flow in (flows.matched, flows.fine))
    return [filter_median(matched, 3), fine, follow_flow(flows.coarse, time), background]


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
    """Return the selector's input, (h, w, 96): ten planes for each candidate, its cost first, and six for all."""
    planes, mean = [], motions[:BACKGROUND].mean(0)
    for motion in motions:
        a, b = map(sample_image, pair[:2], find_ends(double_image(motion), time, 2))
        planes += [
            compress_values(halve_image(compare_pixels(a, b).astype(np.float32)), 3),
            halve_image(cv2.extractChannel(cv2.min(a, b), 3)) / np.float32(24),
            *cv2.split(compress_values(motion - mean, 1)),
        ]
        across, down = cv2.split(motion)
        start, end = find_ends(motion, time, CELL_PX)
        for flows, places, sign in ((pair.forward, start, 1), (pair.backward, end, -1)):
            x, y, *costs = cv2.split(sample_image(flows.evidence, places))
            planes += [
                compress_values(abs(sign * x - across) + abs(sign * y - down), 2),
                *(compress_values(c, 5) for c in costs),
            ]
    start, end = find_ends(motions[BACKGROUND], time, CELL_PX)
    planes += [mask_inside(mean, start) - 1, mask_inside(mean, end) - 1, np.full_like(across, 4 * time - 2)]
    planes += [halve_image(one) / np.float32(48) for one in (pair.still, pair.first[..., 3], pair.second[..., 3])]
    return interleave_planes(planes)


def relate_features(features: Array) -> Array:
    """Describe the later candidates by their differences from the first, from which the selector learns faster."""
    return (features.reshape(-1, SELECTOR_FEATURES) @ make_difference_matrix()).reshape(features.shape)


@cache
def make_difference_matrix() -> Array:
    matrix = np.eye(SELECTOR_FEATURES, dtype=np.float32)
    later = np.arange(CANDIDATE_FEATURES, CANDIDATES * CANDIDATE_FEATURES)
    matrix[later, later], matrix[later % CANDIDATE_FEATURES, later] = 2, -2
    return matrix


def measure_disagreement(motions: Array) -> Array:
    """Return the unit of the refiner's corrections in pixels, (h, w): large where the flows differ."""
    own = motions[:BACKGROUND]
    return 0.5 + cv2.blur(np.minimum(compute_l1_norm(own - own.mean(0)).mean(0), 12), (5, 5))


def extract_layer_features(
    first: Array, second: Array, still: Array, motions: Array, time: float, corner: Sequence[int] = (0, 0)
) -> Array:
    """Return the refiner's input, (h, w, 80): both pictures, moved by two motions and by none, and compared.

    first, second, still: of a `Pair`. motions: (2, h, w, 2). corner: (x, y) in the pictures, of motions for a part.
    """
    layers, planes = [], []
    for motion in motions:
        start, end = (cv2.add(places, (*corner, 0, 0)) for places in find_ends(double_image(motion), time, 2))
        layers.append((sample_image(first, start), sample_image(second, end)))
        # an overlay hides the scene as the border does
        hidden = cv2.subtract(sample_image(still, start), sample_image(still, end), dtype=cv2.CV_32F) / 96
        planes.append(hidden + 2 * (mask_inside(second, end) - mask_inside(first, start)))
    part = np.s_[corner[1] : corner[1] + start.shape[0], corner[0] : corner[0] + start.shape[1]]
    errors, mixtures = [], []
    for number, layer in enumerate([*layers, (first[part], second[part])]):
        a, b = ([plane.astype(np.float32) for plane in cv2.split(picture)] for picture in layer)
        planes += [compress_values(abs(a[1] - b[1]) + abs(a[2] - b[2]), 3), np.minimum(a[3], b[3]) / 32]
        planes.append((a[3] - b[3]) / 48 if number < len(layers) else still[part] / np.float32(48))
        errors.append(compress_values(a[0] - b[0], 3))
        mixtures.append((1 - time) * a[0] + time * b[0])
    main, *others = mixtures
    planes += [errors[0], *map(abs, errors), *(compress_values(other - main, 3) for other in others)]
    planes.append(compress_values(main - cv2.blur(main, (7, 7)), 4))
    # error times gradient points to a better match, as in the method of Lucas and Kanade
    planes += [errors[0] * compress_values(cv2.Sobel(main, -1, x, 1 - x, ksize=1), 8) for x in (1, 0)]
    height, width = motions.shape[1:3]
    return interleave_planes(planes).reshape(height, 2, width, -1).swapaxes(1, 2).reshape(height, width, -1)


def interleave_planes(planes: Sequence[Array]) -> Array:
    """Stack planes along a last axis, several times faster than NumPy does."""
    return cv2.transpose(np.stack(planes).reshape(len(planes), -1)).reshape(*planes[0].shape, -1)
