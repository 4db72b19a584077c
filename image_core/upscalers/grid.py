"""Remove the dot grid that a pixel shuffle draws on smooth areas.

Each phase of the shuffle has its own small bias. That pattern repeats with every source pixel, which nothing in the
source can, so fabric, halftones and screens keep theirs.
"""

import numpy as np

from image_core.images import Values
from image_core.kernel.expression import Filter, read_plane
from image_core.kernel.resampling import read_box_mean

BLOCK = 4
"""Source pixels. The bias is the mean over three by three such blocks."""

SMOOTH = 4 / 127.5
"""A source pixel counts less if the fine contrast within it exceeds this: edges would echo in the flat beside them."""


def remove_grid(image: Values, scale: int) -> None:
    """Subtract the local mean of each phase from a network's result, (H, W, 3) in [-1, 1], in place."""
    assert image.flags.c_contiguous
    side, weights, biases = BLOCK * scale, None, {}
    for channel in (1, 0, 2):  # green decides where the image is smooth
        fine = extract_fine(image[..., channel], scale)
        weights = weigh_pixels(fine, image.shape) if weights is None else weights
        biases[channel] = estimate_bias(fine, weights)
    rows, numbers = image.reshape(len(image), -1), np.arange(len(image), dtype=np.int32)
    blocks = np.stack([biases[channel] for channel in range(3)], -1).repeat(BLOCK, 2)
    pattern = blocks.reshape(scale * len(blocks), -1)[:, : rows.shape[1]]
    phases = Filter(numbers // side * scale + numbers % scale, np.ones((len(rows), 1), np.float32), is_shift=False)
    (read_plane(rows) - read_plane(pattern, phases)).clip(-1, 1).compute(out=rows)


def extract_fine(plane: Values, scale: int) -> Values:
    """Return a plane less its mean over a period, padded to whole blocks: (rows, BLOCK, scale, W)."""
    padded = np.zeros([side + -side % (BLOCK * scale) for side in plane.shape], np.float32)
    read_plane(plane).compute(out=padded[: len(plane), : plane.shape[1]])
    return (read_plane(padded) - read_box_mean(padded, scale)).compute().reshape(-1, BLOCK, scale, padded.shape[1])


def weigh_pixels(fine: Values, size: tuple[int, ...]) -> Values:
    """Return how much each source pixel counts, (rows, BLOCK, W). None at the borders, where the mean is wrong."""
    scale, squares = fine.shape[2], np.einsum("rbsx,rbsx->rbx", fine, fine).reshape(-1, fine.shape[3])
    energy = np.sum([squares[:, phase::scale] for phase in range(scale)], 0)
    weights, inner = np.zeros_like(energy), np.s_[1 : size[0] // scale - 1, 1 : size[1] // scale - 1]
    weights[inner] = np.square(1 / (1 + energy[inner] / np.float32(scale * SMOOTH) ** 2))
    return weights.repeat(scale, 1).reshape(len(fine), BLOCK, -1)


def estimate_bias(fine: Values, weights: Values) -> Values:
    """Return the bias of each phase in each block, (rows, scale, columns, scale)."""
    rows, _, scale, _ = fine.shape
    lines = np.concatenate([np.einsum("rbsx,rbx->rsx", fine, weights), weights.sum(1, keepdims=True)], 1)
    blocks = lines.reshape(rows, scale + 1, -1, BLOCK, scale).transpose(3, 1, 4, 0, 2).copy().sum(0)
    whole, padded = blocks.sum((2, 3), keepdims=True), np.pad(blocks, ((0,), (0,), (1,), (1,)), "edge")
    near = padded[..., :-2] + padded[..., 1:-1] + padded[..., 2:]
    # dense texture has no weight, and gets the bias of the whole image
    near = near[:, :, :-2] + near[:, :, 1:-1] + near[:, :, 2:] + whole / (whole[-1] + np.float32(1e-12))
    bias = near[:-1] / (near[-1] + np.float32(1e-12))
    return (bias - bias.mean((0, 1))).transpose(2, 0, 3, 1)
