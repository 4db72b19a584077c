"""Recognize the published files of SeedVR2's networks by the names of their tensors."""

from collections.abc import Collection
from pathlib import Path

from image_core.errors import CheckpointError
from image_core.storage.tensors import TensorFile, is_safetensors, load_torch


def find_role(keys: Collection[str]) -> str | None:
    """Return which of SeedVR2's networks has these tensors, if any."""
    if "vid_in.proj.weight" in keys and "txt_in.weight" in keys:
        return "weights"
    return "autoencoder" if "decoder.up_blocks.0.upsamplers.0.upscale_conv.weight" in keys else None


def refuse_as_model(path: Path) -> None:
    """Raise CheckpointError for such a file as `--model`, before its gigabytes are read."""
    content = TensorFile(path).shapes if is_safetensors(path) else load_torch(path, lazy=True)
    if isinstance(content, dict) and find_role(content):
        raise CheckpointError(
            f"{path}: one of the files of SeedVR2; give them to osediff-video models import, each with --weights, "
            "then use --model seedvr2"
        )
