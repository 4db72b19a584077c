"""Find upright faces of 6 to 16 pixels across, whose eyes and mouth a model would wipe out or draw as lines.

The network learns in train/small_networks/small_faces.py.
"""

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.local_strength.degradation import luma_of
from image_core.local_strength.finder import finder
from image_core.local_strength.settings import FACES

WEIGHTS, SHAPE, DOUBTFUL, SURE = FACES


def luma_and_tints(image: Tensor) -> Tensor:
    """Return what the network looks at, of (B, 3, H, W) in [-1, 1]: tints are nearly the same in light and shade."""
    luma = luma_of(image)
    return torch.cat([luma, (image[:, ::2] - luma) * (3 / (luma + 1.3))], 1)


def small_faces(image: Tensor) -> Tensor:
    """Find small faces. image: as it came, (B, 3, H, W) in [-1, 1]. Returns (B, 1, H/4, W/4) in [0, 1], rounded up."""
    middles = finder(WEIGHTS, SHAPE, image.device)(luma_and_tints(image))
    return ((F.max_pool2d(middles, 3, 1, 1) - DOUBTFUL) / (SURE - DOUBTFUL)).clamp(0, 1)
