"""Move arrays between the CPU and a device."""

from collections.abc import Sequence
from itertools import accumulate
from typing import Any

import torch
from numpy.typing import NDArray
from torch import Tensor

from image_core.images import Values, check_finite


def upload(arrays: Sequence[NDArray[Any]], device: torch.device) -> Tensor:
    """Return arrays of one shape and type on a device, stacked, in one transfer."""
    if device.type == "cpu" and len(arrays) == 1 and arrays[0].flags.carray:
        return torch.from_numpy(arrays[0])[None]
    return upload_flat(arrays, device).reshape(len(arrays), *arrays[0].shape)


def upload_flat(arrays: Sequence[NDArray[Any]], device: torch.device) -> Tensor:
    """Do the same for arrays of any shapes, one after the other along one axis."""
    on_cuda = device.type == "cuda"  # copies from pinned memory wait for nothing
    ends = list(accumulate(array.size for array in arrays))
    packed = torch.empty(ends[-1], dtype=getattr(torch, arrays[0].dtype.name), pin_memory=on_cuda)
    for end, array in zip(ends, arrays, strict=True):
        packed.numpy()[end - array.size : end].reshape(array.shape)[...] = array
    return packed.to(device, non_blocking=on_cuda)


def upload_images(images: Sequence[Values], device: torch.device) -> Tensor:
    """Return images, (H, W, 3) each, as one tensor (B, 3, H, W), channels last in memory."""
    return upload(images, device).permute(0, 3, 1, 2)


def download_images(images: Tensor) -> list[Values]:
    """Undo `upload_images`, in one transfer. Raises NotFiniteError for the first image with NaN."""
    arrays = images.permute(0, 2, 3, 1).contiguous().cpu().numpy()
    return [check_finite(array, index) for index, array in enumerate(arrays)]
