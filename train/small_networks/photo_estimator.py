"""Train the network that sets the automatic controls for single images, starting from the one for video.

python -P -m train.small_networks.photo_estimator IMAGES OUT.safetensors

The result takes the place of image_core/networks/compact/photo_estimator.safetensors. That file had a run with the
defaults, in which faint ringing counted as noise too, and was continued with
--samples 6000 --steps 2000 --seed 1, and then with --samples 6000 --steps 1500 --seed 2 --only-codes.
"""

import argparse
import sys
from collections.abc import Sequence
from itertools import islice
from pathlib import Path

import numpy as np
import torch
from numpy.random import Generator
from torch import Tensor

from image_core.errors import OseDiffError, RecipeError
from image_core.networks.compact.doubler import Floats
from image_core.networks.compact.estimator import image_planes
from image_core.networks.compact.patches import PATCH_PX, patch_features
from image_core.networks.compact.weights import ESTIMATOR_FILE
from image_core.options.controls import Controls
from image_core.storage.files import replacing
from train.data.files import list_images
from train.data.reader import read_training_image
from train.muon import Muon
from train.small_networks.damage_estimator import EstimatorNetwork, errors_of, load_network, stored
from train.small_networks.photo_samples import SOURCE_PX, Picture, Sample, draw_sample

BATCH = 12
PATCHES = 6
LEARNING_RATE = 1.5e-3
GENTLE_RATE = 3e-4
REPORT_STEPS = 500

QUANTILES = Controls(denoise=0.5, deblur=0.45, dehalo=0.45, deblock=0.5)
"""Where in doubt, estimates tend to these: a soft scene is not a blurred one."""

LOSS_WEIGHTS = Controls(denoise=2, deblur=1, dehalo=0.6, deblock=0.4)


def draw_patches(picture: Picture, rng: Generator) -> Floats | None:
    """Return the features of patches of a picture, turned and mirrored; None if it is mostly flat."""
    turned = np.rot90(picture[:: rng.choice([1, -1])], int(rng.integers(4)))
    luma, chroma = image_planes(turned)
    places = 8 * rng.integers((SOURCE_PX - PATCH_PX) // 8 + 1, size=(2 * PATCHES, 2))
    patches = (patch_features(luma, chroma, None, *place) for place in places)
    usable = list(islice((patch for patch in patches if patch is not None), PATCHES))
    return np.stack(usable) if len(usable) == PATCHES else None


def draw_batch(samples: Sequence[Sample], rng: Generator) -> tuple[Tensor, list[Sample]]:
    """Return patches and their samples. Raises RecipeError."""
    patches = []
    chosen = []
    for number in rng.integers(len(samples), size=100 * BATCH).tolist():
        if (drawn := draw_patches(samples[number].source, rng)) is not None:
            patches.append(drawn)
            chosen.append(samples[number])
        if len(patches) == BATCH:
            return torch.from_numpy(np.stack(patches)), chosen
    raise RecipeError("the images are too flat to learn from")


def compute_loss(estimates: Tensor, amounts: Tensor) -> Tensor:
    errors = errors_of(estimates, amounts)
    quantiles = torch.tensor(QUANTILES)
    weights = torch.tensor(LOSS_WEIGHTS) * quantiles.where(estimates < amounts, 1 - quantiles)
    return (weights * (errors + 3 * errors**2)).mean()


def train_network(
    samples: Sequence[Sample], start: Path, steps: int, rng: Generator, only_codes: bool = False
) -> EstimatorNetwork:
    network = load_network(start)
    former = load_network(start).requires_grad_(False).eval()
    rate = GENTLE_RATE if only_codes else LEARNING_RATE
    optimizer = Muon(network.parameters(), 0, 0.1)
    errors = []
    for step in range(steps):
        for group in optimizer.param_groups:
            group["lr"] = rate * min((step + 1) / 50, 1 - step / steps)
        patches, chosen = draw_batch(samples, rng)
        amounts = torch.tensor([sample.amounts for sample in chosen])
        if only_codes:
            amounts = amounts.where(torch.tensor([[sample.is_code] for sample in chosen]), former(patches))
        estimates = network(patches)
        optimizer.zero_grad()
        compute_loss(estimates, amounts).backward()
        optimizer.step()
        errors.append(errors_of(estimates.detach(), amounts).mean(0).numpy())
        if len(errors) == REPORT_STEPS:
            sys.stdout.write(f"step {step + 1}: mean absolute errors {np.mean(errors, 0).round(3)}\n")
            errors.clear()
    return network


def main(words: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("images", type=Path, help="a folder of sharp, clean photographs")
    parser.add_argument("out", type=Path)
    parser.add_argument("--samples", type=int, default=12000)
    parser.add_argument("--steps", type=int, default=7000)
    parser.add_argument("--start", type=Path, default=ESTIMATOR_FILE)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--only-codes", action="store_true", help="keep the start's estimates for other pictures")
    arguments = parser.parse_args(words)
    if min(arguments.samples, arguments.steps) < 1:
        parser.error("--samples and --steps must be 1 or more")
    rng = np.random.default_rng(arguments.seed)
    try:
        with replacing(arguments.out) as part:  # first, so that a wrong path costs no time
            photographs = [read_training_image(path) for path in list_images(arguments.images)]
            samples = [draw_sample(photographs, rng) for _ in range(arguments.samples)]
            part.write_bytes(
                stored(train_network(samples, arguments.start, arguments.steps, rng, arguments.only_codes))
            )
    except (OseDiffError, OSError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
