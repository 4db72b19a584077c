"""Estimate the optical flow between two frames and its confidence, and warp images by it."""

import functools
import threading
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.device.processor import cores
from image_core.images import to_eight_bit
from osediff_video.types import ImageArray

Flow = NDArray[np.float32]
"""(H, W, 2): for every pixel, by how many pixels right and down it is found in the other frame."""

Estimator = Callable[[ImageArray, ImageArray], Flow]
"""From every pixel of the first image to where it is in the second, in its pixels. Both (H, W, 3) of one dtype."""

SMOOTHING_PX = 0.75
MOST_PX, PART_PX, MARGIN_PX = 9_000_000, 1536, 192
ESTIMATOR_BYTES = 200
"""What the estimator takes for a pixel: 1.7 GB for 4K, which is looked at as a whole, and 6.4 GB for 8K."""

THREAD_CORES, MOST_FLOW_THREADS, THREADS_BYTES = 4, 8, 2 << 30
"""One pair is looked at for so many cores, as OpenCV uses several itself, up to so many, in so much memory."""

MOST_CACHED = 3 * 1920 * 1080
"""Numbers of an image, all channels, up to which what was computed of it is kept for its other pair."""

DIS_LEAST_SIDE_PX = 16  # what the coarsest patch of the estimator needs
AGREEMENT_PX, ROUGH_AGREEMENT_PX = 0.5, 0.62  # a rough flow disagrees more where nothing is wrong
ROUGH_LEAST_SIDE_PX = 64  # for much less OpenCV chooses other settings, and keeps them
COARSE_PX = 4
SAME_LIGHT = 2 / 255
NOISE_TO_TAU = 3.0
SMALLEST_TAU, LARGEST_TAU = 10 / 255, 16 / 255  # less keeps what a codec makes flicker; more leaves ghosts


@dataclass(frozen=True)
class Motion:
    """Describe the optical flow from a frame back to the previous one, in source pixels.

    flow: (H, W, 2).
    confidence: (H, W) in [0, 1].
    noise: the median high-frequency difference of the frames, in 8-bit code values.
    light: how much the brightness of the whole frame changes, as in a fade, in 8-bit code values.
    """

    flow: Flow
    confidence: NDArray[np.float32]
    noise: float = 0.0
    light: float = 0.0


def dis_flow(source: ImageArray, target: ImageArray, halvings: int = 0) -> Flow:
    """Estimate optical flow by dense inverse search (Kroeger et al. 2016) on smoothed luma.

    An Estimator; zero below the size of its window. halvings: of the size at which the search ends.

    The fast preset with fewer patches and iterations, but down to single pixels: the presets stop at half the size or
    a quarter, where moving by less than a pixel goes unseen, and that cost sharpness.
    """
    if min(source.shape[:2]) < DIS_LEAST_SIDE_PX:
        return np.zeros((*source.shape[:2], 2), np.float32)
    return dis(threading.get_ident(), halvings).calc(prepared(source), prepared(target), None)


@functools.lru_cache(maxsize=2 * MOST_FLOW_THREADS)
def dis(thread: int, halvings: int) -> cv2.DISOpticalFlow:  # noqa: ARG001 - two threads must not share its buffers
    estimator = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
    estimator.setFinestScale(halvings)
    estimator.setPatchStride(5)
    estimator.setGradientDescentIterations(8)
    estimator.setVariationalRefinementIterations(2)
    return estimator


def motion(previous: ImageArray, current: ImageArray, estimate: Estimator = dis_flow, rough: bool = False) -> Motion:
    """Return where each pixel of `current` was in `previous`; both (H, W, 3) of one dtype.

    Confidence falls with the disagreement e of forward and backward flow, exp(-e^2 / (2 0.5^2)), and with the largest
    colour difference d after a slight blur, exp(-(d / tau)^2 / 2); tau follows the noise, read off the median of what
    is fine in d. Where the light of the whole image changes, in a fade, it falls everywhere. It is zero where the
    other frame does not reach. Frames above nine million pixels are looked at in overlapping parts, for their memory.

    rough: `dis_flow` finds the forward flow at half the size, in a quarter of the time. That is enough for the fusion,
    which has signs of trust of its own.
    """
    height, width = current.shape[:2]
    if height * width <= MOST_PX:
        return motion_of_part(previous, current, estimate, rough)
    flow, confidence = np.empty((height, width, 2), np.float32), np.empty((height, width), np.float32)
    noise = light = 0.0
    for top in range(0, height, PART_PX):
        for left in range(0, width, PART_PX):
            first = max(0, top - MARGIN_PX), max(0, left - MARGIN_PX)
            ends = top + PART_PX + MARGIN_PX, left + PART_PX + MARGIN_PX
            seen = tuple(map(slice, first, ends))
            motion_here = motion_of_part(previous[seen], current[seen], estimate, rough)
            part = slice(top, top + PART_PX), slice(left, left + PART_PX)
            rows, columns = top - first[0], left - first[1]
            inner = slice(rows, rows + PART_PX), slice(columns, columns + PART_PX)
            flow[part], confidence[part] = motion_here.flow[inner], motion_here.confidence[inner]
            noise, light = max(noise, motion_here.noise), max(light, motion_here.light)
    return Motion(flow, confidence, noise, light)


def motion_of_part(previous: ImageArray, current: ImageArray, estimate: Estimator, rough: bool = False) -> Motion:
    """Find the motion of all that is given at once; see `motion`."""
    rough = rough and estimate is dis_flow and min(current.shape[:2]) >= ROUGH_LEAST_SIDE_PX
    backward = estimate(current, previous)
    forward = dis_flow(previous, current, halvings=1) if rough else estimate(previous, current)
    coordinates = positions(*current.shape[:2]) + backward
    agreement = remap(forward, coordinates)
    del forward  # of a large frame every field takes hundreds of megabytes: none is kept longer than it is used
    agreement += backward
    agreement *= agreement
    error = agreement[..., 0] + agreement[..., 1]
    del agreement
    change = blurred(current) - remap(blurred(previous), coordinates)
    coarse = cv2.GaussianBlur(change, (0, 0), COARSE_PX)
    noise = float(np.median(largest(change[::2, ::2] - coarse[::2, ::2])))
    light = np.abs(np.median(coarse[::4, ::4], axis=(0, 1))).max()
    tau = float(np.clip(NOISE_TO_TAU * noise, SMALLEST_TAU, LARGEST_TAU))
    del coarse
    difference = largest(change)
    del change
    height, width = current.shape[:2]
    inside = cv2.inRange(coordinates, (0, 0), (width - 1, height - 1)) > 0
    del coordinates
    difference /= tau
    difference *= difference
    doubt = error
    doubt /= (ROUGH_AGREEMENT_PX if rough else AGREEMENT_PX) ** 2
    doubt += difference
    doubt += (light / SAME_LIGHT) ** 2
    confidence = np.exp(-doubt / 2) * inside
    return Motion(backward, confidence.astype(np.float32), 255 * noise, 255 * float(light))


def flow_threads(height: int, width: int) -> int:
    """Return how many pairs of so large images are processed at once on this machine."""
    fitting = THREADS_BYTES // (ESTIMATOR_BYTES * max(1, min(height * width, MOST_PX)))
    return max(1, min(cores() // THREAD_CORES, MOST_FLOW_THREADS, fitting))


class RecentCache:
    """Keep what was computed of the last few images: each is half of two pairs, and looked at from both sides in each.

    Known by identity, so of images that nobody changes. Those above `MOST_CACHED` numbers are not kept, for their
    memory, and parts of images are new each time.
    """

    def __init__(self, compute: Callable[[ImageArray], NDArray[Any]]) -> None:
        self.compute = compute
        self.known: deque[tuple[ImageArray, NDArray[Any]]] = deque(maxlen=2 + flow_threads(0, 0))

    def __call__(self, image: ImageArray) -> NDArray[Any]:
        """Return what `compute` makes of the image; nobody may change it."""
        for seen, result in tuple(self.known):
            if seen is image:
                return result
        result = self.compute(image)
        if image.size <= MOST_CACHED:
            self.known.append((image, result))
        return result


@RecentCache
def prepared(image: ImageArray) -> NDArray[np.uint8]:
    """Return the luma, slightly smoothed against noise."""
    return cv2.GaussianBlur(cv2.cvtColor(to_eight_bit(image), cv2.COLOR_RGB2GRAY), (0, 0), SMOOTHING_PX)


@RecentCache
def blurred(image: ImageArray) -> NDArray[np.float32]:
    """Blur an image with sigma 1 and scale it to [0, 1]."""
    values = image.astype(np.float32)
    values /= np.iinfo(image.dtype).max
    return cv2.GaussianBlur(values, (0, 0), 1)


def largest(difference: NDArray[np.float32]) -> NDArray[np.float32]:
    """Return the largest absolute value over channels, (H, W, 3) to (H, W)."""
    planes = cv2.split(difference)
    for plane in planes:
        np.abs(plane, out=plane)
    return functools.reduce(cv2.max, planes)


@functools.lru_cache(maxsize=4)
def positions(height: int, width: int) -> NDArray[np.float32]:
    """Return the column and row of every pixel, (H, W, 2)."""
    columns, rows = np.arange(width, dtype=np.float32), np.arange(height, dtype=np.float32)
    return np.stack(np.meshgrid(columns, rows), -1)


def warp(image: NDArray[np.float32], flow: Flow, rows: slice = slice(None)) -> NDArray[np.float32]:
    """Warp `image`, (H, W) or (H, W, C), by `flow`, and return these rows. Bicubic; outside, the border is repeated."""
    top, bottom, _ = rows.indices(len(flow))
    coordinates = positions(bottom - top, flow.shape[1]) + flow[rows]
    coordinates[..., 1] += top
    return remap(image, coordinates)


def remap(image: NDArray[np.float32], coordinates: NDArray[np.float32]) -> NDArray[np.float32]:
    """Sample `image` at `coordinates` (H, W, 2), column and row."""
    return cv2.remap(image, coordinates, None, cv2.INTER_CUBIC, borderMode=cv2.BORDER_REPLICATE)


def resize_motion(coarse: Motion, height: int, width: int) -> Motion:
    """Return the same motion on a grid of `height` x `width`, in its pixels."""
    if coarse.flow.shape[:2] == (height, width):
        return coarse
    flow, confidence = (
        cv2.resize(field, (width, height), interpolation=cv2.INTER_LINEAR)
        for field in (in_pixels(coarse.flow, height, width), coarse.confidence)
    )
    return Motion(flow, confidence)


def in_pixels(flow: Flow, height: int, width: int) -> Flow:
    """Return a flow on its own grid, but in the pixels of one of `height` x `width`."""
    rows, columns = flow.shape[:2]
    return flow * np.full((columns, 2), (width / columns, height / rows), np.float32)  # NumPy is slow with pairs
