"""Keep the perceptual losses off skin. They ask for texture, and on a face any invented texture is a rash."""

import math

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.compact.rgb import TO_YUV

SKIN_DEGREES, TOLERANCE_DEGREES = 128, 26
"""The hue of skin of any complexion, from the U axis: the skin tone line of a vectorscope."""

MIN_CHROMA, MAX_CHROMA, CHROMA_RAMP = 4, 50, 6
"""In 8-bit code values. Nearer to grey the hue says nothing, and purer colours are paint."""

HIDDEN = 0.7
"""How much of the error on skin the losses do not see. The rest keeps the contours of eyes and lips."""

BLOCK_PX = 8


def skin_mask(image: Tensor) -> Tensor:
    """Return how much each place of RGB in [-1, 1] has the colour of skin, (B, 1, H, W) in [0, 1]."""
    to_chroma = image.new_tensor(TO_YUV)[1:] / 2
    u, v = torch.einsum("oc,bchw->bohw", to_chroma, F.avg_pool2d(image, BLOCK_PX)).chunk(2, 1)
    offset = (torch.atan2(v, u) * 180 / math.pi - SKIN_DEGREES).abs()
    in_hue = (2 - 2 * offset / TOLERANCE_DEGREES).clamp(0, 1)
    chroma = torch.hypot(u, v)
    in_chroma = (torch.minimum(chroma - MIN_CHROMA, MAX_CHROMA - chroma) / CHROMA_RAMP).clamp(0, 1)
    return F.interpolate(in_hue * in_chroma, image.shape[2:], mode="bilinear")


def with_true_skin(image: Tensor, truth: Tensor) -> Tensor:
    """Return the image, moved towards the ground truth where that has the colour of skin."""
    return image + HIDDEN * skin_mask(truth) * (truth - image)
