"""Halve the files of a small one-step model by storing its large weights in int8. It still computes in floating point.

python -P -m train.networks.quantize BUNDLE OUT
"""

import argparse
import shutil
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

import torch
from safetensors.torch import save_file
from torch import Tensor

from image_core.bundle import Bundle, new_bundle, read_bundle, verify_bundle, write_config
from image_core.errors import OseDiffError, RecipeError
from image_core.storage.tensors import SCALE_SUFFIX, read_safetensors

MIN_WEIGHTS = 30_000
"""Smaller layers stay as they are. Among them are those that read and write pixels, where rounding would show."""


def quantized(tensors: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Return the large convolutions in int8, each with a scale for each output channel."""
    result = dict(tensors)
    for name, weight in tensors.items():
        if weight.ndim == 4 and weight.numel() >= MIN_WEIGHTS:
            scale = weight.float().abs().amax((1, 2, 3), keepdim=True).clamp_min(1e-12) / 127
            result |= {name: (weight / scale).round().to(torch.int8), name + SCALE_SUFFIX: scale}
    return result


def write_quantized(bundle: Bundle, out: Path) -> None:
    """Write a copy of a bundle. Raises RecipeError for another kind of model, CheckpointError, OutputError."""
    if bundle.kind.autoencoder != "lite":
        raise RecipeError(f"{bundle.path}: only small one-step models, such as lite, can be stored in int8")
    verify_bundle(bundle)
    with new_bundle(out) as part:
        shutil.copytree(bundle.path, part, dirs_exist_ok=True)
        for name in ("autoencoder.safetensors", "unet.safetensors"):
            save_file(quantized(read_safetensors(bundle.file(name))), part / name)
        write_config(part, bundle.config)


def main(words: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bundle", type=Path)
    parser.add_argument("out", type=Path)
    arguments = parser.parse_args(words)
    try:
        write_quantized(read_bundle(arguments.bundle), arguments.out)
    except OseDiffError as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
