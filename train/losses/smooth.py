"""Keep the perceptual losses off smooth areas. They ask for the ground truth's grain there, and get a ripple."""

import torch
from torch import Tensor
from torch.nn import functional as F

from train.losses.discriminator import grey

SOURCE_PX = 4
"""Contrast is measured at the size of the source, where the start's own artifacts have little of it."""


def with_true_smooth_areas(image: Tensor, truth: Tensor, start: Tensor, contrast: float) -> Tensor:
    """Return the image, moved towards the ground truth where the generator's start is smooth.

    All are (B, 3, H, W) in [-1, 1]. contrast: of fine detail, in 8-bit code values, at which half of the error shows.
    """
    luma = 127.5 * F.avg_pool2d(grey(start)[:, :1], SOURCE_PX)
    power = local_mean((luma - local_mean(luma)).square())
    return torch.lerp(truth, image, F.interpolate(power / (power + contrast**2), image.shape[2:], mode="bilinear"))


def local_mean(plane: Tensor) -> Tensor:
    return F.avg_pool2d(F.pad(plane, (1, 1, 1, 1), "replicate"), 3, 1)
