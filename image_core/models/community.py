"""Read models that others trained: one file of weights, whose architecture the library spandrel recognises."""

import functools
import warnings
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from torch import nn

from image_core.architecture import first_line
from image_core.bundle import WITHOUT_DIFFUSION, Bundle, BundleConfig
from image_core.device.installation import import_complaint
from image_core.errors import CheckpointError, ModelNotFoundError
from image_core.options import MAX_SCALE
from image_core.storage.files import sha256
from image_core.storage.tensors import is_finite, is_safetensors, plain_tensors, read_safetensors, read_torch

if TYPE_CHECKING:
    from spandrel import ImageModelDescriptor


def read_model_file(path: Path) -> Bundle:
    """Describe a file of weights as the bundle of one file that it is. Raises as `read_network`."""
    try:
        status = path.stat()
    except OSError as error:
        raise CheckpointError(f"{path}: no such file") from error
    return _described(path, status.st_size, status.st_mtime_ns)


@functools.lru_cache(maxsize=8)
def _described(path: Path, _size: int, _modified: int) -> Bundle:
    """Describe a file once, however often its scale is asked for."""
    network = read_network(path)
    config = BundleConfig(
        name=path.name,
        autoencoder="none",
        color_fix="none",
        licence="not stated in the file; check its source",
        card={"summary": f"{network.architecture.name}, upscales {network.scale} times."},
        files={path.name: sha256(path)},
        scale=float(min(network.scale, MAX_SCALE)),
        precision="half" if network.supports_half else "fp32",
        **WITHOUT_DIFFUSION,
    )
    return Bundle(path.parent, config)


def read_network(path: Path) -> "ImageModelDescriptor[nn.Module]":
    """Build the network in a file and fill it, on the CPU in float32. Code in the file is never run.

    Raises ModelNotFoundError without spandrel, CheckpointError for anything but a network that upscales colour images.
    """
    try:
        import spandrel
    except ImportError as error:
        raise ModelNotFoundError(f"{path}: {import_complaint(error, 'models')}") from error
    content: dict[str, Any] = read_safetensors(path) if is_safetensors(path) else read_torch(path)
    with suppress(AttributeError):  # of names that are no words, which the next line refuses
        content = spandrel.canonicalize_state_dict(content)
    tensors = plain_tensors(content, str(path))
    try:
        with warnings.catch_warnings(action="ignore"):  # of torch, about how architectures are written
            found = spandrel.MAIN_REGISTRY.load(tensors)
    except spandrel.UnsupportedModelError as error:
        raise CheckpointError(
            f"{path}: of no architecture that spandrel knows; expected a model that upscales images, such as those of "
            "openmodeldb.info (osediff-video models import reads osediff.pkl)"
        ) from error
    except Exception as error:  # whatever a layer makes of a shape that is not its own
        raise CheckpointError(f"{path}: damaged, or not the model that it looks like: {first_line(error)}") from error
    channels = {found.input_channels, found.output_channels}
    if not isinstance(found, spandrel.ImageModelDescriptor) or found.purpose != "SR" or channels != {3}:
        raise CheckpointError(
            f"{path}: {found.architecture.name}, a model for {found.purpose} with {found.input_channels} channels; "
            "expected one that upscales colour images (SR, 3 channels)"
        )
    if not all(is_finite(parameter) for parameter in found.model.parameters()):
        raise CheckpointError(f"{path}: holds values that are no finite numbers: damaged; get the model again")
    found.model.requires_grad_(False).eval()
    return found
