"""Find where motion cannot be followed. The nearer picture is shown there: a warp would tear."""

from typing import NamedTuple

import cv2
import numpy as np

from osediff_video.stages.interpolation.flows import Pair
from osediff_video.stages.interpolation.grids import (
    CELL_PX,
    Array,
    compute_l1_norm,
    displace_grid,
    double_image,
    halve_image,
    sample_image,
)
from osediff_video.stages.interpolation.network import Layers
from osediff_video.stages.interpolation.objects import find_vanished

MOST_COST, MOST_ERROR_PX, STRONG_EDGE = 4, 8, 24
"""A cell is lost if it matches worse than the first, and the flow back misses it by more than the second."""

REGION_CELLS, REGION_SHARES = 17, (0.65, 0.85)
"""Between these shares of lost cells a region fades to the nearer picture."""


OVERLAY = 14, 28
"""Between these strengths an overlay takes over. The network alone lets thin lettering double."""


class Lost(NamedTuple):
    """Hold the share of all edges that are lost, and the weight of the nearer picture at half the working size."""

    share: float
    regions: Array


def find_lost(pair: Pair) -> Lost:
    shares, regions = [], []
    for picture, own, other in ((pair.first, pair.forward, pair.backward), (pair.second, pair.backward, pair.forward)):
        edges = np.minimum(
            cv2.morphologyEx(
                halve_image(cv2.GaussianBlur(picture[..., 0], (3, 3), 0)), cv2.MORPH_GRADIENT, np.ones((3, 3))
            ),
            STRONG_EDGE,
        )
        x, y, *_ = cv2.split(sample_image(other.evidence, displace_grid(own.matched, 1 / CELL_PX)))
        is_lost = (compute_l1_norm(own.matched + cv2.merge([x, y])) > MOST_ERROR_PX) & (
            own.evidence[..., 2] > MOST_COST
        )
        shares.append(edges[is_lost].sum() / (edges.sum() + 0.1 * edges.size))
        regions.append(cv2.blur(is_lost.astype(np.float32), (REGION_CELLS, REGION_CELLS)))
    in_both = np.minimum(regions[0], regions[1])  # what only one picture loses is an occlusion
    weight = np.interp(in_both, REGION_SHARES, (0, 1)).astype(np.float32)
    weight = cv2.dilate(weight, np.ones((REGION_CELLS // 2 + 1,) * 2))  # out to its edge
    return Lost(float(max(shares)), np.maximum(double_image(weight), find_overlays(pair)))


def find_overlays(pair: Pair) -> Array:
    """Return the weight of edges that stand still while the camera moves."""
    first, second = pair.first[..., 3], pair.second[..., 3]
    in_front = np.minimum(first, second)
    in_front = cv2.dilate(cv2.blur(in_front, (3, 3)), np.ones((7, 9)))
    in_front = cv2.morphologyEx(in_front, cv2.MORPH_CLOSE, np.ones((1, 25)))  # letters that move onto others hide it
    strength = np.minimum(cv2.dilate(pair.still, np.ones((3, 3))), in_front).astype(np.float32)
    strength *= double_image(compute_l1_norm(pair.forward.camera)) > 1.5  # else it is the scene, beside a large object
    return ((strength - OVERLAY[0]) / (OVERLAY[1] - OVERLAY[0])).clip(0, 1)


def apply_fallback(layers: Layers, pair: Pair, lost: Lost, time: float) -> Layers:
    """Take lost regions, overlays and vanished objects from the nearer picture."""
    nearer, share = int(time > 0.5), lost.regions
    if (vanished := find_vanished(pair, layers, nearer)) is not None:
        share = np.maximum(share, vanished)
    if not share.any():
        return layers
    weights = layers.weights * (1 - share)
    weights[nearer - 2] += share
    return Layers(layers.offsets, weights)
