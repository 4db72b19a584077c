"""Describe each missing pixel to the network. Training uses the same code.

The network weighs 16 taps, and their sum corrects bwdif's value. All but one are differences between nearby samples, so
the correction does not depend on brightness.
"""

from typing import NamedTuple

import cv2
import numpy as np

from image_core.kernel.array_layers import allocate_array
from image_core.kernel.binding import Floats, pointer
from image_core.kernel.usable import shared_binding
from osediff_video.media.interlace.learned.alignment import Aligned

TAPS, CELL_FEATURES, CELL_PX = 16, 16, 4
"""A cell, one position of the network, is this many missing pixels of one row."""

LEAST_CONTRAST, STILL_CHANGE = 3.0, 0.1
"""In 8-bit code values. The correction fades out as the change over five fields falls below the second."""


class Features(NamedTuple):
    """Hold arrays of (H/2, W/4, C). activity: from 0, where the picture is still and bwdif exact, to 1."""

    inputs: Floats
    taps: Floats
    activity: Floats


def extract_features(aligned: Aligned) -> Features:
    if (binding := shared_binding()) is None:
        return extract_with_numpy(aligned)
    planes, shifts = aligned.planes, np.stack(list(aligned.shifts), -1)
    size, steps = (planes.shape[1] // 2, planes.shape[2] // CELL_PX), (step // 4 for step in planes.strides[:2])
    assert shifts.shape == (size[0] / 2, size[1], 4)
    arrays = [allocate_array(*size, count) for count in (CELL_PX * TAPS + CELL_FEATURES, CELL_PX * TAPS, 1, 2)]
    binding.functions.describe_field(pointer(planes[0, 0]), *steps, *size, *map(pointer, (shifts, *arrays)))
    return Features(*arrays[:3])


def weigh_taps(features: Features, weights: Floats) -> Floats:
    """Return the correction of the missing lines, (H/2, W). weights: the network's outputs, shaped as the taps."""
    (_, taps, activity), weights = features, np.ascontiguousarray(weights)
    sums = allocate_array(*taps.shape[:2], CELL_PX)
    if binding := shared_binding():
        binding.functions.weigh_taps(pointer(taps), pointer(weights), activity.size, pointer(sums))
    else:
        (taps * weights).reshape(*sums.shape, TAPS).sum(-1, out=sums)
    return (sums * activity).reshape(len(sums), -1)


def extract_with_numpy(aligned: Aligned) -> Features:
    """Define the features. fields.c of the kernel gives the same bits in one pass."""
    own, missing = aligned.planes[:, ::2], aligned.planes[:, 1::2]
    base, lines = missing[0], np.pad(own[0], ((1, 2), (0, 0)), "edge")
    above, below, taps = lines[1:-2], lines[2:-1], np.empty((TAPS, *base.shape), np.float32)
    middle = np.pad(above + below, ((0, 0), (1, 1)), "edge") / 2
    taps[12], taps[13] = middle[:, 1:-1] - base, (below - above) / 2
    taps[14] = (lines[:-3] + lines[3:]) / 2 - middle[:, 1:-1]
    taps[15] = (middle[:, 2:] - middle[:, :-2]) / 2
    contrast = smooth_cells(measure_cells(above - base) + measure_cells(below - base)) + np.float32(LEAST_CONTRAST)
    changes = [measure_cells(one) for one in (missing[1] - missing[2], own[1] - own[0], own[2] - own[0])]
    trusts = [rate_trust(change, contrast) for change in changes]
    taps[:2] = (missing[1:3] - base) * trusts[0].repeat(CELL_PX, 1)
    for number in range(4):  # the error of each warp is known on the field's own lines
        errors = np.pad(own[3 + number] - own[0], ((0, 1), (0, 0)), "edge")
        sizes = measure_cells(errors)
        error_above, error_below = errors[:-1], errors[1:]
        mean = (error_above + error_below) / 2
        trusts.append(rate_trust((sizes[:-1] + sizes[1:]) / 2, contrast))
        trust = trusts[-1].repeat(CELL_PX, 1)
        np.multiply(missing[3 + number] - base - mean, trust, out=taps[2 + number])
        np.multiply(mean, trust, out=taps[6 + number])
        if number < 2:
            np.multiply(error_below - mean, trust, out=taps[10 + number])
    # two triangle waves tell how near a neighbour's own lines come to the missing ones, and from which side
    turns = np.concatenate([aligned.shifts, aligned.shifts + 0.5]) / 2
    cells = [*trusts, contrast / (contrast + 12), *(2 * np.abs(turns - np.rint(turns))).repeat(2, 1)]
    taps = cv2.transpose(taps.reshape(TAPS, -1)).reshape(*contrast.shape, -1)
    inputs = np.empty((*contrast.shape, CELL_PX * TAPS + CELL_FEATURES), np.float32)
    sizes = np.abs(taps)
    sizes += contrast[..., None] / 2
    np.divide(taps, sizes, out=inputs[..., :-CELL_FEATURES])
    inputs[..., -CELL_FEATURES:] = cv2.merge(cells) - np.float32(0.5)
    taps[..., TAPS - 1 :: TAPS] = contrast[..., None]  # a free term, in place of the horizontal gradient
    change = smooth_cells(changes[0] + changes[1] + changes[2])
    return Features(inputs, taps, (change / (change + np.float32(STILL_CHANGE)))[..., None])


def rate_trust(mismatch: Floats, contrast: Floats) -> Floats:
    """Return a factor for a neighbour's taps. Without it, a weight of nearly 0 would leave ghosts at occlusions."""
    return np.square(contrast / (contrast + mismatch))


def measure_cells(plane: Floats) -> Floats:
    """Return the mean magnitude in each cell."""
    sizes = np.abs(plane)
    sizes = sizes[:, ::2] + sizes[:, 1::2]
    return (sizes[:, ::2] + sizes[:, 1::2]) / 4


def smooth_cells(cells: Floats) -> Floats:
    """Apply a 3x3 box filter. OpenCV's rounds differently from one CPU to another."""
    padded = np.pad(cells, 1, "edge")
    rows = padded[:-2] + padded[1:-1] + padded[2:]
    return (rows[:, :-2] + rows[:, 1:-1] + rows[:, 2:]) / 9
