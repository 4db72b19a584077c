"""Register a source with its ground truth, or say why they are no pair."""

import math
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import ImageArray, get_white
from train.data.tuning.alignment import Match, Plane, judge_match, measure_mismatch, resize_plane
from train.data.tuning.borders import BLENDED_PX, LEAST_PX, Window, find_picture, find_shared_picture
from train.data.tuning.geometry import WHOLE, Edges, Fit, View, Views, fit_edges, match_features
from train.data.tuning.resampling import Registration, Span

Frames = Sequence[tuple[ImageArray, ImageArray]]
"""Frames of the good file, each with that of the source."""

MOST_PIXELS = 120_000
"""Larger sources are measured at about this size."""

BLANK_LEVELS = 0.25

CLOSE_MISMATCH = 0.1
BETTER_SHARE = 0.9
"""A wider search must lower the mismatch to this share."""

NEGLIGIBLE_PX = 0.025
MOST_DEVIATION = 12.0
"""A usual geometry is taken for the measured one up to this chi-square, with so much more error in source pixels."""

TONE_CELLS = 8

ROTATED = "is rotated, perhaps by an EXIF tag that only one has, against"
TURNS: list[tuple[str, Callable[[Plane], Plane]]] = [
    ("is mirrored against", np.fliplr),
    ("is mirrored against", np.flipud),
    *((ROTATED, partial(np.rot90, k=quarters)) for quarters in (1, 2, 3)),
]


class MismatchError(Exception):
    """Report that two files are no pair. The message stands between the source's name and the good file's.

    is_certain: the cause is not that the frames are of different moments.
    """

    def __init__(self, message: str, is_certain: bool = True) -> None:
        super().__init__(message)
        self.is_certain = is_certain


class Located(NamedTuple):
    """Hold the best fit that was found, and how much of the pair agrees with it. mismatch: as `measure_mismatch`."""

    match: Match
    fit: Fit | None
    mismatch: float


def register_frames(frames: Frames) -> Registration:
    """Return the registration that all frames share. Raises MismatchError."""
    high, low = frames[0]
    if min(*high.shape[:2], *low.shape[:2]) < LEAST_PX:
        raise MismatchError(f"is too small, under {LEAST_PX} pixels, to be compared with")
    views = [make_views(*both) for both in frames]
    if all(is_blank(view) for _, view in views):
        raise MismatchError("is blank; its good file is")
    if all(is_blank(view) for view, _ in views):
        raise MismatchError("has a blank good file,")
    match, fit, _ = locate_source([both for both in views if not any(map(is_blank, both))] or views)
    if match != Match.WHOLE or fit is None:
        raise explain_mismatch(views[len(views) // 2], match)
    spans = map(choose_span, fit.edges, fit.covariance, high.shape[:2], low.shape[:2])
    return trim_borders(Registration(*spans), frames)


def make_lumas(high: ImageArray, low: ImageArray) -> tuple[Plane, Plane]:
    """Return both lumas in 8-bit code values."""
    gain = 255 / find_peak(high)
    high_luma, low_luma = (
        cv2.cvtColor(image, cv2.COLOR_RGB2GRAY) * np.float32(gain / get_white(image)) for image in (high, low)
    )
    return np.asarray(high_luma, np.float32), np.asarray(low_luma, np.float32)


def find_peak(high: ImageArray) -> float:
    """Return the share of white that counts as white: 16-bit images may use little of their range."""
    return max(int(high.max()), 255) / 65535 if high.dtype == np.uint16 else 1


def make_views(high: ImageArray, low: ImageArray, most_pixels: int = MOST_PIXELS) -> tuple[View, View]:
    high_luma, low_luma = make_lumas(high, low)
    return make_view(high_luma, 4 * min(most_pixels, low_luma.size)), make_view(low_luma, most_pixels)


def make_view(luma: Plane, most_pixels: int) -> View:
    """Reduce a luma, and fill its borders with the picture's rim, since their edges would mislead the fit."""
    share = min(1, math.sqrt(most_pixels / luma.size))
    luma = resize_plane(luma, *(max(LEAST_PX, round(share * side)) for side in luma.shape))
    margins = [
        (part.start + BLENDED_PX * (part.start > 0), side - part.stop + BLENDED_PX * (part.stop < side))
        for part, side in zip(find_picture(luma), luma.shape, strict=True)
    ]
    (top, bottom), (left, right) = margins
    picture = luma[top : luma.shape[0] - bottom, left : luma.shape[1] - right]
    return View(np.pad(picture, margins, "edge"), np.pad(np.ones_like(picture), margins))


def is_blank(view: View) -> bool:
    return bool(view.luma.std() < BLANK_LEVELS)


def locate_source(views: Views) -> Located:
    """Return the best of ever wider searches. They end early at a fit that leaves little to explain."""
    best = Located(Match.NONE, None, math.inf)
    for edges, from_coarse in list_starts(*views[len(views) // 2]):
        if (fit := fit_edges(views, edges, from_coarse)) is None:
            continue
        overlays = [overlay_views(*both, fit.edges) for both in views]
        mismatch = float(np.mean([measure_mismatch(*lumas) for lumas in overlays]))
        if mismatch < BETTER_SHARE * best.mismatch:
            best = Located(min(judge_match(*lumas) for lumas in overlays), fit, mismatch)
        if best.match == Match.WHOLE and best.mismatch < CLOSE_MISMATCH:
            break
    return best


def list_starts(high: View, low: View) -> Iterator[tuple[Edges, bool]]:
    """Yield guesses of the edges, the cheapest first, and whether each is rough."""
    yield WHOLE, False
    yield WHOLE, True
    in_high, in_low = (np.array([[part.start, part.stop] for part in bound_mask(view.mask)]) for view in (high, low))
    if not (high.mask.all() and low.mask.all()):  # the pictures within the borders may be the same
        steps = np.diff(in_high) / np.diff(in_low)
        low_size = np.array(low.mask.shape)[:, None]
        places = WHOLE * low_size - in_low[:, :1]
        yield (in_high[:, :1] + steps * places) / np.array(high.mask.shape)[:, None], True
    if (edges := match_features(high, low)) is not None:
        yield edges, False


def bound_mask(mask: Plane) -> Window:
    left, top, width, height = cv2.boundingRect((mask > 0.5).astype(np.uint8))
    return slice(top, top + height), slice(left, left + width)


def overlay_views(high: View, low: View, edges: Edges) -> tuple[Plane, Plane]:
    """Return the part that both show, on the source's grid."""
    size = np.array(low.luma.shape)
    spans = np.diff(edges)[:, 0]
    whole_size = np.rint(size / spans).astype(int)
    warped = high.resize(*whole_size).warp(edges, low.luma.shape)
    shared = bound_mask(warped.mask * low.mask)
    if min(low.luma[shared].shape) < LEAST_PX // 2:
        return warped.luma, low.luma
    return warped.luma[shared], low.luma[shared]


def explain_mismatch(views: tuple[View, View], match: Match) -> MismatchError:
    high, low = views
    for cause, turn in TURNS:
        turned = View(*(np.ascontiguousarray(turn(plane)) for plane in low))
        fit = fit_edges([(high, turned)], WHOLE, from_coarse=True)
        if fit and judge_match(*overlay_views(high, turned, fit.edges)) == Match.WHOLE:
            return MismatchError(cause)
    if match == Match.PARTS:
        return MismatchError("is of another moment, or distorted: it lines up only in parts with", is_certain=False)
    return MismatchError("shows another picture than", is_certain=False)


def choose_span(edges: NDArray[np.float64], covariance: NDArray[np.float64], good_px: int, source_px: int) -> Span:
    """Return one axis. What resizers usually do is exact, so it is preferred if the measurement allows it."""
    measured = edges * good_px
    factor = (measured[1] - measured[0]) / source_px
    precision = np.linalg.inv(covariance * good_px**2 + np.eye(2) * (NEGLIGIBLE_PX * factor) ** 2)

    def measure_deviation(ends: NDArray[np.float64]) -> float:
        return float((ends - measured) @ precision @ (ends - measured))

    exact = np.array([0.0, round(factor) * source_px])
    uncropped = min(exact, np.array([0.0, good_px]), key=measure_deviation)
    usual = [ends for ends in (uncropped, exact + round(measured[0])) if measure_deviation(ends) < MOST_DEVIATION]
    start, stop = usual[0] if usual else measured
    return Span(0, source_px, float(start), float(stop)).limit_to(good_px)


def trim_borders(registration: Registration, frames: Frames) -> Registration:
    """Leave out the borders that only one file has. Raises MismatchError if too little is left."""
    windows = []
    for high, low in frames:
        high_luma, low_luma = make_lumas(registration.crop_truth(high), registration.crop_source(low))
        windows.append(find_shared_picture(resize_plane(high_luma, *low_luma.shape), low_luma))
    spans = []
    for span, parts in zip(registration, zip(*windows, strict=True), strict=True):
        first = max(part.start for part in parts)
        end = min(part.stop for part in parts)
        if end - first < LEAST_PX:
            raise MismatchError(f"shares fewer than {LEAST_PX} pixels on a side with")
        spans.append(span.narrow(span.first + first, span.first + end))
    return Registration(*spans)


def measure_tone_difference(high: ImageArray, low: ImageArray, registration: Registration) -> float:
    """Return the mean difference of the coarse colours, in 8-bit code values."""
    high_tones, low_tones = (
        cv2.resize(image, (TONE_CELLS, TONE_CELLS), interpolation=cv2.INTER_AREA) / get_white(image)
        for image in (registration.crop_truth(high), registration.crop_source(low))
    )
    return float(255 * np.abs(high_tones - low_tones).mean() / find_peak(high))
