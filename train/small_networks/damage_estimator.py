"""Train the network that sets the automatic controls, on the damaged shots of a recipe.

python -P -m train.small_networks.damage_estimator RECIPE OUT.safetensors [--set KEY=VALUE]

The result is the file estimator.safetensors of a bundle.
"""

import argparse
import sys
from collections.abc import Sequence
from itertools import islice
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from numpy.random import Generator
from numpy.typing import NDArray
from safetensors.torch import save
from torch import Tensor, nn

from image_core.compact.estimator import CONVOLUTIONS, FLOOR, HEADS, LINEAR, PATCH_PX, patch_features
from image_core.controls import Controls
from image_core.errors import OseDiffError
from image_core.storage.files import replacing
from train.data.shots.compression import Yuv420
from train.data.shots.damage import damaged
from train.data.shots.damaged_pool import DamagedPool
from train.data.shots.doubled import with_full_chroma
from train.data.shots.samples import planes
from train.muon import Muon
from train.settings.read import load_recipe

TIMES, PATCHES = (0, 4), 6
"""The frames of a shot that are looked at, the first being a keyframe as at a scene change, and the patches of each."""

BATCH_PATCHES, USED_PATCHES, SINGLE_FRAME_SHARE, HELD_OUT_SHARE = 64, (4, 6, 2), 0.3, 0.04
"""The steps take so many patches of a frame in turn: small frames have few."""

QUANTILES = Controls(denoise=0.65, deblur=0.33, dehalo=0.5, deblock=0.55)
"""Where in doubt, estimates tend to these. A soft scene is not a blurred one, and sharpening it costs most."""

MISSED, NOTICED = Controls(denoise=1.0, dehalo=3.0), 0.2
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


def make_examples(pool: DamagedPool, shots: int, versions: int) -> Examples:
    """Cut patches from each shot, and from further versions with other damage, which cost less than new scenes."""
    found = []
    for number in range(shots):
        shot, rng = pool[number], np.random.default_rng(number)
        for version in range(versions if shot.is_measurable else 0):
            low, controls = damaged(with_full_chroma(shot.high[2:10]), rng) if version else (shot.low, shot.controls)
            drawn = (draw_patches(low[time : time + 2], rng) for time in TIMES)
            found += [(patches, np.array(controls, np.float32)) for patches in drawn if patches is not None]
    return Examples(*(torch.from_numpy(np.stack(part)) for part in zip(*found, strict=True)))


def draw_patches(pair: Yuv420, rng: Generator) -> NDArray[np.float16] | None:
    """Return the features of patches of the first of two frames; None if it is mostly flat."""
    luma, chroma = (plane.astype(np.float32) for plane in planes(pair))
    grid = 8 if rng.random() < 0.8 else 2  # cropping moves a codec's blocks
    places = rng.integers((np.array(luma.shape[2:]) - PATCH_PX) // grid + 1, size=(2 * PATCHES, 2)) * grid
    patches = (patch_features(luma[0, 0], chroma[0], luma[1, 0], *place) for place in places)
    usable = list(islice((patch for patch in patches if patch is not None), PATCHES))
    return np.stack(usable).astype(np.float16) if len(usable) == PATCHES else None


def augmented(patches: Tensor, count: int, rng: Generator) -> Tensor:
    patches = patches[:, rng.permutation(PATCHES)[:count]].float()
    for one in patches:
        one[..., SIGNED] *= -1 if rng.random() < 0.25 else 1
        if rng.random() < SINGLE_FRAME_SHARE:
            one[..., CHANGE] = 0
    if rng.random() < 0.5:  # upside down, also within each cell of 2 x 2 pixels
        patches = patches.flip(2)[..., [*(channel ^ 2 for channel in range(12)), *range(12, 18)]]
    return patches


def loss_of(estimates: Tensor, controls: Tensor) -> Tensor:
    errors, quantiles = errors_of(estimates, controls), torch.tensor(QUANTILES)
    missed = torch.tensor(MISSED) * (controls.clamp(max=NOTICED) - estimates).relu() * (controls >= NOTICED / 2)
    return (2 * quantiles.where(estimates < controls, 1 - quantiles) * (errors + 4 * errors**2) + missed).mean()


def errors_of(estimates: Tensor, controls: Tensor) -> Tensor:
    """Return the absolute errors. Where there is no damage, any estimate below 0 is right."""
    return (estimates - controls).where(controls > 0, estimates.relu()).abs()


def learn(examples: Examples, steps: int) -> EstimatorNetwork:
    torch.manual_seed(0)
    rng, network = np.random.default_rng(0), EstimatorNetwork().to(memory_format=torch.channels_last)
    optimizer, held_out = Muon(network.parameters(), 0, 0.1), round(HELD_OUT_SHARE * len(examples.controls))
    for step in range(steps):
        for group in optimizer.param_groups:
            group["lr"] = 2e-3 * min((step + 1) / 50, 1 - step / steps)
        count = USED_PATCHES[step % len(USED_PATCHES)]
        chosen = rng.integers(held_out, len(examples.controls), size=BATCH_PATCHES // count)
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
    parser.add_argument("--shots", type=int, default=2000)
    parser.add_argument("--versions", type=int, default=4, help="of each shot, with different damage")
    parser.add_argument("--steps", type=int, default=12000)
    arguments = parser.parse_args(words)
    try:
        pool = DamagedPool(load_recipe(arguments.recipe, tuple(arguments.overrides)).data)
        with replacing(arguments.out) as part:  # first, so that a wrong path costs no time
            part.write_bytes(stored(learn(make_examples(pool, arguments.shots, arguments.versions), arguments.steps)))
    except (OseDiffError, OSError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
