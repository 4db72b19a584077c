"""Resize, move and regroup planes, (B, C, H, W) in float32, wherever they are.

torch does it on a device and while a network learns. Of one image on a CPU OpenCV and the kernel make the same
several times as fast.
"""

import functools
from collections.abc import Sequence

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional as F

from image_core.backends.kernel.layers import pixel_by_pixel
from image_core.backends.kernel.library import new_image
from image_core.backends.kernel.usable import kernel
from image_core.device.transfer import upload
from osediff_video.temporal.flow import Motion
from osediff_video.temporal.moving import WarpMixer


def is_array(planes: Tensor) -> bool:
    """Return whether planes may be treated as one array."""
    return planes.device.type == "cpu" and len(planes) == 1 and not torch.is_grad_enabled()


def as_array(planes: Tensor) -> NDArray[np.float32]:
    """Return the planes of one image as OpenCV has them: (H, W, C), or (H, W) of a single one."""
    return planes[0].permute(1, 2, 0).squeeze(2).numpy()


def as_planes(array: NDArray[np.float32], device: torch.device | None = None) -> Tensor:
    """Undo `as_array`. device: where they go; None is the CPU."""
    whole = np.atleast_3d(array)
    stack = torch.from_numpy(whole)[None] if device is None or device.type == "cpu" else upload([whole], device)
    return stack.permute(0, 3, 1, 2)


def resized(planes: Tensor, size: Sequence[int]) -> Tensor:
    """Resize to a height and a width along straight lines between pixels."""
    if planes.shape[2:] == tuple(size):
        return planes
    if is_array(planes):
        return as_planes(cv2.resize(as_array(planes), size[::-1]))
    return F.interpolate(planes, tuple(size), mode="bilinear")


def by_area(planes: Tensor, size: Sequence[int]) -> Tensor:
    """Make smaller: each pixel is the mean of what it covers."""
    if planes.shape[2:] == tuple(size):
        return planes
    if is_array(planes) and planes.shape[1] == 1:
        return as_planes(cv2.resize(as_array(planes), size[::-1], interpolation=cv2.INTER_AREA))
    (height, width), (rows, columns) = planes.shape[2:], size
    if height % rows == width % columns == 0:
        return F.avg_pool2d(planes, (height // rows, width // columns))
    return area(height, rows, planes.device).mT @ planes @ area(width, columns, planes.device)


@functools.lru_cache(maxsize=8)
@torch.inference_mode(False)  # or no network could learn with what is kept
def area(source: int, target: int, device: torch.device) -> Tensor:
    """Return how much each of `source` places gives to each of `target`."""
    shares = cv2.resize(np.eye(source, dtype=np.float32), (target, source), interpolation=cv2.INTER_AREA)
    return upload([shares], device)[0]


def moved(planes: Tensor, motion: Tensor, mode: str) -> Tensor:
    """Return what planes show where a motion leads. motion: pixels right and down on a grid of its own, and more."""
    (height, width), (rows, columns) = planes.shape[2:], motion.shape[2:]
    flow, device = resized(motion, (height, width)), planes.device
    x = (torch.arange(width, device=device) + 0.5) / width + flow[:, 0] / columns
    y = (torch.arange(height, device=device)[:, None] + 0.5) / height + flow[:, 1] / rows
    return F.grid_sample(planes, 2 * torch.stack((x, y), -1) - 1, mode, "border", align_corners=False)


def moved_into(other: Tensor, plane: Tensor, motion: Tensor) -> Tensor:
    """Return a single plane, moved, mixed into another one. motion: as for `moved`, and the share of the mixture."""
    height, width = plane.shape[2:]
    if not is_array(plane):
        return torch.lerp(other, moved(plane, motion, "bicubic"), resized(motion[:, 2:3], (height, width)))
    (right, down, share, *_), result = cv2.split(as_array(motion)), np.empty((height, width), np.float32)
    mixer = WarpMixer(Motion(cv2.merge([right, down]), share), height, width)
    mixer.mix(as_array(plane), as_array(other), slice(0, height), result)
    return as_planes(result)


def side_by_side(*parts: Tensor) -> Tensor:
    """Join the channels of planes, those of a pixel beside each other in memory."""
    return torch.cat([part.permute(0, 2, 3, 1) for part in parts], 3).permute(0, 3, 1, 2)


def to_blocks(parts: Sequence[Tensor], rows: int, columns: int) -> Tensor:
    """Cut planes into so many square blocks, `side_by_side`: each is a pixel with the channels of one after another."""
    if is_array(parts[0]) and (library := kernel()):
        channels = [part.numel() // (rows * columns) for part in parts]
        blocks = new_image(1, sum(channels), rows, columns)
        for part, own in zip(parts, blocks.split(channels, 1), strict=True):
            library.regroup(pixel_by_pixel(part), own, part.shape[2] // rows, into_blocks=True)
        return blocks
    cut = (part.unflatten(3, (columns, -1)).unflatten(2, (rows, -1)) for part in parts)
    return side_by_side(*(part.permute(0, 2, 4, 3, 5, 1).flatten(3).permute(0, 3, 1, 2) for part in cut))


def from_blocks(blocks: Tensor, side: int) -> Tensor:
    """Undo `to_blocks` of a single plane."""
    if is_array(blocks) and (library := kernel()):
        batch, channels, rows, columns = blocks.shape
        result = new_image(batch, channels // side**2, rows * side, columns * side)
        return library.regroup(pixel_by_pixel(blocks), result, side, into_blocks=False)
    return F.pixel_shuffle(blocks, side)


def loudness(planes: Tensor) -> Tensor:
    """Return the mean of the absolute values of each two by two pixels. Channels come in multiples of 16."""
    if is_array(planes) and (library := kernel()):
        return library.loudness(pixel_by_pixel(planes))
    return F.avg_pool2d(planes.abs(), 2)


def weighed(planes: Tensor, strengths: Tensor) -> Tensor:
    """Multiply planes by strengths of half their size, `resized`; may overwrite them. Channels: as for `loudness`."""
    if is_array(planes) and (library := kernel()):
        return library.weigh(pixel_by_pixel(planes), pixel_by_pixel(strengths))
    return planes * resized(strengths, planes.shape[2:])
