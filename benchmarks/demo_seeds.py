"""Score the demo's generators for several seeds of the adaptation, on one base.

Run `osediff-video train demo -o FOLDER` first, or let this train the base. Seed 0 is the demo's own pair of runs.
"""

import argparse
import json
from pathlib import Path

from train.data.material import held_out_samples
from train.demo.model import export_model
from train.demo.runs import prepare_demo
from train.demo.scores import GroundTruth, restore_images, unsharp
from train.runs import Run, train_runs


def train_base(folder: Path) -> None:
    demo = prepare_demo(folder)
    for run, _ in train_runs([demo.vae, demo.unet], lambda _: None):
        demo.update_base(run)


def score_seed(folder: Path, seed: int) -> dict[str, object]:
    demo = prepare_demo(folder, (f"loop.seed={seed}",))
    samples = held_out_samples(demo.with_vsd.recipe.data)
    truth = GroundTruth([sample.high for sample in samples])
    suffix = f"-{seed}" if seed else ""
    runs = [Run(run.recipe, folder / f"{run.folder.name}{suffix}") for run in (demo.without_vsd, demo.with_vsd)]
    without_vsd, with_vsd = (
        restore_images(export_model(run, run.folder), samples) for run, _ in train_runs(runs, lambda _: None)
    )
    mask = truth.find_best_unsharp(without_vsd)
    results = {"without VSD": without_vsd, "unsharp": unsharp(without_vsd, *mask), "with VSD": with_vsd}
    return {"seed": seed, "mask": mask} | {name: truth.score(images)._asdict() for name, images in results.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="the demo's output folder")
    parser.add_argument("--seeds", type=int, nargs="+", default=[0, 1, 2])
    arguments = parser.parse_args()
    train_base(arguments.folder)
    for seed in arguments.seeds:
        print(json.dumps(score_seed(arguments.folder, seed)), flush=True)


if __name__ == "__main__":
    main()
