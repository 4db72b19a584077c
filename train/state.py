"""Save and resume a run exactly: everything that a step changes, in files that appear whole or not at all."""

import dataclasses
import logging
import math
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path, PurePath
from typing import Any

import torch
from torch import Tensor, nn
from torch.distributed.checkpoint.state_dict import StateDictOptions, get_state_dict, set_state_dict

from image_core.errors import OutputError, RecipeError
from image_core.storage.files import replacing
from train.data.identity import identify_data
from train.migrations.runs import migrate_run
from train.muon import Muon
from train.settings.data import DataConfig
from train.settings.loop import LoopConfig
from train.settings.read import build
from train.settings.recipe import Recipe

RUN_FORMAT = 1
BEST = "best.pt"
FREE = {
    "name",
    "sd21.tagger",
    *(f"data.{name}" for name in ("folder", "lists", "clips", "low", "latent", "licence")),
    *(f"data.{name}" for name in ("workers", "cache_mb", "most_bad")),
    *(f"data.shots.{name}" for name in ("folder", "fonts", "faces")),
    *(f"loop.{name}" for name in ("batch", "accumulate", "device", "keep")),
    *(f"loop.{name}_every" for name in ("log", "checkpoint", "sample", "validate")),
}
"""Settings that may change between two calls: they leave the weights alone, or are checked in another way."""


class TrainState:
    """Hold the modules that learn, an optimizer for each, the average of the first, and the step.

    items_per_step: over all passes and processes; with the step it says where in the data the run is.

    Frozen weights are not saved, except with `lora.freeze_base`. Nor is random state: see train/item_random.py.
    """

    def __init__(
        self, modules: dict[str, nn.Module], rates: dict[str, float], config: LoopConfig, items_per_step: int
    ) -> None:
        self.modules, self.items_per_step, self.step = modules, items_per_step, 0
        optimizer = Muon if config.optimizer == "muon" else torch.optim.AdamW
        self.optimizers: dict[str, torch.optim.Optimizer] = {
            name: optimizer(trainable(module).values(), rates[name], weight_decay=config.weight_decay)
            for name, module in modules.items()
        }
        self.ema = config.ema
        self.average: dict[str, Tensor] = {}

    def begin_average(self) -> None:
        """Start the average at the present weights, on their device."""
        first = next(iter(self.modules.values()))
        self.average = {name: p.detach().clone() for name, p in trainable(first).items()} if self.ema else {}

    @torch.no_grad()
    def update_average(self) -> None:
        """Move the average towards the model, faster in the first steps, when the start should be forgotten."""
        decay = min(self.ema, (1 + self.step) / (10 + self.step))
        current = trainable(next(iter(self.modules.values())))
        if self.average:
            torch._foreach_lerp_(list(self.average.values()), [current[name] for name in self.average], 1 - decay)

    @contextmanager
    def averaged(self) -> Iterator[None]:
        """Put the average into the first module for a while."""
        current = trainable(next(iter(self.modules.values())))
        live = {name: current[name].data for name in self.average}
        for name, average in self.average.items():
            current[name].data = average
        try:
            yield
        finally:
            for name, weight in live.items():
                current[name].data = weight

    def content(self, recipe: Recipe, prompts: list[str], data: str = "", scale: int | None = None) -> dict[str, Any]:
        """Return all of it on the CPU, without the names that wrappers add. In a group every process must call this.

        prompts: where the run's prompts come from, as `TrainingPrompts.sources`.
        data: from `identify_data`. scale: that the user's material has.
        """
        keeps_frozen = recipe.lora.freeze_base  # that base is small, and its own run may be trained further
        options = StateDictOptions(full_state_dict=True, cpu_offload=True, ignore_frozen_params=not keeps_frozen)
        idle = [optimizer for optimizer in map(_plain, self.optimizers.values()) if not optimizer.state]
        states = {
            name: get_state_dict(module, _plain(self.optimizers[name]), options=options)
            for name, module in self.modules.items()
        }
        for optimizer in idle:  # get_state_dict has made it take an empty step, which must not count
            for state in optimizer.state.values():
                state["step"].zero_()
        return {
            "format": RUN_FORMAT,
            "recipe": dataclasses.asdict(recipe),
            "prompts": prompts,
            "data": data,
            "scale": scale,
            "step": self.step,
            "items_per_step": self.items_per_step,
            "modules": {name: model for name, (model, _) in states.items()},
            "optimizers": {name: optimizer for name, (_, optimizer) in states.items()},
            "average": {name: tensor.cpu() for name, tensor in self.average.items()},
        }

    def restore(self, content: dict[str, Any]) -> None:
        """Put back what `content` returned, into modules of the same shape."""
        options = StateDictOptions(full_state_dict=True, strict=False)
        for name, module in self.modules.items():
            set_state_dict(
                module,
                _plain(self.optimizers[name]),
                model_state_dict=content["modules"][name],
                optim_state_dict=content["optimizers"][name],
                options=options,
            )
        for name, tensor in self.average.items():
            tensor.copy_(content["average"][name])
        self.step = content["step"]


def trainable(module: nn.Module) -> dict[str, nn.Parameter]:
    """Return the parameters that learn, by their names in the bare module."""
    return {
        name.removeprefix("module."): parameter
        for name, parameter in module.named_parameters()
        if parameter.requires_grad
    }


def load_partial(module: nn.Module, tensors: dict[str, Tensor], where: str, table: str = "lite") -> None:
    """Put the weights of another run into `module`. Raises RecipeError naming the first that does not fit.

    What `tensors` leaves out stays as it is: a run saves what it trained.
    table: of the recipe, which sets the shapes.
    """
    own = module.state_dict()
    for name, tensor in tensors.items():
        if name not in own or own[name].shape != tensor.shape:
            actual, expected = tuple(tensor.shape), tuple(own[name].shape) if name in own else "nothing of this name"
            raise RecipeError(
                f"{where}: {name} is {actual}, the recipe expects {expected}; use the same [{table}] for both"
            )
    module.load_state_dict(tensors, strict=False)


def _plain(optimizer: torch.optim.Optimizer) -> torch.optim.Optimizer:
    return getattr(optimizer, "optimizer", optimizer)  # Accelerate's wrapper keeps it under this name


def save_checkpoint(content: dict[str, Any], folder: Path, keep: int) -> Path:
    """Write `step-NNNNNNNN.pt` and forget all but the newest `keep`. Raises OutputError, and leaves what was there."""
    path = folder / f"step-{content['step']:08d}.pt"
    _write_checkpoint(content, path)
    for old in sorted(folder.glob("step-*.pt"))[:-keep]:
        old.unlink()
    return path


def save_if_best(content: dict[str, Any], folder: Path, score: float) -> None:
    """Write the weights as `BEST`, unless that has a higher score. Raises OutputError."""
    path = folder / BEST
    if math.isfinite(score) and (not path.is_file() or score >= read_run(path)["score"]):
        _write_checkpoint(content | {"optimizers": {}, "score": score}, path)


def _write_checkpoint(content: dict[str, Any], path: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    try:
        with replacing(path) as part:  # a name without the whole content must never reach the disk
            torch.save(content, part)
    except (OSError, RuntimeError) as error:  # torch's writer turns a failed write into a RuntimeError
        checkpoint = find_checkpoint(path.parent)
        rest = f"the checkpoint {checkpoint.name} is untouched" if checkpoint else "there is no earlier checkpoint"
        cause = error if isinstance(error, OSError) else "the disk is full, or failing"
        raise OutputError(f"{path}: cannot be written ({cause}); {rest}; free some space and run again") from error


def find_checkpoint(folder: Path) -> Path | None:
    """Find the newest checkpoint in a run folder."""
    checkpoints = [path for path in folder.glob("step-*.pt") if re.fullmatch(r"step-\d+\.pt", path.name)]
    return max(checkpoints, default=None)


def read_run(path: Path) -> dict[str, Any]:
    """Read a checkpoint, or the newest of a run folder, in today's form; see `migrate_run`. Raises RecipeError.

    "prompts" is None and "data" is empty if the run has not recorded them.
    """
    file = find_checkpoint(path) if path.is_dir() else path
    if file is None or not file.is_file():
        raise RecipeError(f"{path}: no checkpoint here (step-NNNNNNNN.pt); is it the folder of a training run?")
    try:
        content = torch.load(file, map_location="cpu", weights_only=True)
    except Exception as error:  # a damaged zip or pickle raises one of a dozen kinds
        raise RecipeError(f"{file}: not a readable checkpoint: {str(error).splitlines()[0]}") from error
    if not isinstance(content, dict) or content.get("format") != RUN_FORMAT:
        raise RecipeError(f"{file}: not a checkpoint of this trainer, or of another version of it")
    return migrate_run(content)


def averaged(content: dict[str, Any]) -> dict[str, Tensor]:
    """Return what the first module of a checkpoint has learnt: its average where one was kept, else itself."""
    return next(iter(content["modules"].values())) | content["average"]


def with_starts(recipe: Recipe, *folders: Path) -> Recipe:
    """Resolve `runs/NAME` in [start] to the run NAME in the first of `folders` that has it; other paths stay.

    So runs that start from each other find each other wherever they lie side by side.
    """

    def located(start: str) -> str:
        match PurePath(start).parts:
            case ("runs", name):
                here = (folder / name for folder in folders if find_checkpoint(folder / name))
                return next((str(run.absolute()) for run in here), start)
        return start

    start = dataclasses.replace(
        recipe.start, generator=located(recipe.start.generator), prior=located(recipe.start.prior)
    )
    return dataclasses.replace(recipe, start=start)


def read_progress(folder: Path, recipe: Recipe, items_per_step: int) -> dict[str, Any] | None:
    """Read the newest checkpoint in a run folder, if any. Raises RecipeError if the recipe cannot go on from it."""
    file = find_checkpoint(folder)
    if file is None:
        return None
    content = read_run(file)
    _check_same_data(content, recipe, file)
    _check_continues(content, recipe, items_per_step, file)
    return content


def _check_continues(content: dict[str, Any], recipe: Recipe, items_per_step: int, where: Path) -> None:
    """Raise RecipeError naming the settings that differ from those the checkpoint was made with, and matter."""
    then = build(Recipe, content["recipe"], f"{where}: recipe")  # settings younger than the file get their defaults
    old, new = _flat(dataclasses.asdict(then)), _flat(dataclasses.asdict(recipe))
    free = FREE | ({"loop.steps"} if recipe.loop.schedule == "constant" else set())  # else it shapes the learning rate
    if recipe.model == "finetune" and recipe.loop.steps > then.loop.steps:  # it trains on along the longer schedule
        free = free | {"loop.steps"}
    if Path(recipe.sd21.base).resolve() == (where.parent.parent / Path(then.sd21.base).name).resolve():
        free = free | {"sd21.base"}  # it lies beside the run, as the demo's does, and has moved with it
    free |= set(content["free_keys"])
    changed = [
        f"{key} was {old.get(key)!r}, is {new.get(key)!r}"
        for key in sorted(old.keys() | new.keys())
        if key not in free and old.get(key) != new.get(key)
    ]
    if content["step"] < recipe.loop.steps and not content["optimizers"]:
        raise RecipeError(
            f"{where}: the weights of a finished run, without what more steps need; name it in [start] of a new one"
        )
    if content["items_per_step"] != items_per_step and not content["removed_recipe"]:  # that takes no more steps
        changed.append(f"batch x accumulate x processes was {content['items_per_step']}, is {items_per_step}")
    if changed:
        raise RecipeError(f"{where}: made with another recipe ({'; '.join(changed[:3])}); use another --output folder")


def _check_same_data(content: dict[str, Any], recipe: Recipe, where: Path) -> None:
    """Raise RecipeError if the files are not those of the checkpoint. A finished run needs none to be exported."""
    then = build(DataConfig, content["recipe"]["data"], f"{where}: data")
    folders = " and ".join(place for place in (then.folder, *then.lists, then.clips, then.low) if place)
    try:
        current = identify_data(recipe.data)
    except RecipeError:
        if content["step"] < recipe.loop.steps:
            raise
        logging.getLogger(__name__).error("note: the data was not found; %s was trained on %s", where.parent, folders)
        return
    if (content["data"] or _identify_folders(then) or current) != current:
        raise RecipeError(
            f"{where}: made with other data: the files differ from those that {folders} held then; "
            "use another --output folder"
        )


def _identify_folders(data: DataConfig) -> str | None:
    """Return the digest of what the folders of a run without one hold now; None where they have moved."""
    try:
        return identify_data(data)
    except RecipeError:
        return None


def _flat(tables: dict[str, Any], prefix: str = "") -> dict[str, Any]:
    flat: dict[str, Any] = {}
    for key, value in tables.items():
        flat |= _flat(value, f"{prefix}{key}.") if isinstance(value, dict) else {prefix + key: value}
    return flat
