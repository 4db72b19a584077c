"""Measure whether a source shows the same picture as its ground truth, in the same place and at the same time."""

from collections.abc import Sequence
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import ImageArray

Plane = NDArray[np.float32]

FINE_SIGMA_PX = 1.0
COARSE_SIGMA_PX = 6.0
"""Only the band between them is compared: sources have other noise and sharpness, and may have other tones."""

TILE_PX = 48
SEARCH_PX = 12
MOST_TILES_PER_SIDE = 6

FLAT = 0.05
"""A tile is flat below this share of the contrast of the busiest."""

DISTANCE_PENALTY = 0.002
"""Correlation for each pixel of shift. Of the equal matches along a line or in a grid, it selects the nearest."""

LEAST_CORRELATION = 0.6
CLEAR_GAIN = 1.5
"""A displaced tile, or another frame, matches so many times better than the one in its place."""


class Tile(NamedTuple):
    """Hold where a tile of the ground truth is in the source. shift: right and down, in pixels of the source."""

    contrast: float
    shift: tuple[float, float]
    correlation: float
    unshifted_correlation: float

    @property
    def is_displaced(self) -> bool:
        matches_better = 1 - self.unshifted_correlation > CLEAR_GAIN * (1 - self.correlation) + 0.02
        return matches_better and max(map(abs, self.shift)) >= 1 and self.correlation >= LEAST_CORRELATION


class Alignment(NamedTuple):
    """Describe a pair. shift: the median of its tiles. displaced: the share of tiles that are clearly elsewhere."""

    is_related: bool
    shift: tuple[float, float]
    displaced: float


def extract_band(image: ImageArray, size: tuple[int, int]) -> Plane:
    """Return the band of luma that is compared, at a height and width."""
    luma = cv2.cvtColor(image, cv2.COLOR_RGB2GRAY).astype(np.float32)
    luma = cv2.resize(luma, size[::-1], interpolation=cv2.INTER_AREA)
    band = cv2.GaussianBlur(luma, (0, 0), FINE_SIGMA_PX) - cv2.GaussianBlur(luma, (0, 0), COARSE_SIGMA_PX)
    return np.asarray(band / (band.std() + 0.01), np.float32)


def measure_alignment(high: ImageArray, low: ImageArray) -> Alignment | None:
    """Compare two images of one aspect ratio. Returns None for a ground truth that is too flat to tell."""
    size = low.shape[0], low.shape[1]
    tiles = match_tiles(extract_band(high, size), extract_band(low, size))
    if not tiles:
        return None
    busier = sorted(tiles, reverse=True)[: (len(tiles) + 1) // 2]  # noise decides in the others
    right, down = np.median([tile.shift for tile in busier], axis=0)
    correlation = np.median([tile.correlation for tile in busier])
    displaced = sum(tile.is_displaced for tile in tiles) / len(tiles)
    return Alignment(bool(correlation >= LEAST_CORRELATION), (float(right), float(down)), displaced)


def match_tiles(high: Plane, low: Plane) -> list[Tile]:
    """Find evenly spread tiles of the ground truth in the source, leaving out flat ones."""
    search = max(1, min(SEARCH_PX, min(low.shape) // 8))
    side = min(TILE_PX, min(low.shape) - 2 * search)
    tops, lefts = (
        np.linspace(search, length - search - side, min(MOST_TILES_PER_SIDE, length // side), dtype=int)
        for length in low.shape
    )
    tiles = []
    for top in tops:
        for left in lefts:
            around = low[top - search : top + side + search, left - search : left + side + search]
            tiles.append(match_tile(high[top : top + side, left : left + side], around))
    least = max(FLAT * max(tile.contrast for tile in tiles), 0.1)
    return [tile for tile in tiles if tile.contrast > least]


def match_tile(tile: Plane, around: Plane) -> Tile:
    correlations = np.asarray(cv2.matchTemplate(around, tile, cv2.TM_CCOEFF_NORMED), np.float32)
    centre = len(correlations) // 2
    scores = correlations - DISTANCE_PENALTY * np.hypot(*(np.indices(correlations.shape) - centre))
    row, column = map(int, np.unravel_index(scores.argmax(), scores.shape))
    shift = refine_peak(scores[row], column) - centre, refine_peak(scores[:, column], row) - centre
    return Tile(float(tile.std()), shift, float(correlations[row, column]), float(correlations[centre, centre]))


def refine_peak(values: Plane, place: int) -> float:
    """Return the vertex of the parabola through a maximum and its neighbours."""
    if not 0 < place < len(values) - 1:
        return place
    before, peak, after = map(float, values[place - 1 : place + 2])
    return place + (after - before) / max(2 * (2 * peak - before - after), 1e-6)


def find_frame_offset(high: ImageArray, lows: Sequence[ImageArray], own: int) -> int:
    """Return how many frames after `lows[own]` the source shows this picture, if another matches clearly better."""
    size = lows[own].shape[0], lows[own].shape[1]
    band = extract_band(high, size)
    errors = [float(np.mean(np.square(band - extract_band(low, size)))) for low in lows]
    best = int(np.argmin(errors))
    return best - own if errors[own] > CLEAR_GAIN * errors[best] + 1e-3 else 0
