"""Run the recipe sd21 with the real VAE and a tiny UNet on a CPU: train, export, and upscale held-out images.

python -m benchmarks.sd21_training PHOTOS WORK [--steps 60]

The UNet, and so the teacher of VSD, is a linear noise predictor. All runs through the command line. Prints the scores
of the start and of the trained model as JSON lines. The weights restore nothing worth keeping.
"""

import argparse
import json
from pathlib import Path

import numpy as np
import torch
from PIL import Image

from cli.main import cli
from image_core.images import to_images, to_tensor
from osediff_video.metrics.image import luma, psnr
from tests.support.real_vae import download_vae, write_real_base
from train.data.material import held_out
from train.losses.shift_tolerant import load_shift_tolerant
from train.runs import plan_runs

SIDE_PX, CROP_PX, HELD_OUT = 128, 64, 6


def reduce_photos(photos: Path, out: Path) -> None:
    """Write small copies, so that a crop of 64 px shows something and a held-out image is cheap."""
    out.mkdir()
    for number, path in enumerate(np.random.default_rng(0).permutation(sorted(photos.iterdir()))):
        Image.open(path).convert("RGB").resize((SIDE_PX, SIDE_PX), Image.Resampling.LANCZOS).save(
            out / f"{number:04}.png"
        )


def settings(work: Path, steps: int, rate: float) -> list[str]:
    """Return what differs from the published recipe: sizes, the rate for so few steps, and an LPIPS that pip brings."""
    return [
        f"sd21.base={work / 'base'}", "data.lists=[]", f"data.folder={work / 'photos'}", f"data.holdout={HELD_OUT}",
        f"data.crop_px={CROP_PX}", "data.workers=0", "loss.lpips_network=st-alex", f"loop.steps={steps}",
        "loop.batch=1", f"loop.learning_rate={rate}", "loop.precision=float32", "loop.schedule=cosine",
        f"loop.validate_every={steps if rate else 0}", "loop.sample_every=0", "loop.log_every=10",
        "loop.checkpoint_every=50",
    ]  # fmt: skip


def command(*arguments: object) -> None:
    cli.main(list(map(str, arguments)), standalone_mode=False)


def trained(work: Path, name: str, steps: int, rate: float) -> dict[str, object]:
    """Train and export a model, and score what `image` makes of the held-out images with it."""
    overrides, bundle, results = settings(work, steps, rate), work / name, work / f"{name}-results"
    if not bundle.exists():
        command("train", "sd21", "-o", work / f"{name}-run", "--export", bundle, *(f"--set={one}" for one in overrides))
    pairs = held_out(plan_runs([Path("sd21")], overrides, work / f"{name}-run")[0].recipe.data)
    lows, highs = (to_images(torch.stack(images), np.uint8) for images in zip(*pairs, strict=True))
    (work / "low").mkdir(exist_ok=True)
    for number, low in enumerate(lows):
        Image.fromarray(low).save(work / "low" / f"{number}.png")
    command("image", work / "low", "-o", f"{results}/", "--model", bundle, "--scale", 1, "--color-fix", "none")
    made = [np.array(Image.open(path)) for path in sorted(results.glob("*.png"))]
    scores = {
        "mse": (to_tensor(made) - to_tensor(highs)).square().mean((1, 2, 3)).numpy(),
        "psnr": [psnr(luma(a), luma(b)) for a, b in zip(made, highs, strict=True)],
        "lpips": load_shift_tolerant("vgg")(to_tensor(made), to_tensor(highs)).numpy(),
    }
    return {key: {"mean": float(np.mean(one)), "median": float(np.median(one))} for key, one in scores.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("photos", type=Path)
    parser.add_argument("work", type=Path)
    parser.add_argument("--steps", type=int, default=60)
    given = parser.parse_args()
    if not (work := given.work).exists():
        work.mkdir()
        reduce_photos(given.photos, work / "photos")
    if not (work / "base").exists():
        write_real_base(work / "base", download_vae())
    for name, steps, rate in (("start", 1, 0.0), ("trained", given.steps, 2e-4)):
        print(json.dumps({"model": name, **trained(work, name, steps, rate)}), flush=True)


if __name__ == "__main__":
    main()
