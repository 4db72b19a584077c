"""Measure distances between images."""

import torch
from torch import Tensor
from torch.nn import functional as F

ERROR_FLOOR = 2.0
"""Squared code values that are added to an error before its logarithm, so that flat crops do not prevail."""

CHROMA_WEIGHT = 0.5


def charbonnier(result: Tensor, target: Tensor, epsilon: float = 1e-3) -> Tensor:
    """Return the mean of sqrt(d^2 + epsilon^2): the absolute error with a smooth bottom. Scalar. Shapes must agree."""
    if result.shape != target.shape:
        raise ValueError(f"result and target must match, got {tuple(result.shape)} and {tuple(target.shape)}")
    return torch.sqrt((result - target).square() + epsilon**2).mean()


def log_power(errors: Tensor) -> Tensor:
    return (errors.square().flatten(1).mean(1) + ERROR_FLOOR).log().mean()


def log_magnitude(errors: Tensor) -> Tensor:
    """Do as `log_power` with the absolute error, which keeps edges crisper and flat areas cleaner. In code values."""
    return 2 * ((errors.square() + 0.25).sqrt().flatten(1).mean(1) + 0.5).log().mean()


def error_on_flat(error: Tensor, truth: Tensor) -> Tensor:
    """Return the high-frequency error where the ground truth is smooth. (B, 1, H, W) in code values."""

    def roughness(plane: Tensor) -> Tensor:
        return F.avg_pool2d((plane[..., 1:-1, 1:-1] - F.avg_pool2d(plane, 3, 1)).abs(), 7)

    return (roughness(error) * (-roughness(truth)).exp()).mean()


def gain_db(output: Tensor, baseline: Tensor, truth: Tensor) -> float:
    before, after = (F.mse_loss(planes, truth) + 1 / 12 for planes in (baseline, output))  # as after rounding
    return float(10 * (before / after).log10())
