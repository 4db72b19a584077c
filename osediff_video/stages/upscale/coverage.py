"""Find what the anchors on both sides of a frame do not show of it, and which regions the model has to compute."""

from collections.abc import Sequence

import cv2
import numpy as np

from image_core.images import Region, Values
from osediff_video.flow.matching import Match, Smoothed
from osediff_video.flow.regions import convert_to_samples, find_disjoint_regions

CELL_PX, MARGIN_PX, CLEAR_EDGE, MOST_IN_CELLS = 4, 8, 30, 0.3
"""A region covers the cells around which more of the edges are unmatched, and a margin that the model only reads."""

MOST_IN_FRAME = 0.1
MOST_IN_REGION = 0.6
REGION_PX = 32
"""The share of a frame's edges, and of those in a square of this side, that may be found in neither anchor."""

MOST_AREA = 0.4
"""A frame whose regions cover more becomes an anchor, which helps its neighbours too."""


def choose_regions(own: Smoothed, matches: Sequence[Match], allows_regions: bool) -> tuple[Region, ...] | None:
    """Return what the model has to compute of a frame that is matched with both anchors; None is all of it."""
    edges = np.minimum(own.planes[..., 3] / np.float32(CLEAR_EDGE), 1)
    missing = (1 - matches[0].confidence - matches[1].confidence).clip(0, 1) * edges
    if allows_regions:
        cells = cv2.blur(missing, (4 * CELL_PX, 4 * CELL_PX))[::CELL_PX, ::CELL_PX] > MOST_IN_CELLS
        in_cells = find_disjoint_regions(cells, 1 + MARGIN_PX // CELL_PX)
        regions = tuple(convert_to_samples(region, CELL_PX, missing.shape) for region in in_cells)
        return regions if sum(missing[region].size for region in regions) <= MOST_AREA * missing.size else None
    in_region = cv2.blur(missing, (REGION_PX, REGION_PX), borderType=cv2.BORDER_CONSTANT).max()
    return () if missing.sum() <= MOST_IN_FRAME * edges.sum() and in_region <= MOST_IN_REGION else None


def weigh_regions(regions: Sequence[Region], size: Sequence[int]) -> Values:
    """Return 1 within the regions, fading to 0 in their margins."""
    mask = np.zeros(size, np.float32)
    for region in regions:
        mask[region] = 1
    inner = cv2.erode(mask, np.ones(2 * [2 * MARGIN_PX + 1]))
    return np.asarray(cv2.blur(inner, 2 * [MARGIN_PX - 1]), np.float32)
