"""Choose the patches of a frame that the damage estimator looks at, and compute their features."""

from itertools import pairwise, product

import numpy as np
from numpy.typing import NDArray

from image_core.networks.compact.doubler import Floats

PATCH_PX, SEARCH_PX = 48, 12

BLOCK_PX = 8
"""Patches lie on this grid, as a codec's blocks do."""

GRID = 3, 4
"""Cells of a frame at most, down and across. Each gives two patches: its sharpest, and the one at its centre."""

LEAST_CONTRAST = 1.5
"""In code values. Flatter patches, such as black bars and fades, say nothing about the source."""

BAR_LEVEL, BAR_SPREAD = 22, 1.5
"""Half of a row of a bar is at most so bright, and so even, in code values."""

Place = tuple[int, int]
"""Top and left of a patch."""


def cut_patches(luma: Floats, chroma: Floats, following: Floats | None, grid: tuple[int, int]) -> Floats | None:
    """Return the features of a frame's patches, the sharpest of each cell first; None if it is too small or flat."""
    if min(luma.shape) < PATCH_PX:
        return None
    rows, columns = between_bars(luma), between_bars(luma.T)
    if min(luma[rows, columns].shape) >= PATCH_PX:  # a patch across a bar's edge would look noiseless and sharp
        luma, following = luma[rows, columns], None if following is None else following[rows, columns]
        chroma = chroma[:, rows.start // 2 : rows.stop // 2, columns.start // 2 : columns.stop // 2]
    patches = [patch_features(luma, chroma, following, top, left) for top, left in choose_places(luma, grid)]
    usable = [patch for patch in patches if patch is not None]
    return np.stack(usable) if usable else None


def choose_places(luma: Floats, grid: tuple[int, int]) -> list[Place]:
    """Return the sharpest place of each cell, so that a small subject is seen, then the centres, which show noise."""
    sharpness = map_sharpness(luma)
    sharpest = list[Place]()
    centres = list[Place]()
    for rows, columns in product(*map(divide_side, sharpness.shape, grid)):
        cell = sharpness[rows, columns]
        down, right = divmod(int(cell.argmax()), cell.shape[1])
        sharpest.append((rows.start + down, columns.start + right))
        centres.append((rows.start + cell.shape[0] // 2, columns.start + cell.shape[1] // 2))
    return [(BLOCK_PX * row, BLOCK_PX * column) for row, column in dict.fromkeys(sharpest + centres)]


def divide_side(places: int, most: int) -> list[slice]:
    """Divide the places along a side among cells. On a short side their patches overlap, to see all of it."""
    side_px = PATCH_PX + (places - 1) * BLOCK_PX
    count = min(most, -(-side_px // PATCH_PX))
    return [slice(start, end) for start, end in pairwise(places * number // count for number in range(count + 1))]


def map_sharpness(luma: Floats) -> NDArray[np.int64]:
    """Return the energy of the finest detail in the middle of each possible patch. Integers are alike on every CPU."""
    rows, columns = (side // BLOCK_PX for side in luma.shape)
    # without the outermost blocks, which lie in no patch's middle
    rim = BLOCK_PX - 1
    samples = luma[rim : rows * BLOCK_PX - rim, rim : columns * BLOCK_PX - rim].astype(np.int16)
    neighbours = samples[:-2, 1:-1] + samples[2:, 1:-1] + samples[1:-1, :-2] + samples[1:-1, 2:]
    energy = np.square(neighbours - 4 * samples[1:-1, 1:-1], dtype=np.int32)
    strips = energy.reshape(rows - 2, BLOCK_PX, -1).sum(1, dtype=np.int32)
    blocks = strips.reshape(rows - 2, -1, BLOCK_PX).sum(2, dtype=np.int64)
    middle = PATCH_PX // BLOCK_PX - 2
    sums = np.pad(blocks.cumsum(0).cumsum(1), (1, 0))
    return sums[middle:, middle:] - sums[:-middle, middle:] - sums[middle:, :-middle] + sums[:-middle, :-middle]


def between_bars(luma: Floats) -> slice:
    """Return the rows between dark bars, on the grid of a codec's blocks. A bar may hold subtitles or a logo."""
    samples = np.sort(luma[:, ::4])
    low, middle = (samples[:, samples.shape[1] // part] for part in (10, 2))
    picture = np.flatnonzero((middle > BAR_LEVEL) | (middle - low > BAR_SPREAD))
    if not picture.size:
        return slice(0, len(luma))
    first, end = int(picture[0]), int(picture[-1]) + 1
    return slice(-(-first // 8) * 8, len(luma) if end == len(luma) else end // 8 * 8)


def patch_features(luma: Floats, chroma: Floats, following: Floats | None, top: int, left: int) -> Floats | None:
    """Return (24, 24, 18): fine contrast, the change to the next frame, chroma, brightness, and coarse contrast."""
    own = luma[top : top + PATCH_PX, left : left + PATCH_PX]
    if own.std() < LEAST_CONTRAST:
        return None
    colour = np.dstack(list(chroma[:, top // 2 : (top + PATCH_PX) // 2, left // 2 : (left + PATCH_PX) // 2]))
    mean = local_mean(own)
    change = np.zeros_like(own) if following is None else best_match(own, following, top, left) - own
    change -= np.rint(change.mean(dtype=np.float64)).astype(change.dtype)  # flicker and fades are no noise
    planes = [squashed(own - mean), (own - mean) / 16, squashed(change)]
    cells = [
        plane.reshape(len(colour), 2, -1, 2).transpose(0, 2, 1, 3).reshape(*colour.shape[:2], 4) for plane in planes
    ]
    # a repeated frame tells no more than none, but what scrolls unchanged is no noise
    differs = following is not None and (following[top : top + PATCH_PX, left : left + PATCH_PX] != own).any()
    has_change = np.full(colour.shape[:2], differs, np.float32)
    mean = mean[::2, ::2]
    coarse = mean - local_mean(mean)  # halos and blur show in the ratio of fine to coarse contrast
    chroma_contrast = squashed(colour - local_mean(colour))
    return np.dstack([*cells, chroma_contrast, mean / 128 - 1, squashed(coarse), coarse / 16, has_change])


def best_match(patch: Floats, frame: Floats, top: int, left: int) -> Floats:
    """Return the part of a frame near a place that is most like a patch."""
    window = frame[max(0, top - SEARCH_PX) : top + PATCH_PX + SEARCH_PX]
    window = window[:, max(0, left - SEARCH_PX) : left + PATCH_PX + SEARCH_PX]
    # rounded to whole numbers, the sums of a float64 transform are the same on every CPU
    a, b = np.rint(window).astype(np.float64), np.rint(patch).astype(np.float64)
    rows, columns = (side - PATCH_PX + 1 for side in window.shape)
    products = np.fft.irfft2(np.fft.rfft2(a) * np.fft.rfft2(b, a.shape).conj(), a.shape)[:rows, :columns]
    sums = np.pad((a * a).cumsum(0).cumsum(1), (1, 0))
    energy = sums[PATCH_PX:, PATCH_PX:] - sums[:rows, PATCH_PX:] - sums[PATCH_PX:, :columns] + sums[:rows, :columns]
    down, right = divmod(int(np.argmin(energy - 2 * np.rint(products))), columns)
    return window[down : down + PATCH_PX, right : right + PATCH_PX]


def local_mean(plane: Floats) -> Floats:
    """Return the mean of 5 x 5 samples."""
    for _ in range(2):
        padded = np.concatenate([plane[2:0:-1], plane, plane[-2:-4:-1]])
        plane = ((padded[:-4] + padded[1:-3] + padded[2:-2] + padded[3:-1] + padded[4:]) / 5).swapaxes(0, 1)
    return plane


def squashed(difference: Floats) -> Floats:
    return 2 * difference / (4 + np.abs(difference))
