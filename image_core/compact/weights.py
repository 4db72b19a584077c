"""Read the weights of a compact model as NumPy arrays. Needs no torch."""

from dataclasses import dataclass

import numpy as np
from safetensors import SafetensorError
from safetensors.numpy import load_file

from image_core.bundle import Bundle, verify_bundle
from image_core.compact.doubler import Floats
from image_core.compact.shape import CompactShape
from image_core.errors import CheckpointError
from image_core.storage.json_file import read_object
from image_core.storage.json_rules import check, whole

SHAPE = {"width": whole(1, 1024), "layers": whole(0, 64), "coarse_width": whole(1, 1024), "coarse_layers": whole(0, 64)}


@dataclass(frozen=True)
class CompactWeights:
    """Hold the state dictionary of a `CompactNetwork`, in float32."""

    shape: CompactShape
    arrays: dict[str, Floats]


def read_weights(bundle: Bundle) -> CompactWeights:
    """Verify the files of a bundle and read them. Raises CheckpointError."""
    verify_bundle(bundle)
    settings = read_object(bundle.file("network.json"), "settings")
    check(settings, SHAPE, str(bundle.path / "network.json"), needed=tuple(SHAPE))
    shape, path = CompactShape(**settings), bundle.file("network.safetensors")
    try:
        arrays = {key: value.astype(np.float32) for key, value in load_file(path).items()}
    except (SafetensorError, OSError, TypeError, ValueError, AttributeError) as error:
        raise CheckpointError(f"{path}: not a readable safetensors file of float16 or float32: {error}") from error
    expected: dict[str, tuple[int, ...]] = {f"{name}.weight": sides for name, sides in shape.weights.items()}
    expected |= {f"{name}.bias": sides[:1] for name, sides in shape.weights.items()}
    for key in sorted(expected.keys() ^ arrays.keys()):
        raise CheckpointError(f"{path}: {'missing' if key in expected else 'unexpected'} tensor {key}")
    for key, value in arrays.items():
        if value.shape != expected[key]:
            raise CheckpointError(f"{path}: {key} has shape {value.shape}, expected {expected[key]}")
        if not np.isfinite(value).all():
            raise CheckpointError(f"{path}: {key} holds values that are not finite")
    return CompactWeights(shape, arrays)
