"""Train the network that sets the automatic controls, on damaged shots of a recipe's photographs and videos.

python -P -m train.small_networks.damage_estimator RECIPE OUT.safetensors [--set KEY=VALUE] [--start FILE]

The result is the file estimator.safetensors of a bundle.
"""

import argparse
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from numpy.random import Generator
from numpy.typing import NDArray
from safetensors.torch import save
from torch import Tensor, nn

from image_core.errors import OseDiffError
from image_core.networks.compact.estimator import CONVOLUTIONS, FLOOR, HEADS, LINEAR, WEIGHTS
from image_core.networks.compact.patches import cut_patches
from image_core.networks.compact.weights import read_arrays, with_biases
from image_core.options.controls import Controls
from image_core.storage.files import replacing
from train.data.shots.compression import Yuv420
from train.data.shots.pool import ShotPool
from train.data.shots.samples import planes
from train.muon import Muon
from train.settings.read import load_recipe
from train.small_networks.damage_samples import Sample, draw_sample, draw_scene

TIMES = (0, 1, 2), (3, 4)
"""One frame of each group is looked at. The first is a keyframe, as at a scene change."""

CELLS = 2, 3
PATCHES = 12
LEAST_PATCHES = 4

USED_PATCHES = 8, 12, 8
"""The steps take so many patches of a frame in turn. The sharpest ones come first, and are always among them."""

BATCH_PATCHES = 96
SINGLE_FRAME_SHARE = 0.2
HELD_OUT_SHARE = 0.04
LEARNING_RATE = 1.5e-3

QUANTILES = Controls(denoise=0.5, deblur=0.36, dehalo=0.5, deblock=0.55)
"""Where in doubt, estimates tend to these. A soft scene is not a blurred one, and sharpening it costs most."""

MISSED, NOTICED = Controls(denoise=0.5, dehalo=2.5), 0.2
"""Extra weights for missing the first so much of an amount: the network for clean sources would sharpen that damage."""

CHANGE, SIGNED = [8, 9, 10, 11, 17], slice(0, 17)
"""The channels of `patch_features` that need the next frame, and those that a negative of the frame inverts."""


class Examples(NamedTuple):
    """Hold patches, (N, PATCHES, 24, 24, 18), and their controls, (N, 4), in the order of the shots."""

    patches: Tensor
    controls: Tensor


class EstimatorNetwork(nn.ModuleDict):
    """Compute what `DamageEstimator.amounts` does, for a batch of frames: (B, N, 24, 24, 18) to (B, 4)."""

    def __init__(self) -> None:
        convolutions = {f"conv{number}": nn.Conv2d(*sizes) for number, sizes in enumerate(CONVOLUTIONS)}
        super().__init__(convolutions | {name: nn.Linear(*sides[::-1]) for name, sides in LINEAR.items()})
        for layer in convolutions.values():
            nn.init.kaiming_normal_(layer.weight)

    def forward(self, patches: Tensor) -> Tensor:
        return self.head(self.statistics(patches))

    def statistics(self, patches: Tensor) -> Tensor:
        features, means = patches.flatten(0, 1).permute(0, 3, 1, 2), []
        with torch.autocast("cpu", torch.bfloat16, enabled=self.training and torch.cpu._is_avx512_bf16_supported()):
            for number in range(len(CONVOLUTIONS)):
                features = self[f"conv{number}"](features).relu()
                means.append(features.mean((2, 3)).float())
        return ((torch.cat(means, 1) + FLOOR).log() + 2).unflatten(0, patches.shape[:2])

    def head(self, statistics: Tensor) -> Tensor:
        embeddings = self["patch"](statistics).relu()
        weights = self["attention"](embeddings).softmax(1)
        pooled = (embeddings.unflatten(2, (HEADS, -1)) * weights[..., None]).sum(1)
        return self["amounts"](self["hidden"](pooled.flatten(1)).relu())


def draw_samples(pool: ShotPool, numbers: range, versions: int) -> Iterator[Sample]:
    """Yield several versions of each scene, with different damage: they cost less than new scenes."""
    other = None
    for number in numbers:
        rng = np.random.default_rng((*pool.seed, number))
        scene = draw_scene(pool, rng)
        for _ in range(versions):
            yield draw_sample(scene, scene if other is None else other, pool, rng)
        other = scene


def make_examples(samples: Iterable[Sample]) -> Examples:
    rng = np.random.default_rng(0)
    patches = []
    amounts = []
    for sample in samples:
        for time in map(rng.choice, TIMES):
            if (found := cut_example(sample.source[time : time + 2])) is not None:
                patches.append(found)
                amounts.append(sample.amounts)
    return Examples(torch.from_numpy(np.stack(patches)), torch.tensor(amounts))


def cut_example(pair: Yuv420) -> NDArray[np.float16] | None:
    """Return the features of patches of the first of two frames, some repeated; None if it is mostly flat."""
    luma, chroma = (plane.astype(np.float32) for plane in planes(pair))
    patches = cut_patches(luma[0, 0], chroma[0], luma[1, 0], CELLS)
    if patches is None or len(patches) < LEAST_PATCHES:
        return None
    return patches[np.arange(PATCHES) % len(patches)].astype(np.float16)


def augmented(patches: Tensor, count: int, rng: Generator) -> Tensor:
    sharpest = PATCHES // 2
    chosen = [*range(sharpest), *(sharpest + rng.permutation(PATCHES - sharpest))]
    patches = patches[:, chosen[:count]].float()
    for one in patches:
        one[..., SIGNED] *= -1 if rng.random() < 0.2 else 1
        if rng.random() < SINGLE_FRAME_SHARE:
            one[..., CHANGE] = 0
    for axis, bit in ((2, 2), (3, 1)):
        if rng.random() < 0.5:  # mirrored, also within each cell of 2 x 2 pixels
            patches = patches.flip(axis)[..., [*(channel ^ bit for channel in range(12)), *range(12, 18)]]
    return patches


def loss_of(estimates: Tensor, controls: Tensor) -> Tensor:
    errors, quantiles = errors_of(estimates, controls), torch.tensor(QUANTILES)
    missed = torch.tensor(MISSED) * (controls.clamp(max=NOTICED) - estimates).relu() * (controls >= NOTICED / 2)
    return (2 * quantiles.where(estimates < controls, 1 - quantiles) * (errors + 4 * errors**2) + missed).mean()


def errors_of(estimates: Tensor, controls: Tensor) -> Tensor:
    """Return the absolute errors. Where there is no damage, any estimate below 0 is right."""
    return (estimates - controls).where(controls > 0, estimates.relu()).abs()


def load_network(path: Path | None) -> EstimatorNetwork:
    """Return a stored network, or a new one. Raises CheckpointError."""
    torch.manual_seed(0)
    network = EstimatorNetwork().to(memory_format=torch.channels_last)
    if path is not None:
        arrays = read_arrays(path, with_biases(WEIGHTS))
        network.load_state_dict({name: torch.from_numpy(array) for name, array in arrays.items()})
    return network


def learn(network: EstimatorNetwork, examples: Examples, steps: int) -> EstimatorNetwork:
    rng = np.random.default_rng(0)
    optimizer, held_out = Muon(network.parameters(), 0, 0.1), round(HELD_OUT_SHARE * len(examples.controls))
    for step in range(steps):
        for group in optimizer.param_groups:
            group["lr"] = LEARNING_RATE * min((step + 1) / 50, 1 - step / steps)
        count = USED_PATCHES[step % len(USED_PATCHES)]
        chosen = rng.integers(held_out, len(examples.controls), size=BATCH_PATCHES // count).tolist()
        estimates = network.train()(augmented(examples.patches[chosen], count, rng))
        optimizer.zero_grad()
        loss_of(estimates, examples.controls[chosen]).backward()
        optimizer.step()
        if (step + 1) % 1000 == 0:
            with torch.no_grad():
                errors = errors_of(network.eval()(examples.patches[:held_out].float()), examples.controls[:held_out])
            sys.stdout.write(f"step {step + 1}: mean absolute errors {errors.mean(0).numpy().round(3)}\n")
    return network.eval()


def stored(network: EstimatorNetwork) -> bytes:
    return save({key: value.half().contiguous() for key, value in network.state_dict().items()})


def main(words: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("recipe", type=Path)
    parser.add_argument("out", type=Path)
    parser.add_argument("--set", action="append", default=[], dest="overrides")
    parser.add_argument("--start", type=Path, help="an estimator to continue")
    parser.add_argument("--shots", type=int, default=1200)
    parser.add_argument("--versions", type=int, default=6, help="of each shot, with different damage")
    parser.add_argument("--steps", type=int, default=12000)
    arguments = parser.parse_args(words)
    try:
        pool = ShotPool(load_recipe(arguments.recipe, tuple(arguments.overrides)).data)
        network = load_network(arguments.start)
        with replacing(arguments.out) as part:  # first, so that a wrong path costs no time
            examples = make_examples(draw_samples(pool, range(arguments.shots), arguments.versions))
            part.write_bytes(stored(learn(network, examples, arguments.steps)))
    except (OseDiffError, OSError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
