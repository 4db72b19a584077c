"""Find the content in the difference between a source and its result, reduced to the source's size.

A model is meant to remove blur, halos, noise and the errors of a codec. The first two are a linear filter of the
result, and the others stay within a tolerance. What remains is content, such as rain, or the ghost of a moving object.
Faint points show only in the mean over time. Planes are in 8-bit code values.
"""

from functools import lru_cache, reduce
from itertools import product

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import Expression, Filter, read_plane, sum_weighted
from image_core.arrays.filters import evaluate_lanczos, make_centred_filter, stretch
from osediff_video.planes.yuv import Floats, halve_size, resize_plane

FOUND, FOUND_ALONE, FOLLOWED = 3.3, 5.6, 1.1
"""In deviations of the noise: the least peak of content among much more of it, and alone; and where its slope ends."""

RARE, FREQUENT = 0.005, 0.016
"""Shares of a frame above `FOUND`: what noise gives, and what rain or a starry sky does."""

RINGING = 0.25
"""The share of an edge's slope that a codec may get wrong beside it."""

TILE_PX, MEAN_FRAMES, FIT_SAMPLES = 16, 8, 1500
SEARCH_PX, TRACKED_POINTS = 5, 96

RIDGE = 12
"""Keeps the filter from fitting a faint picture: half-erased stars in an empty sky would pass for a blur."""

REACH = 3
TAPS = np.array(
    [
        (y, x)
        for y in range(-REACH, REACH + 1)
        for x in range(-REACH, REACH + 1)
        if (y == 0) != (x == 0) or abs(x * y) == 1
    ]
)
"""The neighbours in the linear filter: a cross, and the four nearest diagonal ones."""


class Residual:
    """Hold the difference of one plane, and what may explain it. floor: the least noise to assume, after smoothing."""

    def __init__(self, source: Floats, result: Floats, floor: float) -> None:
        self.difference, self.floor = remove_explained(source, result), floor
        self.smoothed = smooth_plane(self.difference)
        self.noise = self.noise_of(self.smoothed)
        # an edge that only one of the two has is content
        slopes = cv2.min(measure_slope(halve_plane(source)), measure_slope(halve_plane(result)))
        self.ringing = cv2.GaussianBlur(slopes, (5, 5), 0) * np.float32(RINGING)

    def noise_of(self, plane: Floats) -> Floats:
        """Return the local deviation of the noise at half size."""
        return cv2.resize(np.maximum(measure_tile_noise(plane), self.floor), halve_size(plane.shape)[::-1])

    def deviations(self, plane: Floats, noise: Floats) -> Floats:
        """Return at half size how far a smoothed difference stands out."""
        picks = product(*(make_pickers(side) for side in plane.shape))
        peaks = reduce(lambda a, b: a.apply(np.maximum, b), (abs(read_plane(plane, *pair)) for pair in picks))
        return ((peaks - self.ringing) / noise).compute()

    def content(self, streaks: bool = False) -> Floats | None:
        """Return the difference where it stands out, or None. streaks: also look for rain, which has no colour."""
        deviations = self.deviations(self.smoothed, self.noise)
        if streaks:
            long = cv2.GaussianBlur(self.difference, (3, 11), 0.7, sigmaY=2.5, borderType=cv2.BORDER_CONSTANT)
            deviations = np.maximum(deviations, self.deviations(long, self.noise_of(long)))
        share = compute_share(deviations, self.difference, may_swarm=streaks)
        return (
            None if share is None else (limit_difference(read_plane(self.difference), self.smoothed) * share).compute()
        )

    def subtract(self, points: Floats) -> None:
        self.difference -= points
        self.smoothed = smooth_plane(self.difference)


class FaintPoints:
    """Average the difference of luma over time, as astronomers stack exposures."""

    def __init__(self) -> None:
        self.count, self.mean = 0, np.zeros((0, 0), np.float32)

    def update(self, residual: Residual) -> Floats | None:
        """Return what stands out in the mean, or None."""
        limit = 3 * float(residual.noise.max())  # or whatever passes by would leave a trail
        self.count += 1
        if self.count == 1:
            self.mean = residual.smoothed.clip(-limit, limit)
            return None
        if (shift := estimate_drift(self.mean, residual.smoothed)).any():
            self.mean = shift_plane(self.mean, shift)
        step = (read_plane(residual.smoothed) - self.mean).clip(-limit, limit)
        (step * (1 / min(self.count, MEAN_FRAMES)) + self.mean).compute(out=self.mean)
        share = compute_share(residual.deviations(self.mean, residual.noise_of(self.mean)), self.mean, 3)
        if share is None:
            return None
        sharp = sum_weighted([self.mean, smooth_plane(self.mean)], (4, -3))
        return (limit_difference(sharp, self.mean) * share).compute()


@lru_cache(4)
def make_pickers(samples: int) -> list[Filter]:
    """Return the filters that take the even samples, and the odd ones."""
    return [make_centred_filter(taps, (samples + 1) // 2, 2) for taps in np.eye(3, dtype=np.float32)[1:]]


def estimate_drift(mean: Floats, current: Floats) -> NDArray[np.float64]:
    """Return how far down and right the brightest points have moved. Optical flow sees nothing in an empty sky."""
    inner = mean[SEARCH_PX:-SEARCH_PX, SEARCH_PX:-SEARCH_PX]
    if not inner.size:
        return np.zeros(2)
    columns = inner.argmax(1)
    rows = np.argsort(inner[np.arange(len(inner)), columns], kind="stable")[-TRACKED_POINTS:]
    around = np.lib.stride_tricks.sliding_window_view(current, (2 * SEARCH_PX + 1,) * 2)[rows, columns[rows]].mean(0)
    y, x = np.add(np.unravel_index(around[1:-1, 1:-1].argmax(), (2 * SEARCH_PX - 1,) * 2), 1)
    if around[y, x] <= 6 * np.median(np.abs(around)):
        return np.zeros(2)
    before, after = around[[y - 1, y], [x, x - 1]], around[[y + 1, y], [x, x + 1]]
    shift = np.array([y, x]) - SEARCH_PX + (after - before) / np.maximum(4 * around[y, x] - 2 * (before + after), 1e-3)
    return shift.clip(-SEARCH_PX, SEARCH_PX) * (4 * np.abs(shift) - 0.6).clip(0, 1)  # a small one is noise


def shift_plane(plane: Floats, shift: NDArray[np.float64]) -> Floats:
    distances = np.arange(-SEARCH_PX - 1, SEARCH_PX + 2) + shift[:, None]
    down, across = evaluate_lanczos(distances, lobes=2)
    return cv2.sepFilter2D(plane, -1, across / across.sum(), down / down.sum(), borderType=cv2.BORDER_CONSTANT)


def compute_share(deviations: Floats, like: Floats, reach: int = 5, may_swarm: bool = True) -> Expression | None:
    """Return how much of a difference to put back. It fades in with its peak, so that nothing blinks.

    may_swarm: many faint peaks are content. In chroma they are what a codec has left of the noise.
    """
    frequency = np.count_nonzero(deviations > FOUND) / deviations.size if may_swarm else 0
    least = float(np.interp(frequency, (RARE, FREQUENT), (FOUND_ALONE, FOUND)))
    if deviations.max() <= least:
        return None
    peaks = cv2.dilate(deviations, np.ones((reach, reach), np.uint8))
    share = (read_plane(peaks) - least).clip(0, 1) * (read_plane(deviations) - FOLLOWED).clip(0, 1)
    return stretch(share.compute(), like.shape)


def limit_difference(sharp: Expression, smooth: Floats) -> Expression:
    """Keep a difference between 0 and 2.5 times its smoothed value, which removes most of the noise around content."""
    bound = read_plane(smooth) * 2.5
    return sharp.clip(bound.apply(np.minimum, 0), bound.apply(np.maximum, 0))


def remove_explained(source: Floats, result: Floats) -> Floats:
    """Return the difference, less what a linear filter of the result explains: blur, halos, a shift, a tint."""
    places, neighbours = choose_fit_samples(*result.shape)
    centre = result.take(places)
    basis = np.vstack([result.take(neighbours) - centre, np.full_like(centre, 8)])
    samples = source.take(places) - centre
    errors = np.abs(samples - samples.mean())
    trusted = basis / (1 + np.square(errors / (4 * errors.mean() + 1))) ** 2  # or a ghost would pass for a blur
    # a ridge regression without BLAS, whose sums depend on its number of threads
    gram = np.einsum("in,jn->ij", trusted, basis) + RIDGE * len(samples) * np.eye(len(basis))
    *weights, offset = np.linalg.solve(gram, np.einsum("in,n->i", trusted, samples))
    kernel = np.zeros((2 * REACH + 1,) * 2, np.float32)
    kernel[tuple(TAPS.T + REACH)], kernel[REACH, REACH] = weights, 1 - sum(weights)
    return source - cv2.filter2D(result, -1, kernel, delta=8 * offset, borderType=cv2.BORDER_REPLICATE)


@lru_cache(4)
def choose_fit_samples(height: int, width: int) -> tuple[NDArray[np.intp], NDArray[np.intp]]:
    """Return the flat indices of evenly spread samples, and of their `TAPS`."""
    numbers = np.arange(FIT_SAMPLES)
    rows, columns = numbers * height // FIT_SAMPLES, (numbers * 0.618034 % 1 * width).astype(np.intp)
    down, right = TAPS[:, :1], TAPS[:, 1:]
    near_rows = (rows + down).clip(0, height - 1)
    near_columns = (columns + right).clip(0, width - 1)
    return rows * width + columns, near_rows * width + near_columns


def measure_tile_noise(plane: Floats) -> Floats:
    """Return the deviation of the noise in each tile: it is absent in bars, and often stronger in shadows."""
    rows, columns = (-(-side // TILE_PX) for side in plane.shape)
    samples = cv2.resize(plane, (8 * columns, 4 * rows), interpolation=cv2.INTER_NEAREST)
    tiles = np.sort(samples.reshape(rows, 4, columns, 8).swapaxes(1, 2).reshape(rows, columns, 32))
    below, above = filter_tiles(tiles[..., 15] - tiles[..., 4]), filter_tiles(tiles[..., 27] - tiles[..., 16])
    return np.minimum(below, above)  # rain or snow widens one side only


def filter_tiles(tiles: Floats) -> Floats:
    """Drop single objects from the deviations of tiles, and keep bars from lowering those beside them."""
    ranked = np.sort(tiles, None)
    picture = ranked[ranked >= ranked[len(ranked) * 9 // 10] / 3]
    usual = picture[len(picture) * 11 // 20]
    return np.maximum(cv2.medianBlur(tiles, 5), usual)


def smooth_plane(plane: Floats) -> Floats:
    # a mirrored border would count its noise twice
    return cv2.GaussianBlur(plane, (5, 5), 0.9, borderType=cv2.BORDER_CONSTANT)


def measure_slope(halved: Floats) -> Floats:
    """Return the slope for each pixel of the full size."""
    return cv2.morphologyEx(halved, cv2.MORPH_GRADIENT, np.ones((3, 3), np.uint8)) / np.float32(4)


def halve_plane(plane: Floats) -> Floats:
    return resize_plane(plane, halve_size(plane.shape))
