"""The colour fixes for batches of tensors, (B, 3, H, W) in [-1, 1], as the published code has them."""

import numpy as np
import torch
from torch.nn import functional as F

from image_core.color import TONE_BLOCK_PX, fix_plane_colors
from image_core.upscalers.arrays import fix_colors


def fix_each_plane(result, reference, method, keeps_tones, stats=None):
    """Do as `fix_colors` with the plain functions for single planes."""
    for channel, change in enumerate(zip(*stats, strict=True) if stats else 3 * [(0.0, 1.0)]):
        own, wanted = ((image[..., channel] + 1) * np.float32(127.5) for image in (result, reference))
        result[..., channel] = fix_plane_colors(own, wanted, method, keeps_tones, change) / 127.5 - 1


def fix(images, references, method, keeps_tones=False, stats=None):
    results, wanted = (batch.permute(0, 2, 3, 1).numpy().copy() for batch in (images, references))
    for result, reference in zip(results, wanted, strict=True):
        fix_colors(result, reference, method, keeps_tones, stats)
    return torch.from_numpy(np.moveaxis(results, 3, 1))


def adain(images, references, stats=None):
    return fix(images, references, "adain", stats=stats)


def wavelet(images, references):
    return fix(images, references, "wavelet")


def keep_tones(images, references):
    return fix(images, references, "none", keeps_tones=True)


def tones(images):
    """Return means over blocks; those at the right and bottom edge may be smaller."""
    return F.avg_pool2d(images, TONE_BLOCK_PX, ceil_mode=True, count_include_pad=False)
