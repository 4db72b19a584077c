"""Match a frame with a near one of its scene: the optical flow, and where that explains the frame."""

from collections.abc import Sequence
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.backends.kernel.binding import Floats
from osediff_video.temporal.coarse_flow import coarse_flow
from osediff_video.temporal.flow import Motion, positions

AGREES, DIFFERS = 4.0, 10.0
"""In 8-bit code values: confidence falls from 1 to 0 over this range of the error that remains after the warp."""

CHROMA_WEIGHT, EDGE_CONTRAST = 2, 40
"""On an edge of this contrast in both frames, an error counts half: edges change with their sub-pixel position."""

RIGID, TORN = 0.3, 0.6
"""Confidence also falls over this range of the flow within 3 x 3 pixels, where the warp's blocks would show."""

CELL_PX, MARGIN_PX, CLEAR_EDGE, MOST_IN_CELLS = 4, 8, 30, 0.3
"""A region covers the cells around which more of the edges are unmatched, and a margin that the model only reads."""

Region = tuple[slice, slice]

MOST_UNMATCHED, MOST_IN_REGION, REGION_PX = 0.1, 0.6, 32
"""So much of a frame's edges, and of any region, may be found in neither key frame."""


class Smoothed(NamedTuple):
    """Hold a frame as it is matched. planes: Y, U, V and the local contrast, (H, W, 4)."""

    planes: NDArray[np.uint8]
    luma: NDArray[np.uint8]

    @classmethod
    def of(cls, yuv: Sequence[Floats]) -> "Smoothed":
        """Take three planes of one size, in 8-bit code values."""
        y, u, v = (cv2.GaussianBlur(plane, (5, 5), 0.8).clip(0, 255).round().astype(np.uint8) for plane in yuv)
        return cls(cv2.merge([y, u, v, cv2.morphologyEx(y, cv2.MORPH_GRADIENT, np.ones((5, 5)))]), y)


def matched(own: Smoothed, other: Smoothed) -> Motion:
    flow = cv2.blur(cv2.merge(list(coarse_flow(own.luma, other.luma))), (5, 5))
    places = positions(*own.luma.shape) + flow
    warped = cv2.remap(other.planes, places, None, cv2.INTER_LINEAR, None, cv2.BORDER_REPLICATE)
    light = np.subtract(cv2.mean(own.planes), cv2.mean(warped)).round().clip(-AGREES, AGREES)  # old film flickers
    y, u, v, _ = cv2.split(cv2.absdiff(cv2.add(warped, tuple(light)), own.planes))
    largest = np.maximum(y, cv2.convertScaleAbs(np.maximum(u, v), alpha=CHROMA_WEIGHT))
    error = cv2.boxFilter(cv2.dilate(largest, np.ones((3, 3))), cv2.CV_32F, (3, 3))
    error /= 1 + np.minimum(warped, own.planes)[..., 3] / np.float32(EDGE_CONTRAST)
    is_inside = cv2.inRange(places, (-1, -1), own.luma.shape[::-1]) > 0
    strain = np.maximum(*cv2.split(cv2.morphologyEx(flow, cv2.MORPH_GRADIENT, np.ones((3, 3)))))
    confidence = np.minimum((DIFFERS - error) / (DIFFERS - AGREES), (TORN - strain) / (TORN - RIGID))
    return Motion(flow, confidence.clip(0, 1) * is_inside)


def unmatched(own: Smoothed, earlier: Motion, later: Motion) -> tuple[Floats, Floats]:
    """Return the edges of a frame that are in neither key frame, and all its edges; both from 0 to 1."""
    edges = np.minimum(own.planes[..., 3] / np.float32(CLEAR_EDGE), 1)
    return (1 - earlier.confidence - later.confidence).clip(0, 1) * edges, edges


def is_covered(missing: Floats, edges: Floats) -> bool:
    """Return whether the key frames explain enough of a frame."""
    in_region = cv2.blur(missing, (REGION_PX, REGION_PX), borderType=cv2.BORDER_CONSTANT).max()
    return bool(missing.sum() <= MOST_UNMATCHED * edges.sum() and in_region <= MOST_IN_REGION)


def regions_of(missing: Floats) -> tuple[Region, ...]:
    """Return rectangles around what is unmatched."""
    (height, width), reach = missing.shape, CELL_PX + MARGIN_PX
    cells = cv2.blur(missing, (4 * CELL_PX, 4 * CELL_PX))[::CELL_PX, ::CELL_PX] > MOST_IN_CELLS
    mask = cv2.dilate(cells.astype(np.uint8), np.ones(2 * [2 * reach // CELL_PX + 1]))
    while True:  # until no rectangles overlap
        boxes = cv2.connectedComponentsWithStats(mask)[2][1:, :4]
        if (boxes[:, 2] * boxes[:, 3]).sum() == mask.sum():
            break
        for left, top, columns, rows in boxes:
            mask[top : top + rows, left : left + columns] = 1
    return tuple(
        (slice(top, min(top + rows, height)), slice(left, min(left + columns, width)))
        for left, top, columns, rows in sorted((CELL_PX * boxes).tolist())
    )


def scaled_region(region: Region, old: Sequence[int], new: Sequence[int]) -> Region:
    """Return a region of a plane on one of another size."""
    sides = zip(region, old, new, strict=True)
    rows, columns = (
        slice(round(part.start * after / before), round(part.stop * after / before)) for part, before, after in sides
    )
    return rows, columns


def weight_of(regions: Sequence[Region], size: Sequence[int]) -> Floats:
    """Return 1 within the regions, fading to 0 in their margins."""
    mask = np.zeros(size, np.float32)
    for region in regions:
        mask[region] = 1
    inner = cv2.erode(mask, np.ones(2 * [2 * MARGIN_PX + 1]))
    return np.asarray(cv2.blur(inner, 2 * [MARGIN_PX - 1]), np.float32)
