"""Build the one-step generator from a bundle."""

import math
from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn

from image_core.autoencoder import LiteAutoencoder
from image_core.bundle import LIGHT_UNET, Bundle, verify_bundle
from image_core.errors import CheckpointError
from image_core.generator import EmbeddedUNet, Generator, KLAutoencoder, set_precision
from image_core.lora import LoraWeights, check_weights, from_tensors, merged
from image_core.networks.architecture import (
    build_conv_unet,
    build_light_unet,
    build_lite,
    build_unet,
    build_vae,
    first_line,
)
from image_core.networks.pisa_sr import DualLoraGenerator
from image_core.storage.json_file import read_object
from image_core.storage.json_rules import shown
from image_core.storage.tensors import TensorFile, check_finite, fill
from image_core.unets.light import SEEN, LightUNet

MAX_STORED_SCALE = 100.0
"""Of adapters in a file; as trained it is 2."""

FITTING: set[str] = set()
"""Settings of networks that were found to fit together in this process: looking takes as long as filling them."""


def load_generator(
    bundle: Bundle,
    device: torch.device | str = "cpu",
    dtype: torch.dtype = torch.float32,
    lora_scale: float = 1.0,
    light: bool = False,
    autoencoder_dtype: torch.dtype | None = None,
    verify: bool = True,
) -> Generator:
    """Build the model and fill it, ready for inference.

    lora_scale: times the effect of the adapters, 1 is as trained. light: with its light UNet, where it has one.
    autoencoder_dtype: None is `dtype`. verify: False where the caller has verified the files.

    Tensor after tensor goes from the file to its own precision, adapters folded in on the way, so that memory never
    holds more than the model and one tensor.
    Raises CheckpointError, also for another lora_scale when the bundle holds no adapters of their own.
    """
    if verify:
        verify_bundle(bundle)
    config = bundle.config
    if lora_scale != 1 and not any(name.startswith("lora.") for name in config.files):
        raise CheckpointError(
            f"the model {config.name} has no adapters beside its weights for --lora-scale {lora_scale:g}: "
            "they are merged, or it never had any; import it again without --merge, or leave --lora-scale at 1"
        )
    light = light and bundle.has_light_unet
    noise = LIGHT_UNET if light else "unet"
    weights = {name: TensorFile(bundle.file(f"{name}.safetensors")) for name in (noise, "autoencoder")}
    settings, where = _described(bundle, noise)
    build_noise = build_light_unet if light else build_unet
    unet = (build_conv_unet if "widths" in settings else build_noise)(settings, where, len(weights[noise]))
    build_inner = build_vae if bundle.kind.is_large else build_lite
    inner = build_inner(*_described(bundle, "autoencoder"), len(weights["autoencoder"]))
    autoencoder = inner if isinstance(inner, LiteAutoencoder) else KLAutoencoder(inner, config.latent_scale)
    generator = Generator(autoencoder, unet, config.alpha_bar, config.timestep, config.prediction)
    _check_fit(generator, bundle)
    other = autoencoder_dtype or dtype
    own = torch.float32 if light else dtype
    of_unet = _read_adapters(bundle, "unet", unet, lora_scale)
    of_vae = _read_adapters(bundle, "vae", inner, lora_scale)
    detail = _read_adapters(bundle, "detail", unet, lora_scale)
    parts = (noise, [of_unet, detail], unet, own), ("autoencoder", [of_vae], inner, other)
    for name, adapters, module, kind in parts:
        change = partial(_merge_adapters, adapters)
        fill(module, weights[name], str(weights[name].path), kind, change, device, channels_last=True)
    if bundle.kind.has_fidelity:
        generator = DualLoraGenerator(generator, detail)
    generator.requires_grad_(False).eval()
    # channels last: twice as fast on a CPU (AVX-512, oneDNN) and the native order of tensor cores
    return set_precision(generator, dtype, other).to(device, memory_format=torch.channels_last)  # type: ignore[call-overload]


def _described(bundle: Bundle, name: str) -> tuple[dict[str, Any], str]:
    path = bundle.file(f"{name}.json")
    return read_object(path, "settings"), str(path)


def _check_fit(generator: Generator, bundle: Bundle) -> None:
    """Raise CheckpointError when the parts of a model do not fit together."""
    inner, unet = generator.autoencoder, generator.unet
    if not (isinstance(inner, LiteAutoencoder) and isinstance(unet, EmbeddedUNet)):
        return _try_without_memory(generator, bundle)
    # small parts fit by construction but for this; a run on meta tensors would import torch's compiler first
    channels, into, out = inner.config.latent_channels, unet.config.in_channels, unet.config.out_channels
    expected = SEEN * channels if isinstance(unet, LightUNet) else channels
    if (into, out) != (expected, channels):
        raise CheckpointError(
            f"{bundle.path}: its networks do not fit together: latents have {channels} channels, the UNet takes {into} "
            f"and gives {out}"
        )
    return None


def _try_without_memory(generator: Generator, bundle: Bundle) -> None:
    """Run the model where only shapes are computed. Raises CheckpointError when its parts do not fit together."""
    inner: Any = generator.autoencoder
    networks = str((generator.unet.config, getattr(inner, "vae", inner).config))
    if networks in FITTING:
        return
    width = generator.unet.config.cross_attention_dim
    image = torch.empty(1, 3, 64, 64, device="meta")
    try:
        with torch.no_grad():
            result = generator(image, torch.empty(1, 77, width, device="meta"))
    except Exception as error:  # whatever a layer makes of a shape that is not its own
        raise CheckpointError(f"{bundle.path}: its networks do not fit together: {first_line(error)}") from error
    if result.shape != image.shape:
        raise CheckpointError(f"{bundle.path}: makes {tuple(result.shape)} of {tuple(image.shape)}, expected the same")
    FITTING.add(networks)


def _read_adapters(bundle: Bundle, part: str, module: nn.Module, strength: float) -> LoraWeights:
    """Return one set of a bundle's adapters, scaled by `strength`; an empty one if it has none."""
    name = f"lora.{part}.safetensors"
    if not bundle.holds(name):
        return LoraWeights({})
    weights = read_lora(bundle.file(name))
    check_weights(module, weights, str(bundle.path / name))
    return replace(weights, scale=strength * weights.scale)


def _merge_adapters(sets: Iterable[LoraWeights], key: str, tensor: Tensor) -> Tensor:
    """Merge adapters into a weight: faster than beside the layers, and peft is not needed to run."""
    for adapters in sets:
        tensor = merged(key, tensor, adapters)
    return tensor


def read_lora(path: Path) -> LoraWeights:
    """Read adapters that a bundle keeps beside its weights. Raises CheckpointError."""
    file = TensorFile(path)
    try:
        scale = float(file.metadata.get("scale", "nan"))
    except ValueError:
        scale = math.nan
    if not abs(scale) <= MAX_STORED_SCALE:
        stored = shown(file.metadata.get("scale"))
        raise CheckpointError(f"{path}: its scale is {stored}, expected a number up to {MAX_STORED_SCALE}")
    tensors = {key: tensor.float() for key, tensor in file.items()}
    for key, tensor in tensors.items():
        check_finite(tensor, tensor, f"{path}: {key}")
    return from_tensors(tensors, scale, str(path))
