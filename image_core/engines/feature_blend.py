"""Mix the previous frame's decoder features into the present ones, without losing their local variance."""

import math

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.arrays.on_torch import warp
from image_core.arrays.placement import move, pad_to_latent, split_channels, stack
from image_core.engines.interface import Previous

FEATURE_WEIGHT = 5 / 7
"""Of the previous frame's features, relative to the temporal strength."""

STRIP_ROWS = 64
BICUBIC_ROWS = 2

MEAN_PX = 7
WINDOW_PX = 9
"""Variance is that around the mean of a small square, over all channels and a larger window."""

MAX_GAIN = 2.0


def mix_features(current: Tensor, previous: Previous, device: torch.device) -> Tensor:
    """Mix the previous frame's warped features into `current`, (1, C, H, W). device: computes, a strip at a time."""
    # a doubtful flow would misplace features for good, since each frame hands them on
    weight = previous.confidence**3 * (FEATURE_WEIGHT * previous.strength)
    fields = move(pad_to_latent(stack([*split_channels(previous.flow), weight], -1)), device)
    reach = BICUBIC_ROWS + math.ceil(fields[..., 1].abs().max())
    result = torch.empty_like(current)
    margin = MEAN_PX // 2 + WINDOW_PX // 2
    for top in range(0, len(fields), STRIP_ROWS):
        first = max(0, top - margin)
        rows = slice(first, top + STRIP_ROWS + margin)
        own = current[:, :, rows].to(device).float()
        right, down, share = fields[None, rows].unbind(3)
        above = min(first, reach)
        source = previous.features[:, :, first - above : rows.stop + reach].to(device).float().contiguous()
        mixture = restore_variance(torch.lerp(own, warp(source, right, down, above), share), own)
        kept = mixture[:, :, top - first : top - first + STRIP_ROWS]
        result[:, :, top : top + STRIP_ROWS] = kept.to(result.dtype).to(result.device)
    return result


def restore_variance(mixture: Tensor, own: Tensor) -> Tensor:
    """Return a mixture with the local variance of the frame's own features: averaging and warping lower it."""
    deviation = mixture - average_locally(mixture, MEAN_PX)
    present = measure_variance(deviation)
    wanted = measure_variance(own - average_locally(own, MEAN_PX))
    gain = ((wanted + 1e-8) / (present + 1e-8)).sqrt().clamp(max=MAX_GAIN)
    return mixture + (gain - 1) * deviation


def measure_variance(deviation: Tensor) -> Tensor:
    return average_locally(deviation.square().mean(1, keepdim=True), WINDOW_PX)


def average_locally(values: Tensor, side: int) -> Tensor:
    return F.avg_pool2d(values, side, 1, side // 2, count_include_pad=False)
