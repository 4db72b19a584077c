"""Warp and mix two planes of any size by the network's layers. This alone runs at the output's size."""

from collections.abc import Sequence

import cv2
import numpy as np

from image_core.kernel.usable import shared_binding
from osediff_video.stages.interpolation.grids import CELL_PX, Array, displace_grid
from osediff_video.stages.interpolation.network import Layers

LEAST_PX = 0.08
"""Smaller offsets are noise. Without them a still background stays sharp, and the kernel warps it faster."""


def mix_planes(layers: Layers, firsts: Sequence[Array], seconds: Sequence[Array]) -> list[Array]:
    """Return the mixture of each pair of planes. All are float32 of one shape, (H, W) or (H, W, 3)."""
    (height, width), (offsets, weights) = firsts[0].shape[:2], layers
    scales = width / (CELL_PX * offsets.shape[3]), height / (CELL_PX * offsets.shape[2])
    motion = np.empty((3, weights.shape[1], width), np.float32)
    total = weights[-2] + weights[-1]  # of the unmoved layers
    share = cv2.resize(weights[-1] / total, (width, height)).reshape(height, width, *[1] * (firsts[0].ndim - 2))
    results = [(second - first) * share + first for first, second in zip(firsts, seconds, strict=True)]
    for layer in range(len(offsets)):
        total += weights[layer]
        cv2.resize(weights[layer] / total, motion.shape[:0:-1], motion[2])
        for axis, scale in enumerate(scales):
            moved = offsets[layer, axis] * scale
            cv2.resize(moved * (abs(moved) > LEAST_PX), motion.shape[:0:-1], motion[axis])
        for plane, result in zip(seconds if layer % 2 else firsts, results, strict=True):
            mix_into(result, plane, motion)
    return results


def mix_into(result: Array, plane: Array, motion: Array) -> None:
    """Blend a plane, warped bicubically, into the result. motion: (3, any, W): right, down and the plane's share."""
    (height, width), channels = plane.shape[:2], plane[0, 0].size
    if (binding := shared_binding()) is None:
        *offsets, share = (cv2.resize(part, (width, height)) for part in motion)
        places = displace_grid(cv2.merge(offsets), 1)
        moved = cv2.remap(plane, places, None, cv2.INTER_CUBIC, borderMode=cv2.BORDER_REPLICATE)
        result += cv2.merge([share] * channels) * (moved - result)
        return

    def rows(_: int, first: int, last: int) -> None:
        binding.carry(plane, motion, result[first:last], first, result[first:last])

    binding.in_parts(rows, 1, height)
