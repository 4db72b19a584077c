"""Measure the mesh that LPIPS teaches a generator: it is the cheapest texture that a smooth input allows."""

from torch import Tensor
from torch.nn import functional as F

from image_core.images import LATENT_PX


def measure_mesh(detail: Tensor) -> Tensor:
    """Return the mean amplitude of what repeats every 2, 4 or 8 pixels throughout each image. Scalar.

    detail: what a generator has added to its input, (B, C, H, W), with sides that are multiples of 8. The ground truth
    plays no part, since its texture would hide a faint mesh. In smaller windows, true detail would not average out.
    """
    phases = F.pixel_unshuffle(detail, LATENT_PX).mean((2, 3)).unflatten(1, (-1, LATENT_PX**2))
    return (phases - phases.mean(2, keepdim=True)).abs().mean()
