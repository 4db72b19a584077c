"""Read the weights of a compact model as NumPy arrays. Needs no torch."""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
from safetensors import SafetensorError
from safetensors.numpy import load_file

from image_core.bundle import EMBEDDED, Bundle
from image_core.bundle.description import BUNDLED_ESTIMATORS
from image_core.bundle.reuse import stamp_bundle, verify_once
from image_core.errors import CheckpointError
from image_core.networks.compact.doubler import Floats
from image_core.networks.compact.estimator import WEIGHTS, DamageEstimator
from image_core.networks.compact.shape import CONTROL_WIDTH, CompactShape
from image_core.options.controls import Controls
from image_core.storage.json_file import read_object
from image_core.storage.json_rules import FLAG, check, whole
from image_core.storage.reuse import SharedArrays, reuse

SHAPE = {"width": whole(1, 1024), "layers": whole(0, 64), "coarse_width": whole(1, 1024), "coarse_layers": whole(0, 64)}

CLEAN, RESTORATION, ESTIMATOR = "network", "restoration", "estimator"
"""The names of a bundle's files. A model with controls has all three."""

ESTIMATOR_FILE = EMBEDDED / "lite-x2" / f"{ESTIMATOR}.safetensors"


@dataclass(frozen=True)
class CompactWeights:
    """Hold the state dictionary of a `CompactNetwork`, in float32. A restoration network also has `controls.*`."""

    shape: CompactShape
    arrays: dict[str, Floats]

    def folded(self, controls: Controls) -> CompactWeights:
        """Return a restoration network's weights for fixed controls, which then cost nothing per frame."""
        # sums in float64 and without BLAS, so that every CPU rounds them to the same biases
        hidden = (self.arrays["controls.hidden.weight"] * (4 * np.array(controls) - 1)).sum(1)
        shifts = (self.arrays["controls.shifts.weight"] * (hidden + self.arrays["controls.hidden.bias"]).clip(0)).sum(1)
        arrays = {key: value for key, value in self.arrays.items() if not key.startswith("controls.")}
        for name, size in self.shape.shifted.items():
            arrays[f"{name}.bias"], shifts = (arrays[f"{name}.bias"] + shifts[:size]).astype(np.float32), shifts[size:]
        return CompactWeights(self.shape, arrays)


def read_weights(bundle: Bundle, name: str = CLEAN) -> CompactWeights:
    """Verify the files of a bundle and read one of its networks, as read-only arrays. Raises CheckpointError."""
    verify_once(bundle)
    settings = read_object(bundle.file(f"{name}.json"), "settings")
    # a fine-tuned model may have a restoration network as its only one, with the controls folded in
    check(settings, SHAPE | {"restoration": FLAG}, str(bundle.path / f"{name}.json"), needed=tuple(SHAPE))
    if name == RESTORATION:
        settings["restoration"] = True
    shape = CompactShape(**settings)
    expected = with_biases(shape.weights)
    if name == RESTORATION:
        expected |= with_biases({"controls.hidden": (CONTROL_WIDTH, len(Controls._fields))})
        expected["controls.shifts.weight"] = sum(shape.shifted.values()), CONTROL_WIDTH
    path = bundle.file(f"{name}.safetensors")
    key = stamp_bundle(bundle), name
    return CompactWeights(shape, reuse(key, lambda: SharedArrays(read_arrays(path, expected), key)))


def read_estimator(bundle: Bundle) -> DamageEstimator:
    """Read the network that sets the automatic controls. Raises CheckpointError."""
    path = bundle.file(ESTIMATOR_FILE.name)
    is_bundled = bundle.config.files.get(path.name) in BUNDLED_ESTIMATORS
    read = partial(read_arrays, ESTIMATOR_FILE if is_bundled else path, with_biases(WEIGHTS))
    return DamageEstimator(reuse((None if is_bundled else stamp_bundle(bundle), ESTIMATOR), read))


def with_biases(layers: Mapping[str, tuple[int, ...]]) -> dict[str, tuple[int, ...]]:
    weights = {f"{name}.weight": sides for name, sides in layers.items()}
    return weights | {f"{name}.bias": sides[:1] for name, sides in layers.items()}


def read_arrays(path: Path, expected: Mapping[str, tuple[int, ...]]) -> dict[str, Floats]:
    """Read finite tensors of exactly these names and shapes. Raises CheckpointError."""
    try:
        arrays = {key: value.astype(np.float32) for key, value in load_file(path).items()}
    except (SafetensorError, OSError, TypeError, ValueError, AttributeError) as error:
        raise CheckpointError(f"{path}: not a readable safetensors file of float16 or float32: {error}") from error
    for key in sorted(expected.keys() ^ arrays.keys()):
        raise CheckpointError(f"{path}: {'missing' if key in expected else 'unexpected'} tensor {key}")
    for key, value in arrays.items():
        if value.shape != expected[key]:
            raise CheckpointError(f"{path}: {key} has shape {value.shape}, expected {expected[key]}")
        if not np.isfinite(value).all():
            raise CheckpointError(f"{path}: {key} holds values that are not finite")
    return arrays
