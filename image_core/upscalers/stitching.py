"""Blend tiles into an image. It gives the result of `Tiling.blend` within rounding, on a CPU in less time."""

from collections.abc import Iterable

import numpy as np
import torch

from image_core.arrays.placement import Device, make_zeros, move
from image_core.device.tiling import Tiling, make_ramp
from image_core.images import Values


def stitch_tiles(tiling: Tiling, tiles: Iterable[Values], cell_px: int, device: Device = None) -> Values:
    """Return the image, (H, W, 3), of tiles (h, w, 3) in the order of `tiling.boxes`."""
    tops, lefts, heights, widths = zip(*tiling.boxes, strict=True)
    down = share_axis(set(tops), heights[0], tiling.rows, tiling.overlap, cell_px)
    across = share_axis(set(lefts), widths[0], tiling.columns, tiling.overlap, cell_px)
    total = make_zeros((tiling.rows * cell_px, tiling.columns * cell_px, 3), "float32", device)
    for top, left, tile in zip(tops, lefts, tiles, strict=True):
        weighted = tile * move(across[left][:, None].repeat(3, 1), device)  # NumPy is slow to broadcast channels
        weighted *= move(down[top][:, None, None], device)
        total[top * cell_px :, left * cell_px :][: len(tile), : tile.shape[1]] += weighted
    return total


def share_axis(starts: set[int], side: int, length: int, overlap: int, cell_px: int) -> dict[int, Values]:
    """Return the weights along one axis for the tile at each start. They add up to 1 everywhere."""
    total = np.zeros(length * cell_px, np.float32)
    ramps = {}
    for start in sorted(starts):
        ramps[start] = make_ramp(side, overlap, start > 0, start + side < length, cell_px, torch.device("cpu")).numpy()
        total[start * cell_px : (start + side) * cell_px] += ramps[start]
    return {start: ramp / total[start * cell_px : (start + side) * cell_px] for start, ramp in ramps.items()}
