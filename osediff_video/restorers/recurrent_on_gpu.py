"""Keep the recurrence of the compact network on a GPU: a frame goes up once, and its finished planes come down once."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any, cast

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from image_core.device.transfer import Download, upload
from osediff_video.restorers.doubled_planes import OutputGrid, is_adjusted, output_frame, restored_planes, unit_of
from osediff_video.restorers.recurrent import Input, Pair, RecurrentRestorer
from osediff_video.restorers.resampling import Axis, Layout, lanczos_filter
from osediff_video.types import Frame


class GpuRecurrentRestorer(RecurrentRestorer):
    """Implement `Restorer`. One thread uses the device; the next waits for its downloads."""

    keeps_tensors = True

    def doubled(self, pairs: Iterable[Pair], start: int) -> Iterator[tuple[Input, Any]]:
        for source, doubled in super().doubled(self.uploaded(pairs), start):
            model, planes = self.overrides.at(source.frame).upscaler, cast(Sequence[Tensor], doubled)
            is_finite = planes[0].sum().isfinite()
            if not is_adjusted(model):  # else the CPU has more to do with the planes
                grid, gain = OutputGrid.of(source.planes, self.plan), unit_of(source.planes)
                restored = zip(restored_planes(source.planes, doubled, model), grid.layouts, strict=False)
                planes = [rounded(gain * resampled(*own, target), source.planes.bit_depth) for own, target in restored]
            packed = torch.cat([*(plane.flatten() for plane in planes), is_finite.to(planes[0].dtype)[None]])
            yield source, (Download(packed), [tuple(plane.shape) for plane in planes])

    def uploaded(self, pairs: Iterable[Pair]) -> Iterator[Pair]:
        ahead: Input | None = None
        for current, following in pairs:
            current = ahead if ahead is not None and ahead.position == current.position else self.on_device(current)
            if following is not None and (ahead is None or ahead.position != following.position):
                ahead = self.on_device(following)
            yield current, following and ahead

    def on_device(self, source: Input) -> Input:
        arrays = [array for array in (source.luma, source.chroma, source.flow) if array is not None]
        device = torch.device(self.upscaler.placement[0])
        packed = upload([np.concatenate([array.ravel() for array in arrays])], device)[0]
        luma, chroma, *flow = unpacked(packed, [array.shape for array in arrays])
        return replace(source, luma=luma, chroma=chroma, flow=flow[0] if flow else None)

    def finished(self, results: Iterable[tuple[Input, Any]]) -> Iterator[Frame]:
        for source, (download, shapes) in results:
            model, packed = self.overrides.at(source.frame).upscaler, download.array()
            if not packed[-1]:
                raise self.not_finite(source)
            planes = unpacked(packed.view(np.uint16) if packed.dtype == np.int16 else packed, shapes)
            if is_adjusted(model):
                yield output_frame(source.frame, source.planes, (planes[0], planes[1]), self.plan, model)
            else:
                yield OutputGrid.of(source.planes, self.plan).frame(source.frame, source.planes, planes)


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
