"""Resample a plane with Lanczos between two grids of any pitch and offset, so that chroma keeps its siting."""

from collections.abc import Sequence
from functools import lru_cache, partial
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import Expression, Filter, read_plane
from image_core.arrays.filters import evaluate_lanczos, make_shifting_filter

SOFTER_ABOVE = 1.6
"""A larger reduction takes two lobes, not three, which would leave the network's result sharper than its source."""


class Axis(NamedTuple):
    """Place `samples` along the width or height of a picture, which runs from 0 to 1."""

    samples: int
    edge: float
    pitch: float


Layout = tuple[Axis, Axis]
"""The rows and the columns of a plane."""


def make_layout(
    shape: Sequence[int],
    size: Sequence[int],
    subsampling: tuple[int, int] = (1, 1),
    siting: tuple[float, float] = (0.0, 0.0),
) -> Layout:
    """Place a plane of `shape` on a picture of `size` luma pixels. subsampling, siting: as `Planes` has them."""
    rows, columns = (
        Axis(count, (first + 0.5 - step / 2) / pixels, step / pixels)
        for count, pixels, step, first in zip(shape, size, subsampling[::-1], siting[::-1], strict=True)
    )
    return rows, columns


def resample(
    plane: NDArray[Any], source: Layout, target: Layout, gain: float = 1.0, bit_depth: int | None = None
) -> NDArray[Any]:
    """Return a plane on another grid, times `gain`: float32, or rounded to a bit depth. Past its edges it repeats."""
    return (read_resampled(plane, source, target) * gain).compute(bit_depth)


def read_resampled(plane: NDArray[Any], source: Layout, target: Layout) -> Expression:
    return read_plane(plane, *map(make_grid_filter, source, target))


@lru_cache(64)
def make_grid_filter(old: Axis, new: Axis) -> Filter:
    """Return the weights from one grid to another; where the two coincide nothing is filtered."""
    step = round(new.pitch / old.pitch, 9)
    centres = round((new.edge - old.edge) / old.pitch + step / 2 - 0.5, 6) + step * np.arange(new.samples)
    if step == 1 and centres[0].is_integer():
        return Filter(centres.astype(np.int32), np.ones((new.samples, 1), np.float32), is_shift=True)
    lobes = 2 if step > SOFTER_ABOVE else 3
    return make_shifting_filter(partial(evaluate_lanczos, lobes=lobes), lobes, centres, step)
