"""Plan SeedVR2's memory: the length of clips, the tiles of encoder and decoder, and what is left for the weights.

Clips and tiles come first, since they decide the result. Weights only take time to fetch.
"""

import math
from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from image_core.device.free_memory import free_ram
from image_core.device.memory import SHARE_OF_FREE, SMALLEST_TILE_PX, Size, Workload
from image_core.device.offload import Room
from image_core.device.tiling import Tiling
from image_core.images import LATENT_PX
from image_core.networks.seedvr2.autoencoder import FRAMES_PER_LATENT
from image_core.networks.seedvr2.transformer import PATCH
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.clips import ClipPlanner

MULTIPLE = PATCH * LATENT_PX
REFLECTED_ROWS = 8
BLACK_ROWS = 16
"""Below each frame, after the reflected rows. Others found that this steadies its lower edge and its brightness."""


class Peaks(NamedTuple):
    """Hold each network's peak for one pixel of a tile, in multiples of the autoencoder's finest width."""

    encoder: float
    decoder: float


CLIP_PEAKS = Peaks(48, 56)
STILL_PEAKS = Peaks(5.25, 7.25)

WINDOW_VALUES = 100_000
"""The peak of one block beside the tokens, in multiples of the width: its weights and the largest window."""

FRAME_BYTES = 15
TILE_BYTES = 36
"""In RAM, for each frame of a clip: per output pixel the frame and its source, and per pixel of a tile three copies."""

SHARE_OF_RAM = 0.75
SHARE_WITH_WEIGHTS = 0.8
"""Of the device's free memory. The rest is for the workspaces of convolutions, and for fragmentation."""


def pad_size(size: Size) -> Size:
    """Return the size at which frames pass the networks."""
    height = math.ceil((size[0] + REFLECTED_ROWS) / MULTIPLE) * MULTIPLE
    return height + BLACK_ROWS, math.ceil(size[1] / MULTIPLE) * MULTIPLE


def list_tiles(size: Size, tile_px: int | None, options: UpscaleOptions) -> list[Size]:
    """Return the size of each tile in which a frame passes the encoder or the decoder."""
    rows, columns = (side // LATENT_PX for side in pad_size(size))
    overlap = options.tile_overlap_px // LATENT_PX
    side = tile_px // LATENT_PX if tile_px else max(rows, columns)
    boxes = Tiling(rows, columns, max(side, 2 * overlap), overlap, even=True).boxes
    return [(height * LATENT_PX, width * LATENT_PX) for _, _, height, width in boxes]


def round_tile(side: float) -> int:
    return max(SMALLEST_TILE_PX, int(side) // LATENT_PX * LATENT_PX)


class SeedVR2Planner(ClipPlanner):
    """width: of the transformer. finest_width: of the autoencoder. item_bytes: of the precision of each of them."""

    def __init__(self, device: str, width: int, finest_width: int, item_bytes: tuple[int, int]) -> None:
        super().__init__(device, FRAMES_PER_LATENT)
        self.token_bytes = 4 * width
        self.block_bytes = WINDOW_VALUES * width * item_bytes[0]
        self.feature_bytes = finest_width * item_bytes[1]
        self.bytes_per_pixel = int(CLIP_PEAKS.decoder * self.feature_bytes)
        self.ram_bytes = int(free_ram() * SHARE_OF_RAM)
        self.shares_ram = self.device_type in ("cpu", "mps")

    @property
    def tile_bytes(self) -> int:
        """Return what a tile may take. Where there is one memory, the frames of a clip need the other half."""
        return self.room_bytes // 2 if self.shares_ram and not self.is_for_stills else self.room_bytes

    def choose_workload(self, size: Size, options: UpscaleOptions, report: Callable[[str], None]) -> Workload:
        workload = Workload(1, options.tile_px) if options.tile_px else self.choose_tiles(size)
        if workload.tile_px != options.tile_px and (size, self.is_for_stills) not in self.reported:
            self.reported.add((size, self.is_for_stills))
            report(f"{size[1]} x {size[0]} is more than fits in memory: working in {workload.division}")
        if self.is_for_stills:
            return workload
        on_device = (self.room_bytes - self.block_bytes) // self.count_token_bytes(size)
        ram_bytes = self.ram_bytes - self.tile_bytes if self.shares_ram else self.ram_bytes
        in_ram = ram_bytes // (FRAMES_PER_LATENT * self.count_frame_bytes(size, workload, options))
        return replace(workload, batch=self.count_frames(options, min(on_device, in_ram) - 1))

    def choose_tiles(self, size: Size) -> Workload:
        """Return the largest tiles of each network. The encoder's are larger, and change the result more."""
        padded = pad_size(size)
        peaks = STILL_PEAKS if self.is_for_stills else CLIP_PEAKS
        encoder, decoder = (self.tile_bytes / (peak * self.feature_bytes) for peak in peaks)
        if decoder >= math.prod(padded):
            return Workload(1, None)
        encoder_px = max(padded) if encoder >= math.prod(padded) else round_tile(math.sqrt(encoder))
        return Workload(1, round_tile(math.sqrt(decoder)), encoder_tile_px=encoder_px)

    def count_token_bytes(self, size: Size) -> int:
        """Return what the transformer holds of one latent frame."""
        return self.token_bytes * math.prod(pad_size(size)) // MULTIPLE**2

    def count_frame_bytes(self, size: Size, workload: Workload, options: UpscaleOptions) -> int:
        """Return the RAM for one frame of a clip."""
        tile = list_tiles(size, workload.tile_px, options)[0]
        return FRAME_BYTES * math.prod(pad_size(size)) + TILE_BYTES * math.prod(tile)

    def count_pixels(self, size: Size, workload: Workload, options: UpscaleOptions) -> int:
        return sum(map(math.prod, list_tiles(size, workload.tile_px, options)))

    def find_room_for_weights(self, size: Size, workload: Workload, options: UpscaleOptions) -> Room:
        """Return the memory that a workload leaves free."""
        peaks = [(workload.batch // FRAMES_PER_LATENT + 1) * self.count_token_bytes(size)]
        values = STILL_PEAKS if workload.batch == 1 else CLIP_PEAKS
        for peak, tile_px in zip(values, (workload.encoder_px, workload.tile_px), strict=True):
            peaks.append(int(peak * self.feature_bytes * math.prod(list_tiles(size, tile_px, options)[0])))
        on_device = int(self.room_bytes / SHARE_OF_FREE * SHARE_WITH_WEIGHTS) - self.block_bytes - max(peaks)
        frames = workload.batch * self.count_frame_bytes(size, workload, options)
        if self.shares_ram:
            return Room(on_device - frames, 0)
        return Room(on_device, self.ram_bytes - frames)

    def lower(self, size: Size, failed: Workload) -> Workload:
        """Try smaller tiles in both networks. Raises OutOfMemoryError at the smallest."""
        whole = max(pad_size(size))
        encoder, decoder = (min(tile_px or whole, whole) for tile_px in (failed.encoder_px, failed.tile_px))
        if max(encoder, decoder) <= SMALLEST_TILE_PX:
            return super().lower(size, failed)
        lighter = replace(failed, tile_px=round_tile(0.7 * decoder), encoder_tile_px=round_tile(0.7 * encoder))
        self.fix(size, lighter)
        return lighter
