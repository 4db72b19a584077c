"""Run a community model: a file of PyTorch weights, an ONNX file, or a model of the catalogue."""

from functools import lru_cache

from image_core.arrays.placement import get_device, make_contiguous
from image_core.arrays.steps import run_step
from image_core.device.memory import TilePlanner
from image_core.engines.interface import LoadSpec, Networks, Progress, open_engine
from image_core.images import Values
from image_core.models.identity import weights_digest
from image_core.networks.community.catalogue import WEAK_DENOISE
from image_core.options.controls import USUAL_DENOISE, given_controls
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.grid import remove_grid
from image_core.upscalers.image_network import upscale_batch
from image_core.upscalers.interface import Batch, Prediction, Upscaler
from image_core.upscalers.traits import BlendProfile

BLEND_LIMIT_PER_SCALE, MOST_BLEND_LIMIT = 4, 8
"""Flicker grows with the share of pixels that a model invents. Measured by benchmarks/community_flicker.py."""


class CommunityUpscaler(Upscaler):
    """Upscale with a single-image network. Raises CheckpointError."""

    def __init__(self, spec: LoadSpec) -> None:
        bundle, planner = spec.bundle, TilePlanner(spec.device, bytes_per_pixel=1)
        digest = weights_digest(bundle) if bundle.kind.is_folder else bundle.config.files[bundle.names[0]][:16]
        super().__init__(spec.options, planner, bundle.config.name, spec.identity(digest), spec.report)
        engine = open_engine(spec, self.workers.threads_of_call)
        self.mixes = bundle.holds(f"{WEAK_DENOISE}.safetensors")
        self.load_network = lru_cache(maxsize=4)(engine.load_image_network)
        self.network = self.load_network(self.choose_denoise(spec.options))
        self.adopt_engine(engine)
        planner.bytes_per_pixel = self.network.bytes_per_pixel
        planner.most_workers = 1 if engine.provider else None  # onnxruntime has its own threads
        # flicker is many small differences, while ghosts and lost detail are a few large ones
        self.blend = BlendProfile(2, min(BLEND_LIMIT_PER_SCALE * self.network.scale, MOST_BLEND_LIMIT))

    def choose_denoise(self, options: UpscaleOptions) -> float:
        """Return the share of the main weights."""
        return given_controls(options).get("denoise", USUAL_DENOISE) if self.mixes else 1.0

    def with_options(self, options: UpscaleOptions) -> Upscaler:
        other = super().with_options(options)
        if self.choose_denoise(options) != self.choose_denoise(self.options):
            vars(other)["network"] = self.load_network(self.choose_denoise(options))
        return other

    @property
    def networks(self) -> Networks:
        return (("model", self.network.module),)

    @property
    def computes_regions(self) -> bool:
        # a colour fix depends on the whole frame, and TensorRT builds an engine for every size
        return not (self.adjusts_output or self.provider)

    def forward(self, batch: Batch) -> list[Prediction]:
        is_raw = self.options.keep_grid or self.network.scale == 1
        return upscale_batch(self, batch, self.network if is_raw else self.network._replace(run=self.run_without_grid))

    def run_without_grid(self, image: Values, tile_px: int, overlap_px: int, progress: Progress) -> Values:
        result = make_contiguous(self.network.run(image, tile_px, overlap_px, progress))
        return run_step(get_device(result), remove_grid, result, self.network.scale)


load = CommunityUpscaler
