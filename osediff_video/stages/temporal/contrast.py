"""Measure the local contrast of each band of a plane, and give it back after averaging and warping have taken it."""

from collections.abc import Sequence
from functools import lru_cache
from itertools import pairwise

import numpy as np

from image_core.arrays.expression import Expression, Filter, read_plane
from image_core.arrays.filters import blur, make_centred_filter, make_gaussian, pick_rows, read_area_mean, stretch
from image_core.images import Values

ROW_STEP = 2
"""Energy is measured on every second row, to save time. With every third, horizontal edges flicker."""

CELL_PX = 6
WINDOW_CELLS = 2
"""Energy is a mean over cells, and gains are found in a window of this sigma. Smoothing the energy before it is
averaged over time would spread that of an object which appears, and dim the object."""

MIN_GAIN = 0.85
MAX_GAIN = 2.0

OVERSHOOT = 1.12
"""A band holds only a part of each frequency, so more of it has to be added than is missing."""

FAINT_ENERGY = 0.01
"""In squared 8-bit code values. Bands with less energy keep a gain near 1."""


def measure_energy(plane: Values, sigmas: Sequence[float]) -> list[Values]:
    """Return the local mean square of each band, with a sample for each cell.

    sigmas: in pixels, of the Gaussians that divide the bands, from fine to coarse. What is coarser is no band.
    """
    height, width = plane.shape
    cells = -(-height // CELL_PX), -(-width // CELL_PX)
    levels = [pick_rows(plane, np.arange(0, height, ROW_STEP)).compute()]
    for sigma in sigmas:
        levels.append(read_plane(plane, make_row_filter(height, sigma), make_gaussian(width, sigma)).compute())
    energies = []
    for finer, coarser in pairwise(levels):
        band = finer - coarser
        energies.append(read_area_mean(band * band, cells).compute())
    return energies


@lru_cache(16)
def make_row_filter(height: int, sigma: float) -> Filter:
    """Return the Gaussian that yields only the rows that are measured."""
    return make_centred_filter(make_gaussian(height, sigma).weights[0], -(-height // ROW_STEP), ROW_STEP)


def restore_contrast(plane: Values, sigmas: Sequence[float], wanted: Sequence[Values]) -> Expression:
    """Return a plane whose bands have about the wanted energy."""
    boosts = [compute_boost(*pair) for pair in zip(measure_energy(plane, sigmas), wanted, strict=True)]
    # the sum of each band times its boost, arranged so that each Gaussian is computed once
    result = stretch(1 + boosts[0], plane.shape) * plane
    for sigma, (finer, coarser) in zip(sigmas, pairwise([*boosts, 0 * boosts[0]]), strict=True):
        result += blur(plane, sigma, sigma) * stretch(coarser - finer, plane.shape)
    return result


def compute_boost(energy: Values, wanted: Values) -> Values:
    """Return how much of a band to add."""
    present, target = (blur(one, WINDOW_CELLS, WINDOW_CELLS).compute() for one in (energy, wanted))
    ratio = (target + FAINT_ENERGY) / (present + FAINT_ENERGY)
    return OVERSHOOT * (ratio.clip(MIN_GAIN**2, MAX_GAIN**2) ** 0.5 - 1)
