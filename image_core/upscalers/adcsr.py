"""Upscale with AdcSR: overlapping tiles of its training size, in batches, and one colour fix after stitching."""

import math
from collections.abc import Callable
from dataclasses import replace
from functools import partial

import numpy as np
import torch
from torch import Tensor

from image_core.bundle import verify_bundle
from image_core.color import ColorStats, match_statistics
from image_core.device.memory import MAX_BATCH, Size, TilePlanner, Workload
from image_core.device.tiling import run_tiled
from image_core.device.transfer import download_images, upload_images
from image_core.device.workers import WorkerLayout
from image_core.engines.interface import ImageNetwork, LoadSpec, Networks, Progress, open_engine
from image_core.images import LATENT_PX, ImageArray, Values, crop, pad_to_multiple
from image_core.kernel.replace_layers import use_kernel_for_narrow_layers
from image_core.models.adcsr import load_adcsr
from image_core.models.fold import can_pack, fold_products, pack_convolutions
from image_core.models.identity import weights_digest
from image_core.options import UpscaleOptions
from image_core.upscalers.image_network import predict_each, upscale_whole
from image_core.upscalers.interface import Batch, Prediction, Request, Upscaler

SCALE = 4
TILE = 128
"""The side of its training inputs. Larger tiles are reported to spoil smooth areas."""

TILE_PX = SCALE * TILE
MULTIPLE = 16
"""Of the sides that the network takes."""

BYTES_PER_PIXEL = 3000
"""Of a tile's output, with room to spare. The peak lies in the layers that stay in float32 at any precision."""

STITCHING_BYTES = 28
"""Of each pixel of a frame at x4, in main memory: the sum of the tiles, their weights, and the result."""

LEAST_VARIANCE = 1e-12
"""Only prevents a division by zero: the makers add none, so a flat frame stays flat."""


class AdcSRPlanner(TilePlanner):
    """Plan how many tiles make a batch: as many as a square of `Workload.tile_px` has the area for."""

    def plan(
        self, size: Size, options: UpscaleOptions, report: Callable[[str], None] = lambda _: None, workers: int = 1
    ) -> Workload:
        fitting = self.room_px(options) // TILE_PX**2
        most = 1 if self.device_type == "cpu" else MAX_BATCH  # a CPU gives each worker a frame instead
        count = max(1, min(fitting, most))
        side = math.ceil(TILE_PX * count**0.5 / LATENT_PX) * LATENT_PX
        planned = replace(options, tile_px=options.tile_px or side, batch=options.batch or workers)
        return super().plan(size, planned, report, workers)

    def layout(self, size: Size, options: UpscaleOptions, threads: int | None = None) -> WorkerLayout:
        layout = super().layout(size, options, threads)
        stitched_px = size[0] * size[1] * (SCALE / options.scale) ** 2
        worker_bytes = BYTES_PER_PIXEL * TILE_PX**2 + STITCHING_BYTES * stitched_px
        return replace(layout, workers=min(layout.workers, max(1, int(self.room_bytes / worker_bytes))))

    def lower(self, size: Size, failed: Workload) -> Workload:
        """Try one tile at a time before smaller tiles, which change the result."""
        if failed.tile_px is None or failed.tile_px <= TILE_PX:
            return super().lower(size, failed)
        lighter = replace(failed, tile_px=TILE_PX)
        self.fix(size, lighter)
        return lighter


class AdcSRUpscaler(Upscaler):
    """Upscale by 4, and resample to any other size. Raises CheckpointError."""

    generative = True

    def __init__(self, spec: LoadSpec) -> None:
        bundle = spec.bundle
        planner = AdcSRPlanner(spec.device, BYTES_PER_PIXEL)
        super().__init__(spec.options, planner, bundle.config.name, spec.identity(weights_digest(bundle)), spec.report)
        self.default_color_fix = bundle.config.color_fix
        self.runtime = open_engine(spec, self.workers.threads_of_call)
        self.network = spec.module
        if self.network is None:
            verify_bundle(bundle)
            self.network = load_adcsr(bundle, spec.device, getattr(torch, spec.dtype))
            self.optimize_network(spec)

    def optimize_network(self, spec: LoadSpec) -> None:
        fold_products(self.network.unet)
        if spec.engine == "kernel":
            self.kernel = use_kernel_for_narrow_layers(self.network, spec.report)
        if can_pack(self.network):
            pack_convolutions(self.network.unet)

    @property
    def networks(self) -> Networks:
        return ("decoder", self.network.decoder), ("UNet", self.network.unet)

    def forward(self, batch: Batch) -> list[Prediction]:
        # AdaIN has to come before the clamp and the resampling, so `run_network` applies it
        rest = self.with_options(replace(self.options, color_fix="none")) if self.color_fix == "adain" else self

        def upscale(request: Request) -> ImageArray:
            network = ImageNetwork(partial(self.run_network, request.color_stats), SCALE)
            return upscale_whole(rest, batch, network, request)

        return predict_each(batch, upscale)

    @torch.inference_mode()
    def run_network(
        self, stats: ColorStats | None, image: Values, planned_side: int, overlap: int, progress: Progress
    ) -> Values:
        """Implement `ImageNetwork.run`. Tiles are stitched in main memory, so VRAM does not grow with the frame."""
        tile = min(TILE, planned_side)
        source = upload_images([image], torch.device("cpu"))
        stitched = run_tiled(
            self.run_tiles, [(source, 1)], SCALE, tile, min(overlap, tile // 2), progress,
            batch=planned_side**2 // tile**2,
        )  # fmt: skip
        [result] = download_images(stitched)
        if self.color_fix == "adain":
            match_source_colors(result, image, stats)
        return result.clip(-1, 1, out=result)

    def run_tiles(self, tiles: Tensor) -> Tensor:
        height, width = tiles.shape[2:]
        result = self.network(pad_to_multiple(tiles, MULTIPLE).to(self.device))
        return crop(result, SCALE * height, SCALE * width).cpu()


def match_source_colors(result: Values, source: Values, stats: ColorStats | None) -> None:
    """Apply the makers' AdaIN in place: against the source at its own size. stats: smooth it over a scene."""
    for channel in range(3):
        change = (stats.shift[channel], stats.gain[channel]) if stats else (0.0, 1.0)
        own, wanted = (image[..., channel] * np.float32(127.5) for image in (result, source))
        result[..., channel] = match_statistics(own, wanted, change, LEAST_VARIANCE) / 127.5


load = AdcSRUpscaler
load_module = load_adcsr
