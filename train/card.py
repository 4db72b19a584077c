"""Describe a trained model by what its run really did, not by what its recipe was written for."""

import copy
import dataclasses
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from image_core.bundle import EMBEDDED, Bundle
from image_core.errors import RecipeError
from train.data.files import find_sources
from train.prompts import with_negative_prompt
from train.settings.data import DataConfig
from train.settings.read import SHIPPED, build
from train.settings.recipe import Recipe

PATHS = (
    ("data", "folder"),
    ("data", "clips"),
    ("data", "low"),
    ("data", "latent"),
    ("loss", "lpips_backbone"),
    ("sd21", "base"),
    ("sd21", "tagger"),
    ("start", "generator"),
    ("start", "prior"),
)


def choose_name(recipe: Recipe, out: Path) -> str:
    """Return the name that outputs are tagged with: the export's, unless the user has named the recipe."""
    is_ours = (SHIPPED / f"{recipe.name}.toml").is_file() or (EMBEDDED / recipe.name).is_dir()
    return "-".join(out.name.removesuffix(".pkl").split()) if is_ours else recipe.name


def provenance(recipe: Recipe, content: Mapping[str, Any], commit: str, parent: Bundle | None = None) -> dict[str, Any]:
    """Record what made these weights. Paths are shortened to their last part: they are of one machine only."""
    settings = copy.deepcopy(content["removed_recipe"]) or dataclasses.asdict(as_trained(recipe, content))
    for section, key in PATHS:
        settings[section][key] = Path(settings[section][key]).name
    shots = recipe.data.shots
    names = {name: Path(getattr(shots, name)).name for name in ("fonts", "doubler", "faces")}
    settings["data"]["shots"] |= {"folder": "", **names}
    settings["data"]["lists"] = [Path(name).name for name in recipe.data.lists]
    data = describe_data(build(DataConfig, content["recipe"]["data"], "checkpoint: data"))
    card: dict[str, Any] = {"data": f"{data}; {recipe.data.licence}" if recipe.data.licence else data}
    if recipe.model == "sd21" and content["prompts"] is not None:
        card["trained_with_prompts"] = " and ".join(content["prompts"]) or "none"
    if parent is not None:
        card["fine_tuned_from"] = {"name": parent.config.name, "data": parent.config.card.get("data")}
    return card | {
        "recipe": settings,
        "seed": recipe.loop.seed,
        "commit": commit,
        "samples_seen": content["step"] * content["items_per_step"],
    }


def without_names(card: dict[str, Any], recipe: Recipe) -> dict[str, Any]:
    """Return the card of a user's own material, which counts the files and names none."""
    data = card["recipe"]["data"] | {"folder": "", "clips": "", "low": "", "latent": "", "lists": []}
    data["holdout_frames"] = {}
    data["shots"] = data["shots"] | {"holdout": []}
    card = card | {"data": describe_data(recipe.data, names=False), "recipe": card["recipe"] | {"data": data}}
    if "fine_tuned_from" in card and not (EMBEDDED / card["fine_tuned_from"]["name"]).is_dir():
        card["fine_tuned_from"] = {"name": card["fine_tuned_from"]["name"]}
    return card


def as_trained(recipe: Recipe, content: Mapping[str, Any]) -> Recipe:
    """Return the recipe with the sampling and the negative prompt that the run of a checkpoint has used."""
    stored = build(Recipe, content["recipe"], "checkpoint: recipe")
    data = dataclasses.replace(stored.data, licence=recipe.data.licence)
    trained = dataclasses.replace(recipe, data=data, vsd=stored.vsd)
    if content["prompts"] is None:
        return trained
    return with_negative_prompt(trained, content["prompts"])


def describe_data(data: DataConfig, names: bool = True) -> str:
    """Return the numbers of training files if they are still there. names: with their folders and lists."""

    def origin(*places: str) -> str:
        return f" from {' and '.join(Path(place).resolve().name for place in places)}" if names else ""

    try:
        training, _ = find_sources(data)
        images = f"{len(set(training.images))} images"
        videos = f"{sum(video.name not in data.shots.holdout for video in training.videos)} videos"
    except RecipeError:
        images = "images"
        videos = "videos"
    parts = []
    if places := [place for place in (data.folder, *data.lists) if place]:
        parts.append(images + origin(*places))
    if data.clips:
        parts.append(videos + origin(data.clips))
    if data.low:
        parts.append("their sources" + origin(data.low))
    if data.drawn and not data.low:
        parts.append("generated drawings")
    return ", ".join(parts)
