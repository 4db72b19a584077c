"""Compare textures by the local means of the features of LPIPS, as DISTS does (Ding et al. 2020, arXiv 2004.07728).

LPIPS charges for detail that is plausible but not in the right place, and so holds it down. Local means do not.
"""

from torch import Tensor
from torch.nn import functional as F

from image_core.perceptual import Perceptual, unit_length

WINDOW_PX = 28


def lpips_and_texture(network: Perceptual, image: Tensor, target: Tensor) -> tuple[Tensor, Tensor]:
    """Return LPIPS, and the same distance of the features' means over windows, (B,) each. Images: (B, 3, H, W)."""
    aligned = pooled = image.new_zeros(len(image))
    features = (network.net(network.scaling_layer(one)) for one in (image, target))
    windows = max(1, image.shape[2] // WINDOW_PX), max(1, image.shape[3] // WINDOW_PX)
    for head, own, true in zip(network.lins, *features, strict=True):
        difference = unit_length(own) - unit_length(true)
        aligned = aligned + head(difference.square()).mean((1, 2, 3))
        pooled = pooled + head(F.adaptive_avg_pool2d(difference, windows).square()).mean((1, 2, 3))
    return aligned, pooled
