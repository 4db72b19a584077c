"""Move arrays between the host and a device. On CUDA they pass through pinned memory, beside the computation."""

import math
from collections.abc import Sequence
from itertools import accumulate
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from image_core.errors import NotFiniteError
from image_core.images import check_finite


def upload(arrays: Sequence[NDArray[Any]], device: torch.device | str) -> list[Tensor]:
    """Return arrays of one type on a device, in one transfer that waits for nothing."""
    kind = torch.device(device).type
    if kind == "cpu" and all(array.flags.carray for array in arrays):
        return [torch.from_numpy(array) for array in arrays]
    sizes = [array.size for array in arrays]
    packed = torch.empty(sum(sizes), dtype=getattr(torch, arrays[0].dtype.name), pin_memory=kind == "cuda")
    for part, array in zip(unpack(packed.numpy(), arrays), arrays, strict=True):
        part[...] = array
    return unpack(packed.to(device, non_blocking=kind == "cuda"), arrays)


def upload_tensor(tensor: Tensor, device: torch.device) -> Tensor:
    """Do as `upload` for a tensor, which a loader may have pinned already."""
    if device.type != "cuda":
        return tensor.to(device)
    if not tensor.is_pinned():
        tensor = torch.empty(tensor.shape, dtype=tensor.dtype, pin_memory=True).copy_(tensor)
    return tensor.to(device, non_blocking=True)


def download(tensors: Sequence[Tensor]) -> list[NDArray[Any]]:
    """Return tensors of one type as arrays, in one transfer."""
    flat = [tensor.detach().flatten() for tensor in tensors]
    packed = torch.cat(flat) if len(flat) > 1 else flat[0]
    if not packed.is_cuda:
        return unpack(packed.cpu().numpy(), tensors)
    pinned = torch.empty(len(packed), dtype=packed.dtype, pin_memory=True)
    stream = torch.cuda.Stream(packed.device)
    packed.record_stream(stream)
    stream.wait_stream(torch.cuda.current_stream(packed.device))
    with torch.cuda.stream(stream):
        pinned.copy_(packed, non_blocking=True)
    copied = torch.cuda.Event(blocking=True)  # any other wait spins, on a core that the encoder needs
    copied.record(stream)
    copied.synchronize()
    return unpack(pinned.numpy(), tensors)


def unpack[Packed: Any](packed: Packed, like: Sequence[Any]) -> list[Packed]:
    """Return consecutive views of a flat array, with the shapes of others."""
    ends = list(accumulate(math.prod(one.shape) for one in like))
    return [packed[start:end].reshape(one.shape) for start, end, one in zip([0, *ends], ends, like, strict=False)]


def upload_images(images: Sequence[Any], device: torch.device) -> Tensor:
    """Return arrays or tensors, (H, W, C) each, as one tensor (B, C, H, W), channels last in memory."""
    if len(images) == 1:
        batch = (images[0] if isinstance(images[0], Tensor) else upload(images, device)[0])[None]
    elif isinstance(images[0], Tensor):
        batch = torch.stack(list(images))
    else:
        (batch,) = upload([np.stack(images)], device)
    return batch.permute(0, 3, 1, 2)


def download_images(images: Tensor, like: Any = None) -> list[Any]:
    """Undo `upload_images`. They stay on the device if `like` is a tensor. Raises NotFiniteError."""
    if not isinstance(like, Tensor):
        return [check_finite(array, index) for index, array in enumerate(download([images.permute(0, 2, 3, 1)])[0])]
    check_result(images)
    with torch.inference_mode(False):  # or later steps could not change them in place
        return [image.permute(1, 2, 0).clone(memory_format=torch.contiguous_format) for image in images]


def check_result(images: Tensor) -> None:
    """Raise NotFiniteError for the first of (B, ...) that holds NaN or infinity."""
    (sums,) = download([images.sum(tuple(range(1, images.ndim)), dtype=torch.float32)])
    if not (is_finite := np.isfinite(sums)).all():
        raise NotFiniteError(int(is_finite.argmin()))
