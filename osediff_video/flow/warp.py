"""Warp images by optical flow: exactly, or several times as fast with one vector for each block of 4 x 4 pixels."""

import functools
from collections.abc import Sequence
from ctypes import c_float

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import read_plane
from image_core.arrays.placement import gather, get_device, get_namespace, make_zeros, move, repeat, stack
from image_core.images import Values
from image_core.kernel.array_layers import allocate_array
from image_core.kernel.usable import shared_binding
from osediff_video.opencv import resize

Flow = NDArray[np.float32]
"""(H, W, 2): for every pixel, by how many pixels right and down it is found in the other frame."""

BLOCK_PX = 4

PHASE_ERROR = 0.5
"""Bicubic interpolation with a = -0.75 moves smooth content wrongly by up to 0.05 pixels, which a blend adds up."""


@functools.lru_cache(maxsize=4)
def get_positions(height: int, width: int) -> Values:
    """Return the column and row of every pixel, (H, W, 2)."""
    columns, rows = np.arange(width, dtype=np.float32), np.arange(height, dtype=np.float32)
    return np.stack(np.meshgrid(columns, rows), -1)


def warp(image: NDArray, flow: Flow, interpolation: int = cv2.INTER_CUBIC) -> NDArray:
    """Warp (H, W) or (H, W, C). Outside the image its border is repeated. A GPU interpolates bicubically."""
    if get_device(image, flow):
        from image_core.arrays import on_torch

        return on_torch.warp_image(*gather(image, flow))
    return cv2.remap(image, get_positions(*flow.shape[:2]) + flow, None, interpolation, None, cv2.BORDER_REPLICATE)


def measure_length(x: NDArray, y: NDArray) -> NDArray:
    """Return vector lengths in float32, the same in every run: OpenCV's rounding depends on memory alignment."""
    if get_device(x):
        return get_namespace(x).hypot(x, y)
    aligned_x, aligned_y, lengths = (allocate_array(*x.shape) for _ in range(3))
    aligned_x[...] = x
    aligned_y[...] = y
    return cv2.magnitude(aligned_x, aligned_y, lengths)


def filter_median(flow: Flow, side: int) -> Flow:
    return cv2.merge([cv2.medianBlur(part, side) for part in cv2.split(flow)])


def mask_inside(image: NDArray, places: Values) -> Values:
    """Return 1 where places lie in an image, else 0."""
    (height, width), (x, y) = image.shape[:2], cv2.split(places)
    return ((x >= -0.5) & (x <= width - 0.5) & (y >= -0.5) & (y <= height - 0.5)).astype(np.float32)


def find_inside(flow: Flow) -> Values:
    """Return 1 where a flow ends within the other picture, else 0."""
    return mask_inside(flow, get_positions(*flow.shape[:2]) + flow)


def resize_flow(flow: Flow, height: int, width: int) -> Flow:
    """Return a flow on a grid of another size, in the pixels of that grid."""
    rows, columns = flow.shape[:2]
    scales = make_zeros((columns, 2), "float32", get_device(flow))  # NumPy is slow with pairs
    scales[:, 0] += width / columns
    scales[:, 1] += height / rows
    return resize(flow * scales, (height, width))


def resize_to_blocks(motion: Sequence[Values], shape: tuple[int, ...]) -> Values:
    """Bring three planes to the blocks of another: flow right and down, in pixels of their own grid, and share."""
    rows, columns = motion[0].shape
    size = tuple(-(-side // BLOCK_PX) for side in shape)
    blocks = make_zeros((3, *size), "float32", get_device(motion[0]))
    for plane, scale, result in zip(motion, (shape[1] / columns, shape[0] / rows, 1), blocks, strict=True):
        get_namespace(plane).multiply(plane if plane.shape == size else resize(plane, size), scale, out=result)
    return blocks


def correct_phase(shifts: Values) -> Values:
    """Return the shifts that `warp_blocks` interpolates with."""
    fraction = shifts % 1
    return shifts - PHASE_ERROR * fraction * (1 - fraction) * (1 - 2 * fraction)


def warp_blocks(plane: Values, blocks: Values, base: Values | None = None, into: Values | None = None) -> Values:
    """Return share * (the warped plane - base). blocks: from `resize_to_blocks`. into: a plane that it is added to."""
    height, width = plane.shape
    device = get_device(plane, base, into)
    assert blocks.shape == (3, -(-height // BLOCK_PX), -(-width // BLOCK_PX))
    if device is None and (binding := shared_binding()):
        result = np.empty_like(plane) if into is None else into
        assert result.shape == plane.shape
        arguments = plane, base, into, height, width, blocks, c_float(PHASE_ERROR), result
        binding.by_rows("warp_blocks", blocks.shape[1], 0, *arguments, samples=2 * plane.size)
        return result
    blocks = move(blocks, device)
    fields = stack([*correct_phase(blocks[:2]), blocks[2]], -1)
    fields = repeat(repeat(fields, BLOCK_PX, 1), BLOCK_PX, 0)[:height, :width]
    change = read_plane(warp(plane, fields[..., :2])) - (0 if base is None else base)
    return (change * fields[..., 2] + (0 if into is None else into)).compute(out=into)
