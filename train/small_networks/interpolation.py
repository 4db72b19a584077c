"""Train the networks of frame interpolation.

python -P -m train.small_networks.interpolation CLIPS RUN [--samples 7000] [--steps 22000] [--start WEIGHTS]

Samples are made from the videos in the folder CLIPS and kept in the folder RUN, 1.3 MB each. The command resumes where
it stopped, also with more samples or steps. RUN/network.safetensors is the result: it replaces the file of that name in
osediff_video/stages/interpolation. Prints a JSON line at each checkpoint.

The bundled weights are those of commit b1a522f0, which had the defaults, continued with --samples 5000 --steps 10000.
"""

import argparse
import json
import sys
from collections.abc import Sequence
from pathlib import Path
from time import process_time

import cv2
import numpy as np
import torch
from safetensors import SafetensorError
from safetensors.numpy import load_file, save_file
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.errors import OseDiffError, RecipeError
from image_core.storage.files import replacing
from osediff_video.flow.warp import get_positions
from osediff_video.stages.interpolation.candidates import (
    BACKGROUND,
    CANDIDATE_FEATURES,
    CANDIDATES,
    LAYER_FEATURES,
    SELECTOR_FEATURES,
    extract_layer_features,
    relate_features,
)
from osediff_video.stages.interpolation.grids import CELL_PX, Array
from osediff_video.stages.interpolation.network import COST_GAIN, LAYERS, LEAK, MOTIONS, WEIGHTS
from train.data.shots.footage import draw_weights
from train.muon import Muon
from train.networks.on_kernel import on_kernel
from train.small_networks.triplets import HEIGHT, WIDTH, decode_frames, sample

BATCH, CROP_CELLS, LEARNING_RATE, CHECKPOINT_STEPS = 12, 24, 1e-3, 200
CONTINUED_RATE = 4e-4
FAST_STEPS = 4400  # then the noise of small batches limits the loss
NARROW, WIDE = 32, 48
SELECTION_WEIGHT, ENTROPY_WEIGHT, EDGE_WEIGHT = 0.06, 0.3, 0.2

Batch = dict[str, Tensor]


class UNet(nn.ModuleList):
    """Compute as `Network.unet`. Before training it puts out `biases`."""

    def __init__(self, inputs: int, biases: Sequence[float]) -> None:
        widths = [inputs, NARROW, *[WIDE] * 5, NARROW, NARROW, len(biases)]
        layers = [nn.Conv2d(widths[i], widths[i + 1], 3, padding=1) for i in range(len(widths) - 1)]
        nn.init.zeros_(layers[-1].weight)
        layers[-1].bias = nn.Parameter(torch.tensor(biases))
        super().__init__(layers)

    def forward(self, features: Tensor, earlier: Tensor | float = 0.0) -> tuple[Tensor, Tensor]:
        def block(number: int, image: Tensor) -> Tensor:
            return image + F.silu(self[number](image))

        top = F.leaky_relu(self[0](features), LEAK) + earlier
        middle = block(2, self[1](F.avg_pool2d(top, 2)))
        middle = middle + F.interpolate(block(4, block(3, F.avg_pool2d(middle, 2))), scale_factor=2)
        hidden = block(7, top + F.interpolate(self[6](block(5, middle)), scale_factor=2))
        return hidden, self[8](hidden).contiguous()


class Networks(nn.Module):
    """Compute as `Network`. Before training this is a plain warp along the candidates that match best."""

    def __init__(self) -> None:
        super().__init__()
        preferences = [1.0, 0, 1, 0, 0, 0, -2, -1, -3, *[0] * BACKGROUND, 2, 1, -1]
        self.selector = UNet(SELECTOR_FEATURES, preferences)
        self.refiner = UNet(4 * LAYER_FEATURES, [0.0] * (4 * MOTIONS + 8) + [-0.7] * 8 + [-4.0] * 8)

    def forward(self, batch: Batch) -> tuple[Tensor, Tensor, Tensor]:
        """Return the offsets and weights of `Layers`, and the candidates' shares in the first motion."""
        related = torch.from_numpy(relate_features(batch["features"].movedim(1, -1).numpy())).movedim(-1, 1)
        time, (hidden, scores) = batch["time"], self.selector(related)
        costs = batch["features"][:, None, ::CANDIDATE_FEATURES][:, :, :CANDIDATES].contiguous()
        shares = (scores.unflatten(1, (MOTIONS, -1)) - COST_GAIN * costs).softmax(2)
        motions = (shares[:, :, :, None] * batch["motions"].contiguous().unflatten(1, (1, -1, 2))).sum(2)
        fields = motions.detach().movedim(2, -1).contiguous().numpy()
        pictures, corners = (
            [batch[name].numpy() for name in ("first", "second", "still")],
            (2 * batch["corner"]).tolist(),
        )
        features = np.stack(list(map(extract_layer_features, *pictures, fields, time.tolist(), corners)))
        outputs = self.refiner(torch.from_numpy(features).movedim(-1, 1), hidden)[1]
        corrections, logits = outputs.split([4 * MOTIONS, 4 * LAYERS], 1)
        corrected = motions.repeat_interleave(2, 1) + (corrections * batch["units"]).unflatten(1, (-1, 2))
        reach = torch.stack([-time, 1 - time] * MOTIONS, 1)[..., None, None, None]
        nearness = torch.stack([1 - time, time] * (LAYERS // 2), 1).log()[..., None, None]
        return corrected * reach, (F.pixel_shuffle(logits, 2) + nearness).softmax(1), shares[:, 0]


def measure_errors(batch: Batch, offsets: Tensor, weights: Tensor, rng: np.random.Generator) -> Tensor:
    """Return the error of one pixel in four, in 8-bit code values: the bicubic warp is slow."""
    side, lumas = 2 * CROP_CELLS, batch["greys"]
    corners = CELL_PX * batch["corner"] + torch.from_numpy(parity := rng.integers(2, size=2))
    for axis, is_odd in zip((3, 2), parity.tolist(), strict=True):  # as a job enlarges the weights
        parts = [weights.narrow(axis, is_odd, side - 1), weights.narrow(axis, -is_odd, 1)]
        weights = weights.lerp(torch.cat(parts if is_odd else parts[::-1], axis), 0.25)
    crops = [one[:, y::2, x::2][:, :side, :side] for one, (x, y) in zip(lumas, corners.tolist(), strict=True)]
    still = torch.stack(crops).float()
    places = (2 * torch.from_numpy(get_positions(side, side)) + corners[:, None, None]).movedim(-1, 1).contiguous()
    offsets = F.interpolate(offsets.flatten(1, 2), scale_factor=2, mode="bilinear").unflatten(1, (-1, 2))
    grids = (offsets + places[:, None] + 0.5) * torch.tensor([2 / WIDTH, 2 / HEIGHT])[:, None, None] - 1
    by_picture = grids.unflatten(1, (MOTIONS, 2)).permute(0, 2, 1, 4, 5, 3).reshape(-1, MOTIONS * side, side, 2)
    moved = F.grid_sample(lumas[:, :2].float().flatten(0, 1)[:, None], by_picture, "bicubic", "border", False)
    moved = moved.view(-1, 2, MOTIONS, side, side).transpose(1, 2).flatten(1, 2)
    return (torch.cat([moved, still[:, :2]], 1) * weights).sum(1) - still[:, 2]


def measure_selection(batch: Batch, shares: Tensor) -> Tensor:
    """Return the candidates' expected error, and a cross-entropy without which rare ones would never recover."""
    errors = batch["errors"]
    smooth = F.avg_pool2d(errors, 3, 1, 1) + errors
    least = smooth.amin(1, keepdim=True)
    wanted, stake = (-smooth / (1 + 0.15 * least)).softmax(1), (smooth - least).mean(1, keepdim=True).sqrt()
    surprise = wanted * ((wanted + 1e-6) / (shares + 1e-6)).log()
    return ((shares * errors + ENTROPY_WEIGHT * stake * surprise) * batch["importance"]).sum(1).mean((1, 2))


def compute_loss(networks: Networks, batch: Batch, rng: np.random.Generator) -> Tensor:
    offsets, weights, shares = networks(batch)
    errors = measure_errors(batch, offsets, weights, rng)
    edges = sum(errors.diff(dim=axis).abs().mean((1, 2)) for axis in (1, 2))  # ghosts and tears are false edges
    # a warp's gradient reaches a pixel or two; this term tells the selector of better candidates at any distance
    selection = measure_selection(batch, shares)
    pixels = ((errors.square() + 36).sqrt() - 6) * F.interpolate(batch["importance"], scale_factor=2)[:, 0]
    each = 1 + pixels.mean((1, 2)) + EDGE_WEIGHT * edges + SELECTION_WEIGHT * selection
    return each.sqrt().mean()  # hopeless samples must not prevail


def draw_batch(samples: Sequence[dict[str, Array]], rng: np.random.Generator) -> Batch:
    """Crop random samples, more often where they are hard. The pictures stay whole, for the warp."""
    crops, most = [], np.array([WIDTH, HEIGHT]) // CELL_PX - CROP_CELLS
    for number in rng.integers(len(samples), size=BATCH).tolist():
        one, corners = samples[number], rng.integers(-3, most + 4, (rng.integers(1, 5), 2)).clip(0, most)
        parts = [np.s_[y : y + CROP_CELLS, x : x + CROP_CELLS] for x, y in corners]
        best = int(np.argmax([one["interest"][part][4:-4, 4:-4].sum() for part in parts]))
        cells = {name: one[name][parts[best]] for name in ("features", "motions", "units", "errors", "importance")}
        crops.append(one | cells | {"corner": corners[best]})
    batch = {name: torch.from_numpy(np.stack([crop[name] for crop in crops])) for name in crops[0]}
    return batch | {name: batch[name].float().movedim(-1, 1) for name in cells}


def load_samples(folder: Path, run: Path, count: int) -> list[dict[str, Array]]:
    """Read the samples, and make those that are missing. Raises RecipeError."""
    videos = sorted(path for path in folder.glob("*") if path.suffix.lower() in (".mp4", ".mkv", ".mov", ".webm"))
    if not videos:
        raise RecipeError(f"{folder}: expected a folder with MP4, MKV, MOV or WebM videos")
    run.mkdir(parents=True, exist_ok=True)
    clips, chances = [decode_frames(video, run) for video in videos], draw_weights(videos)
    paths = [run / f"sample-{number}.safetensors" for number in range(count)]
    for number, path in enumerate(paths):
        if not path.is_file():
            rng = np.random.default_rng(number)
            with replacing(path) as part:
                save_file(sample(clips[rng.choice(len(clips), p=chances)], clips, rng, number % 3 == 0), part)
    return [load_file(path) for path in paths]


def read_start(path: Path) -> Batch:
    """Raises RecipeError for the weights of another network."""
    weights = {name: torch.from_numpy(one).float() for name, one in load_file(path).items()}
    if {name: one.shape for name, one in weights.items()} != {
        n: one.shape for n, one in Networks().state_dict().items()
    }:
        raise RecipeError(f"{path}: expected weights like those of {WEIGHTS}")
    return weights


def train(samples: Sequence[dict[str, Array]], run: Path, steps: int, start: Batch | None = None) -> None:
    torch.manual_seed(0)
    networks, done, losses = Networks(), 0, []
    if start:
        networks.load_state_dict(start)
    rate = CONTINUED_RATE if start else LEARNING_RATE
    on_kernel(networks)
    optimizer = Muon(networks.parameters(), LEARNING_RATE, 0.03)
    if (checkpoint := run / "state.pt").is_file():
        done, *states = torch.load(checkpoint, weights_only=True)
        networks.load_state_dict(states[0])
        optimizer.load_state_dict(states[1])
    for step in range(done + 1, steps + 1):
        for group in optimizer.param_groups:  # the first half does not depend on `steps`, so a run can be extended
            group["lr"] = rate * min(step / 50, 1, (FAST_STEPS / step) ** 1.5) * min(1, 2 * (steps + 1 - step) / steps)
        rng = np.random.default_rng([1, step])
        optimizer.zero_grad()
        (loss := compute_loss(networks, draw_batch(samples, rng), rng)).backward()
        nn.utils.clip_grad_norm_(networks.parameters(), 1.0)
        optimizer.step()
        losses.append(loss.item())
        if step % CHECKPOINT_STEPS == 0 or step == steps:
            with replacing(run / WEIGHTS.name) as part:
                save_file({name: one.half().contiguous().numpy() for name, one in networks.state_dict().items()}, part)
            with replacing(checkpoint) as part:
                torch.save([step, networks.state_dict(), optimizer.state_dict()], part)
            line = {"step": step, "loss": round(np.mean(losses[-CHECKPOINT_STEPS:]), 4), "cpu_s": round(process_time())}
            print(json.dumps(line), flush=True)  # noqa: T201


def main(words: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name in ("clips", "run"):
        parser.add_argument(name, type=Path)
    parser.add_argument("--samples", type=int, default=7000)
    parser.add_argument("--steps", type=int, default=22000)
    parser.add_argument(
        "--start", type=Path, metavar="WEIGHTS", help="to continue, at a lower rate; give it to resume too"
    )
    arguments = parser.parse_args(words)
    if min(arguments.samples, arguments.steps) < 1:
        parser.error("--samples and --steps must be 1 or more")
    try:
        start = arguments.start and read_start(arguments.start)
        train(
            load_samples(arguments.clips, arguments.run, arguments.samples),
            arguments.run,
            arguments.steps,
            start,
        )
    except (OseDiffError, OSError, SafetensorError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    cv2.setNumThreads(1)  # the pictures are too small to share
    torch.set_flush_denormal(True)
    main()
