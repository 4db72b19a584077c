"""Measure the mean luma and chroma of a frame in a few cells, by which a result is compared with its source."""

from dataclasses import dataclass, replace
from typing import cast

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.filters import read_area_mean
from osediff_video.color.curves import Curves
from osediff_video.types import ColorTags, Frame
from osediff_video.types.color import BT709, FULL_RGB
from osediff_video.types.frame import Samples
from osediff_video.types.planes import TOP_LEFT

SAMPLED = (0, 6, 12)
"""The frames of a segment that are compared."""

CELLS, LEAST_CELL_PX = 8, 12

MOST_RESITED = 1024 * 576
"""Pixels. In the small cells of such a frame, the siting would move much chroma from one to the next."""

MEASURE = ColorTags(BT709, BT709, BT709, False).coding(8)
"""All levels are 8-bit code values of limited-range BT.709, whatever the frame is coded in."""


def cells_for(height: int, width: int) -> tuple[int, int]:
    """Return the columns and rows of cells for a source of this size."""
    columns, rows = (min(CELLS, max(1, side // LEAST_CELL_PX)) for side in (width, height))
    return columns, rows


def levels(frame: Frame, cells: tuple[int, int], rows: slice = slice(None)) -> NDArray[np.float64]:
    """Return mean Y, U and V of each cell, (cells, 3), without clipping. rows: all, or those of one field."""
    if (planes := frame.planes) is None:
        channels, coding = list(np.moveaxis(frame.image, 2, 0)), FULL_RGB.coding(8 * frame.image.itemsize)
    else:
        if rows.step is None and planes.y.size <= MOST_RESITED:  # two fields must not be mixed
            planes = planes.converted(planes.bit_depth, planes.color, (1, 1), TOP_LEFT)
        channels, coding = [planes.y, planes.u, planes.v], planes.color.coding(planes.bit_depth)
    means = [read_area_mean(channel[rows], cells[::-1]).compute() for channel in channels]
    values = np.stack([*means, np.ones_like(means[0])], axis=-1).reshape(-1, 4)
    return cast(NDArray[np.float64], values @ (MEASURE @ np.linalg.inv(coding))[:3].T)


@dataclass(frozen=True)
class Unrepaired:
    """Hold the decoded picture of a frame whose `original` a stage has changed."""

    samples: Samples


def replace_source(frame: Frame, source: Samples) -> Frame:
    """Return the frame with what later stages are to take for its source."""
    return replace(frame.with_side(frame.side.get(Unrepaired, Unrepaired(frame.original))), original=source)


def strip_frame(frame: Frame) -> Frame:
    """Return the frame without what only stages need."""
    side: dict[type, object] = {kind: data for kind, data in frame.side.items() if kind in (Unrepaired, Curves)}
    return replace(frame, flow=None, flow_confidence=None, side=side)


def model_change(frame: Frame) -> float:
    """Return by how much the model moved the levels of a frame: the mean over the cells, in the worst channel."""
    before = Frame(pixels=frame.side.get(Unrepaired, Unrepaired(frame.original)).samples)
    height, width = (before.planes.y if before.planes else before.image).shape[:2]
    if frame.planes is None:  # what RGB cannot hold is not the model's doing
        before = Frame(before.image)
    cells = cells_for(height, width)
    return round(float(np.abs(levels(frame, cells) - levels(before, cells)).mean(axis=0).max()), 2)


def saturation(frame: Frame) -> float:
    """Return the largest distance from grey, in 8-bit code values."""
    if (planes := frame.planes) is None:
        return float(np.ptp(frame.image, axis=2).max()) / 2 / 256 ** (frame.image.itemsize - 1)
    ends = (int(end) for plane in (planes.u, planes.v) for end in (plane.min(), plane.max()))
    return max(abs(end / (1 << planes.bit_depth - 8) - 128) for end in ends)
