"""Run a community model: a file of PyTorch weights, an ONNX file, or a model of the catalogue."""

from collections.abc import Sequence
from functools import lru_cache, partial

from image_core.backends.kernel.binding import Binding
from image_core.backends.kernel.feedforward import Feedforward
from image_core.backends.kernel.usable import usable
from image_core.community.catalogue import WEAK_DENOISE
from image_core.community.compact_weights import read_compact
from image_core.community.loaded import Loaded, main_file
from image_core.controls import USUAL_DENOISE, given_controls
from image_core.device.installation import require_torch
from image_core.device.memory import TilePlanner
from image_core.kinds import ONNX
from image_core.models.identity import weights_digest
from image_core.options import UpscaleOptions
from image_core.upscalers.feedforward import upscale_on_kernel
from image_core.upscalers.interface import Batch, LoadSpec, Prediction, Upscaler

BLEND_LIMIT_PER_SCALE, MOST_BLEND_LIMIT = 4, 8
"""Flicker grows with the share of pixels that a model invents. Measured by benchmarks/community_flicker.py."""


class CommunityUpscaler(Upscaler):
    """Upscale with a single-image network. Raises CheckpointError."""

    def __init__(self, spec: LoadSpec) -> None:
        bundle = spec.bundle
        self.mixes = bundle.holds(f"{WEAK_DENOISE}.safetensors")
        self.load = lru_cache(maxsize=4)(partial(load_network, spec))
        self.loaded = loaded = self.load(self.denoise_of(spec.options))
        planner = TilePlanner(spec.device, loaded.bytes_per_pixel)
        digest = weights_digest(bundle) if bundle.kind.is_folder else bundle.config.files[bundle.names[0]][:16]
        super().__init__(spec.options, planner, bundle.config.name, spec.identity(digest), spec.report)
        self.kernel, self.provider = loaded.kernel, loaded.provider
        self.uses_torch = not isinstance(loaded.network, Feedforward)
        self.blend_limit = min(BLEND_LIMIT_PER_SCALE * loaded.scale, MOST_BLEND_LIMIT)
        if loaded.provider:
            self.identity += f" onnxruntime-{loaded.provider.lower()} {loaded.runtime}"
            planner.most_workers = 1  # the runtime has its own threads

    def denoise_of(self, options: UpscaleOptions) -> float:
        """Return the share of the main weights."""
        return given_controls(options).get("denoise", USUAL_DENOISE) if self.mixes else 1.0

    def with_options(self, options: UpscaleOptions) -> Upscaler:
        other = super().with_options(options)
        if self.denoise_of(options) != self.denoise_of(self.options):
            vars(other)["loaded"] = self.load(self.denoise_of(options))
        return other

    @property
    def networks(self) -> Sequence[tuple[str, object]]:
        return (("model", self.loaded.module),)

    def forward(self, batch: Batch) -> list[Prediction]:
        if isinstance(network := self.loaded.network, Feedforward):
            network.binding.threads = self.workers.threads_of_call
            return [upscale_on_kernel(self, network, batch, request) for request in batch.requests]
        from image_core.upscalers.direct import upscale_signed

        return upscale_signed(self, batch, self.loaded.network, self.loaded.scale)


def load_network(spec: LoadSpec, denoise: float) -> Loaded:
    """Read a network. A Compact on the kernel needs no torch."""
    bundle = spec.bundle
    compact = read_compact(main_file(bundle)) if spec.engine == "kernel" else None
    if compact and denoise != 1:
        weak = read_compact(bundle.file(f"{WEAK_DENOISE}.safetensors"))
        compact = compact.mixed(weak, denoise) if weak else None
    if compact and (binding := usable(Binding, lambda _: None)):
        return Loaded.on_kernel(compact.on_kernel(binding, spec.int16))
    require_torch(f"the model {bundle.config.name}", "leave it out")
    from image_core.community.load import load_onnx, load_torch

    return load_onnx(spec) if bundle.config.kind == ONNX else load_torch(spec, denoise)


load = CommunityUpscaler
