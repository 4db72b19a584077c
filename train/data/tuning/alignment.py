"""Judge whether a source and its registered ground truth show the same picture, in all its parts."""

from enum import IntEnum
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

Plane = NDArray[np.float32]

FINE_SIGMA_PX = 1.0
COARSE_SIGMA_PX = 6.0
"""Only the band between them is compared: sources have other noise and sharpness, and may have other tones."""

TILE_PX = 48
SEARCH_PX = 12
MOST_TILES_PER_SIDE = 6

FLAT = 0.05
"""A tile is flat below this share of the contrast of the busiest."""

LEAST_CORRELATION = 0.6
CLEAR_GAIN = 1.5
"""A displaced tile, or another frame, matches so many times better than the one in its place."""

MOST_DISPLACED = 0.15
"""The share of a picture that may be elsewhere."""

FAINT_LEVELS = 1.0
ALIKE_LEVELS = 8.0
"""With less contrast in the band, as in a sky, noise hides the picture. Its coarse tones must then agree so well."""


class Match(IntEnum):
    """Say how much of a pair agrees."""

    NONE = 0
    PARTS = 1
    WHOLE = 2


class Tile(NamedTuple):
    """Hold how a tile of the ground truth matches the source: at its best place, and at its own."""

    contrast: float
    correlation: float
    unshifted_correlation: float

    @property
    def is_displaced(self) -> bool:
        matches_better = 1 - self.unshifted_correlation > CLEAR_GAIN * (1 - self.correlation) + 0.02
        return matches_better and self.correlation >= LEAST_CORRELATION


def blur(plane: Plane, sigma_px: float) -> Plane:
    return np.asarray(cv2.GaussianBlur(plane, (0, 0), sigma_px), np.float32)


def resize_plane(plane: Plane, height: int, width: int) -> Plane:
    return np.asarray(cv2.resize(plane, (width, height), interpolation=cv2.INTER_AREA), np.float32)


def extract_band(luma: Plane) -> Plane:
    return blur(luma, FINE_SIGMA_PX) - blur(luma, COARSE_SIGMA_PX)


def measure_mismatch(high: Plane, low: Plane) -> float:
    """Return the mean squared difference of two lumas' bands at equal contrast: 0 if they agree, 2 if unrelated."""
    first, second = (band / (band.std() + 0.01) for band in map(extract_band, (high, low)))
    squares = np.square(first - second)
    return float(np.mean(squares))


def judge_match(high: Plane, low: Plane) -> Match:
    """Compare two lumas of one size, in 8-bit code values."""
    band = extract_band(high)
    tiles = match_tiles(band, extract_band(low))
    busier = sorted(tiles, reverse=True)[: (len(tiles) + 1) // 2]  # noise decides in the others
    if tiles and np.median([tile.correlation for tile in busier]) >= LEAST_CORRELATION:
        is_whole = sum(tile.is_displaced for tile in tiles) <= MOST_DISPLACED * len(tiles)
        return Match.WHOLE if is_whole else Match.PARTS
    is_alike = band.std() < FAINT_LEVELS and np.abs(blur(high - low, COARSE_SIGMA_PX)).mean() < ALIKE_LEVELS
    return Match.WHOLE if is_alike else Match.NONE


def match_tiles(high: Plane, low: Plane) -> list[Tile]:
    """Find evenly spread tiles of the ground truth in the source, leaving out flat ones."""
    search = max(1, min(SEARCH_PX, min(low.shape) // 8))
    side = min(TILE_PX, min(low.shape) - 2 * search)
    tops, lefts = (
        np.linspace(search, length - search - side, min(MOST_TILES_PER_SIDE, round(length / side)), dtype=int)
        for length in low.shape
    )
    tiles = []
    for top in tops:
        for left in lefts:
            around = low[top - search : top + side + search, left - search : left + side + search]
            tiles.append(match_tile(high[top : top + side, left : left + side], around))
    least = FLAT * max(tile.contrast for tile in tiles)
    return [tile for tile in tiles if tile.contrast > least]


def match_tile(tile: Plane, around: Plane) -> Tile:
    correlations = cv2.matchTemplate(around, tile, cv2.TM_CCOEFF_NORMED)
    centre = len(correlations) // 2
    return Tile(float(tile.std()), float(correlations.max()), float(correlations[centre, centre]))
