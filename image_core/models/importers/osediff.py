"""Make a bundle from the published `osediff.pkl` and a Stable Diffusion folder or file."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import torch
from safetensors.torch import save_file
from torch import Tensor, nn

from image_core.bundle import TAGGER_FILES, Bundle, BundleConfig, new_bundle, save_config, write_config
from image_core.bundle.description import BASE_CONV_IN
from image_core.errors import CheckpointError, OutputError
from image_core.lora import merge_lora, merged
from image_core.models.importers.base import BaseFacts, check_base, find_weights, load_vae, open_unet
from image_core.models.importers.base_formats import open_base
from image_core.models.importers.osediff_layout import read_official
from image_core.models.importers.single_file import read_vae
from image_core.models.licences import BASE_LICENCES, TAGGER_LICENCE, TINY_LICENCE
from image_core.models.published import is_published
from image_core.models.tiny_decoder import copy_tiny
from image_core.models.write_bundle import describe_files, write_lora, write_network, write_prompts
from image_core.options.upscale import UpscaleOptions
from image_core.prompts.ram import read_ram
from image_core.prompts.text_encoder import TextEncoder
from image_core.storage.files import flush_to_disk, sha256
from image_core.storage.permissions import staging_folder
from image_core.storage.tensors import fill

SUMMARY = "The published OSEDiff: invents plausible detail; wants a GPU."
FACE_SUMMARY = "The published OSEDiff for faces, trained on portraits: invents plausible detail; wants a GPU."
OTHER_SUMMARY = "Imported weights in the layout of OSEDiff; wants a GPU."


@dataclass(frozen=True)
class Ingredients:
    """Name the files a bundle is made of.

    base: folder in diffusers layout (unet, vae, text_encoder, tokenizer, scheduler), or a single file of 2.1-base; then
    tokenizer: a folder. weights: the published pickle, general or for faces. vae: instead of the base's, a folder or
    file. tagger, dape: ram_swin_large_14m.pth with its two lists beside it, and DAPE.pth. tiny_decoder: folder of an
    AutoencoderTiny that decodes in place of the VAE.
    """

    base: Path
    weights: Path
    vae: Path | None = None
    tokenizer: Path | None = None
    tagger: Path | None = None
    dape: Path | None = None
    tiny_decoder: Path | None = None


def import_official(
    base: Path, weights: Path, out: Path, *, merge: bool, prompts: Sequence[str] = (), half: bool = False
) -> Bundle:
    """Make a bundle of a base and the published weights alone."""
    return make_bundle(Ingredients(base, weights), out, merge=merge, prompts=prompts, half=half)


def make_bundle(
    parts: Ingredients, out: Path, *, merge: bool, prompts: Sequence[str] = (), half: bool = False
) -> Bundle:
    """Write the bundle `out`; no code in any file is run.

    merge: fold LoRA into the weights. prompts: stored beside the empty one, so that no text encoder is needed for them.
    half: store float16. Raises CheckpointError for parts of the wrong kind, OutputError if `out` exists.
    """
    if out.exists():
        raise OutputError(f"{out}: exists already; remove it or choose another --output")
    if parts.dape is not None and parts.tagger is None:
        raise CheckpointError(f"{parts.dape}: these adapters need the tagger they change, ram_swin_large_14m.pth")
    texts = tuple(dict.fromkeys(["", *prompts]))
    dtype = torch.float16 if half else torch.float32
    # each network is freed before the next is read, so that memory holds only the largest
    with new_bundle(out) as part:
        with open_base(parts.base, parts.tokenizer, part) as base:
            facts = check_base(base)
            _write_networks(part, base, parts, merge, dtype)
            _write_text_encoder(part, base, texts, dtype)
        tiny = copy_tiny(parts.tiny_decoder, facts.latent_channels, part) if parts.tiny_decoder else None
        if parts.tagger is not None:
            read_ram(parts.tagger, parts.dape).save(part, dtype)
        described = describe(out.name, facts, parts, texts, merge)
        config = write_config(part, replace(described, tiny_decoder=tiny))
    return Bundle(out, config)


def _write_networks(folder: Path, base: Path, parts: Ingredients, merge: bool, dtype: torch.dtype) -> None:
    unet, tensors = open_unet(base)
    vae = load_vae(base)
    if parts.vae is not None:
        vae = read_vae(parts.vae, vae)
    weights = read_official(parts.weights, unet, vae)
    if merge:
        merge_lora(vae, weights.vae)
    else:
        write_lora(folder, "unet", weights.unet)
        write_lora(folder, "vae", weights.vae)
    write_network(folder, "autoencoder", nn.Module.to(vae, dtype))  # diffusers' own warns of nothing
    del vae
    retrained = {f"conv_in.{name}": tensor for name, tensor in weights.conv_in.items()}

    def adapt_tensor(key: str, tensor: Tensor) -> Tensor:
        tensor = retrained.get(key, tensor)
        return merged(key, tensor, weights.unet) if merge else tensor

    fill(unet, tensors, str(base / "unet"), dtype, adapt_tensor, strict=False)
    write_network(folder, "unet", unet)
    if not merge and parts.vae is None:
        save_file({key: tensors[key] for key in retrained}, folder / BASE_CONV_IN)


def _write_text_encoder(folder: Path, base: Path, prompts: Sequence[str], dtype: torch.dtype) -> None:
    encoder = TextEncoder(base)
    write_prompts(folder, list(encoder.encode(prompts).to(dtype).split(1)))
    encoder.save(folder, dtype)


def is_face_model(weights: Path) -> bool:
    """Return whether a file is the published face model, under any name, or is named like it.

    Only the name can mark other face weights: the published layout has no key for that.
    """
    return is_published(weights, "sd21-face") or ("face" in weights.name and not is_published(weights, "sd21"))


def describe(name: str, facts: BaseFacts, parts: Ingredients, prompts: tuple[str, ...], merged: bool) -> BundleConfig:
    """Describe the bundle: settings of the one step, licence, and the files it was made of."""
    used = {"weights": parts.weights, "vae": parts.vae, "tagger": parts.tagger, "dape": parts.dape}
    used["tiny_decoder"] = parts.tiny_decoder
    used["base_unet"] = find_weights(parts.base / "unet")  # its hash lets a later pull recognize the base
    is_face = is_face_model(parts.weights)
    published = is_published(parts.weights, "sd21-face" if is_face else "sd21")
    summary = FACE_SUMMARY if is_face else SUMMARY
    card: dict[str, Any] = {"summary": summary if published else OTHER_SUMMARY, "published": published}
    card |= {"base": parts.base.name, "merged": merged}
    card |= describe_files(used)
    return BundleConfig(
        name=name,
        autoencoder="kl",
        timestep=facts.timestep,
        alpha_bar=facts.alpha_bar,
        latent_scale=facts.latent_scale,
        # its authors restore aligned portraits at their own size, and leave the colours to the model
        color_fix="none" if is_face else "adain",
        scale=1.0 if is_face else UpscaleOptions.scale,
        prompts=prompts,
        licence=f"OSEDiff weights: Apache-2.0; {BASE_LICENCES.get(facts.text_width, 'base: see its own licence')}"
        + (TAGGER_LICENCE if parts.tagger else "")
        + (TINY_LICENCE if parts.tiny_decoder else ""),
        card=card,
    )


def add_tagger(bundle: Bundle, tagger: Path, dape: Path) -> Bundle:
    """Add RAM with DAPE to an installed model, in float16. Raises CheckpointError or OutputError.

    The model stays intact if this is interrupted: only listed files are used, and `bundle.json` is replaced last.
    """
    names = [f"tagger/{name}" for name in TAGGER_FILES]
    try:
        with staging_folder(bundle.path / "tagger") as scratch:
            staged = scratch / "new"
            with new_bundle(staged) as part:
                read_ram(tagger, dape).save(part, torch.float16)
                config = replace(
                    bundle.config,
                    files=bundle.config.files | {name: sha256(part / name) for name in names},
                    card=bundle.config.card | describe_files({"tagger": tagger, "dape": dape}),
                    licence=bundle.config.licence + TAGGER_LICENCE,
                )
                save_config(part, config)
            (bundle.path / "tagger").mkdir(exist_ok=True)
            for name in (*names, "bundle.json"):
                flush_to_disk(staged / name)
                (staged / name).replace(bundle.path / name)
    except OSError as error:
        raise OutputError(f"{bundle.path}: the tagger cannot be written: {error.strerror or error}") from error
    return Bundle(bundle.path, config)
