"""Correct what a result lacks or adds, and the source's noise and compression cannot explain: the fidelity guard.

The result is reduced to the source's size and subtracted from it. A model is meant to remove blur, halos, noise and
the errors of a codec. The first two are a linear filter of the result, and the others stay within a tolerance. What
remains is content, such as rain, or the ghost of a moving object. Faint points show only in the mean over time.
"""

from collections.abc import Iterator, Sequence
from functools import reduce

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.filters.yuv import Floats, resized, with_changes, yuv_of
from osediff_video.options import VideoOptions
from osediff_video.stage import Stage
from osediff_video.temporal.coarse_flow import coarse_flow, flow_image
from osediff_video.temporal.flow import positions
from osediff_video.types import Frame

FOUND, FOLLOWED = 4.6, 2.0
"""In deviations of the noise: a region above the second is content if its peak reaches the first."""

CLEAR = 6.0
"""From so many deviations on, content is put back with all its detail. Fainter content is smoothed."""

LEAST_NOISE, NOISE_OF_BLOCKS = 0.3, 0.8
"""In 8-bit code values after smoothing: rounding, and what the strongest compression adds, which no mean removes."""

USUAL_COMPRESSION = 0.3
"""Where no damage was estimated."""

RINGING = 0.25
"""The share of an edge's slope that a codec may get wrong beside it."""

SPOT, STREAK = (0.9, 0.9), (0.7, 2.5)
"""The blurs, across and down, that lift a small object and a falling one out of the noise."""

LEAST_CHANGE = 0.4
"""From this mean change of the smoothed result, in 8-bit code values, a place moves."""

TILE_PX, MEAN_FRAMES = 16, 8


class Guard(Stage):
    """Put back what the model has erased, and take out what it has invented."""

    context = MEAN_FRAMES

    def __init__(self, _options: VideoOptions) -> None:
        pass

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        mean = LastingDifference()
        for frame in frames:
            source = frame.source if frame.planes else Frame(frame.source.image)  # RGB has lost what lies outside it
            wanted, made = (yuv_of(one, source.size) for one in (source, frame))
            floor = LEAST_NOISE + NOISE_OF_BLOCKS * (frame.damage.deblock if frame.damage else USUAL_COMPRESSION)
            differences = [unexplained(*pair) for pair in zip(wanted, made, strict=True)]
            slopes = [np.float32(RINGING) * np.minimum(slope(a), slope(b)) for a, b in zip(wanted, made, strict=True)]
            luma = content(differences[0], slopes[0], floor, (SPOT, STREAK))
            chroma = [content(one, edges, floor) for one, edges in zip(differences[1:], slopes[1:], strict=True)]
            lasting = content(mean.update(differences[0] - luma, made[0]), slopes[0], floor)
            yield with_changes(frame, [luma + lasting, *chroma])


class LastingDifference:
    """Average the difference of luma along the optical flow."""

    def __init__(self) -> None:
        self.count, self.mean = 0, np.zeros((0, 0), np.float32)
        self.previous: NDArray[np.uint8] | None = None

    def update(self, difference: Floats, luma: Floats) -> Floats:
        current = flow_image(np.pad(luma, [(0, side % 2) for side in luma.shape], "edge"))
        if self.previous is None:
            self.mean = difference
        else:
            # where the result is flat, such as an empty sky, the flow is a guess, and rest is more likely
            changed = cv2.blur(cv2.absdiff(current, self.previous).astype(np.float32), (9, 9)) > LEAST_CHANGE
            flow = resized(cv2.merge(list(2 * coarse_flow(current, self.previous) * changed)), luma.shape)
            earlier = cv2.remap(self.mean, positions(*luma.shape) + flow, None, cv2.INTER_CUBIC)  # 0 from outside
            self.mean = earlier + (difference - earlier) / np.float32(min(self.count + 1, MEAN_FRAMES))
        self.count, self.previous = self.count + 1, current
        return self.mean


def unexplained(wanted: Floats, made: Floats) -> Floats:
    """Return the difference, less what a linear filter of the result explains: blur, halos, a shift, a tint."""
    filters = [blurred(made, *sigmas) - made for sigmas in ((0.8, 0.01), (0.01, 0.8), (2, 0.01), (0.01, 2))]
    filters += [cv2.Sobel(made, cv2.CV_32F, *order, ksize=1) for order in ((1, 0), (0, 1))]
    difference = wanted - made
    difference -= np.float32(difference.mean())
    step = next(prime for prime in (7, 11, 13, 17) if made.shape[1] % prime)  # to meet every row and column
    basis = np.stack([one.ravel()[::step] for one in filters]).astype(np.float64)
    samples = difference.ravel()[::step]
    trust = 1 / (1 + np.square(samples / (FOUND * np.median(np.abs(samples)) + 1)))  # or a ghost would pass for a blur
    basis *= trust
    # a ridge regression without BLAS, whose sums depend on its number of threads
    gram = np.einsum("in,jn->ij", basis, basis) + 0.05 * len(samples) * np.eye(len(basis))
    for weight, one in zip(np.linalg.solve(gram, (basis * samples * trust).sum(1)), filters, strict=True):
        cv2.scaleAdd(one, -weight, difference, dst=difference)
    return difference


def content(difference: Floats, edges: Floats, floor: float, shapes: Sequence[tuple[float, float]] = (SPOT,)) -> Floats:
    """Return a difference where it stands out from the noise around it and from the ringing of edges, else 0."""
    # a mirrored border would count its noise twice
    smoothed = [blurred(difference, *shape, border=cv2.BORDER_CONSTANT) for shape in shapes]
    deviations = reduce(np.maximum, ((np.abs(one) - edges) / np.maximum(noise_of(one), floor) for one in smoothed))
    count, labels = cv2.connectedComponents((deviations > FOLLOWED).view(np.uint8))
    # a region fades in with its peak, so that one near the threshold does not blink
    shares, is_high = np.zeros(count, np.float32), deviations > FOUND - 0.5
    np.maximum.at(shares, labels[is_high], np.minimum(deviations[is_high] - (FOUND - 0.5), 1))
    sharp = np.clip((deviations - FOLLOWED) / (CLEAR - FOLLOWED), 0, 1)
    denoised = smoothed[0] + sharp * (difference - smoothed[0])
    return denoised * blurred(cv2.dilate(shares[labels], np.ones((3, 3), np.uint8)), 0.7)


def noise_of(difference: Floats) -> Floats:
    """Return the local deviation of the noise, which is absent in bars, and often stronger in shadows."""
    side, samples = TILE_PX // 2, difference[::2, ::2]
    padded = np.pad(samples, [(0, -count % side) for count in samples.shape], "reflect")
    tiles = padded.reshape(len(padded) // side, side, -1, side).swapaxes(1, 2).reshape(len(padded) // side, -1, side**2)
    low, middle, high = np.moveaxis(np.sort(tiles)[..., [round(share * side**2) for share in (0.15, 0.49, 0.83)]], 2, 0)
    sides = [steadied(one) for one in (middle - low, high - middle)]
    around = np.minimum(*sides).astype(np.float32)  # rain or snow widens one side only
    return np.asarray(cv2.resize(around, difference.shape[::-1]), np.float32)


def steadied(tiles: Floats) -> Floats:
    """Drop single objects from the deviations of tiles, and keep bars from lowering those beside them."""
    usual = np.percentile(tiles[tiles >= np.percentile(tiles, 90) / 2.5], 65)
    return np.maximum(cv2.medianBlur(tiles, 5), usual)


def slope(plane: Floats) -> Floats:
    return blurred(cv2.magnitude(*(cv2.Sobel(plane, cv2.CV_32F, *order, ksize=1) for order in ((1, 0), (0, 1)))) / 2, 2)


def blurred(plane: NDArray, across: float, down: float | None = None, border: int = cv2.BORDER_DEFAULT) -> Floats:
    return np.asarray(cv2.GaussianBlur(plane, (0, 0), across, sigmaY=down or across, borderType=border), np.float32)
