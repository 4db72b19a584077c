"""Resample a plane with Lanczos between two grids of any pitch and offset, so that chroma keeps its siting."""

import math
from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray
from PIL import Image


class Axis(NamedTuple):
    """Place `samples` along the width or height of a picture, which runs from 0 to 1."""

    samples: int
    edge: float
    pitch: float


Layout = tuple[Axis, Axis]
"""The rows and the columns of a plane."""


def layout(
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


def resampled(plane: NDArray[Any], source: Layout, target: Layout) -> NDArray[np.float32]:
    """Return a plane on another grid. Past its edges it repeats; where the grids coincide nothing is filtered."""
    spans = []
    for axis, (old, new) in enumerate(zip(source, target, strict=True)):
        begin = round((new.edge - old.edge) / old.pitch, 6)
        end = round(begin + new.samples * new.pitch / old.pitch, 6)
        before, after = max(0, math.ceil(-begin)), max(0, math.ceil(end) - old.samples)
        if before or after:
            plane = np.pad(plane, [(before, after) if other == axis else (0, 0) for other in (0, 1)], "edge")
        if begin.is_integer() and end - begin == new.samples:
            plane = plane[(slice(None),) * axis + (slice(int(begin) + before, int(end) + before),)]
            spans.append((0.0, float(new.samples)))
        else:
            spans.append((begin + before, end + before))
    (top, bottom), (left, right) = spans
    shape, values = (target[0].samples, target[1].samples), np.ascontiguousarray(plane, np.float32)
    if (top, left, bottom, right) == (0, 0, *shape) and values.shape == shape:
        return values
    return np.array(Image.fromarray(values).resize(shape[::-1], Image.Resampling.LANCZOS, (left, top, right, bottom)))
