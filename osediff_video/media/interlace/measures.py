"""Measure, block by block, how well two fields fit together and whether their weave is combed."""

import math
from typing import NamedTuple, cast

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import read_plane
from image_core.arrays.filters import read_area_mean

Luma = NDArray[np.uint8]
Blocks = NDArray[np.float32]
"""One value for each block of `BLOCK` samples of a `Luma`."""
Mask = NDArray[np.bool_]

BLOCK = (8, 16)
COMB_RATIO, PLAIN_RATIO = 1.6, 3.5
"""How much worse rows fit their neighbours than the next but one. Noise has 1, the smallest text up to about 3."""
COMB_ENERGY = 30
"""Squared second difference from which a comb is seen: teeth of six code values in a fifth of a block."""
TEXT_RATIO, TEXT_ENERGY = 0.8, 300
"""Thin strokes are hardly more combed than noise, but have far more contrast."""
MOVED_LEVELS, ONE_SIDED, MOST_STEP = 5, 0.85, 16


class Combs(NamedTuple):
    """Hold the blocks with combs, at three levels of certainty.

    text: blocks that may hold combed text. are_stripes: one field is brighter in all of the likely ones.
    """

    faint: Mask
    likely: Mask
    plain: Mask
    text: Mask
    are_stripes: bool


def weave(top: Luma, bottom: Luma) -> Luma:
    """Return the even rows of one frame and the odd rows of another."""
    if top is bottom:
        return top
    both = top.copy()
    both[1::2] = bottom[1::2]
    return both


def block_means(values: NDArray[np.float32], rows: int = BLOCK[0]) -> Blocks:
    """Return the means of blocks, (H / rows, W / 16)."""
    return read_area_mean(values, (max(1, len(values) // rows), max(1, values.shape[1] // BLOCK[1]))).compute()


def second_difference(luma: Luma) -> NDArray[np.float32]:
    """Return it over the rows, and 0 at the edges, where a tape has its head switch and a broadcast its data."""
    second = cast(NDArray[np.float32], cv2.Sobel(luma, cv2.CV_32F, 0, 2, ksize=1))
    edge = 1 + len(luma) // 80
    second[:edge] = second[-edge:] = 0
    return second


def difference_within_fields(luma: Luma) -> NDArray[np.float32]:
    """Return the second difference over every other row."""
    padded = cv2.copyMakeBorder(luma, 2, 2, 0, 0, cv2.BORDER_REFLECT_101)
    return (read_plane(luma) * -2 + padded[:-4] + padded[4:]).compute()


def misfit(luma: Luma) -> Blocks:
    """Return the energy of the second difference over the rows: detail, noise and motion between fields add up."""
    return block_means(np.square(second_difference(luma)))


def may_be_combed(luma: Luma) -> bool:
    """Return whether `combing` could find anything; this is all that most progressive frames cost."""
    near, far = second_difference(luma), difference_within_fields(luma)
    teeth, detail = block_means(np.square(near, out=near)), block_means(np.square(far, out=far))
    return touch((teeth - detail > COMB_ENERGY) | (teeth - TEXT_RATIO * detail > TEXT_ENERGY))


def combing(luma: Luma, moved: Luma) -> Combs:
    """Measure the combs of a weave. moved: by how much each sample changes between frames; no comb is stronger."""
    near, far = second_difference(luma), difference_within_fields(luma)
    moved = cast(Luma, cv2.dilate(moved, np.ones((3, 1), np.uint8)))
    is_moving = (moved > MOVED_LEVELS) & (np.abs(near) <= 4 * moved.astype(np.float32))
    near, far = near * is_moving, far * is_moving
    teeth, detail = block_means(near * near), block_means(far * far)
    likely = teeth - COMB_RATIO * detail > COMB_ENERGY
    near[1::2] *= -1
    signed, whole = (float(block_means(values)[likely].sum()) for values in (near * np.abs(near), near * near))
    faint, plain = teeth - COMB_RATIO * detail > COMB_ENERGY / 3, teeth - PLAIN_RATIO * detail > COMB_ENERGY
    return Combs(faint, likely, plain, teeth - TEXT_RATIO * detail > TEXT_ENERGY, abs(signed) > ONE_SIDED * whole)


def is_ticker(luma: Luma, frames: tuple[Luma, Luma], blocks: Mask, row: int) -> bool:
    """Return whether a row of blocks moves sideways, and its fields fit with half of that step between them.

    luma: the weave. frames: two in a row, which show the step.
    """
    top = row * len(luma) // len(blocks) // 2 * 2
    bands = [one[max(0, top - 2) : top + BLOCK[0] + 2].astype(np.float32) for one in (luma, *frames)]
    band, before, after = (one + np.roll(one, 1, 1) for one in bands)  # so that half a step blurs little more

    def mean(values: NDArray[np.float32]) -> float:
        return float(block_means(np.square(values), len(values))[0, blocks[row]].sum())

    def misfit_at(right: float) -> float:
        both = band.copy()
        field = band[1::2]
        rounded_down, rounded_up = np.roll(field, math.floor(right), 1), np.roll(field, math.ceil(right), 1)
        both[1::2] = (rounded_down + rounded_up) / 2
        return mean(np.diff(both, 2, 0))

    changes = {step: mean(np.roll(before, step, 1) - after) for step in range(-MOST_STEP, MOST_STEP + 1)}
    step = min(changes, key=changes.__getitem__)
    return changes[step] < 0.5 * changes[0] and min(misfit_at(step / 2), misfit_at(-step / 2)) < 0.9 * misfit_at(0)


def scrolls(before: Luma, after: Luma, blocks: Mask) -> bool:
    """Return whether these blocks only move up or down by a few rows, at which interlacing would show no combs."""

    def change(rows: int) -> float:
        return float(np.median(block_means(cv2.absdiff(np.roll(before, rows, 0), after).astype(np.float32))[blocks]))

    return min(map(change, (-3, -2, -1, 1, 2, 3))) < 0.1 * change(0)


def is_scrolled(before: Luma, after: Luma) -> bool:
    """Return whether a page moved up or down by two rows: fields of its text fit those of the next image too."""
    moved = min(cv2.norm(after[:-2], before[2:], cv2.NORM_L1), cv2.norm(after[2:], before[:-2], cv2.NORM_L1))
    return moved * len(after) < cv2.norm(after, before, cv2.NORM_L1) * (len(after) - 2) / 2


def has_equal_fields(luma: Luma) -> bool:
    """Return whether the rows come in equal pairs."""
    steps = cv2.absdiff(luma[1:], luma[:-1]).sum(1)
    smaller, larger = sorted((steps[::2].sum(), steps[1::2].sum()))
    return bool(2 * smaller < larger)


def touch(blocks: Mask) -> bool:
    """Return whether two of the blocks lie side by side."""
    return bool((blocks[1:] & blocks[:-1]).any() or (blocks[:, 1:] & blocks[:, :-1]).any())


def field_change(before: Luma, after: Luma, parity: int) -> Blocks:
    """Return the mean square difference of the top (0) or bottom (1) fields of two frames, in the blocks of a frame."""
    difference = cv2.absdiff(before, after).astype(np.float32)
    difference[1 - parity :: 2] = 0
    return 2 * block_means(np.square(difference))
