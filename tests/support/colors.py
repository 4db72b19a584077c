"""The colour fixes for batches of tensors, (B, 3, H, W) in [-1, 1], as the published code has them."""

import numpy as np
import torch
from torch.nn import functional as F

from image_core.arrays.color import TONE_BLOCK_PX, fix_colors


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
