"""Export a training run to what `upscale` takes, and to the published layout, with its provenance inside."""

import dataclasses
import shutil
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from image_core.autoencoder import LiteAutoencoder
from image_core.bundle import COMPACT_FILES, Bundle, BundleConfig, inherit_description, save_config
from image_core.errors import OseDiffError, OutputError, RecipeError
from image_core.kinds import CASCADE, CONTROLS, LITE
from image_core.migrations.bundles import describe_by_name
from image_core.models.catalogue import find_model
from image_core.models.importers.osediff import import_official
from image_core.models.importers.osediff_layout import OfficialWeights, write_official
from image_core.models.write_bundle import write_bundle
from image_core.networks.compact.export import write_compact
from image_core.networks.compact.network import CompactNetwork
from image_core.networks.compact.weights import RESTORATION
from image_core.storage.permissions import staging_folder
from train.card import choose_name, provenance, without_names
from train.data.shots.doubled import find_doubler
from train.networks.adapters import UNET_PREFIX, VAE_PREFIX, adapters_below, merge_adapters
from train.networks.lite import build_generator
from train.networks.restorer import Restorer
from train.settings.model import LiteShape, StartConfig
from train.settings.read import build
from train.settings.recipe import Recipe
from train.start import is_run
from train.state import BEST, averaged, load_partial, read_run, with_starts
from train.tuned_bundle import write_tuned

LITE_SUMMARY = "A small one-step model, trained with this program."
COMPACT_SUMMARY = "A compact network for factors up to 3; one pass, not a diffusion step."
SD21_SUMMARY = "OSEDiff, trained with this program: invents plausible detail; wants a GPU."
RESTORATION_PARENT = "lite-x2"
"""Gives a restoration network that started elsewhere its estimator and its network for clean sources."""

LITE_LICENCE = "Apache-2.0"
SD21_LICENCE = "Stable Diffusion 2.1-base: CreativeML Open RAIL++-M"


def export_run(
    run: Path,
    recipe: Recipe,
    out: Path,
    commit: str = "",
    card: Mapping[str, Any] | None = None,
    *,
    is_private: bool = False,
) -> Path:
    """Write the averaged weights of a run folder (or checkpoint) as a bundle, or as `out` ending in .pkl.

    recipe: of the run; its base must still be there. commit: of the code that trained it. card: more to keep, such as
    a table of measurements. is_private: the card names no file or folder, as for every recipe of the kind finetune.

    Raises RecipeError for a run that trained no generator, OutputError if `out` exists.
    """
    check_export(recipe, out)
    content = read_run(run / BEST if recipe.loop.keep_best and (run / BEST).is_file() else run)
    scale = content["scale"]
    weights = averaged(content)
    recipe = dataclasses.replace(recipe, lite=build(LiteShape, content["recipe"]["lite"], f"{run}: lite"))
    parent = None if recipe.model == "sd21" else find_parent(recipe, run)
    facts = provenance(recipe, content, commit, parent)
    if is_private or recipe.model == "finetune":
        facts = without_names(facts, recipe)
    facts |= card or {}
    if recipe.lora.freeze_base:
        weights = merge_adapters(weights)
    if recipe.model == "finetune":
        return write_tuned(recipe, weights, scale, out, choose_name(recipe, out), facts).path
    if recipe.model == "compact":
        return _compact_bundle(recipe, weights, out, facts, parent).path
    if recipe.model in ("lite", "cascade"):
        return _lite_bundle(recipe, weights, out, facts, parent, scale).path
    official = official_weights(weights)
    if out.suffix == ".pkl":
        write_official(official, out, facts)
        return out
    return _sd21_bundle(recipe, official, out, facts, scale)


def find_parent(recipe: Recipe, run: Path) -> Bundle | None:
    """Return the bundle that a run fine-tunes, also through earlier runs; None from scratch, or if it is gone."""
    start, seen = with_starts(recipe, run.parent).start.generator, set()
    with suppress(OseDiffError):
        while start and is_run(start) and start not in seen:
            seen.add(start)
            earlier = build(StartConfig, read_run(Path(start))["recipe"]["start"], start)
            start = with_starts(dataclasses.replace(recipe, start=earlier), Path(start).parent).start.generator
        return find_model(start) if start else None
    return None


def check_export(recipe: Recipe, out: Path) -> None:
    """Refuse what cannot be exported, which is known before the training.

    Raises RecipeError for a recipe without a generator or of another layout, OutputError where `out` cannot be written.
    """
    if recipe.model == "miniature":
        raise RecipeError(f"{recipe.name}: trains a part of the demo's base, not a generator; run `train demo`")
    if recipe.stage == "prior":
        raise RecipeError(f"{recipe.name}: the stage 'prior' trains no generator; its result is used as start.prior")
    if recipe.model != "sd21" and out.suffix == ".pkl":
        raise RecipeError(
            f"{out}: the published layout is of the full model; export the {recipe.model} one as a bundle"
        )
    check_new_export(out)


def check_new_export(out: Path) -> None:
    """Raise OutputError if `out` exists, or its folder does not."""
    if out.exists():
        raise OutputError(f"{out}: exists already; remove it or choose another name")
    if not out.absolute().parent.is_dir():
        raise OutputError(f"{out.absolute().parent}: no such folder; create it first")


def _sd21_bundle(recipe: Recipe, weights: OfficialWeights, out: Path, card: dict[str, Any], scale: int | None) -> Path:
    """Export through the importer, so that what it checks is checked; then record in the bundle where it comes from."""
    if out.exists():
        raise OutputError(f"{out}: exists already; remove it or choose another name for the bundle")
    with staging_folder(out) as folder:
        pickle = folder / f"{recipe.name}.pkl"
        write_official(weights, pickle, card)
        imported = import_official(Path(recipe.sd21.base), pickle, folder / "bundle", merge=False)
        card = {**imported.config.card, "summary": SD21_SUMMARY, **card}
        config = dataclasses.replace(imported.config, name=choose_name(recipe, out), licence=SD21_LICENCE, card=card)
        save_config(imported.path, dataclasses.replace(config, scale=scale or config.scale))
        imported.path.rename(out)
    return out


def official_weights(tensors: dict[str, Tensor]) -> OfficialWeights:
    """Collect the published layout's weights from the trained tensors of a `Restorer` of the full model."""
    base = f"{UNET_PREFIX}conv_in.base_layer."
    conv_in = {key.removeprefix(base): tensor for key, tensor in tensors.items() if key.startswith(base)}
    return OfficialWeights(conv_in, adapters_below(tensors, UNET_PREFIX), adapters_below(tensors, VAE_PREFIX))


def _compact_bundle(
    recipe: Recipe, weights: dict[str, Tensor], out: Path, card: dict[str, Any], parent: Bundle | None
) -> Bundle:
    own, controls = (
        {key.removeprefix(prefix): value for key, value in weights.items() if key.startswith(prefix)}
        for prefix in ("network.", "controls.")
    )
    network = CompactNetwork(recipe.compact)
    network.load_state_dict(own)
    if controls and not (parent and RESTORATION in parent.config.networks):
        parent = find_model(RESTORATION_PARENT)
    return write_compact(
        out, network, choose_name(recipe, out), LITE_LICENCE, {"summary": COMPACT_SUMMARY, **card}, parent, controls
    )


def _lite_bundle(
    recipe: Recipe,
    weights: dict[str, Tensor],
    out: Path,
    card: dict[str, Any],
    parent: Bundle | None,
    scale: int | None,
) -> Bundle:
    generator = build_generator(recipe.lite, recipe.model == "cascade")
    load_partial(Restorer(generator), weights, "checkpoint")
    config = BundleConfig(
        name=choose_name(recipe, out),
        autoencoder="lite",
        timestep=generator.timestep,
        alpha_bar=generator.alpha_bar,
        latent_scale=1.0,
        color_fix="none",
        prompts=("",),
        licence=LITE_LICENCE,
        card={"summary": LITE_SUMMARY, **card},
        kind=CASCADE if recipe.model == "cascade" else LITE,
    )
    described = inherit_description(parent.config) if parent else describe_by_name(recipe.name, config.kind)
    config = dataclasses.replace(config, scale=scale or config.scale, **described)
    if recipe.data.shots.damaged:  # the generator never sees the fusion's result, so it needs no sharpened one
        config = dataclasses.replace(config, controls=CONTROLS)
    generator.half()
    assert isinstance(generator.autoencoder, LiteAutoencoder)
    autoencoder, unet = generator.autoencoder, generator.unet

    def copy_doubler(folder: Path, _: torch.dtype) -> None:
        doubler = find_doubler(recipe.data)
        base = doubler.restoration if recipe.data.shots.damaged else None
        files = {name: base.file(name) for name in base.config.files} if base else {}
        for name, file in (files | {name: doubler.file(name) for name in COMPACT_FILES}).items():
            shutil.copyfile(file, folder / name)

    prompts = [torch.zeros(1, 1, unet.config.cross_attention_dim)]
    parts = [copy_doubler] if recipe.model == "cascade" else []
    return write_bundle(out, config, autoencoder=autoencoder, unet=unet, prompts=prompts, parts=parts)
