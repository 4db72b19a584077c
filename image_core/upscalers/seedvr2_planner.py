"""Plan SeedVR2's memory: the length of clips, and the tiles of the autoencoder."""

import math
from collections.abc import Callable
from dataclasses import replace

from image_core.device.free_memory import free_ram
from image_core.device.memory import SMALLEST_TILE_PX, Size, Workload
from image_core.images import LATENT_PX
from image_core.options import UpscaleOptions
from image_core.seedvr2.autoencoder import FRAMES_PER_LATENT
from image_core.seedvr2.transformer import PATCH
from image_core.upscalers.clips import ClipPlanner

MULTIPLE = PATCH * LATENT_PX
REFLECTED_ROWS = 8
BLACK_ROWS = 16
"""Below each frame, after the reflected rows. Others found that this steadies its lower edge and its brightness."""

DECODER_VALUES = 56
"""The decoder's peak for each pixel of a tile, in multiples of its finest width. The encoder needs less."""

WINDOW_VALUES = 100_000
"""The peak of one block beside the tokens, in multiples of the width: its weights and the largest window."""

FRAME_BYTES = 18
"""In RAM, for each output pixel of each frame of a clip: the frame in float32, a tile of it, and its source."""

SHARE_OF_RAM = 0.75


def pad_size(size: Size) -> Size:
    """Return the size at which frames pass the networks."""
    height = math.ceil((size[0] + REFLECTED_ROWS) / MULTIPLE) * MULTIPLE
    return height + BLACK_ROWS, math.ceil(size[1] / MULTIPLE) * MULTIPLE


class SeedVR2Planner(ClipPlanner):
    """width: of the transformer. finest_width: of the autoencoder. item_bytes: of the precision that computes."""

    def __init__(self, device: str, width: int, finest_width: int, item_bytes: int) -> None:
        super().__init__(device, FRAMES_PER_LATENT)
        self.bytes_per_pixel = DECODER_VALUES * finest_width * item_bytes
        self.token_bytes = 4 * width
        self.block_bytes = WINDOW_VALUES * width * item_bytes
        self.ram_bytes = int(free_ram() * SHARE_OF_RAM)

    def choose_workload(self, size: Size, options: UpscaleOptions, report: Callable[[str], None]) -> Workload:
        height, width = pad_size(size)
        pixels = height * width
        on_device = (self.room_bytes - self.block_bytes) // (self.token_bytes * pixels // MULTIPLE**2)
        ram_bytes = self.ram_bytes if self.is_on_gpu else self.ram_bytes - self.room_bytes // 2
        in_ram = ram_bytes // (FRAME_BYTES * FRAMES_PER_LATENT * pixels)
        workload = Workload(self.count_frames(options, min(on_device, in_ram) - 1), options.tile_px)
        fitting_px = (self.room_bytes if self.is_on_gpu else self.room_bytes // 2) // self.bytes_per_pixel
        if options.tile_px or fitting_px >= pixels:
            return workload
        workload = replace(workload, tile_px=max(SMALLEST_TILE_PX, math.isqrt(fitting_px) // LATENT_PX * LATENT_PX))
        if size not in self.reported:
            self.reported.add(size)
            report(f"{size[1]} x {size[0]} is more than fits in memory: working in {workload.division}")
        return workload

    def lower(self, size: Size, failed: Workload) -> Workload:
        """Try smaller tiles. Raises OutOfMemoryError at the smallest."""
        side = min(failed.tile_px or math.inf, max(pad_size(size)))
        if side <= SMALLEST_TILE_PX:
            return super().lower(size, failed)
        lighter = replace(failed, tile_px=max(SMALLEST_TILE_PX, int(side * 0.7) // LATENT_PX * LATENT_PX))
        self.fix(size, lighter)
        return lighter
