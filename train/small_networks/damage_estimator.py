"""Train the network that sets the automatic controls, on the damaged shots of a recipe.

python -m train.small_networks.damage_estimator RECIPE OUT.safetensors [--set KEY=VALUE] [--shots 8000] [--steps 12000]

The result is the file estimator.safetensors of a bundle.
"""

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from numpy.random import Generator
from numpy.typing import NDArray
from safetensors.torch import save
from torch import Tensor, nn

from image_core.compact.estimator import CONVOLUTIONS, HEADS, LINEAR, PATCH_PX, patch_features
from image_core.errors import OseDiffError
from image_core.storage.files import replacing
from train.data.shots.damaged_pool import DamagedPool
from train.data.shots.samples import planes
from train.muon import Muon
from train.settings.read import load_recipe

TIMES = (0, 1, 5, 6, 9, 10)
"""Three pairs of frames of each shot; the first is a keyframe, as at a scene change."""

BATCH, PATCHES, SINGLE_FRAME_SHARE, HELD_OUT = 12, 4, 0.3, 200


class Example(NamedTuple):
    frames: NDArray[np.uint8]
    controls: NDArray[np.float32]


class EstimatorNetwork(nn.ModuleDict):
    """Compute what `DamageEstimator.amounts` does, for a batch of frames: (B, N, 24, 24, 16) to (B, 4)."""

    def __init__(self) -> None:
        convolutions = {f"conv{number}": nn.Conv2d(*sizes) for number, sizes in enumerate(CONVOLUTIONS)}
        super().__init__(convolutions | {name: nn.Linear(*sides[::-1]) for name, sides in LINEAR.items()})

    def forward(self, patches: Tensor) -> Tensor:
        features = patches.flatten(0, 1).permute(0, 3, 1, 2)
        for number in range(len(CONVOLUTIONS)):
            features = self[f"conv{number}"](features).relu()
        embeddings = features.mean((2, 3)).unflatten(0, patches.shape[:2])
        weights = self["attention"](embeddings).softmax(1)
        pooled = (embeddings.unflatten(2, (HEADS, -1)) * weights[..., None]).sum(1)
        return self["amounts"](self["hidden"](pooled.flatten(1)).relu())


def read_examples(pool: DamagedPool, count: int) -> list[Example]:
    shots = (pool[number] for number in range(count))
    return [Example(shot.low[list(TIMES)], np.array(shot.controls)) for shot in shots if shot.is_measurable]


def draw_patches(example: Example, rng: Generator) -> NDArray[np.float32] | None:
    """Return features of some patches of one frame, mirrored and inverted by chance; None if it is mostly flat."""
    time, flips = 2 * rng.integers(len(TIMES) // 2), tuple(axis for axis in (2, 3) if rng.random() < 0.5)
    luma, chroma = (np.flip(plane, flips).astype(np.float32) for plane in planes(example.frames[time : time + 2]))
    luma, chroma = 255 - luma if rng.random() < 0.2 else luma, chroma[:, :: rng.choice([1, -1])]
    following = None if rng.random() < SINGLE_FRAME_SHARE else luma[1, 0]
    grid = 8 if rng.random() < 0.8 else 2  # cropping moves a codec's blocks
    patches = []
    for place in rng.integers((np.array(luma.shape[2:]) - PATCH_PX) // grid + 1, size=(3 * PATCHES, 2)) * grid:
        if (patch := patch_features(luma[0, 0], chroma[0], following, *place)) is not None:
            patches.append(patch)
        if len(patches) == PATCHES:
            return np.stack(patches)
    return None


def errors_of(network: EstimatorNetwork, examples: Sequence[Example], rng: Generator) -> Tensor:
    """Return the absolute errors, (B, 4). Where there is no damage, any estimate below 0 is right."""
    drawn = [(patches, one.controls) for one in examples if (patches := draw_patches(one, rng)) is not None]
    patches, controls = (torch.from_numpy(np.stack(part)) for part in zip(*drawn, strict=True))
    errors = network(patches) - controls
    return errors.where(controls > 0, errors.relu()).abs()


def learn(examples: Sequence[Example], steps: int) -> EstimatorNetwork:
    torch.manual_seed(0)
    rng, network = np.random.default_rng(0), EstimatorNetwork().to(memory_format=torch.channels_last)  # type: ignore[call-overload]
    optimizer, held_out = Muon(network.parameters(), 0, 0.05), min(HELD_OUT, len(examples) // 4)
    for step in range(steps):
        for group in optimizer.param_groups:
            group["lr"] = 3e-3 * min((step + 1) / 50, 1 - step / steps)
        batch = [examples[number] for number in rng.integers(held_out, len(examples), size=BATCH)]
        errors = errors_of(network, batch, rng)
        optimizer.zero_grad()
        (errors + 2 * errors**2).mean().backward()
        optimizer.step()
        if (step + 1) % 1000 == 0:
            with torch.no_grad():
                errors = errors_of(network, examples[:held_out], np.random.default_rng(0))
            sys.stdout.write(f"step {step + 1}: mean absolute errors {errors.mean(0).numpy().round(3)}\n")
    return network


def main(words: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("recipe", type=Path)
    parser.add_argument("out", type=Path)
    parser.add_argument("--set", action="append", default=[], dest="overrides")
    parser.add_argument("--shots", type=int, default=8000)
    parser.add_argument("--steps", type=int, default=12000)
    arguments = parser.parse_args(words)
    try:
        pool = DamagedPool(load_recipe(arguments.recipe, tuple(arguments.overrides)).data)
        with replacing(arguments.out) as part:  # first, so that a wrong path costs no time
            network = learn(read_examples(pool, arguments.shots), arguments.steps)
            part.write_bytes(save({key: value.half().contiguous() for key, value in network.state_dict().items()}))
    except (OseDiffError, OSError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
