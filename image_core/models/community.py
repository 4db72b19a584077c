"""Describe a file that others trained, PyTorch weights or ONNX, as a bundle of one file."""

import functools
from pathlib import Path
from typing import TYPE_CHECKING

from image_core.bundle import WITHOUT_DIFFUSION, Bundle, BundleConfig
from image_core.device.installation import require_torch
from image_core.errors import CheckpointError
from image_core.kinds import COMMUNITY, ONNX
from image_core.networks.community.compact_weights import CompactState, read_compact
from image_core.options.upscale import MAX_SCALE
from image_core.storage.files import sha256

if TYPE_CHECKING:
    from image_core.networks.community.torch_network import TorchNetwork

UNSUPPORTED_FORMATS = {
    ".param": "ncnn", ".engine": "TensorRT", ".trt": "TensorRT", ".mlmodel": "Core ML", ".tflite": "TensorFlow Lite",
    ".pb": "TensorFlow", ".glsl": "GLSL", ".gguf": "GGUF",
}  # fmt: skip
"""Formats in which upscalers are also published, by their extension."""


def read_model_file(path: Path) -> Bundle:
    """Describe a model file. Raises CheckpointError, or ModelNotFoundError without the library that reads it."""
    try:
        status = path.stat()
    except OSError as error:
        raise CheckpointError(f"{path}: no such file") from error
    refuse_unsupported(path)
    return _described(path, status.st_size, status.st_mtime_ns)


def refuse_unsupported(path: Path) -> None:
    """Raise CheckpointError for a model in the format of another runtime."""
    suffix = path.suffix.lower()
    if suffix == ".bin" and path.with_suffix(".param").is_file():  # alone it may be PyTorch's
        suffix = ".param"
    if name := UNSUPPORTED_FORMATS.get(suffix):
        raise CheckpointError(
            f"{path}: the {name} format is not supported; use the model's .pth, .safetensors or .onnx file"
        )


@functools.lru_cache(maxsize=8)
def _described(path: Path, _size: int, _modified: int) -> Bundle:
    """Describe a file once, however often its scale is asked for."""
    if path.suffix.lower() == ".onnx":
        require_torch(f"the model {path}", "leave it out")
        from image_core.networks.community.onnx_graph import read_graph
        from image_core.networks.community.onnx_network import OnnxNetwork

        kind, architecture, half = ONNX, "ONNX", False
        scale = read_graph(path).scale or OnnxNetwork(path).scale
    else:
        network = read_network(path)
        kind, architecture, half, scale = COMMUNITY, network.architecture, network.supports_half, network.scale
    purpose = "restores without upscaling" if scale == 1 else f"upscales {scale} times"
    config = BundleConfig(
        name=path.name,
        kind=kind,
        autoencoder="none",
        color_fix="none",
        licence="not stated in the file; check its source",
        card={"summary": f"{architecture}, {purpose}.", "architecture": architecture},
        files={path.name: sha256(path)},
        scale=float(min(scale, MAX_SCALE)),
        precision="half" if half else "fp32",
        **WITHOUT_DIFFUSION,
    )
    return Bundle(path.parent, config)


def read_network(path: Path) -> "CompactState | TorchNetwork":
    """Read a file of PyTorch weights for its architecture and scale. Raises as `read_model_file`."""
    if compact := read_compact(path):
        return compact
    require_torch(f"{path} is damaged or not a Compact model; any other architecture", "leave it out")
    from image_core.networks.community.torch_network import TorchNetwork, read_state
    from image_core.networks.seedvr2.files import refuse_as_model

    refuse_as_model(path)
    return TorchNetwork(read_state(path), str(path))
