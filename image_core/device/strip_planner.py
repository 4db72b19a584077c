"""Plan for Stable Diffusion: strips, whose result is that of the whole image, wherever they fit; else tiles."""

from collections.abc import Callable
from dataclasses import replace
from functools import cached_property, partial

import torch

from image_core.device.attention import count_attention_bytes
from image_core.device.free_memory import free_ram
from image_core.device.memory import SHARE_OF_FREE, SMALLEST_TILE_PX, Planner, Size, Workload
from image_core.device.strip_store import Store
from image_core.device.strips import Strips
from image_core.images import LATENT_PX
from image_core.options.upscale import UpscaleOptions

HELD_VALUES, UNET_VALUES = 340, 130
"""For each output pixel: of the feature map that strips hold, 256 channels and margins; of the UNet at its peak."""

MOST_PX = 4096 * 2304
"""Attention grows with the square of the area: beyond 4K it would be most of the work."""

MPS_MOST_PX = 8_300_000
"""MPS refuses tensors of 2**31 values, and the VAE's widest feature map has 256 for each pixel. One 4K frame fits."""

STRIP_SHARE = 0.25
"""Of a tile's memory, for the strip that is computed. The rest may hold the feature map."""

MAP_SHARE_OF_FREE = 0.7
"""Of a card's memory, for the feature map. It exceeds `SHARE_OF_FREE`, since these bytes are counted, not estimated."""

OFFLOADING = "the GPU has no room for all strips: some wait in RAM, which is slow; a smaller output avoids that"

LEAST_ROWS, MOST_ROWS = 16, 64
ATTENTION_HEADS = 5
"""Of the UNet's finest level."""

UNET_TILE = 96
"""The side of the tiles that the UNet always runs in, in latent positions."""

MIDDLE_WIDTH = 512
MIDDLE_VALUES = 6 * MIDDLE_WIDTH
"""For each latent position, of the VAE's middle block, which runs whole: six feature maps around its attention."""


class StripPlanner(Planner):
    """Choose between strips and tiles for an image that is too large. value_bytes: of the model's precision."""

    def __init__(self, device: object, bytes_per_pixel: int, value_bytes: int) -> None:
        super().__init__(device, bytes_per_pixel)
        self.value_bytes = value_bytes
        self._first_failed: dict[Size, Workload] = {}

    @cached_property
    def host_bytes(self) -> int:
        """Return how much main memory a GPU's feature map may take."""
        return int(free_ram() * SHARE_OF_FREE)

    @property
    def map_bytes(self) -> int:
        """Return how much of a card's memory the feature map may take."""
        return int(self.room_bytes / SHARE_OF_FREE * MAP_SHARE_OF_FREE)

    @property
    def can_offload(self) -> bool:
        return self.device_type == "cuda"

    def room_px(self, options: UpscaleOptions) -> int:
        pixels = super().room_px(options)
        return min(pixels, MPS_MOST_PX) if self.device_type == "mps" else pixels

    def completed(self, workload: Workload, size: Size) -> Workload:
        if workload.in_strips is not None or workload.tile_px is None or max(size) <= workload.tile_px:
            return workload
        return replace(workload, in_strips=self.strips_fit(size[0] * size[1]))

    def strips_fit(self, pixels: int) -> bool:
        held = pixels * HELD_VALUES * self.value_bytes
        room = max(self.map_bytes, self.host_bytes) if self.can_offload else self.room_bytes * (1 - STRIP_SHARE)
        return pixels <= MOST_PX and held <= room and self.count_unsplit_bytes(pixels) <= self.room_bytes

    def count_unsplit_bytes(self, pixels: int) -> int:
        """Return the peak of what strips do not divide: one tile of the UNet, or the VAE's middle block."""
        positions = pixels // LATENT_PX**2
        tile_positions = min(positions, UNET_TILE**2)
        unet = tile_positions * LATENT_PX**2 * UNET_VALUES
        if self.device_type == "mps":  # where the UNet's attention may hold all of its scores at once
            unet += ATTENTION_HEADS * tile_positions**2
        attention_bytes = count_attention_bytes(self.device_type, positions, MIDDLE_WIDTH)
        return max(unet * self.value_bytes, positions * MIDDLE_VALUES * self.value_bytes + attention_bytes)

    def lower(self, size: Size, failed: Workload) -> Workload:
        """After strips try the thinnest, all offloaded, and only then tiles: those change the result."""
        if not failed.in_strips or failed.batch > 1:
            return super().lower(size, failed)
        with self.lock:
            could_offload = self.can_offload and size not in self._first_failed
            first = self._first_failed.setdefault(size, failed)
            thinnest = replace(failed, tile_px=min(failed.tile_px or SMALLEST_TILE_PX, SMALLEST_TILE_PX))
            lighter = thinnest if thinnest != failed or could_offload else replace(first, in_strips=False)
            self.fix(size, lighter)
            return lighter

    def strips(
        self,
        workload: Workload,
        size: Size,
        progress: Callable[[float], None] = lambda _: None,
        report: Callable[[str], None] = lambda _: None,
    ) -> Strips:
        """Return strips that keep within the memory of the workload. report: told of each that is offloaded."""
        device = torch.device(self.device)
        if workload.tile_px is None:
            return Strips(MOST_ROWS, device, Store(), progress)
        rows = min(MOST_ROWS, max(LEAST_ROWS, int(workload.tile_px**2 * STRIP_SHARE / size[1]) // 2 * 2))
        if not self.can_offload:
            return Strips(rows, device, Store(), progress)
        room_bytes = 0 if self._first_failed else self.map_bytes  # a shortage shows that less is free than was measured
        return Strips(rows, device, Store(room_bytes, partial(report, OFFLOADING)), progress)
