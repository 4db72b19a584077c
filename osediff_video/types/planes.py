"""Hold the YUV planes of a frame with their description, and convert them to another description or to RGB."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cache, cached_property, lru_cache, partial
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import Expression, Filter, read_plane, sum_weighted
from image_core.arrays.filters import evaluate_cubic, make_shifting_filter
from image_core.arrays.placement import Device, get_device, move_together
from image_core.arrays.steps import run_step
from image_core.images import ImageArray
from osediff_video.opencv import merge_planes, split_image
from osediff_video.types.color import FULL_RGB, ColorTags, get_conversion
from osediff_video.types.geometry import UNCROPPED, Crop, Orientation

Plane = NDArray[np.uint8] | NDArray[np.uint16]
"""(H, W), one channel."""

LEFT, TOP_LEFT, CENTER = (0.0, 0.5), (0.0, 0.0), (0.5, 0.5)
"""The usual chroma sitings of 4:2:0: MPEG-2 and H.264, Ultra HD Blu-ray, JPEG."""

CUBIC = -0.6
"""The parameter of the bicubic kernel that FFmpeg's scaler uses."""


class Grid(NamedTuple):
    """Describe where the samples of a plane lie, in luma pixels (x, y): the distance between two, and the first one."""

    step: tuple[int, int] = (1, 1)
    first: tuple[float, float] = TOP_LEFT


FULL = Grid()


@dataclass(frozen=True, eq=False)
class Planes:
    """Hold the code values of a YUV picture, including those below black and above white.

    y: (H, W). u, v: (ceil(H / sy), ceil(W / sx)). uint8 for 8 bits, else uint16 with the value in the low bits.
    subsampling: (sx, sy), luma pixels per chroma sample: (2, 2) is 4:2:0, (2, 1) is 4:2:2.
    siting: position (x, y) of the first chroma sample, in luma pixels from the centre of the first one.
    """

    y: Plane
    u: Plane
    v: Plane
    bit_depth: int
    color: ColorTags
    subsampling: tuple[int, int] = (2, 2)
    siting: tuple[float, float] = LEFT

    @classmethod
    def from_rgb(
        cls,
        image: ImageArray,
        bit_depth: int,
        color: ColorTags,
        subsampling: tuple[int, int] = (2, 2),
        siting: tuple[float, float] = LEFT,
    ) -> Planes:
        """Convert RGB (H, W, 3), uint8 or uint16, to planes of this description."""
        matrix = get_conversion(FULL_RGB, 8 * image.itemsize, color, bit_depth)
        y, u, v = transform(split_image(image), FULL, matrix, Grid(subsampling, siting), bit_depth)
        return cls(y, u, v, bit_depth, color, subsampling, siting)

    @property
    def grid(self) -> Grid:
        return Grid(self.subsampling, self.siting)

    def moved(self, device: Device) -> Planes:
        """Return the picture on a GPU, or on the host for None."""
        planes = self.y, self.u, self.v
        y, u, v = moved = move_together(planes, device)
        return self if moved is planes else replace(self, y=y, u=u, v=v)

    @cached_property
    def rgb(self) -> ImageArray:
        """Return the picture as RGB (H, W, 3), clipped; uint16 for more than 8 bits. Computed once."""
        return run_step(get_device(self.y), convert_to_rgb, self)

    def unclipped_rgb(self) -> list[NDArray[np.float32]]:
        """Return red, green and blue, (H, W) each, with black at 0 and white at 1."""
        matrix = np.linalg.inv(self.color.coding(self.bit_depth))
        return transform((self.y, self.u, self.v), self.grid, matrix, FULL, None)

    def converted(
        self, bit_depth: int, color: ColorTags, subsampling: tuple[int, int], siting: tuple[float, float]
    ) -> Planes:
        """Return the picture in another depth, matrix, range or chroma grid; planes that need no change are shared."""
        matrix = get_conversion(self.color, self.bit_depth, color, bit_depth)
        y, u, v = transform((self.y, self.u, self.v), self.grid, matrix, Grid(subsampling, siting), bit_depth)
        return Planes(y, u, v, bit_depth, color, subsampling, siting)

    def cropped(self, crop: Crop) -> Planes:
        """Return the visible part. Chroma is not resampled: an odd margin moves the siting."""
        if crop == UNCROPPED:
            return self
        y = crop(self.y)
        columns, left = visible(self.siting[0] - crop.left, self.subsampling[0], y.shape[1], self.u.shape[1])
        rows, top = visible(self.siting[1] - crop.top, self.subsampling[1], y.shape[0], self.u.shape[0])
        u, v = (plane[np.ix_(rows, columns)] for plane in (self.u, self.v))
        return replace(self, y=y, u=u, v=v, siting=(left, top))

    def oriented(self, orientation: Orientation) -> Planes:
        """Return the picture upright. Chroma is not resampled: subsampling and siting turn with it."""
        y, u, v = (orientation(plane) for plane in (self.y, self.u, self.v))
        order = -1 if orientation.transpose else 1
        (step_x, step_y), (left, top) = self.subsampling[::order], self.siting[::order]
        if orientation.mirror_x:
            left = y.shape[1] - 1 - left - step_x * (u.shape[1] - 1)
        if orientation.mirror_y:
            top = y.shape[0] - 1 - top - step_y * (u.shape[0] - 1)
        return replace(self, y=y, u=u, v=v, subsampling=(step_x, step_y), siting=(left, top))


def convert_to_rgb(planes: Planes) -> ImageArray:
    depth = 8 * planes.y.itemsize
    matrix = get_conversion(planes.color, planes.bit_depth, FULL_RGB, depth)
    return merge_planes(transform((planes.y, planes.u, planes.v), planes.grid, matrix, FULL, depth))


def visible(first: float, step: int, pixels: int, samples: int) -> tuple[NDArray[np.intp], float]:
    """Return the indices of the chroma samples that cover a line of `pixels`, and the position of the first."""
    skipped = math.ceil((-0.5 - first) / step)
    return np.clip(skipped + np.arange(math.ceil(pixels / step)), 0, samples - 1), first + skipped * step


def transform(
    channels: Sequence[NDArray[Any]], grid: Grid, matrix: NDArray[Any], to: Grid, bit_depth: int | None
) -> list[NDArray[Any]]:
    """Apply an affine map (4, 4) to three channels, rounding once.

    The first channel has full size, the others lie on `grid` before and on `to` afterwards.
    """
    shape, matrix = channels[0].shape, matrix.round(12)

    @cache
    def read(index: int, target: Grid) -> Expression | NDArray[Any]:
        moved = read_on_grid(channels[index], grid if index else FULL, target, shape)
        return moved.compute() if moved.shape < tuple(channels[index].shape) else moved  # U and V may both need it

    results = []
    for own, (row, target) in enumerate(zip(matrix, (FULL, to, to), strict=False)):
        used = np.flatnonzero(row[:3]).tolist()
        if (used, row[own], row[3]) == ([own], 1, 0) and (grid == to or not own):
            results.append(channels[own])
        else:
            results.append(sum_weighted([read(index, target) for index in used], row[used], row[3]).compute(bit_depth))
    return results


def read_on_grid(plane: NDArray[Any], grid: Grid, to: Grid, shape: tuple[int, ...]) -> Expression:
    """Resample a plane bicubically. shape: of luma."""
    return read_plane(plane, make_grid_filter(grid, to, 1, shape[0]), make_grid_filter(grid, to, 0, shape[1]))


@lru_cache(64)
def make_grid_filter(grid: Grid, to: Grid, axis: int, pixels: int) -> Filter | None:
    """Return the filter along x, 0, or y, 1; None where the grids coincide."""
    step, shift = to.step[axis] / grid.step[axis], (to.first[axis] - grid.first[axis]) / grid.step[axis]
    if (step, shift) == (1, 0):
        return None
    centres = shift + step * np.arange(math.ceil(pixels / to.step[axis]))
    return make_shifting_filter(partial(evaluate_cubic, a=CUBIC), 2, centres, step)
