"""Prepare the ground truth for perceptual losses, which would otherwise ask for its grain and its softness."""

import torch
from torch import Tensor
from torch.nn import functional as F

FINE_PX = 1.3
WINDOW_PX = 2.0

FAINT_DETAIL = 2.5 / 127.5
"""The amplitude of fine detail at which an area counts as half flat."""

GRAIN_REMOVAL = 0.7
"""The share of fine detail that is removed from flat areas."""


def sharpen_truth(truth: Tensor, amount: float) -> tuple[Tensor, Tensor]:
    """Return the ground truth with sharper detail, less grain and no halos, and how flat each pixel is, 0 to 1.

    truth: (B, 3, H, W) in [-1, 1]. amount: of the unsharp mask.
    """
    fine = truth - blur(truth, FINE_PX)
    power = blur(fine.square().mean(1, keepdim=True), WINDOW_PX)
    faintness = FAINT_DETAIL**2 / (power + FAINT_DETAIL**2)
    sharpened = truth + (amount * (1 - faintness) - GRAIN_REMOVAL * faintness) * fine
    darkest = -F.max_pool2d(-truth, 3, 1, 1)
    brightest = F.max_pool2d(truth, 3, 1, 1)
    return sharpened.clamp(darkest, brightest), faintness.square()


def blur(images: Tensor, sigma_px: float) -> Tensor:
    """Return a Gaussian blur of square images. Its matrix is built on their device, so nothing is copied there."""
    places = torch.arange(images.shape[-1], device=images.device)
    matrix = (-0.5 * ((places[:, None] - places) / sigma_px).square()).softmax(1)
    return matrix @ images @ matrix.T
