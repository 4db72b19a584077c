"""Upscale with AdcSR: overlapping tiles of its training size, in batches, and one colour fix after stitching."""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

import torch
from torch import Tensor

from image_core.arrays.color import fix_colors
from image_core.arrays.placement import get_device, get_namespace, move
from image_core.bundle import verify_bundle
from image_core.device.memory import MAX_BATCH, Size, TilePlanner, Workload
from image_core.device.tiling import Tiling
from image_core.device.transfer import check_result, upload_images
from image_core.device.workers import WorkerLayout
from image_core.engines.interface import LoadSpec, Networks, open_engine
from image_core.errors import numbering_from
from image_core.images import LATENT_PX, ImageArray, Values, crop, pad_to_multiple
from image_core.kernel.replace_layers import use_kernel_for_narrow_layers
from image_core.models.identity import weights_digest
from image_core.models.importers.adcsr import load_adcsr
from image_core.networks.unet_folding import can_pack, fold_products, pack_convolutions
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.image_network import choose_tiles, finish_whole, predict_each, read_source
from image_core.upscalers.interface import Batch, Prediction, Request, Upscaler
from image_core.upscalers.stitching import stitch_tiles

SCALE = 4
TILE = 128
"""The side of its training inputs. Larger tiles are reported to spoil smooth areas."""

TILE_PX = SCALE * TILE
MULTIPLE = 16
"""Of the sides that the network takes."""

BYTES_PER_PIXEL = 3000
"""Of a tile's output, with room to spare. The peak lies in the layers that stay in float32 at any precision."""

STITCHING_BYTES = 28
"""Of each pixel of a frame at x4, in main memory: the sum of the tiles, and the result while it is resampled."""

LEAST_VARIANCE = 1e-12
"""Only prevents a division by zero: the makers add none, so a flat frame stays flat."""


class Inputs(NamedTuple):
    """Hold a request, the size of its output, and its image as floats."""

    request: Request
    size: Size
    source: Values


class Tiles(NamedTuple):
    """Hold the network's results for one image."""

    tiling: Tiling
    tiles: Iterable[Tensor]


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
        if self.device_type == "cuda" and spec.dtype != "float32":
            self.network.allow_tensor_cores()

    @property
    def networks(self) -> Networks:
        return ("decoder", self.network.decoder), ("UNet", self.network.unet)

    def forward(self, batch: Batch) -> list[Prediction]:
        def upscale(request: Request) -> ImageArray:
            inputs = self.preprocess_request(request, batch.size, batch.workload)
            tiles = self.compute_tiles(inputs, batch.workload)  # each is freed when stitched
            return self.postprocess_output(inputs, tiles)

        return predict_each(batch, upscale)

    @property
    def has_steps(self) -> bool:
        return True

    def preprocess_request(self, request: Request, size: Size, workload: Workload | None = None) -> Inputs:
        return Inputs(request, size, read_source(request, self.find_array_device(size, workload)))

    def infer_batch(self, inputs: Sequence[Inputs], size: Size, workload: Workload) -> list[Tiles]:  # noqa: ARG002
        outputs = []
        for index, one in enumerate(inputs):
            with numbering_from(index):
                tiling, tiles = self.compute_tiles(one, workload)
                outputs.append(Tiles(tiling, list(tiles)))
        return outputs

    def compute_tiles(self, inputs: Inputs, workload: Workload) -> Tiles:
        """Return tiles that are computed when they are read. Where VRAM is short, they go to main memory."""
        source = inputs.source
        planned_side, overlap = choose_tiles(self, workload, SCALE)
        side = min(TILE, planned_side)
        tiling = Tiling(len(source), source.shape[1], side, min(overlap, side // 2))
        planes = [(upload_images([source], get_device(source) or torch.device("cpu")), 1)]
        return Tiles(tiling, tiling.compute(self.run_tiles, planes, self.progress, planned_side**2 // side**2))

    @torch.inference_mode()
    def run_tiles(self, tiles: Tensor) -> Tensor:
        """Upscale (B, 3, h, w) to (B, 4h, 4w, 3), both in the same memory. Raises NotFiniteError."""
        height, width = tiles.shape[2:]
        result = self.network(pad_to_multiple(tiles, MULTIPLE).to(self.device))
        check_result(result)
        return crop(result, SCALE * height, SCALE * width).permute(0, 2, 3, 1).contiguous().to(tiles.device)

    def postprocess_output(self, inputs: Inputs, output: Tiles) -> ImageArray:
        """Stitch the tiles. As in the makers' code, AdaIN reads the small source and comes before the clamp."""
        request, size, source = inputs
        device = get_device(source)
        result = stitch_tiles(output.tiling, (move(tile[0], device) for tile in output.tiles), SCALE, device)
        rest: Upscaler = self
        if self.color_fix == "adain":
            fix_colors(result, source, "adain", False, request.color_stats, LEAST_VARIANCE)
            rest = self.with_options(replace(self.options, color_fix="none"))
        return finish_whole(rest, size, request, get_namespace(result).clip(result, -1, 1, out=result))


load = AdcSRUpscaler
load_module = load_adcsr
