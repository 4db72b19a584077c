"""Convert between images and tensors as image_core/images.py does, to the same bits; those of 8 bits by the kernel."""

from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor

from image_core.backends.kernel.usable import kernel
from image_core.images import ImageArray, peak, quantize, to_tensor


def to_tensor_with_kernel(images: Sequence[ImageArray]) -> Tensor:
    """Do as `to_tensor`."""
    if peak(images[0]) != 255 or (library := kernel()) is None:
        return to_tensor(images)
    values = np.empty((len(images), *images[0].shape), np.float32)
    for image, place in zip(images, values, strict=True):
        library.from_bytes(np.ascontiguousarray(image), place)
    return torch.from_numpy(values).permute(0, 3, 1, 2)


def quantize_with_kernel(tensor: Tensor, white: int) -> Tensor:
    """Do as `quantize`."""
    values = tensor.detach().permute(0, 2, 3, 1)
    is_usual = (white, values.device.type, values.dtype) == (255, "cpu", torch.float32) and values.is_contiguous()
    if not is_usual or (library := kernel()) is None:
        return quantize(tensor, white)
    return torch.from_numpy(library.to_bytes(values.numpy()))
