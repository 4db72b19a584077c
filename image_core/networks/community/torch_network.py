"""Read a file of PyTorch weights whose architecture the library spandrel recognises. Code in the file is never run."""

import warnings
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from types import ModuleType
from typing import Any

from torch import Tensor, nn

from image_core.device.installation import import_complaint
from image_core.errors import CheckpointError, ModelNotFoundError
from image_core.kernel.feedforward import Conv
from image_core.networks.architecture import first_line
from image_core.networks.community.catalogue import COMPACT_ARCHITECTURE
from image_core.networks.community.compact_network import compact_of
from image_core.networks.community.compact_weights import PROBE_PX
from image_core.storage.tensors import is_finite, is_safetensors, plain_tensors, read_safetensors, read_torch

BYTES_PER_PIXEL = {"convolutions": 850, "attention": 3000}
"""Peak memory for each pixel that a network writes, in float32: of ESRGAN, and of HAT, which takes most."""

FOR_FACES = "FaceSR"

X1_MEMORY = 4
"""An x1 network computes every layer at the size of its output."""

TOLERANCE = 1e-3
"""The kernel takes over a network once it gives the same test image, to a quarter of an 8-bit code value."""


class TorchNetwork:
    """Build a network on the CPU in float32. A call maps (1, 3, H, W) in [0, 1] to the same, `scale` times as large.

    Raises CheckpointError for anything but a network that upscales or restores colour images.
    """

    probe_size, tolerance = (PROBE_PX, PROBE_PX), TOLERANCE

    def __init__(self, state: dict[str, Tensor], where: str) -> None:
        self.descriptor: Callable[[Tensor], Tensor]
        self.module: nn.Module
        if compact := compact_of(state):
            self.descriptor = self.module = compact
            self.scale, self.architecture, self.supports_half = compact.scale, COMPACT_ARCHITECTURE, True
        else:
            self.descriptor = found = load_descriptor(state, where)
            self.module, self.scale = found.model, found.scale
            self.architecture, self.supports_half = found.architecture.name, found.supports_half
        self.module.requires_grad_(False).eval()
        if not all(is_finite(parameter) for parameter in self.module.parameters()):
            raise CheckpointError(f"{where}: holds values that are no finite numbers: damaged; get the model again")
        self.bytes_per_pixel = estimate_bytes_per_pixel(self.module, self.scale)
        self.parameter = next(one for one in self.module.parameters() if one.is_floating_point())

    def __call__(self, image: Tensor) -> Tensor:
        # contiguous: not every architecture supports channels last
        return self.descriptor(image.to(self.parameter.dtype).contiguous()).float()

    def convs(self) -> list[Conv]:
        """Return the convolutions of a Compact or a SPAN in the order of their use; nothing for other networks."""
        model: Any = self.module
        if hasattr(model, "conv_cat") and hasattr(model, "conv_2"):
            branched = [layer for layer in model.modules() if hasattr(layer, "eval_conv")]
            for layer in branched:
                layer.update_params()  # merges the branches that it was trained with
            return [convert_conv(one) for one in (*(b.eval_conv for b in branched), model.conv_cat, model.upsampler[0])]
        layers = list(model.body) if isinstance(getattr(model, "body", None), nn.ModuleList) else []
        if [type(layer) for layer in layers] != [nn.Conv2d, nn.PReLU] * (len(layers) // 2) + [nn.Conv2d]:
            return []
        return [*map(convert_conv, layers[::2], layers[1::2]), convert_conv(layers[-1])]


def estimate_bytes_per_pixel(module: nn.Module, scale: int) -> int:
    has_attention = any(isinstance(layer, nn.Linear) for layer in module.modules())
    return BYTES_PER_PIXEL["attention" if has_attention else "convolutions"] * (X1_MEMORY if scale == 1 else 1)


def recognize_network(state: dict[str, Tensor], where: str) -> Any:
    """Return spandrel's descriptor of any network. Raises CheckpointError."""
    spandrel = import_spandrel(where)
    try:
        with warnings.catch_warnings(action="ignore"):  # of torch, about how architectures are written
            return spandrel.MAIN_REGISTRY.load(dict(state))
    except spandrel.UnsupportedModelError as error:
        raise CheckpointError(
            f"{where}: of no architecture that spandrel knows; expected a model that upscales images, such as "
            "those of openmodeldb.info (osediff-video models import reads osediff.pkl)"
        ) from error
    except Exception as error:  # whatever a layer makes of a shape that is not its own
        raise CheckpointError(f"{where}: damaged, or not the model it looks like: {first_line(error)}") from error


def load_descriptor(state: dict[str, Tensor], where: str) -> Any:
    """Return spandrel's descriptor of a network for colour images. Raises CheckpointError."""
    found = recognize_network(state, where)
    if found.purpose == FOR_FACES:
        raise CheckpointError(f"{where}: {found.architecture.name} restores aligned faces; name it after --faces")
    if found.purpose not in ("SR", "Restoration") or {found.input_channels, found.output_channels} != {3}:
        raise CheckpointError(
            f"{where}: {found.architecture.name}, a model for {found.purpose} with {found.input_channels} "
            "channels; expected one that upscales or restores colour images (3 channels)"
        )
    return found


def convert_conv(layer: Any, activation: Any = None) -> Conv:
    return Conv(layer.weight.numpy(), layer.bias.numpy(), None if activation is None else activation.weight.numpy())


def read_state(path: Path) -> dict[str, Tensor]:
    """Read the tensors of a network, also from below a key such as `params_ema`. Raises CheckpointError."""
    content: dict[str, Any] = read_safetensors(path) if is_safetensors(path) else read_torch(path)
    weights = content.get("params_ema", content.get("params", content))
    if isinstance(weights, dict) and "body.1.weight" in weights:  # a Compact, as Real-ESRGAN saves it
        return plain_tensors(weights, str(path))
    with suppress(AttributeError):  # of names that are no words, which the next line refuses
        content = import_spandrel(str(path)).canonicalize_state_dict(content)
    return plain_tensors(content, str(path))


def import_spandrel(where: str) -> ModuleType:
    try:
        import spandrel
    except ImportError as error:
        raise ModelNotFoundError(f"{where}: {import_complaint(error, '')}") from error
    return spandrel
