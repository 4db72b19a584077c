"""Keep the recurrence of the compact network on a GPU: a frame goes up once, and its finished planes come down once."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any, cast

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from image_core.compact.doubler import Floats
from image_core.compact.upscaler import CompactUpscaler
from image_core.device.transfer import Download, upload
from image_core.errors import NotFiniteError
from image_core.images import AnyImage
from osediff_video.stage import Stage
from osediff_video.stages.doubled_planes import DoubledPicture, lanczos
from osediff_video.stages.recurrent import Input, Recurrence
from osediff_video.stages.resampling import Axis, Layout, lanczos_filter
from osediff_video.types import Frame
from osediff_video.types.frame import Samples


class Upload(Stage):
    """Copy the network's input to its GPU, in one transfer."""

    restarts = False

    def __init__(self, upscaler: CompactUpscaler) -> None:
        self.device = torch.device(upscaler.placement[0])

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            source = frame.side[Input]
            arrays = [array for array in (source.luma, source.chroma, source.flow) if array is not None]
            packed = upload([np.concatenate([array.ravel() for array in arrays])], self.device)[0]
            luma, chroma, *flow = unpacked(packed, [array.shape for array in arrays])
            yield frame.with_side(replace(source, luma=luma, chroma=chroma, flow=flow[0] if flow else None))


class GpuPicture(DoubledPicture):
    """Hold the network's result as tensors, which are not checked for NaN yet."""

    def rgb(self) -> AnyImage:
        """Return floats, so that the next model's check finds a NaN."""
        if self.is_adjusted:
            return super().rgb()
        full, restored = self.grid.layouts[0], self.restored()
        yuv = [resampled(*own, full) for own in restored]
        if len(yuv) < 3:
            yuv += upload([lanczos(self.planes, index, full) for index in (1, 2)], yuv[0].device).unbind()
        rows = self.to_rgb.tolist()
        return torch.stack([a * yuv[0] + b * yuv[1] + c * yuv[2] + d for a, b, c, d in rows], -1).clamp(0, 65535)

    def fetch(self, bit_depth: int) -> Callable[[], Samples]:
        bare = replace(self, doubled=None)
        if self.is_adjusted:  # the CPU has more to do with the planes
            wait = self.download(cast(Sequence[Tensor], self.doubled))
            return lambda: bare.with_planes(*wait()).rounded(bit_depth)
        wait = self.download([self.coded_there(*own, index, bit_depth) for index, own in enumerate(self.restored())])
        return lambda: bare.completed(wait(), bit_depth)

    def on_cpu(self) -> DoubledPicture:
        return self.with_planes(*self.download(cast(Sequence[Tensor], self.doubled))())

    def with_planes(self, luma: Floats, chroma: Floats) -> DoubledPicture:
        return DoubledPicture(self.planes, (luma, chroma), self.grid, self.model, self.is_rgb, self.place)

    def download(self, planes: Sequence[Tensor]) -> Callable[[], list[Any]]:
        """Start one transfer. Returns a function that waits for it, and raises NotFiniteError."""
        is_finite = cast(Sequence[Tensor], self.doubled)[0].sum().isfinite()
        download = Download(torch.cat([*(plane.flatten() for plane in planes), is_finite.to(planes[0].dtype)[None]]))
        shapes, bare = [tuple(plane.shape) for plane in planes], replace(self, doubled=None)

        def wait() -> list[Any]:
            packed = download.array()
            if not packed[-1]:
                raise NotFiniteError(0, bare.place, cast(CompactUpscaler, bare.model).placement[1] != "float32")
            return unpacked(packed.view(np.uint16) if packed.dtype == np.int16 else packed, shapes)

        return wait

    def coded_there(self, plane: Tensor, own: Layout, index: int, bit_depth: int) -> Tensor:
        """Do as `coded`, where the plane is."""
        gain, offset = self.coding(index, bit_depth)
        values = gain * resampled(plane, own, self.grid.layouts[index]) + offset
        return rounded(values, max(bit_depth, self.planes.bit_depth))


class GpuRecurrence(Recurrence):
    """Run the network after `Upload`, in the same thread."""

    picture, own_thread = GpuPicture, False


def unpacked(packed: Tensor | NDArray[Any], shapes: Sequence[tuple[int, ...]]) -> list[Any]:
    ends = np.cumsum([0, *map(np.prod, shapes)]).tolist()
    return [packed[ends[number] : ends[number + 1]].reshape(shape) for number, shape in enumerate(shapes)]


def resampled(plane: Tensor, source: Layout, target: Layout) -> Tensor:
    """Do as `resampling.resampled`, where the plane is."""
    for old, new in zip(source, target, strict=True):
        (places, weights), *others = taps(old, new, plane.device)
        result = plane.index_select(0, places) * weights
        for places, weights in others:
            result.addcmul_(plane.index_select(0, places), weights)
        plane = result.T
    return plane


@lru_cache(16)
def taps(old: Axis, new: Axis, device: torch.device) -> list[tuple[Tensor, Tensor]]:
    """Return the rows that each tap of a filter reads, and their weights."""
    starts, weights, _ = lanczos_filter(old, new)
    places = (starts + np.arange(weights.shape[1])[:, None]).clip(0, old.samples - 1)
    return list(zip(upload(list(places), device), upload(list(weights.T[..., None]), device), strict=True))


def rounded(plane: Tensor, bit_depth: int) -> Tensor:
    """Return code values as uint8, or as the bits of uint16, which few operations of torch take."""
    return (plane.clamp(0, (1 << bit_depth) - 1) + 0.5).int().to(torch.uint8 if bit_depth == 8 else torch.int16)
