"""Enclose the marked cells of a grid in rectangles, so that only those parts of a frame need computing."""

from collections.abc import Sequence
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import Region


class Enclosure(NamedTuple):
    """Hold the rectangle around a group of cells with its margin, and without."""

    outer: Region
    inner: Region


def enclose_groups(marked: NDArray[np.bool_], margin: int) -> list[Enclosure]:
    """Enclose each group of marked cells whose margins touch. The rectangles may overlap."""
    side = 2 * margin + 1
    grown = cv2.dilate(marked.view(np.uint8), np.ones((side, side), np.uint8))
    _, labels, boxes, _ = cv2.connectedComponentsWithStats(grown)
    enclosures = []
    for label, (left, top, width, height, _) in enumerate(boxes[1:].tolist(), 1):
        outer = make_region(left, top, width, height)
        group = marked[outer] & (labels[outer] == label)
        x, y, inner_width, inner_height = cv2.boundingRect(group.view(np.uint8))
        enclosures.append(Enclosure(outer, make_region(left + x, top + y, inner_width, inner_height)))
    return enclosures


def find_disjoint_regions(marked: NDArray[np.bool_], margin: int) -> list[Region]:
    """Return rectangles around the marked cells and their margins, from left to right. Those that touch are merged."""
    groups = enclose_groups(marked, margin)
    covered = np.zeros_like(marked)
    while len(groups) > 1:
        for group in groups:
            covered[group.outer] = True
        merged = enclose_groups(covered, 0)
        if len(merged) == len(groups):
            break
        groups = merged
    return sorted((group.outer for group in groups), key=lambda region: (region[1].start, region[0].start))


def make_region(left: int, top: int, width: int, height: int) -> Region:
    return slice(top, top + height), slice(left, left + width)


def convert_to_samples(region: Region, cell_side: int, size: Sequence[int]) -> Region:
    """Return the samples that a region of cells covers in a plane of this size."""
    rows, columns = (
        slice(cell_side * cells.start, min(cell_side * cells.stop, length))
        for cells, length in zip(region, size, strict=True)
    )
    return rows, columns
