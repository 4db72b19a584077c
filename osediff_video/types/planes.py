"""Hold the YUV planes of a frame with their description, and convert them to another description or to RGB."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Any, NamedTuple, cast

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import ImageArray
from image_core.kernel.resampling import apply_filters, make_centred_filter
from osediff_video.types.color import FULL_RGB, ColorTags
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
    ) -> "Planes":
        """Convert RGB (H, W, 3), uint8 or uint16, to planes of this description."""
        matrix = color.coding(bit_depth) @ np.linalg.inv(FULL_RGB.coding(8 * image.itemsize))
        if bit_depth == 8 * image.itemsize:  # twice as fast
            y, u, v = cast(Sequence[Plane], cv2.split(cv2.transform(image, matrix[:3])))
            return cls(y, u, v, bit_depth, color, *FULL).converted(bit_depth, color, subsampling, siting)
        y, u, v = transform(cv2.split(image), FULL, matrix, Grid(subsampling, siting), bit_depth)
        return cls(y, u, v, bit_depth, color, subsampling, siting)

    @property
    def grid(self) -> Grid:
        return Grid(self.subsampling, self.siting)

    @property
    def rgb(self) -> ImageArray:
        """Return the picture as RGB (H, W, 3), clipped; uint16 for more than 8 bits. Computed once."""
        if "_rgb" not in vars(self):  # not `cached_property`, which locks all instances at once before Python 3.12
            depth = 8 * self.y.itemsize
            matrix = FULL_RGB.coding(depth) @ np.linalg.inv(self.color.coding(self.bit_depth))
            vars(self)["_rgb"] = cv2.merge(transform((self.y, self.u, self.v), self.grid, matrix, FULL, depth))
        return cast(ImageArray, vars(self)["_rgb"])

    def unclipped_rgb(self) -> list[NDArray[np.float32]]:
        """Return red, green and blue, (H, W) each, with black at 0 and white at 1."""
        matrix = np.linalg.inv(self.color.coding(self.bit_depth))
        return transform((self.y, self.u, self.v), self.grid, matrix, FULL, None)

    def converted(
        self, bit_depth: int, color: ColorTags, subsampling: tuple[int, int], siting: tuple[float, float]
    ) -> "Planes":
        """Return the picture in another depth, matrix, range or chroma grid; planes that need no change are shared."""
        matrix = color.coding(bit_depth) @ np.linalg.inv(self.color.coding(self.bit_depth))
        y, u, v = transform((self.y, self.u, self.v), self.grid, matrix, Grid(subsampling, siting), bit_depth)
        return Planes(y, u, v, bit_depth, color, subsampling, siting)

    def cropped(self, crop: Crop) -> "Planes":
        """Return the visible part. Chroma is not resampled: an odd margin moves the siting."""
        if crop == UNCROPPED:
            return self
        y = crop(self.y)
        columns, left = visible(self.siting[0] - crop.left, self.subsampling[0], y.shape[1], self.u.shape[1])
        rows, top = visible(self.siting[1] - crop.top, self.subsampling[1], y.shape[0], self.u.shape[0])
        u, v = (plane[np.ix_(rows, columns)] for plane in (self.u, self.v))
        return replace(self, y=y, u=u, v=v, siting=(left, top))

    def oriented(self, orientation: Orientation) -> "Planes":
        """Return the picture upright. Chroma is not resampled: subsampling and siting turn with it."""
        y, u, v = (orientation(plane) for plane in (self.y, self.u, self.v))
        order = -1 if orientation.transpose else 1
        (step_x, step_y), (left, top) = self.subsampling[::order], self.siting[::order]
        if orientation.mirror_x:
            left = y.shape[1] - 1 - left - step_x * (u.shape[1] - 1)
        if orientation.mirror_y:
            top = y.shape[0] - 1 - top - step_y * (u.shape[0] - 1)
        return replace(self, y=y, u=u, v=v, subsampling=(step_x, step_y), siting=(left, top))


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
    moved: dict[tuple[int, Grid], NDArray[Any]] = {}
    results = []
    for row, target in zip(matrix, (FULL, to, to), strict=False):
        used = np.flatnonzero(row[:3]).tolist()
        for index in used:
            if (index, target) not in moved:
                moved[index, target] = resampled(channels[index], grid if index else FULL, target, shape)
        results.append(weighted_sum([moved[index, target] for index in used], row[used], row[3], bit_depth))
    return results


def weighted_sum(
    planes: Sequence[NDArray[Any]], weights: NDArray[np.float64], offset: float, bit_depth: int | None
) -> NDArray[Any]:
    """Return the sum of one to three weighted planes and an offset: rounded and clipped, or float32 without a depth."""
    dtype, depth = {None: (np.float32, cv2.CV_32F), 8: (np.uint8, cv2.CV_8U)}.get(bit_depth, (np.uint16, cv2.CV_16U))
    first, weight = planes[0], weights[0]
    if len(planes) == 1 and (first.dtype, weight, offset) == (dtype, 1, 0):
        return first
    if len(planes) == 3:
        first, weight = cv2.addWeighted(first, weight, planes[1], weights[1], 0, dtype=cv2.CV_32F), 1.0
    total = cv2.addWeighted(first, weight, planes[-1], weights[-1] if len(planes) > 1 else 0, offset, dtype=depth)
    return total if bit_depth is None or bit_depth in (8, 16) else np.minimum(total, (1 << bit_depth) - 1, out=total)


def resampled(plane: NDArray[Any], grid: Grid, to: Grid, shape: tuple[int, ...]) -> NDArray[Any]:
    """Return a plane on another grid: bicubic, as float32, or itself where the grid is the same. shape: of luma."""
    if grid == to:
        return plane
    result = np.empty((math.ceil(shape[0] / to.step[1]), math.ceil(shape[1] / to.step[0])), np.float32)
    (across, stride_x), (down, stride_y) = (kernels(grid, to, axis) for axis in (0, 1))
    if stride_y > 1 and len(across) == 1:  # OpenCV would filter the rows that are dropped too
        rows, columns = map(make_centred_filter, (down[0], across[0]), result.shape, (stride_y, stride_x))
        return apply_filters(plane, rows, columns, 1, None)
    plane = plane.astype(np.float32, copy=False)  # OpenCV filters integers more slowly
    for row, vertical in enumerate(down):
        for column, horizontal in enumerate(across):
            filtered = cv2.sepFilter2D(plane, cv2.CV_32F, horizontal, vertical, borderType=cv2.BORDER_REPLICATE)
            phase = result[row :: len(down), column :: len(across)]
            phase[:] = filtered[::stride_y, ::stride_x][: phase.shape[0], : phase.shape[1]]
    return result


@lru_cache(64)
def kernels(grid: Grid, to: Grid, axis: int) -> tuple[list[NDArray[np.float32]], int]:
    """Return a centred filter for each phase of the new samples along an axis, and the stride over the old ones."""
    step, new_step = grid.step[axis], to.step[axis]
    stride, found = max(1, new_step // step), []
    for phase in range(max(1, step // new_step)):
        shift = (to.first[axis] + phase * new_step - grid.first[axis]) / step
        reach = math.ceil(abs(shift)) + 2 * stride - 1
        x = np.abs(np.arange(-reach, reach + 1) - shift) / stride
        near, far = ((CUBIC + 2) * x - CUBIC - 3) * x * x + 1, CUBIC * (((x - 5) * x + 8) * x - 4)
        weights = np.select([x < 1, x < 2], [near, far])
        found.append((weights / weights.sum()).astype(np.float32))
    return found, stride
