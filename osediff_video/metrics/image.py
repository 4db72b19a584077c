"""Score images by published definitions. Images are (H, W, 3) RGB, uint8.

Videos: see `osediff_video.metrics.video`.
"""

from collections.abc import Callable, Collection, Sequence
from typing import Any, cast

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.metrics.names import METRICS
from osediff_video.types import ImageArray

Luma = NDArray[np.float64]
Floats = NDArray[np.float32]

GRADIENTS = frozenset({"gradient", "gradient_kept", "edges"})
MOST_THREADS = 8  # each holds several images as floats
LUMA_WEIGHTS = np.array((65.481, 128.553, 24.966)) / 255
WINDOW_PX = 11
BAND_ROWS = 64  # so that the intermediate planes stay in the cache
MID_GREY = 128
SSIM_C1 = (0.01 * 255) ** 2
SSIM_C2 = (0.03 * 255) ** 2

Scorers = dict[str, Callable[[ImageArray, ImageArray], float]]
"""By name, what a network says of a result and its reference."""

DEFINITIONS = {
    "psnr_y": "dB, luma of BT.601 in [16, 235] not rounded, no border cut",
    "ssim_y": "Wang et al. 2004 on that luma rounded, 11 x 11 Gaussian of sigma 1.5, valid region, contrast at least 0",
    "gradient": "mean gradient magnitude of the luma / the reference's",
    "gradient_kept": "sum(grad . grad of the reference) / sum |grad of the reference|^2",
    "edges": "mean gradient magnitude where the reference's is among its strongest tenth / the reference's there",
    "lpips": "Zhang et al. 2018, version 0.1, AlexNet",
    "text": "share of the reference's characters that PP-OCR reads in the same places, by edit distance",
}


def luma(image: ImageArray) -> Luma:
    """Return the BT.601 luma, (H, W), 16 to 235."""
    return 16 + np.concatenate([band @ LUMA_WEIGHTS for band in np.array_split(image, -(-len(image) // BAND_ROWS))])


def psnr(a: Luma, b: Luma) -> float:
    """Return the PSNR in dB as pyiqa computes it: 10 log10(1 / (mse + 1e-8)) on values / 255."""
    return float(10 * np.log10(1 / (np.mean((a - b) ** 2) / 255**2 + 1e-8)))


def ssim(a: Luma, b: Luma) -> float:
    """Return the SSIM of Wang et al. 2004 as pyiqa computes it.

    An 11 x 11 Gaussian of sigma 1.5, valid region only, on rounded luma.
    """
    rows = len(a) - WINDOW_PX + 1
    bands = (slice(top, top + BAND_ROWS + WINDOW_PX - 1) for top in range(0, rows, BAND_ROWS))
    return sum(sum_similarity(a[band], b[band]) for band in bands) / (rows * (a.shape[1] - WINDOW_PX + 1))


def sum_similarity(a: Luma, b: Luma) -> float:
    x, y = ((np.rint(plane) - MID_GREY).astype(np.float32) for plane in (a, b))  # small squares keep their precision
    window = cv2.getGaussianKernel(WINDOW_PX, 1.5)

    def mean(plane: Floats) -> Floats:
        return cast(Floats, cv2.sepFilter2D(plane, cv2.CV_32F, window, window)[5:-5, 5:-5])

    # both terms are 1 for equal images, less a share that depends on the difference
    mean_x = mean(x)
    mean_y = mean(y)
    squared_difference = np.square(mean_x - mean_y)
    variances = mean(x * x + y * y) - np.square(mean_x) - np.square(mean_y)
    difference_variance = mean(np.square(x - y)) - squared_difference
    brightness = 1 - squared_difference / (np.square(mean_x + MID_GREY) + np.square(mean_y + MID_GREY) + SSIM_C1)
    contrast = 1 - difference_variance / (variances + SSIM_C2)
    return float((brightness * np.maximum(contrast, 0)).sum(dtype=np.float64))  # as in pyiqa, none is negative


def gradient(a: Luma) -> float:
    """Return the mean gradient magnitude of forward differences."""
    return float(measure_length(np.diff(a, axis=0)[:, :-1], np.diff(a, axis=1)[:-1]).mean())


def grid(a: Luma) -> float:
    """Return how much the second difference along rows varies with the column modulo 8; near 0 without a grid."""
    curvature = np.abs(np.diff(a, 2, axis=1)).mean(0)
    by_phase = np.array([curvature[phase::8].mean() for phase in range(8)])
    return float(by_phase.std() / by_phase.mean())


def measure_length(first: NDArray[Any], second: NDArray[Any]) -> NDArray[Any]:
    """Return the length of vectors, several times faster than `np.hypot`."""
    return cast(NDArray[Any], np.sqrt(first * first + second * second))


def find_slopes(a: Luma) -> list[Luma]:
    """Return the central differences along both axes."""
    return [np.gradient(a, axis=axis) for axis in (0, 1)]


def gradient_kept(result: ImageArray, reference: ImageArray) -> float:
    return compare_gradients(find_slopes(luma(result)), find_slopes(luma(reference)))


def edges_kept(result: ImageArray, reference: ImageArray) -> float | None:
    """Return how much of the reference's edge strength the result has; None where the reference has no edges."""
    return compare_edges(find_slopes(luma(result)), find_slopes(luma(reference)))


def compare_gradients(result: Sequence[Luma], reference: Sequence[Luma]) -> float:
    shared = sum((a * b).sum() for a, b in zip(result, reference, strict=True))
    return float(shared / max(sum(np.square(b).sum() for b in reference), 1e-12))


def compare_edges(result: Sequence[Luma], reference: Sequence[Luma]) -> float | None:
    a, b = measure_length(*result), measure_length(*reference)
    strong = (b > 0) & (b >= np.quantile(b, 0.9))
    return float(a[strong].mean() / b[strong].mean()) if strong.any() else None


def measure_detail(image: ImageArray) -> float:
    values = image.astype(np.float32)
    return float(cv2.absdiff(values, cv2.GaussianBlur(values, (0, 0), 1)).mean())


def image_scores(
    result: ImageArray, reference: ImageArray, scorers: Scorers | None = None, names: Collection[str] = METRICS
) -> dict[str, float]:
    """Return the scores that are defined for images of this size.

    scorers: further ones, which return NaN where undefined. names: the built-in ones to compute.
    """
    a, b = luma(result), luma(reference)
    scores = {"psnr_y": psnr(a, b)} if "psnr_y" in names else {}
    if not GRADIENTS.isdisjoint(names) and min(a.shape) >= 2:
        scores |= {name: score for name, score in score_gradients(a, b).items() if name in names}
    if "ssim_y" in names and min(a.shape) >= WINDOW_PX:
        scores["ssim_y"] = ssim(a, b)
    if "detail" in names:
        scores["detail"] = measure_detail(result)
    scores |= {name: score(result, reference) for name, score in (scorers or {}).items()}
    return {name: score for name, score in scores.items() if not np.isnan(score)}


def score_gradients(a: Luma, b: Luma) -> dict[str, float]:
    """Return nothing for a flat reference."""
    if not (own := gradient(b)):
        return {}
    slopes = find_slopes(a), find_slopes(b)
    scores = {"gradient": gradient(a) / own, "gradient_kept": compare_gradients(*slopes)}
    edges = compare_edges(*slopes)
    return scores if edges is None else scores | {"edges": edges}


def mean_scores(rows: Sequence[dict[str, float]]) -> dict[str, float]:
    """Return the mean of each score over the images that have it: a black frame may lack some."""
    names = dict.fromkeys(name for row in rows for name in row)
    return {name: float(np.mean([row[name] for row in rows if name in row])) for name in names}
