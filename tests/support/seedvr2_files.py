"""Write seeded files of SeedVR2 in the published layout."""

import zlib
from pathlib import Path

import numpy as np
import torch
from safetensors.torch import save_file

from image_core.models.importers.seedvr2 import make_bundle
from image_core.models.published import KNOWN
from image_core.networks.seedvr2.autoencoder import Autoencoder
from image_core.networks.seedvr2.transformer import Transformer, TransformerConfig
from tests.support.published_files import draw_tensor, serve_file

FILES = KNOWN["seedvr2"].files


def draw_normal(name: str, shape) -> torch.Tensor:
    return torch.from_numpy(np.random.RandomState(zlib.crc32(name.encode())).standard_normal(shape)).float()


def list_shapes(network: torch.nn.Module) -> dict:
    return {key: list(tensor.shape) for key, tensor in network.state_dict().items()}


def list_layout(config: TransformerConfig, widths) -> dict:
    """Return the keys and shapes of both published files, for networks of these sizes."""
    with torch.device("meta"):
        frequencies = {f"blocks.{number}.attn.rope.rope.freqs": [21] for number in range(config.blocks)}
        return {
            "transformer": list_shapes(Transformer(config)) | frequencies,
            "autoencoder": list_shapes(Autoencoder(widths)),
        }


def write_files(folder: Path, layout: dict | None = None, dtype=torch.float32) -> dict[str, Path]:
    """Write the three files, and return them by role. layout: None is the smallest model."""
    layout = layout or list_layout(TransformerConfig(128, 128, 2, 1), (32,) * 4)
    paths = {role: folder / name for role, name in FILES.items()}
    for role, network in (("weights", "transformer"), ("autoencoder", "autoencoder")):
        save_file({key: draw_tensor(key, shape).to(dtype) for key, shape in layout[network].items()}, paths[role])
    torch.save(draw_normal("text", (58, 5120)), paths["text"])
    return paths


def serve_files(root: Path, paths: dict[str, Path]) -> None:
    for role, path in paths.items():
        serve_file(root, "seedvr2", path, role)


def write_seedvr2(path: Path):
    """Write a bundle of the smallest model."""
    folder = path.with_name(f"{path.name}-files")
    folder.mkdir()
    return make_bundle(**write_files(folder), out=path)
