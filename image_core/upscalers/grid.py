"""Remove the dot grid that a pixel shuffle draws on smooth areas.

Each phase of the shuffle has its own small bias. That pattern repeats with every source pixel, which nothing in the
source can, so fabric, halftones and screens keep theirs.
"""

import numpy as np

from image_core.images import Values
from image_core.kernel.resampling import Filter, apply_filters
from image_core.local_strength.detectors import combine_neighbours

BLOCK = 4
"""Source pixels. The bias is the mean over three by three such blocks."""

SMOOTH = 4 / 127.5
"""A source pixel counts less if the fine contrast within it exceeds this: edges would echo in the flat beside them."""


def remove_grid(image: Values, scale: int) -> None:
    """Subtract the local mean of each phase from a network's result, (H, W, 3) in [-1, 1], in place."""
    side, (height, width, _) = BLOCK * scale, image.shape
    rows, columns = -(-height // side), -(-width // side)
    down, across = make_mean_filter(rows * side, scale), make_mean_filter(columns * side, scale)
    for plane in image.transpose(2, 0, 1):
        padded = np.pad(plane, ((0, -height % side), (0, -width % side)), "edge")
        fine = (padded - apply_filters(padded, down, across, 1, None)).reshape(rows, BLOCK, scale, -1)
        squares = np.einsum("rbsx,rbsx->rbx", fine, fine)
        energy = sum(squares[..., phase::scale] for phase in range(scale))
        weights = np.square(1 / (1 + energy / np.float32(scale * SMOOTH) ** 2)).repeat(scale, -1)
        lines = weights.reshape(rows * BLOCK, -1)  # the mean is wrong at the borders
        lines[:1] = lines[height // scale - 1 :] = lines[:, :scale] = lines[:, width - scale :] = 0
        sums, counts = (
            np.einsum("rscbp->sprc", one.reshape(rows, -1, columns, BLOCK, scale))
            for one in (np.einsum("rbsx,rbx->rsx", fine, weights), weights.sum(1))
        )
        bias = np.array([[combine_neighbours(one, np.add) for one in phases] for phases in sums])
        bias += sums.sum((2, 3), keepdims=True) / (counts[0, 0].sum() + 1e-12)  # dense texture gets the image's own
        bias = (bias - bias.mean((0, 1))) / (combine_neighbours(counts[0, 0], np.add) + 1)
        padded.reshape(fine.shape)[...] -= bias.transpose(2, 0, 3, 1).repeat(BLOCK, 2).reshape(rows, 1, scale, -1)
        plane[...] = padded[:height, :width].clip(-1, 1)


def make_mean_filter(samples: int, period: int) -> Filter:
    """Return the centred mean over one period."""
    taps = np.convolve(np.ones(period), [1] if period % 2 else [0.5, 0.5]).astype(np.float32) / period
    return Filter(np.arange(samples, dtype=np.int32) - period // 2, np.tile(taps, (samples, 1)), is_shift=True)
