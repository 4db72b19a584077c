"""Measure how crooked contours are, which a shift-tolerant distance forgives and eyes do not.

Out of a codec's blocks a straight frame comes as a staircase. A network that tolerates shifts of a pixel finds each
step in its place. Here the slope of the image along the target's contour tells; how sharp it is across does not.
"""

from typing import NamedTuple

import torch
from torch import Tensor
from torch.nn import functional as F

NOISE_PX = 1.0
"""Blur of the target before its slopes are read."""


class Contours(NamedTuple):
    """Define which places of the target count as contours.

    window_px: they keep one direction over so much. least_coherence: up to 1; texture and corners have less.
    slope: change per pixel in [-1, 1], from which on a place counts wholly; it begins to count at `least_slope`.
    """

    window_px: float
    least_coherence: float
    least_slope: float
    slope: float


STRONG, LONG = Contours(2.5, 0.8, 0.05, 0.1), Contours(4.0, 0.7, 0.015, 0.04)
"""`LONG` is for x4, which stretches a codec's wobble and flattens the edges of soft sources."""


def crookedness(image: Tensor, target: Tensor, contours: Contours = STRONG) -> Tensor:
    """Return the share of the energy of slopes at the target's contours that points along them. Scalar in [0, 1].

    image, target: (B, 3, H, W) in [-1, 1], of which grey counts. The squared sine of the angle between the image's
    slope and the normal of the target's contour, weighted with the square of the slope. A contour that is moved
    sideways or harder than the target's costs nothing. 0 where there are none. Differentiable in `image`.
    """
    with torch.no_grad():
        across, down, weight = normals(target.float().mean(1, keepdim=True), contours)
    x, y = slopes(image.float().mean(1, keepdim=True))
    along = (weight * (down * x - across * y).square()).sum()
    whole = (weight * (x.square() + y.square())).sum()
    return along / whole.clamp_min(1e-6)


def normals(grey: Tensor, contours: Contours) -> tuple[Tensor, Tensor, Tensor]:
    """Return unit normals of contours, x and y, and how much each place counts as one, each (B, 1, H, W)."""
    window_px, least_coherence, least_slope, slope = contours
    x, y = slopes(blurred(grey, NOISE_PX))
    xx, yy, xy = (blurred(product, window_px) for product in (x * x, y * y, x * y))
    coherence = torch.hypot(xx - yy, 2 * xy) / (xx + yy).clamp_min(1e-9)
    clear = ((coherence - least_coherence) / (1 - least_coherence)).clamp(0, 1)
    strong = ((torch.hypot(x, y) - least_slope) / (slope - least_slope)).clamp(0, 1)
    angle = torch.atan2(2 * xy, xx - yy) / 2
    return angle.cos(), angle.sin(), clear * strong


def slopes(grey: Tensor) -> tuple[Tensor, Tensor]:
    """Return the change per pixel to the right and downwards, each like `grey`, (B, 1, H, W)."""
    framed = F.pad(grey, (1, 1, 1, 1), mode="replicate")
    right = (framed[..., 1:-1, 2:] - framed[..., 1:-1, :-2]) / 2
    return right, (framed[..., 2:, 1:-1] - framed[..., :-2, 1:-1]) / 2


def blurred(grey: Tensor, sigma_px: float) -> Tensor:
    """Return a Gaussian blur of (B, 1, H, W), the border repeated."""
    # as products of matrices, since torch convolves a single channel slowly
    down, across = (build_blur_matrix(side, sigma_px).to(grey) for side in grey.shape[2:])
    return down @ grey @ across.T


def build_blur_matrix(side: int, sigma_px: float) -> Tensor:
    reach = round(3 * sigma_px)
    offsets = torch.arange(-reach, reach + 1)
    kernel = torch.exp(-offsets.square() / (2 * sigma_px**2))
    columns = (torch.arange(side)[:, None] + offsets).clamp(0, side - 1)
    return torch.zeros(side, side).scatter_add(1, columns, (kernel / kernel.sum()).expand(side, -1))
