"""Teach the fusion what to take from the frames before, and what to show each embedded model of it.

python -m train.small_networks.fusion IMAGES RUN [--shots 2000] [--rounds 7500 1200]

Shots are filmed of the images and kept in the folder RUN, 3 MB each. In the first rounds the estimate learns to be
true; in the others it stays as it is, and what the models make of it counts. The command goes on where it stopped.
RUN/fusion.safetensors is the result: it takes the place of the file of that name in osediff_video/temporal.
Needs pip install '.[train]'. Prints a JSON line at each checkpoint, with the dB that the estimate gains.
"""

import argparse
import json
import math
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple, cast

import numpy as np
import torch
from safetensors.torch import save
from torch import Tensor, nn

from image_core.errors import OseDiffError
from image_core.storage.files import replacing
from image_core.storage.tensors import read_torch
from osediff_video.temporal.fusion import Estimate, carried, initial_estimate
from osediff_video.temporal.fusion_network import MODELS, WEIGHTS, FusionNetwork, networks
from train.data.files import list_images
from train.small_networks.shot_pool import Moment, draw_batch, fill_pool
from train.small_networks.shots import SHOT_FRAMES
from train.small_networks.through_model import ThroughModel, pixel_error


class Stage(NamedTuple):
    """Hold what a round is: so many parts of shots, for one of the models in turn, which may judge them too.

    laps: how often the shots are played before, in turn. A network that knows short ones alone drifts in a long one.
    """

    batch: int
    side_px: int
    learning_rate: float
    turns: tuple[str, ...]
    laps: tuple[int, ...]
    through_models: bool


STAGES = (
    Stage(6, 96, 1.5e-3, ("lite",), (0, 0, 0, 1, 0, 0, 0, 0, 3), through_models=False),
    Stage(4, 120, 2e-3, ("lite", "lite", "lite-faithful"), (0, 0, 0, 1), through_models=True),
)
LOOKS = {"lite": 0.7, "lite-faithful": 0.0}
"""The one is meant to look sharp, the other to be true."""

FRAMES_A_STEP, WARMUP_ROUNDS, SAVED_EVERY, STEEPEST = 4, 10, 50, 0.25


class Descent:
    """Move weights by Muon, with which so small a network learns sooner, and biases by Adam."""

    def __init__(self, network: nn.Module) -> None:
        self.network = network
        self.matrices = {p: p.detach().flatten(1) for p in network.parameters() if p.ndim > 1}  # Muon takes no others
        self.optimizers = (
            torch.optim.Muon(self.matrices.values(), weight_decay=0.01, momentum=0.9),
            torch.optim.Adam(p for p in network.parameters() if p.ndim == 1),
        )

    def set_rate(self, rate: float) -> None:
        for optimizer, factor in zip(self.optimizers, (4, 1), strict=True):
            optimizer.param_groups[0]["lr"] = factor * rate

    def step(self, loss: Tensor) -> None:
        self.network.zero_grad()
        loss.backward()
        nn.utils.clip_grad_norm_(self.network.parameters(), STEEPEST)
        for weight, matrix in self.matrices.items():
            matrix.grad = None if weight.grad is None else weight.grad.flatten(1)
        for optimizer in self.optimizers:
            optimizer.step()

    def state(self) -> dict[str, Any]:
        return {"weights": self.network.state_dict(), "optimizers": [one.state_dict() for one in self.optimizers]}

    def restore(self, state: dict[str, Any]) -> None:
        self.network.load_state_dict(state["weights"])
        for optimizer, own in zip(self.optimizers, state["optimizers"], strict=True):
            optimizer.load_state_dict(own)


@torch.no_grad()
def after_laps(network: FusionNetwork, shots: list[Moment], laps: int) -> Estimate:
    """Return the estimate at the first frame of shots that were played there and back so often."""
    estimate = initial_estimate(shots[0].plain)
    for now in laps * [*shots[1:], shots[0]]:
        estimate = carried(network, estimate, now.plain, now.motion, now.levels, now.signs, now.activity)
    return estimate


def learn_shots(
    network: FusionNetwork, shots: list[Moment], laps: int, model: ThroughModel | None, descent: Descent
) -> float:
    """Follow a batch of shots to its end, with a step every few frames. Returns the dB gained at the last frame."""
    estimate, loss = after_laps(network, shots, laps), torch.zeros(())
    for number, now in enumerate(shots[1:SHOT_FRAMES], 1):
        estimate = carried(network, estimate, now.plain, now.motion, now.levels, now.signs, now.activity)
        loss = loss + pixel_error(estimate.luma, now.truth).mean() / FRAMES_A_STEP
        if number % FRAMES_A_STEP == 0:
            descent.step(model(estimate, now) if model else loss)
            estimate, loss = (
                Estimate(estimate.luma.detach(), estimate.memory.detach(), estimate.activity),
                torch.zeros(()),
            )
    return 10 / math.log(10) * float((pixel_error(now.plain, now.truth) - pixel_error(estimate.luma, now.truth)).mean())


def learn_stage(
    every: nn.ModuleDict, models: dict[str, ThroughModel], pool: list[Path], number: int, rounds: int, run: Path
) -> None:
    """Do the rounds of a stage that its checkpoint lacks."""
    stage, checkpoint, descent = STAGES[number], run / f"stage-{number + 1}.pt", Descent(every)
    for network in every.values():  # or what is known would learn to look good
        cast(FusionNetwork, network).knowing.requires_grad_(not stage.through_models)
    first, gains = 0, []
    if checkpoint.exists():
        state = read_torch(checkpoint)
        descent.restore(state)
        first = state["rounds"]
    for done in range(first, rounds):
        name, laps = stage.turns[done % len(stage.turns)], stage.laps[done % len(stage.laps)]
        shots = draw_batch(pool, stage.batch, stage.side_px, np.random.default_rng((number, done)), laps > 0)
        descent.set_rate(stage.learning_rate * min((done + 1) / WARMUP_ROUNDS, 1 - done / rounds))
        model = models[name] if stage.through_models else None
        gains.append(learn_shots(cast(FusionNetwork, every[name]), shots, laps, model, descent))
        if len(gains) == SAVED_EVERY or done + 1 == rounds:
            with replacing(checkpoint) as part:
                torch.save(descent.state() | {"rounds": done + 1}, part)
            told = {"stage": number + 1, "rounds": done + 1, "gain_db": round(float(np.mean(gains)), 2)}
            sys.stdout.write(json.dumps(told) + "\n")
            sys.stdout.flush()
            gains.clear()


def learn(images: Path, run: Path, shots: int, rounds: Sequence[int]) -> None:
    """Make the shots, do both stages and write the weights. Raises RecipeError, CheckpointError, OSError."""
    sources, models = list_images(images), {name: ThroughModel(name, LOOKS[name]) for name in MODELS}
    pool = fill_pool(run / "shots", sources, shots)
    torch.manual_seed(0)
    every = networks()
    for number, count in enumerate(rounds):
        learn_stage(every, models, pool, number, count, run)
    with replacing(run / WEIGHTS.name) as part:
        part.write_bytes(save({name: weight.detach().half() for name, weight in every.named_parameters()}))


def main(words: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("images", type=Path)
    parser.add_argument("run", type=Path)
    parser.add_argument("--shots", type=int, default=2000)
    parser.add_argument("--rounds", type=int, nargs=len(STAGES), default=(7500, 1200))
    arguments = parser.parse_args(words)
    if arguments.shots < 1 or min(arguments.rounds) < 0:
        parser.error("--shots must be 1 or more, and --rounds 0 or more")
    try:
        learn(arguments.images, arguments.run, arguments.shots, arguments.rounds)
    except (OseDiffError, OSError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
