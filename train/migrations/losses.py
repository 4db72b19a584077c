"""Compute `loss.spared`, `loss.honest` and `loss.pattern`, which only retired recipes use.

An adversarial loss harms inputs that were only downscaled. `spared` exempts them from it, and `honest` adds their MSE.
"""

from collections.abc import Callable

from torch import Tensor
from torch.nn import functional as F

from train.batch import Batch

SMALLER = 4
"""What a resize is measured by: made so many times smaller by areas, and enlarged again by bicubic."""

LEAST_ERROR = 1e-5
"""Mean square, in [-1, 1], of less than half a level of 255: a flat image has no error that another could exceed."""


def compute_retired_losses(
    image: Tensor,
    batch: Batch,
    measure_pattern: Callable[[Tensor, Tensor], Tensor],
    *,
    spared: float,
    honest: float,
    pattern: float,
) -> dict[str, Tensor]:
    """Return the weighted losses of the output `image`, and lower `batch.judged` for the spared samples.

    measure_pattern: `regular_pattern`, passed in because `train.losses` lies above this package.
    """
    losses = {}
    if spared:
        low_error, error = relative_errors(batch.high, batch.low, image)
        batch.judged = judged(low_error, spared)
        if honest:
            losses["honest"] = honest * ((1 - batch.judged) * error).mean()
    if pattern:
        losses["pattern"] = pattern * measure_pattern(image, batch.high)
    return losses


def relative_errors(high: Tensor, *images: Tensor) -> list[Tensor]:
    """Return for each of `images` the mean square errors over those of a resize, (B,): below 1 if nearer to the truth.

    high, images: (B, 3, H, W) in [-1, 1], sides multiples of 4. A face counts as much as black letters on white, whose
    errors are a hundred times as large.
    """
    resized = F.interpolate(F.avg_pool2d(high, SMALLER), scale_factor=SMALLER, mode="bicubic")
    usual, *errors = ((each - high).square().mean((1, 2, 3)).clamp_min(LEAST_ERROR) for each in (resized, *images))
    return [own / usual for own in errors]


def judged(errors: Tensor, spared: float) -> Tensor:
    """Return how much of each image an adversary may judge, (B,): from 0 where a resize does as well, to 1 for all.

    errors: of the low images, relative, (B,). spared: by which share more an error must be than a resize's for all.
    """
    return ((errors.sqrt() - 1) / spared).clamp(0, 1)
