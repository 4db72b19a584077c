"""Run a community model, such as ESRGAN or SPAN, from its file of weights."""

from collections.abc import Sequence
from contextlib import suppress

import torch
from torch import Tensor, nn

from image_core.backends.kernel.engine import replace_layers
from image_core.backends.kernel.usable import usable_library
from image_core.device.memory import TilePlanner
from image_core.errors import CheckpointError
from image_core.generator import dtype_of
from image_core.models.community import read_network
from image_core.upscaler import Batch, Prediction, Upscaler
from image_core.upscalers.direct import upscale_directly
from image_core.upscalers.load import LoadSpec

BYTES_PER_PIXEL = {"convolutions": 850, "attention": 3000}
"""Peak memory for each pixel that a network writes, in float32: of ESRGAN, and of HAT, which takes most."""

PROBE_PX, PROBE_TOLERANCE = 64, 1e-3


class CommunityUpscaler(Upscaler):
    """Upscale with a network that spandrel recognises. Raises CheckpointError."""

    def __init__(self, spec: LoadSpec) -> None:
        name, (file, digest), dtype = spec.bundle.config.name, *spec.bundle.config.files.items(), spec.dtype
        self.descriptor = found = read_network(spec.bundle.path / file)
        if dtype == "float16" and not found.supports_half:
            raise CheckpointError(f"{name} ({found.architecture.name}) does not work in fp16; leave out --precision")
        kind = "attention" if any(isinstance(layer, nn.Linear) for layer in found.model.modules()) else "convolutions"
        planner = TilePlanner(spec.device, BYTES_PER_PIXEL[kind] * getattr(torch, dtype).itemsize // 4)
        super().__init__(spec.options, planner, name, spec.identity(digest[:16]), spec.report)
        if spec.engine == "kernel" and not self.try_kernel():
            self.descriptor = read_network(spec.bundle.path / file)
        self.descriptor.model.to(spec.device, getattr(torch, dtype))

    def try_kernel(self) -> bool:
        """Replace the layers that the kernel covers, and return whether the network still computes the same."""
        if (library := usable_library(self.report)) is None:
            return False
        image = torch.linspace(0, 1, 3 * PROBE_PX**2).view(1, 3, PROBE_PX, PROBE_PX)
        expected = self.descriptor(image)
        replace_layers(self.descriptor.model, library)
        with suppress(AttributeError, RuntimeError, TypeError):  # an architecture may read its layers' weights
            if torch.allclose(self.descriptor(image), expected, atol=PROBE_TOLERANCE):
                self.kernel = library.version
                return True
        self.report(f"{self.name} is not supported by the kernel backend, so torch is used")
        return False

    @property
    def networks(self) -> Sequence[tuple[str, object]]:
        return (("model", self.descriptor.model),)

    def forward(self, batch: Batch) -> list[Prediction]:
        def network(image: Tensor) -> Tensor:
            # contiguous: not every architecture supports channels last
            return self.descriptor(image.to(dtype_of(self.descriptor.model)).contiguous()).float()

        return upscale_directly(self, batch, network, self.descriptor.scale)


load = CommunityUpscaler
