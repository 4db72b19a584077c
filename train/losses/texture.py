"""Compare textures by the local means of the features of LPIPS, as DISTS does (Ding et al. 2020, arXiv 2004.07728).

LPIPS charges for detail that is plausible but not in the right place, and so holds it down. Local means do not.
"""

from torch import Tensor
from torch.nn import functional as F

from image_core.perceptual import Perceptual

WINDOW_PX = 28


def lpips_and_texture(network: Perceptual, image: Tensor, target: Tensor) -> tuple[Tensor, Tensor]:
    """Return LPIPS, and the same distance of the features' means over windows, (B,) each. Images: (B, 3, H, W)."""
    differences = list(network.differences(image, target))
    windows = max(1, image.shape[2] // WINDOW_PX), max(1, image.shape[3] // WINDOW_PX)
    return network.weighted(differences), network.weighted(F.adaptive_avg_pool2d(one, windows) for one in differences)
