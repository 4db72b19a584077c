"""Store, load and run the compact network of `lite-x2`."""

import dataclasses
import json
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import torch
from safetensors.torch import save_file
from torch import Tensor

from image_core.bundle import COMPACT, WITHOUT_DIFFUSION, Bundle, BundleConfig, new_bundle, verify_bundle, write_config
from image_core.compact import step
from image_core.compact.network import CompactNetwork
from image_core.compact.rgb import double_rgb
from image_core.compact.shape import CompactShape
from image_core.device.kernel.compact import KernelDoubler, is_covered
from image_core.device.kernel.engine import version_of
from image_core.device.kernel.usable import usable_library
from image_core.device.memory import SMALLEST_TILE_PX, Workload
from image_core.device.tiling import even_tile, run_tiled
from image_core.device.workers import THREADS
from image_core.errors import CheckpointError
from image_core.generator import dtype_of
from image_core.models.direct import DirectUpscaler
from image_core.models.identity import weights_digest
from image_core.options import Engine, UpscaleOptions
from image_core.storage.json_file import read_object
from image_core.storage.json_rules import check, whole
from image_core.storage.tensors import TensorFile, fill
from image_core.upscaler import Upscaler

SHAPE = {"width": whole(1, 1024), "layers": whole(0, 64), "coarse_width": whole(1, 1024), "coarse_layers": whole(0, 64)}
BYTES_PER_PIXEL = 120
"""Peak memory for each pixel that the network writes."""

CELL_PX = 8
"""Output pixels along one position of the coarse level, at which tiles must begin."""


@dataclasses.dataclass(frozen=True)
class Backend:
    """Hold the convolutions, and the functions of image_core/compact/step.py, as some engine computes them."""

    model: CompactNetwork
    network: step.Network
    double: Callable[..., tuple[Tensor, Tensor]] = step.double
    warp: Callable[[Tensor, Tensor], Tensor] = step.warp
    scale: int = 2


class CompactUpscaler(DirectUpscaler):
    """Upscale RGB images, and double the YUV planes of video frames together with their neighbours."""

    is_recurrent = True
    descriptor: Backend

    def whole(self, image: Tensor) -> Tensor:
        return double_rgb(partial(self.descriptor.double, self.descriptor.network), image / 2 + 0.5) * 2 - 1

    def warp(self, plane: Tensor, flow: Tensor) -> Tensor:
        return self.descriptor.warp(plane, flow)

    def double(
        self,
        luma: Tensor,
        chroma: Tensor,
        previous: Tensor | None,
        following: Tensor | None,
        load: Workload,
        steadier: float = 0.0,
    ) -> tuple[Tensor, Tensor]:
        """Do as `double` of image_core/compact/step.py, with the convolutions in tiles if the workload says so."""
        overlap = self.options.tile_overlap_px // CELL_PX
        most = max(2 * overlap, (load.tile_px or SMALLEST_TILE_PX) // CELL_PX)

        def tiled(features: Tensor) -> Tensor:
            tile = even_tile([side // 2 for side in features.shape[-2:]], most, overlap)
            return run_tiled(self.descriptor.network, [(features, 2)], 2, max(tile, 2 * overlap), overlap)

        return self.descriptor.double(tiled, luma, chroma, previous, following, steadier)


def read_compact(bundle: Bundle) -> CompactNetwork:
    """Verify the files of a bundle and build its network, in float32 on the CPU. Raises CheckpointError."""
    verify_bundle(bundle)
    settings = read_object(bundle.file("network.json"), "settings")
    check(settings, SHAPE, str(bundle.path / "network.json"), needed=tuple(SHAPE))
    with torch.device("meta"):
        network = CompactNetwork(CompactShape(**settings))
    weights = TensorFile(bundle.file("network.safetensors"))
    fill(network, weights, str(weights.path), channels_last=True)
    return network.requires_grad_(False).eval()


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
    model, kernel = read_compact(bundle).to(device, dtype), Upscaler.kernel
    backend = Backend(model, lambda features: model(features.to(dtype_of(model))).float())
    if engine != "torch" and is_covered(model) and (library := usable_library(report)):
        library.threads = THREADS.cores  # frames depend on each other, so all cores share one
        doubler = KernelDoubler(model, library)
        backend, kernel = Backend(model, doubler.network, doubler.double, library.warp), version_of(library)
    if engine == "vulkan":
        from image_core.device.vulkan.engine import compact_on_card

        network, kernel = compact_on_card(model, backend.network, report)
        backend = dataclasses.replace(backend, network=network)
    identity = f"{name} {weights_digest(bundle)} {str(dtype).removeprefix('torch.')}"
    upscaler = CompactUpscaler(
        backend, options, device=device, name=name, identity=identity, bytes_per_pixel=BYTES_PER_PIXEL, report=report
    )
    upscaler.kernel = kernel
    return upscaler
