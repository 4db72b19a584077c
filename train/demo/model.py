"""Export a generator of the demo as the authors' .pkl, and import that file as a user would."""

from dataclasses import replace
from pathlib import Path

from image_core.bundle import read_bundle, save_config
from image_core.errors import OseDiffError, OutputError
from image_core.models.importers.osediff import import_official
from image_core.storage.permissions import staging_folder
from train.demo.drawings import TAGS
from train.export import export_run
from train.runs import Run

MODEL = "model"
WEIGHTS = "demo.pkl"
SUMMARY = "A toy from `osediff-video train demo`: it shows the method, and is not meant for real footage."


def export_model(run: Run, folder: Path) -> Path:
    """Write `WEIGHTS` and the bundle `MODEL` into `folder`, replacing an earlier demo's. Returns the bundle.

    Raises OutputError if another model is there.
    """
    target = folder / MODEL
    check_replaceable(target)
    with staging_folder(folder / WEIGHTS) as scratch:
        weights = export_run(run.folder, run.recipe, scratch / WEIGHTS)
        bundle = import_official(Path(run.recipe.sd21.base), weights, scratch / "demo", merge=False, prompts=TAGS)
        # AdaIN, the default of sd21, would give the drawings the low contrast of their blurred input
        config = replace(bundle.config, color_fix="none", card=bundle.config.card | {"summary": SUMMARY})
        save_config(bundle.path, config)
        weights.replace(folder / WEIGHTS)
        if target.exists():
            target.rename(scratch / "old")
        return bundle.path.rename(target)


def check_replaceable(target: Path) -> None:
    """Raise OutputError if `target` exists and is not the model of an earlier demo."""
    try:
        is_from_demo = read_bundle(target).config.card.get("summary") == SUMMARY
    except OseDiffError:
        is_from_demo = False
    if target.exists() and not is_from_demo:
        raise OutputError(f"{target}: exists and is not the demo's model; move it or choose another --output")
