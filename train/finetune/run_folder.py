"""Keep the run folder of a fine-tuning, and recognise the bundle that it has made."""

import json
import math
from pathlib import Path
from typing import Any, NamedTuple

from image_core.bundle import Bundle, read_bundle
from image_core.errors import OseDiffError, OutputError
from image_core.models.identity import weights_digest
from image_core.storage.files import write_whole
from osediff_video.migrations.weights import replaced_digests
from train.data.files import list_visible
from train.export import check_new_export
from train.state import BEST, find_checkpoint, read_run

RECIPE = "recipe.toml"
PLAN = "plan.json"
COMPARISON = "comparison"


class Plan(NamedTuple):
    """Hold the largest `minutes` that a run was given, and the steps that were fitted to them."""

    minutes: float
    steps: int


def prepare_folder(folder: Path, start: Bundle) -> None:
    """Claim the run folder, which belongs to one model or its predecessor. Raises OutputError for a foreign one."""
    mark = folder / "start.txt"
    start_digest = weights_digest(start)
    accepted = {start_digest, *replaced_digests(f"{start.config.name} {start_digest}")}
    if mark.is_file() and mark.read_text("utf-8") in accepted and find_checkpoint(folder):
        return
    if find_checkpoint(folder) or (not mark.is_file() and any(folder.glob("[!.]*"))):
        raise OutputError(f"{folder}: holds other work; remove it, or choose another --output")
    for name in (BEST, "start.pkl", "log.jsonl"):  # of a run that ended before its first checkpoint
        (folder / name).unlink(missing_ok=True)
    write_whole(mark, start_digest)


def write_plan(folder: Path, plan: Plan) -> None:
    write_whole(folder / PLAN, json.dumps(plan._asdict()))


def read_plan(folder: Path, saved_steps: int) -> Plan:
    """Return the run's plan. saved_steps: of its checkpoint's recipe.

    Without a readable plan, a run trains on if it has ended, and otherwise keeps its schedule.
    """
    try:
        plan = Plan(**json.loads((folder / PLAN).read_text("utf-8")))
    except FileNotFoundError, ValueError, TypeError:
        return Plan(0 if (folder / COMPARISON).is_dir() else math.inf, saved_steps)
    return plan._replace(steps=max(plan.steps, saved_steps))


def check_replaceable(bundle: Path, folder: Path) -> None:
    """Raise OutputError if `bundle` exists, unless it is a result of the run in `folder` and holds nothing else."""
    if not is_own_result(bundle, folder):
        check_new_export(bundle)
        return
    own = {bundle / name for name in ("bundle.json", *read_bundle(bundle).config.files)}
    for foreign in sorted({*list_visible(bundle)} - own):
        raise OutputError(f"{foreign}: is no part of the model that would be replaced; move it away")


def is_own_result(bundle: Path, folder: Path) -> bool:
    """Return whether `finetune` has made a bundle with this run's settings, at a step that the run has reached."""
    if bundle.is_symlink() or not (bundle.is_dir() and find_checkpoint(folder)):
        return False
    try:
        card = read_bundle(bundle).config.card
    except OseDiffError:
        return False
    if "held_out" not in card:
        return False
    run = read_run(folder)
    is_reached = card["samples_seen"] <= run["step"] * run["items_per_step"]
    return is_reached and list_choices(card["recipe"]) == list_choices(run["recipe"])


def list_choices(recipe: dict[str, Any]) -> list[object]:
    """Return what `finetune` chooses for a model and its material, and a card records as a checkpoint does."""
    start = recipe["start"]
    data = [recipe["data"][key] for key in ("holdout", "crop_px", "frames", "reuse")]
    return [Path(start["generator"]).name, start["controls"], *data]
