"""Tell a working upscaler from a broken one, by comparing its result with the original.

This does not rank models: a generative model is far from the original in PSNR, and must pass.
The limits were chosen with `benchmarks.model_check`, which shows their margins.
"""

from collections.abc import Mapping
from typing import NamedTuple

import cv2
import numpy as np

from image_core.images import ImageArray, Values, compute_luma, resize_bicubic

EDGE_SHARE = 0.1
"""The share of the original's pixels, those with the steepest gradient, at which sharpness is measured."""

DETAIL_SIGMA_PX = 4
COLOR_SIGMA_PX = 8


class Limit(NamedTuple):
    """Bound one measure. problem: what a value outside of the bounds says about the result."""

    problem: str
    least: float = -np.inf
    most: float = np.inf


UNLIKE = "does not resemble the original"
COMMON_LIMITS = {
    "structure": Limit(UNLIKE, least=0.25),
    "color_error": Limit("has wrong colours", most=12),
}
UPSCALING_LIMITS = COMMON_LIMITS | {
    "psnr_gain_db": Limit(UNLIKE, least=-15),
    "sharpness": Limit("is no sharper than bicubic", least=1.12),
    "recovery": Limit("has none of the lost detail", least=0.03),
}
RESTORING_LIMITS = COMMON_LIMITS | {"psnr_gain_db": Limit("is no better than the input", least=0.05)}
"""For x1 models, which remove artifacts and need not sharpen."""


def measure_result(original: ImageArray, source: ImageArray, result: ImageArray) -> dict[str, float]:
    """Compare the result for a source with the original. All are (H, W, 3) of uint8; only the source may be smaller.

    psnr_gain_db: over bicubic. structure: the correlation of fine luma detail with the original's.
    color_error: the mean difference after blurring, in code values.
    sharpness: the gradient at the original's edges, as a multiple of bicubic's.
    recovery: the correlation of what the model adds to bicubic with what bicubic lacks. Noise and nearest-neighbour
    blocks raise the sharpness, but not this.
    """
    bicubic = resize_bicubic(source, *original.shape[:2])
    truth, plain, made = (image.astype(np.float32) for image in (original, bicubic, result))
    true_detail, plain_detail, made_detail = map(extract_detail, (truth, plain, made))
    true_gradient, plain_gradient, made_gradient = map(compute_gradient, (truth, plain, made))
    edges = true_gradient >= np.quantile(true_gradient, 1 - EDGE_SHARE)
    measures = {
        "psnr_gain_db": cv2.PSNR(original, result) - cv2.PSNR(original, bicubic),
        "structure": correlate(made_detail, true_detail),
        "color_error": np.abs(cv2.GaussianBlur(made - truth, (0, 0), COLOR_SIGMA_PX)).mean(),
        "sharpness": made_gradient[edges].mean() / plain_gradient[edges].mean(),
        "recovery": correlate(made_detail - plain_detail, true_detail - plain_detail),
    }
    return {name: round(float(value), 3) for name, value in measures.items()}


def list_problems(measures: Mapping[str, float], scale: float) -> list[str]:
    """Return what is wrong with a result, each with the measure that shows it; nothing if it passes."""
    problems: dict[str, str] = {}
    for name, limit in (UPSCALING_LIMITS if scale > 1 else RESTORING_LIMITS).items():
        value = measures[name]
        if not limit.least <= value <= limit.most:
            expected = f"at most {limit.most:g}" if value > limit.most else f"at least {limit.least:g}"
            problems.setdefault(limit.problem, f"the result {limit.problem} ({name} {value:g}, expected {expected})")
    return list(problems.values())


def extract_detail(image: Values) -> Values:
    luma = compute_luma(image)
    return np.subtract(luma, cv2.GaussianBlur(luma, (0, 0), DETAIL_SIGMA_PX))


def compute_gradient(image: Values) -> Values:
    vertical, horizontal = np.gradient(compute_luma(image))
    magnitude = np.hypot(vertical, horizontal)
    return np.asarray(magnitude)


def correlate(first: Values, second: Values) -> float:
    """Return the correlation of two planes whose means are about zero; 0 if one is flat."""
    return float((first * second).mean() / max(float(first.std() * second.std()), 1e-3))
