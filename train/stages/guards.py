"""Compute the losses against artifacts, for the compact network and for cascades."""

from collections.abc import Callable
from functools import partial

from torch import Tensor

from train.losses.artifacts import beads, block_grid, stipple
from train.losses.contours import LONG, crookedness
from train.settings.losses import LossConfig

GUARDS: dict[str, Callable[[Tensor, Tensor], Tensor]] = {
    "stipple": stipple,
    "beads": beads,
    "grid": block_grid,
    "contours": crookedness,
    "long_contours": partial(crookedness, contours=LONG),
}


def guard_losses(weights: LossConfig, image: Tensor, target: Tensor) -> dict[str, Tensor]:
    """Return those that have a weight. image, target: (B, 3, H, W) in [-1, 1]."""
    return {name: weight * loss(image, target) for name, loss in GUARDS.items() if (weight := getattr(weights, name))}
