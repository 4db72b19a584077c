"""Describe a file that others trained, PyTorch weights or ONNX, as a bundle of one file."""

import functools
from pathlib import Path

from image_core.bundle import WITHOUT_DIFFUSION, Bundle, BundleConfig
from image_core.community.onnx_graph import read_graph
from image_core.community.onnx_network import OnnxNetwork
from image_core.community.torch_network import TorchNetwork, read_state
from image_core.errors import CheckpointError
from image_core.kinds import COMMUNITY, ONNX
from image_core.options import MAX_SCALE
from image_core.storage.files import sha256


def read_model_file(path: Path) -> Bundle:
    """Describe a model file. Raises CheckpointError, or ModelNotFoundError without the library that reads it."""
    try:
        status = path.stat()
    except OSError as error:
        raise CheckpointError(f"{path}: no such file") from error
    return _described(path, status.st_size, status.st_mtime_ns)


@functools.lru_cache(maxsize=8)
def _described(path: Path, _size: int, _modified: int) -> Bundle:
    """Describe a file once, however often its scale is asked for."""
    if path.suffix.lower() == ".onnx":
        kind, architecture, half = ONNX, "ONNX", False
        scale = read_graph(path).scale or OnnxNetwork(path).scale
    else:
        network = TorchNetwork(read_state(path), str(path))
        kind, architecture, half, scale = COMMUNITY, network.architecture, network.supports_half, network.scale
    purpose = "restores without upscaling" if scale == 1 else f"upscales {scale} times"
    config = BundleConfig(
        name=path.name,
        kind=kind,
        autoencoder="none",
        color_fix="none",
        licence="not stated in the file; check its source",
        card={"summary": f"{architecture}, {purpose}."},
        files={path.name: sha256(path)},
        scale=float(min(scale, MAX_SCALE)),
        precision="half" if half else "fp32",
        **WITHOUT_DIFFUSION,
    )
    return Bundle(path.parent, config)
