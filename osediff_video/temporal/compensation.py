"""Warp planes with one vector for each block of 4 x 4 pixels: several times as fast as with one for each pixel."""

import cv2
import numpy as np

from image_core.backends.kernel.binding import Floats
from image_core.backends.kernel.usable import shared_binding
from osediff_video.temporal.flow import positions

BLOCK_PX = 4


def block_motion(motion: Floats, shape: tuple[int, ...]) -> Floats:
    """Bring flow and share, (h, w, 3) in pixels of their own grid, to the blocks of a plane."""
    blocks = cv2.resize(motion, [-(-side // BLOCK_PX) for side in shape[::-1]])
    scales = np.diag([shape[1] / motion.shape[1], shape[0] / motion.shape[0], 1])
    return np.asarray(cv2.transform(blocks, scales), np.float32)


def add_warped(result: Floats, plane: Floats, blocks: Floats, base: Floats | None = None) -> None:
    """Add share * (the warped plane - base) to `result`. blocks: from `block_motion`."""
    height, width = result.shape
    assert plane.shape == result.shape and blocks.shape == (-(-height // BLOCK_PX), -(-width // BLOCK_PX), 3)
    if binding := shared_binding():
        binding.by_rows("add_warped", len(blocks), 0, plane, base, height, width, blocks, result)
        return
    motion = blocks.repeat(BLOCK_PX, 0).repeat(BLOCK_PX, 1)[:height, :width]
    places = positions(height, width) + motion[..., :2]
    warped = cv2.remap(plane, places, None, cv2.INTER_CUBIC, None, cv2.BORDER_REPLICATE)
    result += motion[..., 2] * (warped if base is None else warped - base)
