"""Run the UNet of Stable Diffusion in the tiles of OSEDiff's authors: it was trained on images of 512 px."""

from collections.abc import Callable
from functools import lru_cache

import torch
from torch import Tensor

from image_core.device.strip_planner import UNET_TILE
from image_core.device.tiling import starts

TILE = UNET_TILE
OVERLAP = 32
"""Of the UNet, in latent positions."""

VARIANCE = 0.01
"""Of the weights within a tile, whose side is one."""


def predict_noise_in_tiles(
    predict: Callable[[Tensor], Tensor], latent: Tensor, progress: Callable[[float], None] = lambda _: None
) -> Tensor:
    """Predict the noise of a latent tile by tile, weighted by a Gaussian; at once where it has no more than TILE².

    latent: (B, C, h, w). progress: called with the share that is done.
    """
    rows, columns = latent.shape[-2:]
    if rows * columns <= TILE**2:
        return predict(latent)
    side = min(TILE, rows, columns)
    overlap = min(OVERLAP, side // 2)  # theirs never ends on less than OVERLAP rows
    weight = make_tile_weights(side, latent.device)
    total, weights = torch.zeros_like(latent), torch.zeros_like(latent)
    places = [(top, left) for left in starts(columns, side, overlap) for top in starts(rows, side, overlap)]
    for done, (top, left) in enumerate(places, 1):
        place = (..., slice(top, top + side), slice(left, left + side))
        total[place] += predict(latent[place]) * weight
        weights[place] += weight
        progress(done / len(places))
    return total / weights


@lru_cache(4)  # each upload would wait for the device
def make_tile_weights(side: int, device: torch.device) -> Tensor:
    """Return the weights of a tile, (side, side). Their middle lies half a row below that of the tile, as theirs."""
    position = torch.arange(side, dtype=torch.float64)
    row, column = (
        torch.exp(-(((position - middle) / side) ** 2) / (2 * VARIANCE)) for middle in (side / 2, side / 2 - 0.5)
    )
    return (torch.outer(row, column) / (2 * torch.pi * VARIANCE)).float().to(device)
