"""Train the networks of the deinterlacer.

python -P -m train.small_networks.deinterlacer CLIPS PHOTOS RUN [--shots 2000] [--luma-steps N] [--chroma-steps N]

Samples are made from the videos in CLIPS and the images in PHOTOS, and kept in the folder RUN, 3 MB a shot. The command
resumes where it stopped. RUN/luma.safetensors and RUN/chroma.safetensors are the best checkpoints on held-out shots;
they replace the files in osediff_video/media/interlace/learned. Prints a JSON line at each checkpoint.
"""

import argparse
import json
import math
import sys
from collections.abc import Sequence
from pathlib import Path
from time import process_time

import cv2
import numpy as np
import torch
from safetensors.torch import save_file
from torch import Tensor, nn

from image_core.device.own_process import keep_memory
from image_core.errors import OseDiffError
from image_core.networks.compact.network import CompactNetwork
from image_core.storage.files import replacing
from osediff_video.media.interlace.learned.alignment import Aligned
from osediff_video.media.interlace.learned.features import TAPS, extract_features
from osediff_video.media.interlace.learned.network import SHAPES
from train.muon import Muon
from train.networks.on_kernel import on_kernel
from train.small_networks.field_samples import join_samples, load_samples

BATCH, WEIGHT_DECAY, CHECKPOINT_STEPS = 16, 0.05, 1000
LEARNING_RATES = {"luma": 1e-3, "chroma": 2e-3}
HELD_OUT, MOST_GAIN_DB = 0.04, 10
POWER, FLOORS = 0.25, {"luma": 2.0, "chroma": 0.5}
"""A sample's loss is (squared error + floor) ** power, so that neither hopeless nor flawless samples prevail."""

INPUT_GAIN, OUTPUT_GAIN = 3.0, 0.1
"""They bring inputs and outputs to unit size for the optimizer, and are folded into the saved weights."""


def measure_errors(
    network: nn.Module, samples: Sequence[np.ndarray], rng: np.random.Generator
) -> tuple[Tensor, Tensor]:
    """Return each sample's mean squared error with the network and with bwdif. rng mirrors and negates them."""
    (planes, shifts), target = join_samples(samples)
    sign, way = rng.choice([-1, 1], 2).tolist()
    planes, target = sign * planes[..., ::way], sign * target[..., ::way]
    inputs, taps, activity, before = (
        torch.from_numpy(array).unflatten(1, (len(samples), -1)).transpose(0, 1)
        for array in (*extract_features(Aligned(planes, shifts[..., ::way])), planes[0, 1::2] - target)
    )
    weights = network(inputs.contiguous().mul_(INPUT_GAIN).movedim(-1, 1)).movedim(1, -1)
    correction = (weights * taps).unflatten(-1, (-1, TAPS)).sum(-1) * (OUTPUT_GAIN * activity)
    return (before + correction.flatten(2)).square().mean((1, 2)), before.square().mean((1, 2))


@torch.no_grad()
def validate(network: nn.Module, samples: Sequence[np.ndarray], floor: float) -> float:
    """Return the mean gain over bwdif in dB. Gains are clipped, or a single drawn pattern would decide."""
    rng = np.random.default_rng(0)
    errors = [measure_errors(network, samples[first : first + BATCH], rng) for first in range(0, len(samples), BATCH)]
    gains = 10 * torch.cat([(theirs + floor) / (ours + floor) for ours, theirs in errors]).log10()
    return gains.clamp(-MOST_GAIN_DB, MOST_GAIN_DB).mean().item()


def export_weights(network: CompactNetwork, path: Path) -> None:
    last = len(network) - 1
    gains = {"0.weight": INPUT_GAIN, f"{last}.weight": OUTPUT_GAIN, f"{last}.bias": OUTPUT_GAIN}
    with replacing(path) as part:
        save_file(
            {key: (gains.get(key, 1) * one).half().contiguous() for key, one in network.state_dict().items()}, part
        )


def train(name: str, samples: Sequence[np.ndarray], run: Path, steps: int) -> None:
    torch.manual_seed(0)
    network, done, best, held = CompactNetwork(SHAPES[name]), 0, -math.inf, math.ceil(HELD_OUT * len(samples))
    on_kernel(network)
    optimizer = Muon(network.parameters(), LEARNING_RATES[name], WEIGHT_DECAY)
    if (checkpoint := run / f"{name}.pt").is_file():
        done, best, *states = torch.load(checkpoint, weights_only=True)
        network.load_state_dict(states[0])
        optimizer.load_state_dict(states[1])
    for step in range(done + 1, steps + 1):
        for group in optimizer.param_groups:  # constant for the first third, so that a run can be extended
            group["lr"] = LEARNING_RATES[name] * min(step / 50, 1, 1.5 * (steps + 1 - step) / steps)
        rng = np.random.default_rng([1, step])
        chosen = rng.integers(held, len(samples), BATCH).tolist()
        errors, _ = measure_errors(network, [samples[one] for one in chosen], rng)
        optimizer.zero_grad()
        ((errors + FLOORS[name]) ** POWER).mean().backward()
        nn.utils.clip_grad_norm_(network.parameters(), 1.0)
        optimizer.step()
        if step % CHECKPOINT_STEPS == 0 or step == steps:
            if (gain := validate(network, samples[:held], FLOORS[name])) > best:
                best = gain
                export_weights(network, run / f"{name}.safetensors")
            with replacing(checkpoint) as part:
                torch.save([step, best, network.state_dict(), optimizer.state_dict()], part)
            line = {"network": name, "step": step, "gain_db": round(gain, 3), "cpu_s": round(process_time())}
            print(json.dumps(line), flush=True)  # noqa: T201


def main(words: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name in ("clips", "photos", "run"):
        parser.add_argument(name, type=Path)
    parser.add_argument("--shots", type=int, default=2000)
    parser.add_argument("--luma-steps", type=int, default=50000)
    parser.add_argument("--chroma-steps", type=int, default=6000)
    given = parser.parse_args(words)
    if given.shots < 1:
        parser.error("--shots must be 1 or more")
    try:
        samples = load_samples(given.clips, given.photos, given.run, given.shots)
        train("chroma", samples["chroma"], given.run, given.chroma_steps)
        train("luma", samples["luma"], given.run, given.luma_steps)
    except (OseDiffError, OSError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    cv2.setNumThreads(1)  # the pictures are too small to share
    torch.set_flush_denormal(True)
    keep_memory()
    main()
