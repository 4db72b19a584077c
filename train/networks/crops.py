"""Cut a different square from each image of a batch, on its device."""

import torch
from torch import Tensor


def cut_squares(images: Tensor, corners: Tensor, side: int) -> Tensor:
    """Return (B, C, side, side), channels last. corners: x and y of each upper left pixel, (B, 2)."""
    offsets = torch.arange(side, device=images.device)
    items = torch.arange(len(images), device=images.device).view(-1, 1, 1)
    rows = corners[:, 1].view(-1, 1, 1) + offsets[:, None]
    columns = corners[:, 0].view(-1, 1, 1) + offsets
    return images.permute(0, 2, 3, 1)[items, rows, columns].contiguous().permute(0, 3, 1, 2)
