"""Run a community model: a file of PyTorch weights, an ONNX file, or a model of the catalogue."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache, partial

import torch

from image_core.backends.kernel.choice import NO_KERNEL
from image_core.backends.kernel.usable import usable_library
from image_core.bundle import Bundle
from image_core.community.catalogue import MAIN, WEAK_DENOISE
from image_core.community.on_kernel import layers_on_kernel, whole_on_kernel
from image_core.community.onnx_network import OnnxNetwork
from image_core.community.providers import CPU, short_name
from image_core.community.torch_network import TorchNetwork, read_state
from image_core.controls import USUAL_DENOISE, given_controls
from image_core.device.memory import TilePlanner
from image_core.errors import CheckpointError
from image_core.kinds import ONNX
from image_core.models.identity import weights_digest
from image_core.options import UpscaleOptions
from image_core.upscalers.direct import Network, signed, upscale_signed
from image_core.upscalers.interface import Batch, LoadSpec, Prediction, Upscaler

BLEND_LIMIT_PER_SCALE, MOST_BLEND_LIMIT = 4, 8
"""Flicker grows with the share of pixels that a model invents. Measured by benchmarks/community_flicker.py."""


@dataclass(frozen=True)
class Loaded:
    """Hold a network, of images in [-1, 1], and what runs it. provider, runtime: onnxruntime's, and its version."""

    network: Network
    scale: int
    bytes_per_pixel: int
    module: torch.nn.Module | None = None
    kernel: str = NO_KERNEL
    provider: str = ""
    runtime: str = ""


class CommunityUpscaler(Upscaler):
    """Upscale with a single-image network. Raises CheckpointError."""

    def __init__(self, spec: LoadSpec) -> None:
        bundle = spec.bundle
        self.mixes = bundle.holds(f"{WEAK_DENOISE}.safetensors")
        self.load = lru_cache(maxsize=4)(partial(load_onnx if bundle.config.kind == ONNX else load_torch, spec))
        self.loaded = loaded = self.load(self.denoise_of(spec.options))
        planner = TilePlanner(spec.device, loaded.bytes_per_pixel)
        digest = weights_digest(bundle) if bundle.kind.is_folder else bundle.config.files[bundle.names[0]][:16]
        super().__init__(spec.options, planner, bundle.config.name, spec.identity(digest), spec.report)
        self.kernel, self.provider = loaded.kernel, loaded.provider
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
        return upscale_signed(self, batch, self.loaded.network, self.loaded.scale)


def load_torch(spec: LoadSpec, denoise: float) -> Loaded:
    network, name, kernel = read_mixed(spec.bundle, denoise), spec.bundle.config.name, NO_KERNEL
    if spec.dtype == "float16" and not network.supports_half:
        raise CheckpointError(f"{name} ({network.architecture}) does not work in fp16; leave out --precision")
    if spec.engine == "kernel" and (library := usable_library(spec.report)):
        if whole := whole_on_kernel(network, library, spec.int16):
            return Loaded(whole, network.scale, whole.bytes_per_pixel, kernel=whole.network.binding.version)
        if layers_on_kernel(network, library):
            kernel = library.version
        else:
            spec.report(f"{name} is not supported by the kernel backend, so torch is used")
            network = read_mixed(spec.bundle, denoise)
    dtype = getattr(torch, spec.dtype)
    module = network.module.to(spec.device, dtype)
    return Loaded(signed(network), network.scale, network.bytes_per_pixel * dtype.itemsize // 4, module, kernel)


def read_mixed(bundle: Bundle, denoise: float) -> TorchNetwork:
    """Read a network; below 1, interpolated with its weakly denoising twin, as Real-ESRGAN's `--denoise_strength`."""
    path = bundle.file(f"{MAIN}.safetensors") if bundle.kind.is_folder else bundle.path / bundle.names[0]
    state = read_state(path)
    if denoise != 1:
        weak = read_state(bundle.file(f"{WEAK_DENOISE}.safetensors"))
        if {key: one.shape for key, one in weak.items()} != {key: one.shape for key, one in state.items()}:
            raise CheckpointError(f"{bundle.path}: its two sets of weights differ in shape; download the model again")
        state = {key: torch.lerp(weak[key].float(), value.float(), denoise) for key, value in state.items()}
    return TorchNetwork(state, str(path))


def load_onnx(spec: LoadSpec, _denoise: float) -> Loaded:
    network = OnnxNetwork(spec.bundle.path / spec.bundle.names[0], spec.gpu)
    library = usable_library(spec.report) if spec.engine == "kernel" else None
    if library and (whole := whole_on_kernel(network, library, spec.int16)):
        return Loaded(whole, network.scale, whole.bytes_per_pixel, kernel=whole.network.binding.version)
    if spec.gpu is not None and network.provider == CPU:
        spec.report("note: no GPU provider of onnxruntime starts, so the CPU is used; check its drivers and libraries")
    provider = short_name(network.provider)
    return Loaded(signed(network), network.scale, network.bytes_per_pixel, provider=provider, runtime=network.version)


load = CommunityUpscaler
