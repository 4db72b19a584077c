"""Remove the dot grid that a pixel shuffle draws.

Each phase of the shuffle has its own small bias. That pattern repeats with every source pixel, which nothing in the
source can, so fabric, halftones and screens keep theirs.
"""

import math
from functools import lru_cache

import numpy as np

from image_core.arrays.expression import Filter, read_plane
from image_core.arrays.filters import make_picking_filter, read_box_mean
from image_core.arrays.placement import (
    get_device,
    get_namespace,
    get_rows,
    make_contiguous,
    make_zeros,
    pad_edge,
    repeat,
)
from image_core.images import Values

BLOCK = 4
"""Source pixels. The bias is the mean over three by three such blocks."""

SMOOTH = 4 / 127.5
"""A source pixel counts less if the fine contrast within it exceeds this: edges would echo in the flat beside them."""

FEW, MOST_EXCESS = 0.03, 3 / 127.5
"""With this share of busy pixels, half of their excess is removed. A larger RMS is content, such as a table."""


def remove_grid(image: Values, scale: int) -> Values:
    """Subtract the local mean of each phase from a network's result, contiguous (H, W, 3) in [-1, 1], in place."""
    xp = get_namespace(image)
    rows = get_rows(image)
    by_block, by_pixel, by_phase = make_row_filters(len(image), scale)
    green = extract_fine(image[..., 1], scale)
    smooth, busy = weigh_pixels(green, image.shape)
    biases = [estimate_bias(green if one == 1 else extract_fine(image[..., one], scale), smooth) for one in range(3)]
    blocks = repeat(xp.stack(biases, -1), BLOCK, 2).reshape(scale * len(green), -1)[:, : rows.shape[1]]
    local = read_plane(blocks, by_block)
    excess = xp.tile(repeat(estimate_excess(green, busy, biases[1]), 3, 1), (image.shape[1] // scale,))
    share = read_plane(repeat(busy.reshape(-1, busy.shape[2])[:, : image.shape[1]], 3, 1), by_pixel)
    (read_plane(rows) - local - share * read_plane(excess, by_phase)).clip(-1, 1).compute(out=rows)
    return image


@lru_cache(16)
def make_row_filters(height: int, scale: int) -> tuple[Filter, ...]:
    """Return filters that pick rows by block and phase, by source pixel, and by phase."""
    pixels, phases = np.divmod(np.arange(height), scale)
    return tuple(map(make_picking_filter, (pixels // BLOCK * scale + phases, pixels, phases)))


def extract_fine(plane: Values, scale: int) -> Values:
    """Return a plane less its mean over a period, padded to whole blocks: (rows, BLOCK, scale, W)."""
    padded = make_zeros([side + -side % (BLOCK * scale) for side in plane.shape], "float32", get_device(plane))
    read_plane(plane).compute(out=padded[: len(plane), : plane.shape[1]])
    return (read_plane(padded) - read_box_mean(padded, scale)).compute().reshape(-1, BLOCK, scale, padded.shape[1])


def weigh_pixels(fine: Values, size: tuple[int, ...]) -> Values:
    """Return how smooth and how busy each source pixel is, (2, rows, BLOCK, W). At the borders `fine` is wrong: 0."""
    xp = get_namespace(fine)
    scale = fine.shape[2]
    squares = xp.einsum("rbsx,rbsx->rbx", fine, fine).reshape(-1, fine.shape[3])
    energy = xp.stack([squares[:, phase::scale] for phase in range(scale)]).sum(0)
    weights = make_zeros((2, *energy.shape), "float32", get_device(fine))
    inner = np.s_[1 : size[0] // scale - 1, 1 : size[1] // scale - 1]
    smoothness = 1 / (1 + energy[inner] / np.float32(scale * SMOOTH) ** 2)
    weights[0][inner] = xp.square(smoothness)
    weights[1][inner] = xp.square(xp.square(1 - smoothness))
    return repeat(weights, scale, 2).reshape(2, len(fine), BLOCK, -1)


def estimate_excess(fine: Values, busy: Values, bias: Values) -> Values:
    """Return the further bias of each phase in busy pixels, (scale, scale). Locally, edges would pass for it."""
    xp = get_namespace(fine)
    scale = fine.shape[2]
    sums = xp.einsum("rbsx,rbx->sx", fine, busy).reshape(scale, -1, scale).sum(1)
    excess = sums - sums.mean() - bias.mean((0, 2)) * (busy.sum() / scale)
    excess *= scale / (xp.square(busy).sum() + FEW * math.prod(busy.shape))
    return excess * (3 - 2 * xp.std(excess, correction=0) / MOST_EXCESS).clip(0, 1)


def estimate_bias(fine: Values, weights: Values) -> Values:
    """Return the bias of each phase in each block, (rows, scale, columns, scale)."""
    xp = get_namespace(fine)
    rows, _, scale, _ = fine.shape
    lines = xp.concatenate([xp.einsum("rbsx,rbx->rsx", fine, weights), weights.sum(1, keepdims=True)], 1)
    blocks = make_contiguous(xp.einsum("rscbp->bsprc", lines.reshape(rows, scale + 1, -1, BLOCK, scale))).sum(0)
    whole = blocks.sum((2, 3), keepdims=True)
    padded = pad_edge(pad_edge(blocks, 2, 1, 1), 3, 1, 1)
    near = padded[..., :-2] + padded[..., 1:-1] + padded[..., 2:]
    # dense texture has no weight, and gets the bias of the whole image
    near = near[:, :, :-2] + near[:, :, 1:-1] + near[:, :, 2:] + whole / (whole[-1] + np.float32(1e-12))
    bias = near[:-1] / (near[-1] + np.float32(1e-12))
    return xp.einsum("sprc->rscp", bias - bias.mean((0, 1)))
