"""Mix a decoder's feature map with that of the previous frame, warped by the optical flow."""

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional as F

from image_core.device.transfer import upload
from osediff_video.temporal.flow import Motion

STRIP_ROWS, BICUBIC_ROWS = 64, 2


def mixed_features(current: Tensor, previous: Tensor, motion: Motion, weight: float, device: torch.device) -> Tensor:
    """Return the mixture, where `current` is.

    current, previous: (1, C, H, W), on any device. motion: at the size of the output, which the maps may exceed by
    their padding. weight: of `previous` at full confidence. device: computes, one strip at a time.
    """
    height, width = current.shape[2:]
    fields = np.dstack([motion.flow, motion.confidence * np.float32(weight)])
    fields = np.pad(fields, ((0, height - len(fields)), (0, width - fields.shape[1]), (0, 0)), mode="edge")
    result = torch.empty_like(current)
    for top in range(0, height, STRIP_ROWS):
        rows = slice(top, top + STRIP_ROWS)
        moved = warped_strip(previous, fields[rows, :, :2], top, device)
        mixture = torch.lerp(current[:, :, rows].to(device).float(), moved, upload([fields[rows, :, 2]], device))
        result[:, :, rows] = mixture.to(result.dtype).to(result.device)
    return result


def warped_strip(features: Tensor, flow: NDArray[np.float32], top: int, device: torch.device) -> Tensor:
    """Warp the rows from `top` on, bicubically. Only the rows that the flow reaches go to the device."""
    height, width = features.shape[2:]
    x = np.arange(width, dtype=np.float32) + flow[..., 0]
    y = np.arange(top, top + len(flow), dtype=np.float32)[:, None] + flow[..., 1]
    first, last = np.clip([y.min() - BICUBIC_ROWS, y.max() + BICUBIC_ROWS], 0, height - 1).astype(int).tolist()
    source = features[:, :, first : last + 1].to(device).float()
    grid = np.dstack([(2 * x + 1) / width - 1, (2 * (y - first) + 1) / source.shape[2] - 1])
    return F.grid_sample(source.contiguous(), upload([grid], device), "bicubic", "border", align_corners=False)
