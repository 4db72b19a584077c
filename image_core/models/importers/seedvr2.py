"""Recognize SeedVR2's published files, make a bundle of them, and read it. No step holds a whole file in memory."""

import json
import shutil
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path

import torch
from safetensors.torch import save_file
from torch import Tensor, nn

from image_core.bundle import WITHOUT_DIFFUSION, Bundle, BundleConfig, new_bundle, write_config
from image_core.device.offload import Part
from image_core.errors import CheckpointError
from image_core.kinds import SEEDVR2
from image_core.models.published import KNOWN
from image_core.models.write_bundle import describe_files
from image_core.networks.architecture import MAX_WIDTH, built
from image_core.networks.seedvr2.autoencoder import Autoencoder
from image_core.networks.seedvr2.transformer import TEXT_WIDTH, Transformer, TransformerConfig
from image_core.storage.files import link_or_copy
from image_core.storage.json_file import read_object
from image_core.storage.json_rules import check, list_of, whole
from image_core.storage.tensors import TensorFile, check_finite, check_shapes, fill, is_safetensors, load_torch

LEVELS = 4
MOST_BLOCKS = 256
TEXT_KEY = "positive_conditioning"
"""Where Comfy-Org's file of the transformer holds the text."""

UNUSED = (".freqs", "_conditioning")
"""Endings of published tensors that are no weights. The frequencies are computed."""

ADVICE = "use seedvr2_ema_3b_fp16.safetensors or its fp8 version, or run osediff-video models pull seedvr2"


@dataclass(frozen=True)
class SeedVR2:
    """Hold the networks, the embedding of the fixed text, (tokens, 5120), and the parts that read their weights."""

    transformer: Transformer
    autoencoder: Autoencoder
    text: Tensor
    parts: Sequence[Part]


class Weights(TensorFile):
    """Open a published file without the tensors that are no weights."""

    def __iter__(self) -> Iterator[str]:
        return (key for key in self.shapes if not key.endswith(UNUSED))

    def __len__(self) -> int:
        return sum(1 for _ in self)

    @property
    def dtype(self) -> torch.dtype:
        """Return the type in which the weights are kept in memory: their own, but float16 for float8."""
        stored = self[min((key for key in self if len(self.shapes[key]) > 1), key=self.shapes.__getitem__)].dtype
        return stored if stored.itemsize > 1 else torch.float16


def refuse_gguf(path: Path) -> None:
    with path.open("rb") as file:
        if file.read(4) == b"GGUF":
            raise CheckpointError(f"{path}: GGUF files are not supported; for SeedVR2, {ADVICE}")


def holds_text(path: Path) -> bool:
    return is_safetensors(path) and TEXT_KEY in TensorFile(path).shapes


def is_text(content: object) -> bool:
    return isinstance(content, Tensor) and content.ndim == 2 and content.shape[1] == TEXT_WIDTH


def read_text(path: Path) -> Tensor:
    """Read the text's embedding from pos_emb.pt, or from a file of weights that has it. Raises CheckpointError."""
    text = TensorFile(path).get(TEXT_KEY) if is_safetensors(path) else load_torch(path)
    if not is_text(text):
        raise CheckpointError(f"{path}: holds no text embedding; is this SeedVR2's pos_emb.pt?")
    assert text is not None
    text = text.float().contiguous()
    check_finite(text, text, str(path))
    return text


def open_weights(path: Path) -> Weights:
    """Raises CheckpointError for the makers' pickles, and for files that are quantized with scales."""
    if not is_safetensors(path):
        raise CheckpointError(f"{path}: SeedVR2 is imported from .safetensors files; {ADVICE}")
    weights = Weights(path)
    if any(key.endswith(("weight_scale", "scale_weight", "comfy_quant")) for key in weights):
        raise CheckpointError(f"{path}: weights that are quantized with scales are not supported; {ADVICE}")
    return weights


def infer_config(weights: Weights) -> TransformerConfig:
    """Read the transformer's sizes from its tensors. Raises CheckpointError for the 7B model, whose blocks differ."""
    gate = weights.shapes.get("blocks.0.mlp.vid.proj_in_gate.weight", ())
    if len(gate) != 2:
        raise CheckpointError(f"{weights.path}: this is not SeedVR2-3B, and the 7B model is not supported; {ADVICE}")
    return TransformerConfig(
        width=gate[1],
        mlp_width=gate[0],
        blocks=len({key.split(".")[1] for key in weights if key.startswith("blocks.")}),
        separate_blocks=sum(key.endswith(".proj_qkv.vid.weight") for key in weights),
    )


def infer_widths(weights: Weights) -> list[int]:
    """Read the autoencoder's widths from its tensors. Raises CheckpointError."""
    keys = [f"encoder.down_blocks.{level}.resnets.0.conv1.weight" for level in range(LEVELS)]
    for key in keys:
        if not weights.shapes.get(key):
            raise CheckpointError(f"{weights.path}: missing tensor {key}")
    return [weights.shapes[key][0] for key in keys]


def check_weights(network: nn.Module, weights: Weights) -> None:
    """Raise CheckpointError unless a file has exactly a network's tensors, with finite values."""
    for key in check_shapes(network, weights, str(weights.path)):
        tensor = weights[key].float()
        check_finite(tensor, tensor, f"{weights.path}: {key}")


def make_bundle(
    weights: Path, autoencoder: Path, text: Path, out: Path, *, half: bool = False, link: bool = False
) -> Bundle:
    """Write the bundle `out` with the files as they are. Raises CheckpointError or OutputError.

    half: they must be in half precision. link: make hard links instead of copies, where the disk allows.
    """
    store = link_or_copy if link else shutil.copyfile
    files = {"transformer": open_weights(weights), "autoencoder": open_weights(autoencoder)}
    config = infer_config(files["transformer"])
    settings = {"transformer": asdict(config), "autoencoder": {"widths": infer_widths(files["autoencoder"])}}
    networks = {
        "transformer": built(Transformer, {"config": config}, str(weights)),
        "autoencoder": built(Autoencoder, settings["autoencoder"], str(autoencoder)),
    }
    with new_bundle(out) as part:
        save_file({TEXT_KEY: read_text(text)}, part / "text.safetensors")
        for name, file in files.items():
            check_weights(networks[name], file)
            if half and file.dtype == torch.float32:
                raise CheckpointError(f"{file.path}: is copied as it is, in float32; leave out --half, or {ADVICE}")
        for name, file in files.items():
            (part / f"{name}.json").write_text(json.dumps(settings[name], indent=1) + "\n", encoding="utf-8")
            store(file.path, part / f"{name}.safetensors")
        known = KNOWN["seedvr2"]
        described = BundleConfig(
            name=out.name,
            kind=SEEDVR2,
            autoencoder="causal",
            color_fix="wavelet",
            scale=2.0,
            licence=known.licence,
            card=known.card | describe_files({"weights": weights, "autoencoder": autoencoder, "text": text}),
            **WITHOUT_DIFFUSION,
        )
        described = write_config(part, described)
    return Bundle(out, described)


def build_networks(bundle: Bundle) -> Mapping[str, nn.Module]:
    """Return the networks of a bundle without their weights, by the names of their files. Raises CheckpointError."""
    rules = {
        "transformer": {
            "width": whole(1, MAX_WIDTH),
            "mlp_width": whole(1, 4 * MAX_WIDTH),
            "blocks": whole(1, MOST_BLOCKS),
            "separate_blocks": whole(0, MOST_BLOCKS),
        },
        "autoencoder": {"widths": list_of(whole(1, MAX_WIDTH), LEVELS, LEVELS)},
    }
    settings = {name: read_object(bundle.file(f"{name}.json"), "settings") for name in rules}
    for name, own in rules.items():
        check(settings[name], own, str(bundle.file(f"{name}.json")), needed=tuple(own))
    config = TransformerConfig(**settings["transformer"])
    return {
        "transformer": built(Transformer, {"config": config}, str(bundle.path)),
        "autoencoder": built(Autoencoder, settings["autoencoder"], str(bundle.path)),
    }


def open_seedvr2(bundle: Bundle) -> SeedVR2:
    """Open a verified bundle. No weights are read until a part is. Raises CheckpointError."""
    networks = build_networks(bundle)
    parts = []
    for name in ("autoencoder", "transformer"):  # the autoencoder first, since every tile needs it
        weights = Weights(bundle.file(f"{name}.safetensors"))
        check_shapes(networks[name].requires_grad_(False), weights, str(weights.path))
        parts += list_parts(networks[name], weights)
    return SeedVR2(**networks, text=read_text(bundle.file("text.safetensors")), parts=parts)  # type: ignore[arg-type]


def list_parts(network: nn.Module, weights: Weights) -> list[Part]:
    """Divide a network into its children, and a list of blocks into those."""
    modules: dict[str, nn.Module] = {}
    for name, child in network.named_children():
        if isinstance(child, nn.ModuleList):
            modules |= {f"{name}.{number}": block for number, block in enumerate(child)}
        else:
            modules[name] = child
    dtype = weights.dtype

    def read_part(name: str, device: str) -> None:
        tensors = {key: weights[f"{name}.{key}"] for key in modules[name].state_dict()}
        fill(modules[name], tensors, f"{weights.path}: {name}", dtype, device=device)

    return [
        Part(module, dtype.itemsize * sum(weight.numel() for weight in module.parameters()), partial(read_part, name))
        for name, module in modules.items()
    ]
