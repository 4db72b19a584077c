"""Steady brightness and colour: `--deflicker`.

The change from each picture to the next, along the flow, is fitted by a gain that varies smoothly across the picture
and by a tone curve. The sum of these steps is the exposure, of which only the slow part stays.
"""

from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from functools import lru_cache, partial, reduce
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import scaled_size
from osediff_video.flow.warp import find_inside, resize_flow, warp
from osediff_video.planes.yuv import Floats, read_yuv, resize_plane
from osediff_video.shots.edits import is_unrelated
from osediff_video.stage import Stage
from osediff_video.stages.film.lighting import weigh_flicker
from osediff_video.stages.film.window import (
    USUAL_RATE,
    Window,
    change_sources,
    count_frames,
    group_pictures,
    map_windows,
    read_flow,
)
from osediff_video.stages.pictures import count_longest_hold
from osediff_video.types import Frame

REACH_S = 0.75
"""The exposure is smoothed over so long on each side."""

LASTING = 0.4
NEAR = 0.25
"""Shares of that time: light that lasts for the first is real; a pixel must change in the second to be corrected."""

SAMPLES, DEGREE, GAIN_GRID = 1500, 4, (48, 64)
"""Of a fit; of the gain's polynomial; where that is evaluated."""

ROUNDS, OUTLIER, RIDGE = 4, 8, 2e-4
"""Of the robust fit. A sample counts little beyond so many times the median error."""

TOLERANCE = 4.5
FLASH = 30.0
"""A difference in exposure of so many times the usual flicker is real, as when a lamp is switched on. A brief
one must also exceed so many 8-bit code values."""

SPARSE = slice(None, None, 67)
"""The samples of the fit on which exposures are compared."""

POOR_FIT = 3.0
"""A step that leaves a mean error above so many 8-bit code values may lead to an unrelated picture."""

Terms = NDArray[np.float64]
"""(3, N): for Y, U and V, the coefficients of `list_terms`."""


class Exposure(NamedTuple):
    """Hold a picture.

    planes: Y, U and V in 8 bits. small, flow: on the grid of the fit. is_new: it is unrelated to the previous one.
    """

    planes: list[NDArray[np.uint8]]
    small: Floats
    flow: Floats
    is_new: bool = False


class Deflicker(Stage):
    """Follow `Motion`."""

    restarts = uses_device = False

    def __init__(self, rate: Fraction = USUAL_RATE) -> None:
        self.reach = count_frames(REACH_S, rate)
        self.context = self.lookahead = self.reach + 2 * count_longest_hold(rate)

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        correct = partial(compute_changes, reach=self.reach)
        return change_sources(map_windows(measure_steps(frames), correct, self.reach, self.reach))


def measure_steps(frames: Iterable[Frame]) -> Iterator[tuple[list[Frame], tuple[Exposure, Terms]]]:
    pictures = group_pictures(frames, is_exact=True)  # the light may also change within a picture
    return map_windows(((held, read_exposure(held[0])) for held in pictures), measure_step, 1, 0, in_pictures=True)


def read_exposure(frame: Frame) -> Exposure:
    (height, width), planes = frame.size, read_yuv(frame, frame.size)
    planes[0] = np.maximum(planes[0], 0)
    size = scaled_size(height, width, min(0.5, (4 * SAMPLES / (height * width)) ** 0.5))
    small = cv2.GaussianBlur(cv2.merge([resize_plane(plane, size) for plane in planes]), (5, 5), 0.8)
    rounded = [cv2.add(plane, zero, dtype=cv2.CV_8U) for plane, zero in zip(planes, (0, 128, 128), strict=True)]
    return Exposure(rounded, small, resize_flow(read_flow(frame), *size))


@lru_cache(4)
def list_polynomials(height: int, width: int) -> Floats:
    """Return products of Legendre polynomials, (N, h, w), beginning with the constant."""
    down, across = (
        np.polynomial.legendre.legvander((2 * np.arange(side) + 1) / side - 1, DEGREE).T for side in (height, width)
    )
    pairs = [(y, x) for y in range(DEGREE + 1) for x in range(DEGREE + 1 - y)]
    products = [np.outer(down[y], across[x]) for y, x in pairs]
    return np.array(products, np.float32)


def list_terms(small: Floats, plane: int) -> Floats:
    """Return (N, samples): an offset, the square of luma or the chroma itself, and luma times each polynomial."""
    values = small[::2, ::2] / 128
    luma, polynomials = values[..., 0], list_polynomials(*small.shape[:2])[:, ::2, ::2]
    tones = np.ones_like(luma), 4 * values[..., plane] if plane else luma * (luma - 1)
    return np.concatenate([tones, luma * polynomials]).reshape(-1, luma.size)


def measure_step(window: Window[Exposure]) -> tuple[Exposure, Terms]:
    """Return a picture with its change of exposure since the previous one."""
    own = window.items[window.own]
    previous = window.get(-1) or own
    before = warp(previous.small, own.flow)
    middle, changes = (own.small + before) / 2, (own.small - before)[::2, ::2].reshape(-1, 3).T
    luma = middle[..., 0].copy()
    slope = cv2.morphologyEx(luma, cv2.MORPH_GRADIENT, np.ones((3, 3)))  # which magnifies any error of the flow
    is_unclipped = (luma > 3) & (np.maximum(own.small, before)[..., 0] < 250)
    trust = (find_inside(own.flow) * is_unclipped / (1 + np.square(slope / 80)))[::2, ::2].ravel()
    terms, weights = list_terms(middle, 0), trust
    for number in range(ROUNDS):  # first without local terms, which could follow an object
        used = terms if number else terms[:3]
        step = fit_terms(used, changes[0], weights)
        errors = np.abs(changes[0] - np.einsum("in,i->n", used, step.astype(np.float32)))
        weights = trust / (1 + np.square(errors / (OUTLIER * np.median(errors[trust >= trust.max() / 2]) + 0.1))) ** 2
    if errors.mean() > POOR_FIT and is_unrelated(previous.small[..., 0], own.small[..., 0]):
        own = own._replace(is_new=True)
    return own, np.stack([step, *(fit_terms(list_terms(middle, one), changes[one], weights) for one in (1, 2))])


def fit_terms(terms: Floats, changes: Floats, weights: Floats) -> NDArray[np.float64]:
    """Solve a ridge regression without BLAS, whose sums depend on its number of threads."""
    weighted, ridge = terms * weights, np.full(len(terms), RIDGE * float(weights.sum()) + 1e-3)
    ridge[2] = 1e-3  # the plain gain
    return np.linalg.solve(
        np.einsum("in,jn->ij", weighted, terms) + np.diag(ridge), np.einsum("in,n->i", weighted, changes)
    )


def find_correction(window: Window[tuple[Exposure, Terms]], reach: int) -> Terms:
    """Return the smoothed exposure less the present one."""
    own, steps = window.own, np.stack([step for _, step in window.items])
    steps[0] = 0
    levels, small = steps.cumsum(0), window.items[own][0].small
    levels -= levels[own]
    # what each exposure would do to some samples of this picture
    by_plane = []
    for plane in range(3):
        level, terms = levels[:, plane], list_terms(small, plane)[:, SPARSE]
        by_plane.append(np.einsum("ti,in->tn", level, terms))
    effects = np.hstack(by_plane)

    def measure(differences: NDArray[np.float64]) -> NDArray[np.float64]:
        return np.sqrt(3 * np.square(differences).mean(-1))

    lasting = filter_running_median(effects, window.count_pictures(LASTING * reach))
    flicker = measure(effects - lasting)
    brighter = np.split(effects - lasting, 3, axis=1)[0].mean(1)
    is_flash = brighter > max(FLASH, TOLERANCE * float(np.median(flicker)))
    # flicker recurs, so it shows in both halves of the window
    usual = min(np.sqrt(np.square(half).mean()) for half in np.array_split(flicker * ~is_flash, 2))
    tolerance = TOLERANCE * usual + 0.01
    if flicker[own] > max(FLASH, tolerance):
        return levels[own]
    distances = np.maximum(measure(lasting - lasting[own]), flicker)
    weights = window.weigh(reach) / (1 + (distances / tolerance) ** 8)
    samples = small[::2, ::2].reshape(-1, 3)[SPARSE].T
    strength = weigh_flicker(effects.reshape(len(effects), 3, -1), samples, max(2, window.count_pictures(reach)))
    return strength * window.fit_line(levels.reshape(len(levels), -1), weights).reshape(3, -1)


def filter_running_median(series: NDArray[np.float64], side: int) -> NDArray[np.float64]:
    """Filter (T, N) along time. Steps and fades pass unchanged; pulses and dips do not."""
    padded = np.pad(series.T, ((0, 0), (side, side)), "edge")
    windows = np.lib.stride_tricks.sliding_window_view(padded, 2 * side + 1, axis=1)
    return np.sort(windows)[..., side].T


def keep_related(window: Window[tuple[Exposure, Terms]]) -> Window[tuple[Exposure, Terms]]:
    """Return the pictures that show the same as the present one. Scene detection misses cuts that come in a row."""
    starts = [place for place, (exposure, _) in enumerate(window.items) if exposure.is_new]
    first = max((place for place in starts if place <= window.own), default=0)
    end = min((place for place in starts if place > window.own), default=len(window.items))
    return window.narrow(first, end - 1)


def compute_changes(window: Window[tuple[Exposure, Terms]], reach: int) -> list[Floats]:
    window = keep_related(window)
    if len(window.items) < 4:
        return []
    own, changes = window.own, list[Floats]()
    pictures = [exposure.planes for exposure, _ in window.items]
    luma = pictures[own][0] * np.float32(1 / 128)
    for plane, (offset, tone, *gains) in enumerate(find_correction(window, reach).tolist()):
        series = [planes[plane] for planes in pictures]
        gain = np.einsum("i,iyx->yx", np.array(gains, np.float32), list_polynomials(*GAIN_GRID))
        gain, luma = cv2.resize(gain, series[own].shape[::-1]), resize_plane(luma, series[own].shape)
        if plane:
            change = gain * luma + (series[own] - np.float32(128)) * (tone / 32) + offset
        else:  # steps were fitted to the mean of two pictures
            luma += ((gain - tone + tone * luma) * luma + offset) / 256
            change = (gain - tone + tone * luma) * luma + offset
        limit = measure_range(series, own, max(4, window.count_pictures(NEAR * reach))) * np.float32(3)
        change = np.minimum(change, limit)
        change = np.maximum(change, -limit)
        changes.append(change)
    return changes


def measure_range(series: Sequence[NDArray[np.uint8]], own: int, near: int) -> NDArray[np.uint8]:
    """Return how much each sample varies on its steadier side. Bars, subtitles and clipped highlights never flicker."""
    sides = [side for side in (series[max(0, own - near) : own + 1], series[own : own + near + 1]) if len(side) > near]
    ranges = (reduce(np.maximum, side) - reduce(np.minimum, side) for side in sides or [series])
    return reduce(np.minimum, ranges)
