"""Move arrays between the CPU and a device."""

from collections.abc import Sequence
from typing import Any

import torch
from numpy.typing import NDArray
from torch import Tensor

from image_core.images import Values, check_finite


def upload(arrays: Sequence[NDArray[Any]], device: torch.device) -> Tensor:
    """Return arrays of one shape and type on a device, stacked, in one transfer."""
    if device.type == "cpu" and len(arrays) == 1 and arrays[0].flags.carray:
        return torch.from_numpy(arrays[0])[None]
    on_cuda = device.type == "cuda"  # copies from pinned memory wait for nothing
    shape, dtype = (len(arrays), *arrays[0].shape), getattr(torch, arrays[0].dtype.name)
    stacked = torch.empty(shape, dtype=dtype, pin_memory=on_cuda)
    for place, array in zip(stacked.numpy(), arrays, strict=True):
        place[...] = array
    return stacked.to(device, non_blocking=on_cuda)


def upload_images(images: Sequence[Values], device: torch.device) -> Tensor:
    """Return images, (H, W, 3) each, as one tensor (B, 3, H, W), channels last in memory."""
    return upload(images, device).permute(0, 3, 1, 2)


def download_images(images: Tensor) -> list[Values]:
    """Undo `upload_images`, in one transfer. Raises NotFiniteError for the first image with NaN."""
    arrays = images.permute(0, 2, 3, 1).contiguous().cpu().numpy()
    return [check_finite(array, index) for index, array in enumerate(arrays)]
