"""Read and change a picture as luma and chroma, whether it has planes or is RGB."""

from collections.abc import Sequence
from dataclasses import replace

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import Expression, read_plane, sum_weighted
from image_core.arrays.filters import make_bicubic_filter, read_area_mean
from image_core.arrays.placement import get_device, get_rows, move, move_together, to_host
from image_core.images import ImageArray, get_white
from osediff_video.opencv import merge_planes, resize
from osediff_video.types import ColorTags, Frame, Planes
from osediff_video.types.color import BT709, get_conversion

Floats = NDArray[np.float32]

CODING = ColorTags(BT709, BT709, BT709, full_range=True).coding(8)[:3, :3]
"""From RGB in 0 to 1, to luma in 0 to 255 and chroma around 0."""


def read_yuv(frame: Frame, size: tuple[int, int]) -> list[Floats]:
    """Return on the host luma of `size`, from 0 for black to 255, and both chroma planes at half of that, around 0."""
    half = (size[0] + 1) // 2, (size[1] + 1) // 2
    if not isinstance(planes := frame.rounded, Planes):
        small = to_host(resize_plane(planes, size)).astype(np.float32)
        y, u, v = cv2.split(cv2.transform(small, CODING / get_white(planes)))
        return [np.asarray(y, np.float32), resize_plane(u, half), resize_plane(v, half)]
    gains, zeros = get_units(planes)
    parts = zip((planes.y, planes.u, planes.v), (size, half, half), gains, zeros, strict=True)
    yuv = [((read_resized(plane, shape) - zero) * (1 / gain)).compute() for plane, shape, gain, zero in parts]
    return list(move_together(yuv, None))


def add_changes(frame: Frame, changes: Sequence[Floats | Expression]) -> Frame:
    """Add planes of any size, in the units of `read_yuv`, to luma and chroma. The result has 16 bits.

    An expression must have the size of its plane.
    """
    if not isinstance(planes := frame.rounded, Planes):
        return replace(frame, image=add_to_image(planes, changes))
    deep = planes.converted(16, planes.color, planes.subsampling, planes.siting)
    result = [deep.y, deep.u, deep.v]
    for index, (change, gain) in enumerate(zip(changes, get_units(deep)[0], strict=False)):
        added = read_resized(change, result[index].shape) if isinstance(change, np.ndarray) else change
        result[index] = (added * gain + result[index]).compute(16)
    return replace(frame, planes=replace(deep, y=result[0], u=result[1], v=result[2]))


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
