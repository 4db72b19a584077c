"""Double some regions of a frame, and take the rest from the previous result."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from image_core.arrays.placement import copy_array, get_device, move
from image_core.networks.compact.doubler import Doubled, FrameInput, Neighbour
from osediff_video.flow.regions import Enclosure

Cells = tuple[slice, slice]


def double_regions(
    double: Callable[[FrameInput], Doubled],
    frame: FrameInput,
    regions: Sequence[Enclosure],
    last: Doubled,
    is_on_gpu: bool = False,
) -> Doubled:
    """Compute each region alone; on a GPU, which compiles or tunes for each new shape, the whole frame once."""
    if not regions:
        return last
    result = tuple(
        move(copy_array(plane), get_device(frame.luma)) for plane in last
    )  # a later stage may still read the previous result
    everything = double(frame) if is_on_gpu else None
    for outer, inner in regions:
        rows, columns = (slice(a.start - b.start, a.stop - b.start) for a, b in zip(inner, outer, strict=True))
        for whole, part, side in zip(result, everything or double(crop_input(frame, outer)), (4, 2), strict=True):
            whole[index_cells(inner, side)] = part[index_cells(inner if is_on_gpu else (rows, columns), side)]
    return result[0], result[1]


def crop_input(frame: FrameInput, cells: Cells) -> FrameInput:
    def cut(plane: Any) -> Any:
        return None if plane is None else plane[index_cells(cells, plane.shape[-1] // frame.chroma.shape[-1])].copy()

    previous, following = (one and Neighbour(*map(cut, one)) for one in (frame.previous, frame.following))
    return replace(frame, luma=cut(frame.luma), chroma=cut(frame.chroma), previous=previous, following=following)


def index_cells(cells: Cells, side: int) -> tuple[Any, ...]:
    """Return the index of some cells in a plane that has `side` samples along each."""
    return ..., *(slice(side * along.start, side * along.stop) for along in cells)
