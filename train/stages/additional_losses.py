"""Compute the generator's losses that are not in the paper and need no trained network. All are off by default."""

from torch import Tensor

from train.batch import Batch
from train.losses.artifacts import beads, block_grid, stipple
from train.losses.contours import crookedness
from train.losses.warp import warp_consistency
from train.settings.losses import LossConfig


def compute_image_losses(config: LossConfig, image: Tensor, batch: Batch) -> dict[str, Tensor]:
    """Return the weighted losses against artifacts and flicker. image: the output, like `batch.high`."""
    losses = {}
    if config.grid:
        losses["grid"] = config.grid * block_grid(image, batch.high)
    if config.beads:
        losses["beads"] = config.beads * beads(image, batch.high)
    if config.stipple:
        losses["stipple"] = config.stipple * stipple(image, batch.high)
    if config.contours:
        losses["contours"] = config.contours * crookedness(image, batch.high)
    if config.warp and batch.frames > 1:
        clips = (frames.unflatten(0, (-1, batch.frames)) for frames in (image, batch.high))
        losses["warp"] = config.warp * warp_consistency(*clips)
    return losses
