"""Find letters of up to 8 pixels.

What can be read there are grey levels, which a model sharpens into other letters. A network of a few thousand weights
finds them; it learns in train/small_networks/small_print.py.
"""

from torch import Tensor

from image_core.local_strength.degradation import luma_of
from image_core.local_strength.finder import finder
from image_core.local_strength.settings import TEXT

WEIGHTS, SHAPE, DOUBTFUL, SURE = TEXT


def small_print(image: Tensor) -> Tensor:
    """Find small print. image: as it came, (B, 3, H, W) in [-1, 1]. Returns (B, 1, H/4, W/4) in [0, 1], rounded up."""
    likely = finder(WEIGHTS, SHAPE, image.device)(luma_of(image)).sigmoid()
    return ((likely - DOUBTFUL) / (SURE - DOUBTFUL)).clamp(0, 1)
