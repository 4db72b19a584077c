"""Move arrays between the host and a device. On CUDA they pass through pinned memory, beside the computation."""

import math
from collections.abc import Sequence
from itertools import accumulate, chain, groupby
from operator import attrgetter
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from image_core.device.context import CHECKSUMS
from image_core.errors import NotFiniteError
from image_core.images import check_finite


def upload(arrays: Sequence[NDArray[Any]], device: torch.device | str) -> list[Tensor]:
    """Return arrays of one type on a device, in one transfer that waits for nothing."""
    kind = torch.device(device).type
    if kind == "cpu" and all(isinstance(array, np.ndarray) and array.flags.carray for array in arrays):
        return [torch.from_numpy(array) for array in arrays]
    shapes = [array.shape for array in arrays]
    dtype = getattr(torch, arrays[0].dtype.name)
    packed = torch.empty(sum(map(math.prod, shapes)), dtype=dtype, device="cpu", pin_memory=kind == "cuda")
    for part, array in zip(unpack(packed.numpy(), shapes), arrays, strict=True):
        part[...] = array
    return unpack(packed.to(device, non_blocking=kind == "cuda"), shapes)


def upload_tensor(tensor: Tensor, device: torch.device) -> Tensor:
    """Do as `upload` for a tensor, which a loader may have pinned already."""
    if device.type != "cuda":
        return tensor.to(device)
    if not tensor.is_pinned():
        tensor = make_pinned(tensor).copy_(tensor)
    return tensor.to(device, non_blocking=True)


def copy_to_device(array: Any, target: Tensor) -> None:
    """Copy a tensor, or an array of the host, into a tensor on CUDA. This waits for nothing."""
    if not isinstance(array, Tensor):
        pinned = make_pinned(target)
        pinned.numpy()[...] = array
        array = pinned
    target.copy_(array, non_blocking=True)


def make_pinned(like: Tensor) -> Tensor:
    return torch.empty(like.shape, dtype=like.dtype, device="cpu", pin_memory=True)


class Download:
    """Copy tensors to the host, in one transfer for each type. On CUDA, only `wait` waits for it, in any thread."""

    def __init__(self, tensors: Sequence[Tensor]) -> None:
        self.copied: torch.cuda.Event | None = None
        self.shapes: list[list[torch.Size]] = []
        self.buffers: list[Tensor] = []
        for _, group in groupby(tensors, attrgetter("dtype")):
            parts = list(group)
            flat = [(part.detach() if part.requires_grad else part).flatten() for part in parts]
            packed = torch.cat(flat) if len(flat) > 1 else flat[0]
            self.shapes.append([part.shape for part in parts])
            buffer = make_pinned(packed).copy_(packed, non_blocking=True) if packed.is_cuda else packed.cpu()
            self.buffers.append(buffer)
        if tensors and tensors[0].is_cuda:
            self.copied = torch.cuda.Event(blocking=True)  # any other wait spins, on a core that the encoder needs
            self.copied.record(torch.cuda.current_stream(tensors[0].device))

    def wait(self) -> list[NDArray[Any]]:
        arrays = [buffer.numpy() for buffer in self.buffers]
        if self.copied is not None:
            self.copied.synchronize()
            arrays = [array.copy() for array in arrays]  # results that are kept must not lock the RAM
        return list(chain.from_iterable(map(unpack, arrays, self.shapes)))


def download(tensors: Sequence[Tensor]) -> list[NDArray[Any]]:
    """Return tensors as arrays, with one wait."""
    return Download(tensors).wait()


def unpack[Packed: Any](packed: Packed, shapes: Sequence[Sequence[int]]) -> list[Packed]:
    """Return consecutive views of a flat array."""
    ends = list(accumulate(map(math.prod, shapes)))
    return [packed[start:end].reshape(shape) for start, end, shape in zip([0, *ends], ends, shapes, strict=False)]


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
    """Do as `check_sums` for the images of a batch, (B, ...)."""
    check_sums([images.sum(tuple(range(1, images.ndim)), dtype=torch.float32)])


def check_sums(checksums: Sequence[Tensor]) -> None:
    """Raise NotFiniteError for the first image whose sum is NaN or infinite, unless `CHECKSUMS` collects them."""
    if (deferred := CHECKSUMS.get()) is not None:
        deferred.extend(checksums)
        return
    for sums in download(checksums):
        if not (is_finite := np.isfinite(sums)).all():
            raise NotFiniteError(int(is_finite.argmin()))
