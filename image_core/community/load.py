"""Load a community network through torch or onnxruntime."""

import torch

from image_core.backends.kernel.choice import NO_KERNEL
from image_core.backends.kernel.usable import usable_library
from image_core.bundle import Bundle
from image_core.community.catalogue import WEAK_DENOISE
from image_core.community.loaded import Loaded, main_file
from image_core.community.on_kernel import layers_on_kernel, whole_on_kernel
from image_core.community.onnx_network import OnnxNetwork
from image_core.community.providers import CPU, short_name
from image_core.community.torch_network import TorchNetwork, read_state
from image_core.errors import CheckpointError
from image_core.upscalers.direct import signed
from image_core.upscalers.interface import LoadSpec


def load_torch(spec: LoadSpec, denoise: float) -> Loaded:
    network, name, kernel = read_mixed(spec.bundle, denoise), spec.bundle.config.name, NO_KERNEL
    if spec.dtype == "float16" and not network.supports_half:
        raise CheckpointError(f"{name} ({network.architecture}) does not work in fp16; leave out --precision")
    if spec.engine == "kernel" and (library := usable_library(spec.report)):
        if whole := whole_on_kernel(network, library, spec.int16):
            return Loaded.on_kernel(whole)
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
    path = main_file(bundle)
    state = read_state(path)
    if denoise != 1:
        weak = read_state(bundle.file(f"{WEAK_DENOISE}.safetensors"))
        if {key: one.shape for key, one in weak.items()} != {key: one.shape for key, one in state.items()}:
            raise CheckpointError(f"{bundle.path}: its two sets of weights differ in shape; download the model again")
        state = {key: torch.lerp(weak[key].float(), value.float(), denoise) for key, value in state.items()}
    return TorchNetwork(state, str(path))


def load_onnx(spec: LoadSpec) -> Loaded:
    network = OnnxNetwork(spec.bundle.path / spec.bundle.names[0], spec.gpu)
    library = usable_library(spec.report) if spec.engine == "kernel" else None
    if library and (whole := whole_on_kernel(network, library, spec.int16)):
        return Loaded.on_kernel(whole)
    if spec.gpu is not None and network.provider == CPU:
        spec.report("note: no GPU provider of onnxruntime starts, so the CPU is used; check its drivers and libraries")
    provider = short_name(network.provider)
    return Loaded(signed(network), network.scale, network.bytes_per_pixel, provider=provider, runtime=network.version)
