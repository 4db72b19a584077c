"""Compare how steep contours are. Where their exact place is unknown, pixel losses and LPIPS both prefer a blur."""

import torch
from torch import Tensor

from train.losses.contours import Contours, blurred, normals, slopes

VISIBLE = Contours(window_px=3.0, least_coherence=0.5, least_slope=0.02, slope=0.06)

REACH_PX = 2.0
"""A contour may lie about so far from the target's."""

FAINT_SLOPE = 0.01


def measure_steepness_error(image: Tensor, target: Tensor, start: Tensor, shares: Tensor) -> Tensor:
    """Return the mean absolute log ratio of the slopes across contours. Scalar; 0 without contours.

    image, target, start: (B, 3, H, W) in [-1, 1]. shares: how much each image counts, (B, 1, 1, 1).
    The contours are those of the generator's start. The target's would include lines that the source has lost, and
    leave out what is truly soft, so the generator would learn to sharpen everything.
    """
    with torch.no_grad():
        across, down, weight = normals(start.mean(1, keepdim=True), VISIBLE)
        weight *= shares
        expected = measure_peak_slope(target, across, down)
    ratio = (measure_peak_slope(image, across, down) + FAINT_SLOPE) / (expected + FAINT_SLOPE)
    return (weight * ratio.log().abs()).sum() / weight.sum().clamp_min(1)


def measure_peak_slope(image: Tensor, across: Tensor, down: Tensor) -> Tensor:
    """Return the mean slope along a direction around each pixel, weighted by itself. A halo hardly raises it."""
    x, y = slopes(image)
    power = (across * x + down * y).square().mean(1, keepdim=True) + 1e-6
    return blurred(power, REACH_PX) / blurred(power.sqrt(), REACH_PX)
