"""Store, load and run the compact network of `lite-x2`."""

import dataclasses
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import torch
from safetensors.torch import save_file
from torch import Tensor

from image_core.backends.kernel.binding import Binding
from image_core.backends.kernel.compact import KernelDoubler, is_covered
from image_core.backends.kernel.usable import usable
from image_core.bundle import COMPACT, WITHOUT_DIFFUSION, Bundle, BundleConfig, new_bundle, write_config
from image_core.compact.doubler import Doubled, Doubler, FrameInput
from image_core.compact.network import CompactNetwork
from image_core.compact.on_torch import TorchDoubler, build_network, luma_doubler, on_arrays
from image_core.compact.rgb import double_rgb
from image_core.compact.weights import read_weights
from image_core.device.memory import Size
from image_core.errors import CheckpointError
from image_core.models.direct import DirectUpscaler, OwnPixels
from image_core.models.identity import weights_digest
from image_core.options import Engine, UpscaleOptions
from image_core.upscaler import Upscaler

BYTES_PER_PIXEL = 120
"""Peak memory for each pixel that the network writes."""


@dataclasses.dataclass(frozen=True)
class Backend:
    """Hold what doubles a frame. model: the network, where torch computes it."""

    doubler: Doubler
    model: CompactNetwork | None = None
    scale: int = 2


class CompactUpscaler(DirectUpscaler):
    """Upscale RGB images, and double the YUV planes of video frames together with their neighbours."""

    is_recurrent = True
    descriptor: Backend

    def whole(self, image: Tensor) -> Tensor:
        return double_rgb(luma_doubler(self.descriptor.doubler), image / 2 + 0.5) * 2 - 1

    def double(self, frame: FrameInput, size: Size) -> Doubled:
        """Double one frame of a video of this output size, in tiles if memory is short.

        Raises OutOfMemoryError or NotFiniteError.
        """
        return self.within_memory(lambda load: self.descriptor.doubler(frame, load.tile_px), size)


def read_compact(bundle: Bundle) -> CompactNetwork:
    """Verify the files of a bundle and build its network, in float32 on the CPU. Raises CheckpointError."""
    return build_network(read_weights(bundle))


def write_compact(path: Path, network: CompactNetwork, name: str, licence: str, card: dict[str, Any]) -> Bundle:
    """Write a bundle with the weights in float16, whole or not at all. Raises OutputError."""
    config = BundleConfig(name, COMPACT, color_fix="none", licence=licence, card=card, scale=2.0, **WITHOUT_DIFFUSION)
    with new_bundle(path) as part:
        (part / "network.json").write_text(json.dumps(dataclasses.asdict(network.shape), indent=1) + "\n", "utf-8")
        weights = {key: value.half().contiguous() for key, value in network.state_dict().items()}
        save_file(weights, part / "network.safetensors")
        config = write_config(part, config)
    return Bundle(path, config)


def load_compact(
    bundle: Bundle,
    options: UpscaleOptions,
    device: torch.device,
    dtype: torch.dtype,
    autoencoder_dtype: torch.dtype,
    report: Callable[[str], None],
    engine: Engine,
) -> CompactUpscaler:
    """Read a compact model, ready to run. Raises CheckpointError."""
    name = bundle.config.name
    if autoencoder_dtype != dtype:
        raise CheckpointError(f"{name} has no autoencoder to compute in another precision; leave out --precision mixed")
    weights, kernel = read_weights(bundle), Upscaler.kernel
    doubler: KernelDoubler | TorchDoubler
    if engine != "torch" and is_covered(weights.shape) and (binding := usable(Binding, report)):
        doubler, kernel = KernelDoubler(weights, binding), binding.version
    else:
        doubler = TorchDoubler(build_network(weights).to(device, dtype))
    if engine == "vulkan":
        kernel = convolve_on_vulkan(doubler, build_network(weights), report)
    backend = Backend(doubler, doubler.network if isinstance(doubler, TorchDoubler) else None)
    identity = f"{name} {weights_digest(bundle)} {str(dtype).removeprefix('torch.')}"
    upscaler = CompactUpscaler(
        backend, options, device=device, name=name, identity=identity, bytes_per_pixel=BYTES_PER_PIXEL, report=report
    )
    upscaler.kernel = kernel
    upscaler.planner = OwnPixels(device, BYTES_PER_PIXEL, one_at_a_time=True)
    return upscaler


def convolve_on_vulkan(
    doubler: KernelDoubler | TorchDoubler, network: CompactNetwork, report: Callable[[str], None]
) -> str:
    """Move the convolutions of a doubler to the GPU. Returns what decides how they round."""
    from image_core.backends.vulkan.engine import compact_on_gpu

    on_gpu, version = compact_on_gpu(network, network, report)
    if isinstance(doubler, TorchDoubler):
        doubler.convolutions = on_gpu
    else:
        doubler.elsewhere = on_arrays(on_gpu)
    return version
