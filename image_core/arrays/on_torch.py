"""Evaluate expressions, resize, convolve and warp with torch."""

from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Any

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.arrays.placement import Device, move
from image_core.arrays.steps import keep_alive

FUNCTIONS: dict[np.ufunc, Callable[[Tensor, Any], Tensor]] = {
    np.add: torch.add,
    np.subtract: torch.sub,
    np.multiply: torch.mul,
    np.divide: torch.div,
    np.minimum: torch.clamp_max,
    np.maximum: torch.clamp_min,
    np.absolute: lambda plane, _: plane.abs(),
}


def evaluate(steps: Sequence[Any], read: Callable[[Any], Tensor]) -> Tensor:
    """Run the steps of an `Expression`. Two that torch has one kernel for take one pass over memory."""
    stack: list[Tensor] = []
    waiting = list(steps)
    while waiting:
        fused = 2
        match waiting:
            case [(np.multiply, float(gain)), (np.add, None), *_]:
                result = torch.add(stack.pop(-2), stack.pop(), alpha=gain)
            case [(np.multiply, None), (np.add, None), *_]:
                result = torch.addcmul(stack.pop(-3), stack.pop(), stack.pop())
            case [(np.maximum, float(least)), (np.minimum, float(most)), *_]:
                result = stack.pop().clamp(least, most)
            case [(function, number), *_]:
                fused = 1
                other = stack.pop() if number is None else number
                result = FUNCTIONS[function](stack.pop(), other)
            case _:
                fused = 1
                result = read(waiting[0])
        stack.append(result)
        del waiting[:fused]
    return stack[0]


def filter_rows(plane: Tensor, axis: Any, dtype: torch.dtype = torch.float32) -> Tensor:
    """Apply a `Filter` down a plane. A bag of embeddings is a weighted sum of rows, in one pass."""
    if axis is None:
        return plane
    rows, offsets, weights = upload_taps(axis, len(plane), plane.device)
    keep_alive((rows, offsets, weights))
    return torch.embedding_bag(plane.contiguous().to(dtype), rows, offsets, False, 0, False, weights.to(dtype))[0]


@lru_cache(256)
def upload_taps(axis: Any, samples: int, device: Device) -> list[Tensor]:
    """Return the taps of a `Filter` that have a weight: their rows, the first tap of each result, and the weights."""
    results, taps = axis.weights.nonzero()
    rows = (axis.starts[results] + taps).clip(0, samples - 1)
    offsets = np.searchsorted(results, np.arange(axis.count))
    return [move(part, device) for part in (rows, offsets, axis.weights[results, taps])]


def correlate_rows(plane: Any, taps: Any) -> Any:
    """Do as `filter_rows` with an odd number of taps, centred on each row."""
    numbers = torch.arange(len(plane), device=plane.device)
    shifts = torch.arange(len(taps), device=plane.device) - len(taps) // 2
    rows = (numbers[:, None] + shifts).clamp(0, len(plane) - 1).flatten()
    weights = taps.repeat(len(plane))
    return torch.embedding_bag(plane.contiguous(), rows, numbers * len(taps), False, 0, False, weights)[0]


def filter_plane(plane: Tensor, down: Any, across: Any) -> Tensor:
    """Return float32. The pass across needs transposing, so it gets the fewer rows."""
    if across is None:
        return filter_rows(plane, down).float()
    if down is not None and down.count >= len(plane):
        return filter_rows(filter_rows(plane.T, across).T, down)
    return filter_rows(filter_rows(plane, down).T, across).T.contiguous()


def quantize(values: Tensor, bit_depth: int | None) -> Tensor:
    if bit_depth is None:
        return values
    return values.clamp(0, (1 << bit_depth) - 1).round_().to(torch.uint8 if bit_depth == 8 else torch.uint16)


def resize(image: Tensor, size: Sequence[int], mode: str) -> Tensor:
    """Resize (H, W) or (H, W, C) as OpenCV does, to the same type. mode: bilinear or bicubic."""
    resized = F.interpolate(to_batch(image), tuple(size), mode=mode)[0].permute(1, 2, 0)
    values = resized.reshape(*size, *image.shape[2:])
    return quantize(values, None if image.is_floating_point() else 8 * image.itemsize)


def measure_range(plane: Tensor, side: int) -> Tensor:
    """Return the largest less the smallest value in the square around each sample, in float32."""
    batch = to_batch(plane)
    highest, lowest = (F.max_pool2d(one, side, 1, side // 2) for one in (batch, -batch))
    return (highest + lowest)[0, 0]


def find_median(plane: Tensor) -> Tensor:
    """Return NumPy's median: for an even count, the mean of the middle two."""
    ranked = plane.flatten().sort().values
    return (ranked[(len(ranked) - 1) // 2] + ranked[len(ranked) // 2]) / 2


def filter_as_pillow(plane: Any, down: Any, across: Any) -> Any:
    """Filter a plane of uint8 to the same bits as Pillow, which rounds halves up after each pass."""
    for axis in (across, down):
        plane = (filter_rows(plane.T, axis, torch.float64) + 0.5).clamp(0, 255).to(torch.uint8)
    return plane


def to_batch(image: Tensor) -> Tensor:
    """Return (H, W) or (H, W, C) as (1, C, H, W) in float32."""
    return image.reshape(1, *image.shape[:2], -1).permute(0, 3, 1, 2).float()


def convolve(
    weight: Tensor, bias: Tensor, stride: int, dilation: int, image: Tensor, into: Tensor | None = None
) -> Tensor:
    """Do as `ArrayConv`."""
    padding = dilation * (weight.shape[2] - 1) // 2
    result = F.conv2d(to_batch(image), weight, bias, stride, padding, dilation)[0].permute(1, 2, 0)
    return result if into is None else into.add_(result)


def warp_image(image: Tensor, flow: Tensor) -> Any:
    """Warp (H, W) or (H, W, C) along a flow, (H, W, 2)."""
    return warp(to_batch(image), flow[None, ..., 0], flow[None, ..., 1])[0].permute(1, 2, 0).reshape(image.shape)


def warp(planes: Tensor, right: Tensor, down: Tensor, top: int = 0) -> Tensor:
    """Sample planes, (B, C, H, W), bicubically along a flow in pixels, (B, h, W) each. Their borders repeat.

    top: the row of the planes at which the flow begins.
    """
    height, width = planes.shape[2:]
    columns = torch.arange(0.5, width, dtype=torch.float32, device=planes.device)
    rows = torch.arange(top + 0.5, top + down.shape[1], dtype=torch.float32, device=planes.device)
    grid = torch.stack([(columns + right) * (2 / width), (rows[:, None] + down) * (2 / height)], -1) - 1
    return F.grid_sample(planes, grid, "bicubic", "border", align_corners=False)
