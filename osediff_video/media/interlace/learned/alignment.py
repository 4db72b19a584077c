"""Align the four nearest fields with one field, by the optical flow between bwdif's frames."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from image_core.kernel.binding import Floats
from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.warp import correct_phase, resize_to_blocks, warp_blocks

MULTIPLE_PX = 4, 8
"""The network takes planes whose height and width are multiples of these."""


class Aligned(NamedTuple):
    """Hold one plane of a field, flipped if need be so that the even rows are its own. In 8-bit code values.

    planes: (7, H, W): bwdif's frame, the two fields on either side woven, and the four neighbours warped.
    shifts: (4, H/4, W/4), the vertical flow to each neighbour.
    """

    planes: Floats
    shifts: Floats


def list_neighbours(field: int, available: range) -> list[int]:
    """Return the numbers of the fields one and two away; first those on the side of the frame's other field.

    At the ends of a video of two frames or more, the opposite neighbour stands in for a missing one.
    """
    steps = (-1, 1, -2, 2) if field % 2 else (1, -1, 2, -2)
    return [field + step if field + step in available else field - step for step in steps]


def estimate_motion(guide: NDArray[np.uint8], neighbour: NDArray[np.uint8]) -> Floats:
    """Return the flow between two results of `halve_luma`, as `resize_to_blocks` takes it."""
    return np.stack([*estimate_flow(guide, neighbour), np.ones(guide.shape, np.float32)])


def align_fields(own: Floats, neighbours: Sequence[Floats], motions: Sequence[Floats], is_bottom: bool) -> Aligned:
    """Align one plane of bwdif's frames. neighbours, motions: in the order of `list_neighbours`."""
    planes, shifts = np.zeros((7, *own.shape), np.float32), []
    planes[0] = own
    for side in (0, 1):
        for parity, source in ((is_bottom, neighbours[2 + side]), (not is_bottom, neighbours[side])):
            planes[1 + side, parity::2] = source[parity::2]
    for warped, neighbour, motion in zip(planes[3:], neighbours, motions, strict=True):
        warp_blocks(neighbour, blocks := resize_to_blocks(list(motion), own.shape), into=warped)
        shifts.append(correct_phase(blocks[1]))
    way = -1 if is_bottom else 1
    return Aligned(planes[:, ::way], way * np.stack(shifts)[:, ::way])
