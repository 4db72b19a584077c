"""Remove dust, blotches, hairs and dropouts that last one picture: `--despot`.

A spot is brighter or darker than both warped neighbours. It is dirt if those agree around it, unlike at a limb, and if
the pictures before and after it have no like spot that continues its path, unlike with a ball, sparks or rain.
Planes are in 8-bit code values.
"""

from collections.abc import Iterator
from fractions import Fraction
from functools import cache, partial
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import scaled_size
from osediff_video.flow.duplicates import HELD_PEAK
from osediff_video.flow.warp import filter_median, find_inside, resize_flow, resize_to_blocks, warp, warp_blocks
from osediff_video.planes.yuv import Floats, read_yuv, resize_plane
from osediff_video.stage import Stage
from osediff_video.stages.film.window import (
    USUAL_RATE,
    Window,
    change_sources,
    group_pictures,
    map_windows,
    read_flow,
)
from osediff_video.stages.pictures import count_longest_hold, get_showing
from osediff_video.types import Frame

REACH = 2
"""Pictures on each side that are read."""

FLOW_CELLS = 2500
"""The flow is the median of 5 x 5 of so many cells, which dirt does not steer."""

LEAST_PEAK, PEAK_IF_LARGE, PEAK_PER_UNREST, LEAST_EDGE = 4.0, 25.0, 3.0, 4
"""Dirt stands out by the sum of the first three; unrest is the neighbours' disagreement. It ends below the last."""

JOINT, TRACE = 0.8, 0.1
"""A spot is a limb if the neighbours differ at its edge by this share of its contrast, or if each of them has
something of its own nearby, with this share of its energy."""

UNREST_PX, MOST_SPOTS = 13, 400

MOST_AREA, MOST_AREA_AT_END = 0.05, 0.0015
"""The share of a picture that dirt may cover. At the end of a scene, both neighbours are on one side and tell less."""

SLACK_AT_END = 0.015
"""There, what the neighbours show within this share of the picture may have moved into a spot."""

FASTEST, STRAY, MANY = 0.25, 0.2, 4
"""An object moves by up to this share of the picture's diagonal, and leaves a straight path by this share of that."""

CROWD_RADIUS, CROWD = 0.15, 3
"""So many like spots within this share of the diagonal, in most near pictures, are rain, sparks or glitter."""

FEATHER = np.array([0.45, 1, 0.45], np.float32)

Bytes = NDArray[np.uint8]


class Plate(NamedTuple):
    """Hold Y, U and V of a picture, and its smoothed flow to the previous one.

    held_change: `measure_change` within a picture of several frames.
    is_distinct: it differs from the previous one by more than noise.
    """

    planes: list[Floats]
    flow: Floats
    held_change: float | None
    is_distinct: bool


class Spots(NamedTuple):
    """Hold the spots of a picture.

    labels: (H, W). fills: what turns Y, U and V into the mean of the neighbours. The others have a row for each spot:
    its label; x + iy in diagonals; size, contrast and luma, scaled so that like spots differ by less than 1; whether
    the neighbours agree around it.
    """

    labels: NDArray[np.int32]
    fills: list[Floats]
    numbers: NDArray[np.intp]
    places: NDArray[np.complex128]
    looks: NDArray[np.float64]
    is_clear: NDArray[np.bool_]


class Despot(Stage):
    """Follow `Motion`. A scene of one or two pictures stays as it is."""

    restarts = uses_device = False

    def __init__(self, rate: Fraction = USUAL_RATE) -> None:
        self.context = self.lookahead = (2 * REACH + 1) * count_longest_hold(rate)

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        plates = ((held, read_plate(held)) for held in group_pictures(frames))
        spots = map_windows(plates, find_spots, REACH, REACH, in_pictures=True)
        return change_sources(map_windows(spots, compute_changes, REACH, REACH, in_pictures=True))


def read_plate(held: list[Frame]) -> Plate:
    frame, (height, width) = held[0], held[0].size
    cells = scaled_size(height, width, min(1 / 6, (FLOW_CELLS / (height * width)) ** 0.5))
    flow = filter_median(resize_flow(read_flow(frame), *cells), 5)
    planes = read_yuv(frame, frame.size)
    held_change = measure_change(planes, read_yuv(held[-1], frame.size)) if held[1:] else None
    return Plate(planes, flow, held_change, get_showing(frame).change.peak > HELD_PEAK)


def measure_change(first: list[Floats], second: list[Floats]) -> float:
    """Return the difference of two pictures as a whole, on which a spot has no effect."""
    return float(np.minimum(cv2.absdiff(first[0], second[0]), 4).mean())


def align_plate(window: Window[Plate], offset: int) -> list[Floats]:
    """Return another picture's planes, warped, less the present ones. Flicker is taken out of luma."""
    own, other = window.items[window.own], window.items[window.own + offset]
    flow = np.zeros_like(own.flow)
    for step in range(abs(offset)):
        if offset < 0:
            flow += warp(window.items[window.own - step].flow, flow, cv2.INTER_LINEAR)
        else:
            backward = window.items[window.own + step + 1].flow
            flow -= warp(backward, flow - backward, cv2.INTER_LINEAR)
    blocks = cache(partial(resize_to_blocks, [*cv2.split(flow), find_inside(flow)]))
    pairs = zip(other.planes, own.planes, strict=True)
    differences = [warp_blocks(plane, blocks(base.shape), base) for plane, base in pairs]
    level = np.maximum(own.planes[0], 0) + 16
    change, cells = (cv2.resize(one, flow.shape[1::-1]) for one in (differences[0], level))
    ratios = 1 + change / cells
    ratios = np.maximum(ratios, 0.2)
    ratios = cv2.medianBlur(cv2.convertScaleAbs(128 + 48 * np.log2(ratios)), 25)
    gain = np.exp2((128 - cv2.boxFilter(ratios, cv2.CV_32F, (5, 5))) / 48)
    differences[0] = (differences[0] + level) * cv2.resize(gain, level.shape[::-1]) - level
    return differences


def is_blink(window: Window[Plate]) -> bool:
    """Return whether repeated frames are no frame of a film, but a moment of a still shot in which a lamp is on."""
    own = window.items[window.own]
    others = filter(None, map(window.get, (-2, -1, 2)))  # the next one is distinct in both cases
    if own.held_change is None or any(plate.held_change is not None and plate.is_distinct for plate in others):
        return False
    return max(measure_change(own.planes, plate.planes) for plate in window.items) < 1.5 * own.held_change + 0.2


def find_spots(window: Window[Plate]) -> Spots | None:
    own, offsets = window.items[window.own], [offset for offset in (-1, 1, -2, 2) if window.get(offset)]
    if len(offsets) < 2 or is_blink(window):
        return None
    before, after = (align_plate(window, offset) for offset in offsets[:2])
    fills = [cv2.addWeighted(first, 0.5, second, 0.5, 0) for first, second in zip(before, after, strict=True)]
    luma, first, second = (cv2.add(own.planes[0], one, dtype=cv2.CV_8U) for one in (0, before[0], after[0]))
    unwarped = [cv2.absdiff(own.planes[0], window.items[window.own + offset].planes[0]) for offset in offsets[:2]]
    return describe_spots(luma, first, second, fills, cv2.max(*unwarped), is_at_end=offsets[:2] != [-1, 1])


def describe_spots(
    luma: Bytes, first: Bytes, second: Bytes, fills: list[Floats], unwarped: Floats, is_at_end: bool
) -> Spots:
    """Find where luma lies outside the range of its two neighbours. unwarped: how it differs from them in place."""
    slack_px = 2 * round(SLACK_AT_END * max(luma.shape)) + 3 if is_at_end else 3
    most_area = MOST_AREA_AT_END if is_at_end else MOST_AREA
    low, high, around = np.minimum(first, second), np.maximum(first, second), (UNREST_PX, UNREST_PX)
    darker, brighter, unrest = cv2.subtract(low, luma), cv2.subtract(luma, high), cv2.blur(high - low, around)
    excess, noise = darker + brighter, np.median(unrest[::8, ::8])
    holes = np.minimum(cv2.blur(darker, around), cv2.blur(brighter, around))  # what has moved leaves one beside it
    unrest = cv2.addWeighted(unrest, 1, holes, 4, 0)
    is_spot = excess > np.maximum(cv2.add(unrest, LEAST_EDGE), cv2.dilate(excess, np.ones((7, 7))) // 5)
    (count, labels), pixels = cv2.connectedComponents(is_spot.view(np.uint8)), np.flatnonzero(is_spot)
    owners, weights = labels.take(pixels), np.square(excess.take(pixels), dtype=float)

    def find_peaks(plane: Bytes) -> Bytes:
        np.maximum.at(peaks := np.zeros(count, np.uint8), owners, plane.take(pixels))
        return peaks

    def average(values: NDArray[Any]) -> NDArray[np.float64]:
        values = values.take(pixels) if values.ndim == 2 else values
        return np.bincount(owners, weights * values, count)[numbers] / energies[numbers]

    peaks, energies = find_peaks(measure_outside(luma, low, high, slack_px)), np.bincount(owners, weights, count)
    numbers = np.flatnonzero(peaks > LEAST_PEAK + noise)
    numbers = numbers[np.argsort(-energies[numbers], kind="stable")[:MOST_SPOTS]]
    contrasts, rows, columns = map(average, (excess, *np.divmod(pixels, luma.shape[1])))
    areas, signs = energies[numbers] / contrasts**2, np.sign(average(fills[0]))
    doubts = LEAST_PEAK + PEAK_PER_UNREST * average(unrest) + np.minimum(2 * np.sqrt(areas), PEAK_IF_LARGE)
    joints = find_peaks(cv2.dilate(cv2.blur(high - low, (3, 3)), np.ones((5, 5))))[numbers]
    radii = 8 + 2 * np.sqrt(areas)
    traces = [
        sum_squares(measure_outside(one, np.minimum(luma, other), np.maximum(luma, other)), rows, columns, radii)
        for one, other in ((first, second), (second, first))
    ]
    is_limb = (joints > JOINT * contrasts) | (np.minimum(*traces) > TRACE * energies[numbers])
    is_clear = ((peaks[numbers] + contrasts) / 2 > doubts) & ~is_limb & (areas < most_area * luma.size)
    is_clear &= average(unwarped) > contrasts / 3  # else it is a caption over a pan
    if is_at_end:
        is_clear &= peaks[numbers] > contrasts / 3
    to_edges = [rows, columns, len(luma) - 1 - rows, luma.shape[1] - 1 - columns]
    margins = np.min(to_edges, 0)
    sizes = np.where(2 * margins > np.sqrt(areas), np.log(areas + 2) / 0.7, np.nan)  # unknown where the frame cuts it
    looks = np.stack([sizes, signs * np.log(contrasts) / 0.5, average(luma) / 25], 1)
    return Spots(labels, fills, numbers, (columns + 1j * rows) / np.hypot(*luma.shape), looks, is_clear)


def measure_outside(plane: Bytes, low: Bytes, high: Bytes, side: int = 3) -> Bytes:
    """Return how far a plane lies outside a range. An edge that is misplaced within a square does not."""
    square = np.ones((side, side), np.uint8)
    return cv2.subtract(cv2.erode(low, square), plane) + cv2.subtract(plane, cv2.dilate(high, square))


def sum_squares(plane: Bytes, rows: NDArray[Any], columns: NDArray[Any], radii: NDArray[Any]) -> NDArray[np.float64]:
    """Return the energy around each of some places."""
    edges = [rows - radii, rows + radii, columns - radii, columns + radii]
    boxes = np.stack(edges, 1).clip(0).astype(int).tolist()
    energies = [cv2.norm(plane[top:bottom, left:right], cv2.NORM_L2SQR) for top, bottom, left, right in boxes]
    return np.array(energies)


def compute_changes(window: Window[Spots | None]) -> list[Floats]:
    if (own := window.get(0)) is None:
        return []
    others = {offset: spots for offset in (-2, -1, 1, 2) if (spots := window.get(offset))}
    dirt = [own.numbers[spot] for spot in np.flatnonzero(own.is_clear) if not is_moving(own, int(spot), others)]
    if not dirt:
        return []
    is_dirt = np.zeros(own.labels.max() + 1, np.uint8)
    is_dirt[dirt] = 1
    mask = np.minimum(cv2.sepFilter2D(is_dirt.take(own.labels), cv2.CV_32F, FEATHER, FEATHER), 1)
    return [fill * resize_plane(mask, fill.shape) for fill in own.fills]


def is_moving(own: Spots, spot: int, others: dict[int, Spots]) -> bool:
    """Return whether a spot is an object or one of a swarm. others: by their offset in pictures."""
    speeds, crowds = {}, []
    for offset, other in others.items():
        shifts, differences = other.places - own.places[spot], np.abs(other.looks - own.looks[spot])
        speeds[offset] = shifts[~(differences >= 1).any(1) & (np.abs(shifts / offset) < FASTEST)] / offset
        crowds.append(
            np.count_nonzero((np.abs(shifts) < CROWD_RADIUS) & (differences[:, 1] < 1) & ~(differences[:, 0] > 1.5))
        )
    if not crowds or np.median(crowds) >= (CROWD if {-1, 1} <= others.keys() else 1):
        return True
    if any((np.abs(speeds.get(offset, [])) < 0.001).any() for offset in (-2, 2)):
        return True  # it blinks
    tried = np.concatenate([speeds.get(offset, []) for offset in (-1, 1)])[:, None]
    pace = np.abs(tried)
    strays = STRAY * np.minimum(pace, 0.08) + 0.003
    found = np.sum([(np.abs((one - tried) * offset) < strays).any(1) for offset, one in speeds.items()], 0)
    # among many like spots, some line up by chance; what enters or leaves the frame shows little of its path
    is_slow = pace[:, 0] < FASTEST / 2
    is_leaving = np.isnan(own.looks[spot, 0]) & is_slow
    needed = min(len(others), 2 + len(tried) // MANY) - is_leaving
    return bool((found >= needed).any())
