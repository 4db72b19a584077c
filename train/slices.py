"""Translate the retired `python -m train.slices` to `osediff-video train --minutes`.

python -m train.slices pack slice.tar [--recipes R...] [--set data.folder=IMAGES] [--runs runs]
python -m train.slices run slice.tar --minutes 9 --out result.tar [--set data.workers=12]
python -m train.slices unpack result.tar

Both files only name the recipes and the folder of the runs, which trains in place. Each command prints one JSON line.
"""

import argparse
import json
import sys
from collections.abc import Sequence
from pathlib import Path

from image_core.errors import OseDiffError
from train.runs import plan_runs, train_runs
from train.state import find_checkpoint

RECIPES = [f"train/recipes/lite-{stage}.toml" for stage in ("autoencoder", "prior", "generator")]
NOTE = (
    "note: slices are retired and hold no images or checkpoints; osediff-video train --minutes N stops with a "
    "checkpoint, and a run folder can move to another machine"
)


def run_command(given: argparse.Namespace) -> dict[str, object]:
    order = {"recipes": given.recipes, "settings": given.settings, "runs": given.runs}
    order = order if given.command == "pack" else json.loads(given.file.read_text())
    files, folder = list(map(Path, order["recipes"])), Path(order["runs"])
    settings = (*order["settings"], *(given.settings if given.command == "run" else ()))
    runs = plan_runs(files, settings, folder if len(files) > 1 else folder / files[0].stem)
    if given.command == "run":
        list(train_runs(runs, lambda message: print("#", json.dumps(message), flush=True), given.minutes))
    steps = {run.folder.name: int(file.stem[5:]) if (file := find_checkpoint(run.folder)) else 0 for run in runs}
    if given.command == "unpack":
        return {"runs": str(folder), "steps": steps}
    key, file = ("slice", given.file) if given.command == "pack" else ("result", given.out)
    file.write_text(json.dumps(order))
    return {
        key: str(file),
        "steps": {run.folder.name: f"{steps[run.folder.name]} of {run.recipe.loop.steps}" for run in runs},
    }


def main(words: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("command", choices=("pack", "run", "unpack"))
    parser.add_argument("file", type=Path)
    parser.add_argument("--runs", default="runs")
    parser.add_argument("--set", dest="settings", action="append", default=[], metavar="SECTION.KEY=VALUE")
    parser.add_argument("--recipes", nargs="+", default=RECIPES)
    parser.add_argument("--limit-mb", type=float, help="ignored")
    parser.add_argument("--minutes", type=float, default=9.0)
    parser.add_argument("--out", type=Path, default=Path("result.tar"))
    print(NOTE, file=sys.stderr)
    try:
        print(json.dumps(run_command(parser.parse_args(words))))
    except (OseDiffError, OSError, ValueError) as error:
        raise SystemExit(f"error: {error}") from error


if __name__ == "__main__":
    main()
