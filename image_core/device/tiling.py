"""Run any function over overlapping tiles and blend the results without a seam.

The plane is a grid of cells: a latent position, or the 8 x 8 pixels it stands for. Every input says how many of its
pixels make the side of a cell, so one function serves image to latent and latent to image.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence

import torch
from torch import Tensor

Inputs = Sequence[tuple[Tensor | None, int]]
Box = tuple[int, int, int, int]
"""Top, left, height and width, in cells."""


def run_tiled(
    function: Callable[..., Tensor],
    inputs: Inputs,
    output_cell_px: int,
    tile: int,
    overlap: int,
    progress: Callable[[float], None] = lambda _: None,
    even: bool = False,
) -> Tensor:
    """Apply `function` tile by tile.

    inputs: (tensor (B, C, rows * px, columns * px), px) each; `function` gets one crop of each, and None for None.
    output_cell_px: pixels of the function's output along a cell. tile, overlap: in cells, overlap at most half a tile.
    even: tiles shrink along each axis until they overlap no more than they must.
    progress: called with the share that is done.

    Returns (B, C', rows * output_cell_px, columns * output_cell_px). When the grid fits in one tile the function is
    called once, on the inputs themselves. Raises ValueError for sizes that do not fit together.
    """
    shapes = [(tuple(tensor.shape), px) for tensor, px in inputs if tensor is not None]
    grids = {tuple(side // px for side in shape[-2:]) for shape, px in shapes}
    if len(grids) != 1 or any(side % px for shape, px in shapes for side in shape[-2:]):
        raise ValueError(f"inputs do not cover the same cells: {shapes}")
    rows, columns = grids.pop()
    tiling = Tiling(rows, columns, tile, overlap, even)
    if rows <= tile and columns <= tile:
        result = function(*(tensor for tensor, _ in inputs))
        progress(1.0)
        return result
    return tiling.blend(tiling.compute(function, inputs, progress), output_cell_px)


class Tiling:
    """Divide a grid of cells into tiles, compute them and blend them. The arguments are those of `run_tiled`."""

    def __init__(self, rows: int, columns: int, tile: int, overlap: int, even: bool = False) -> None:
        if not 0 < overlap <= tile // 2:
            raise ValueError(f"overlap must be from 1 to half the tile of {tile} cells, got {overlap}")
        self.rows = rows
        self.columns = columns
        self.overlap = overlap
        down, across = (
            max(2 * overlap, even_tile([side], tile, overlap)) if even else tile for side in (rows, columns)
        )
        self.boxes: list[Box] = [
            (top, left, min(down, rows), min(across, columns))
            for top in starts(rows, down, overlap)
            for left in starts(columns, across, overlap)
        ]

    def compute(
        self, function: Callable[..., Tensor], inputs: Inputs, progress: Callable[[float], None], batch: int = 1
    ) -> Iterator[Tensor]:
        """Yield the result of each tile, in float32. batch: so many go through `function` at once."""
        for first in range(0, len(self.boxes), batch):
            group = self.boxes[first : first + batch]
            crops = (None if tensor is None else _cut_batch(tensor, px, group) for tensor, px in inputs)
            yield from function(*crops).float().chunk(len(group))
            progress((first + len(group)) / len(self.boxes))

    def blend(self, results: Iterable[Tensor], cell_px: int) -> Tensor:
        """Join what `compute` yields."""
        total: Tensor | None = None
        for (top, left, height, width), result in zip(self.boxes, results, strict=True):
            if total is None:
                size = (self.rows * cell_px, self.columns * cell_px)
                total = result.new_zeros(*result.shape[:2], *size)
                weights = result.new_zeros(1, 1, *size)
            weight = torch.outer(
                make_ramp(height, self.overlap, top > 0, top + height < self.rows, cell_px, result.device),
                make_ramp(width, self.overlap, left > 0, left + width < self.columns, cell_px, result.device),
            )
            _cut(total, cell_px, top, left, height, width).add_(result * weight)
            _cut(weights, cell_px, top, left, height, width).add_(weight)
        assert total is not None
        return total.div_(weights)


def _cut_batch(tensor: Tensor, px: int, boxes: Sequence[Box]) -> Tensor:
    crops = [_cut(tensor, px, *box) for box in boxes]
    return crops[0] if len(crops) == 1 else torch.cat(crops)


def even_tile(grid: Sequence[int], most: int, overlap: int) -> int:
    """Return the smallest tile that covers a grid with no more of them, along each side, than a tile of `most` does."""

    def even(length: int) -> int:
        count = len(starts(length, most, overlap))
        return -(-(length + (count - 1) * overlap) // count)

    return max(map(even, grid))


def starts(length: int, tile: int, overlap: int) -> list[int]:
    """Return the first cells of equal tiles that cover `length`; the last is moved inwards to end at the edge."""
    last = max(0, length - tile)
    return [*range(0, last, tile - overlap), last]


def _cut(tensor: Tensor, px: int, top: int, left: int, height: int, width: int) -> Tensor:
    return tensor[..., top * px : (top + height) * px, left * px : (left + width) * px]


def make_ramp(cells: int, overlap: int, from_zero: bool, to_zero: bool, px: int, device: torch.device) -> Tensor:
    """Return weights along one side of a tile: 1, falling in a line over the overlap at edges that have a neighbour.

    The outer half of the overlap weighs next to nothing: there the tile has seen too little of its surroundings.
    """
    length, slope = cells * px, overlap * px
    distance = torch.arange(length, device=device) + 0.5
    rise = ((distance - slope / 4) / (slope / 2)).clamp(1e-3, 1)
    ones = torch.ones(length, device=device)
    return (rise if from_zero else ones) * (rise.flip(0) if to_zero else ones)
