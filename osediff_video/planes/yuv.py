"""Read and change a picture as luma and chroma, whether it has planes or is RGB."""

from collections.abc import Callable, Sequence
from dataclasses import replace

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import Expression, read_plane, sum_weighted
from image_core.arrays.filters import make_bicubic_filter, read_area_mean
from image_core.arrays.placement import get_device, get_rows, move, start_download
from image_core.arrays.steps import run_step
from image_core.images import ImageArray, get_white
from osediff_video.opencv import merge_planes, resize
from osediff_video.types import ColorTags, Frame, Planes
from osediff_video.types.color import BT709, get_conversion
from osediff_video.types.frame import Samples

Floats = NDArray[np.float32]

Reduced = Callable[[], Sequence[Floats]]
"""Waits for Y, U and V of a reduced picture, which may come from a GPU."""

CODING = ColorTags(BT709, BT709, BT709, full_range=True).coding(8)[:3, :3]
"""From RGB in 0 to 1, to luma in 0 to 255 and chroma around 0."""


def read_yuv(frame: Frame, size: tuple[int, int]) -> list[Floats]:
    """Return on the host luma of `size`, from 0 for black to 255, and both chroma planes at half of that, around 0."""
    return list(start_reading_yuv(frame, size)())


def start_reading_yuv(frame: Frame, size: tuple[int, int]) -> Reduced:
    """Begin `read_yuv`, and return a function that waits for the result in any thread."""
    if isinstance(frame.rounded, Planes):
        return start_download(run_step(frame.device, reduce_planes, frame.rounded, size))
    wait = start_download([run_step(frame.device, resize_plane, frame.rounded, size)])
    return lambda: convert_to_yuv(wait()[0])


def halve_size(size: Sequence[int]) -> tuple[int, int]:
    return (size[0] + 1) // 2, (size[1] + 1) // 2


def reduce_planes(planes: Planes, size: tuple[int, int]) -> list[Floats]:
    half = halve_size(size)
    gains, zeros = get_units(planes)
    parts = zip((planes.y, planes.u, planes.v), (size, half, half), gains, zeros, strict=True)
    return [((read_resized(plane, shape) - zero) * (1 / gain)).compute() for plane, shape, gain, zero in parts]


def convert_to_yuv(image: ImageArray) -> list[Floats]:
    half = halve_size(image.shape)
    y, u, v = cv2.split(cv2.transform(image.astype(np.float32), CODING / get_white(image)))
    return [np.asarray(y, np.float32), resize_plane(u, half), resize_plane(v, half)]


def add_changes(frame: Frame, changes: Sequence[Floats]) -> Frame:
    """Add planes of any size, in the units of `read_yuv`, to luma and chroma. The result has 16 bits."""
    return replace(frame, pixels=run_step(frame.device, add_to_samples, frame.rounded, changes))


def add_to_samples(samples: Samples, changes: Sequence[Floats | Expression]) -> Samples:
    """Do as `add_changes`. An expression must have the size of its plane."""
    return add_to_planes(samples, changes) if isinstance(samples, Planes) else add_to_image(samples, changes)


def add_to_planes(planes: Planes, changes: Sequence[Floats | Expression]) -> Planes:
    deep = planes.converted(16, planes.color, planes.subsampling, planes.siting)
    result = [deep.y, deep.u, deep.v]
    for index, (change, gain) in enumerate(zip(changes, get_units(deep)[0], strict=False)):
        added = change if isinstance(change, Expression) else read_resized(change, result[index].shape)
        result[index] = (added * gain + result[index]).compute(16)
    return replace(deep, y=result[0], u=result[1], v=result[2])


def add_to_image(image: ImageArray, changes: Sequence[Floats | Expression]) -> ImageArray:
    yuv = [one.compute() if isinstance(one, Expression) else resize_plane(one, changes[0].shape) for one in changes]
    rgb = merge_planes([sum_weighted(yuv, row[: len(yuv)]).compute() for row in np.linalg.inv(CODING)])
    added = resize_plane(move(rgb, get_device(image)), image.shape[:2])
    rows = sum_weighted(map(get_rows, (image, added)), (65535 / get_white(image), 65535))
    return rows.compute(16).reshape(image.shape)


def get_units(planes: Planes) -> tuple[list[float], list[float]]:
    """Return for each plane the code values of one unit of `read_yuv`, and that of its 0."""
    matrix = get_conversion(replace(planes.color, full_range=True), 8, planes.color, planes.bit_depth)
    return matrix.diagonal()[:3].tolist(), (matrix[:3] @ (0, 128, 128, 1)).round().tolist()


def resize_plane(plane: NDArray, size: Sequence[int]) -> NDArray:
    if plane.shape[:2] == tuple(size):
        return plane
    if len(plane) <= size[0]:
        return resize(plane, size, "bicubic")
    if get_device(plane) is None and plane.shape[:2] == (2 * size[0], 2 * size[1]):
        return cv2.resize(plane, (size[1], size[0]), interpolation=cv2.INTER_AREA)
    depth = None if plane.itemsize > 2 else 8 * plane.itemsize
    return read_area_mean(plane, size).compute(depth).reshape(*size, *plane.shape[2:])


def read_resized(plane: NDArray, size: Sequence[int]) -> Expression:
    """Do as `resize_plane`; an enlarged plane is not stored."""
    if len(plane) >= size[0]:
        return read_plane(resize_plane(plane, size))
    return read_plane(plane, *(make_bicubic_filter(*sides, 1, -0.75) for sides in zip(plane.shape, size, strict=True)))
