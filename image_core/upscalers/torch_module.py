"""Upscale with a network that the caller has loaded: an `nn.Module`, or a descriptor of spandrel."""

import copy
import hashlib
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import torch
from torch import Tensor, nn

from image_core.arrays.placement import Device
from image_core.device.choice import choose_device_name
from image_core.device.memory import Size, TilePlanner, Workload
from image_core.errors import CheckpointError
from image_core.networks.architecture import first_line
from image_core.networks.community.torch_network import estimate_bytes_per_pixel
from image_core.options.changes import has_default_scale
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.image_network import upscale_directly
from image_core.upscalers.interface import Batch, Prediction, Upscaler

DTYPES = {"auto": torch.float32, "fp32": torch.float32, "fp16": torch.float16, "bf16": torch.bfloat16}
PROBE_PX = 64
CONTRACT = "expected a network from (1, 3, H, W) in 0 to 1 to the same, a whole number of times as large"


class ModuleUpscaler(Upscaler):
    """Run a copy of a network, so that the caller's keeps its device, precision and mode.

    options: None takes the network's own scale. Raises CheckpointError, ModelNotFoundError or ValueError.
    """

    def __init__(
        self, network: Any, options: UpscaleOptions | None, device: str, precision: str, report: Callable[[str], None]
    ) -> None:
        if precision not in DTYPES:
            raise ValueError(f"precision: a module takes one of {', '.join(DTYPES)}, got {precision!r}")
        planner = TilePlanner(choose_device_name(device), bytes_per_pixel=1)
        self.dtype = DTYPES[precision]
        self.network = copy.deepcopy(network)
        module = self.network if isinstance(self.network, nn.Module) else self.network.model
        name = type(module).__name__
        identity = f"{name} {hash_weights(module)} {precision}"
        module.to(planner.device, self.dtype).eval()
        self.scale = self.measure_scale(name, planner.device)
        planner.bytes_per_pixel = estimate_bytes_per_pixel(module, self.scale)
        planner.most_workers = 1  # a network may keep state between its layers
        super().__init__(UpscaleOptions(self.scale), planner, name, identity, report)
        if options is not None:
            own = replace(options, scale=self.scale) if has_default_scale(options) else options
            self.options = self.with_options(own).options

    def find_array_device(self, size: Size, workload: Workload | None = None) -> Device:
        return self.planner.choose_array_device(size, workload or self.scheduler.workload_for(*size))

    def run_network(self, image: Tensor) -> Tensor:
        return self.network(image.to(self.dtype).contiguous()).float()

    @torch.inference_mode()
    def measure_scale(self, name: str, device: str) -> int:
        """Return the factor by which the network upscales a test image."""
        try:
            shape = tuple(self.run_network(torch.full((1, 3, PROBE_PX, PROBE_PX), 0.5, device=device)).shape)
        except Exception as error:  # whatever a layer makes of a shape that is not its own
            raise CheckpointError(f"{name}: {CONTRACT}; it failed with {first_line(error)}") from error
        scale = shape[-1] // PROBE_PX if shape else 0
        if not scale or shape != (1, 3, scale * PROBE_PX, scale * PROBE_PX):
            raise CheckpointError(f"{name}: {CONTRACT}; it made {shape} of {PROBE_PX}x{PROBE_PX} pixels")
        return scale

    def forward(self, batch: Batch) -> list[Prediction]:
        return upscale_directly(self, batch, self.run_network, self.scale)


def hash_weights(module: nn.Module) -> str:
    """Return what keeps an interrupted job from resuming with other weights."""
    digest = hashlib.sha256()
    for tensor in (*module.parameters(), *module.buffers()):
        digest.update(tensor.detach().cpu().flatten().contiguous().view(torch.uint8).numpy().tobytes())
    return digest.hexdigest()[:16]
