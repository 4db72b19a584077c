"""Warp images by optical flow: exactly, or several times as fast with one vector for each block of 4 x 4 pixels."""

import functools

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import Values
from image_core.kernel.usable import shared_binding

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
    """Warp (H, W) or (H, W, C). Outside the image its border is repeated."""
    return cv2.remap(image, get_positions(*flow.shape[:2]) + flow, None, interpolation, None, cv2.BORDER_REPLICATE)


def filter_median(flow: Flow, side: int) -> Flow:
    return cv2.merge([cv2.medianBlur(part, side) for part in cv2.split(flow)])


def mask_inside(image: NDArray, places: Values) -> Values:
    """Return 1 where places lie in an image, else 0."""
    (height, width), (x, y) = image.shape[:2], cv2.split(places)
    return ((x >= -0.5) & (x <= width - 0.5) & (y >= -0.5) & (y <= height - 0.5)).astype(np.float32)


def resize_flow(flow: Flow, height: int, width: int) -> Flow:
    """Return a flow on a grid of another size, in the pixels of that grid."""
    rows, columns = flow.shape[:2]
    scales = np.full((columns, 2), (width / columns, height / rows), np.float32)  # NumPy is slow with pairs
    return cv2.resize(flow * scales, (width, height))


def resize_to_blocks(motion: Values, shape: tuple[int, ...]) -> Values:
    """Bring flow and share, (h, w, 3) in pixels of their own grid, to the blocks of a plane."""
    blocks = cv2.resize(motion, [-(-side // BLOCK_PX) for side in shape[::-1]])
    scales = np.diag([shape[1] / motion.shape[1], shape[0] / motion.shape[0], 1])
    blocks = np.asarray(cv2.transform(blocks, scales), np.float32)
    fraction = blocks - np.floor(blocks)  # NumPy is slow with two of three channels
    fraction[..., 2] = 0
    blocks -= PHASE_ERROR * fraction * (1 - fraction) * (1 - 2 * fraction)
    return blocks


def add_warped(result: Values, plane: Values, blocks: Values, base: Values | None = None) -> None:
    """Add share * (the warped plane - base) to `result`. blocks: from `resize_to_blocks`."""
    height, width = result.shape
    assert plane.shape == result.shape and blocks.shape == (-(-height // BLOCK_PX), -(-width // BLOCK_PX), 3)
    if binding := shared_binding():
        binding.by_rows("add_warped", len(blocks), 0, plane, base, height, width, blocks, result)
        return
    motion = blocks.repeat(BLOCK_PX, 0).repeat(BLOCK_PX, 1)[:height, :width]
    warped = warp(plane, motion[..., :2])
    result += motion[..., 2] * (warped if base is None else warped - base)
