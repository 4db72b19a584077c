"""Train the estimator's head further, so that it ignores overlays and finds no halos in pixel art or plain noise.

python -m benchmarks.calibration_estimator --data FOLDER --cache FOLDER IN.safetensors OUT.safetensors

IN is a result of `train.small_networks.damage_estimator`. Its convolutions stay. On footage, the targets are its own
estimates without the overlay, and for halos also the true amount.
"""

import argparse
import copy
from pathlib import Path

import cv2
import numpy as np
import torch
from numpy.random import Generator
from PIL import Image
from safetensors.torch import load_file
from torch import Tensor

from benchmarks.support.calibration_clips import ground_truths, split_clips
from benchmarks.support.calibration_graphics import overlaid, pixel_art, sky
from image_core.controls import Controls
from train.data.encoders import encoder_options
from train.data.shots import scenes
from train.data.shots.compression import Yuv420, transcode_shot
from train.data.shots.damage import Signal, add_noise, damaged, packed, sharpen
from train.data.shots.doubled import with_full_chroma
from train.data.shots.footage import Frames, resized
from train.data.shots.graphics import graphic
from train.small_networks.damage_estimator import CHANGE, PATCHES, EstimatorNetwork, draw_patches, errors_of, stored

SCENES, DRAWINGS, FRAMES, STEPS, BATCH = 640, 130, 4, 4000, 48
FOOTAGE, SKY, PIXEL_ART = range(3)
Shot = tuple[Yuv420, Controls, int]

TOO_HIGH = Controls(denoise=1.3, deblur=2.5, dehalo=1, deblock=1)
"""Weights of an overestimate: a sharp subject before a soft background must not be taken for a logo."""


def h264(rng: Generator) -> tuple[str, dict[str, str]]:
    return "libx264", encoder_options("libx264", int(rng.integers(12, 26)), "veryfast")


def recorded(frames: Frames, rng: Generator, is_sharpened: bool, is_noisy: bool = False) -> tuple[Yuv420, Controls]:
    signal = Signal(frames)
    signal.resize(scenes.HEIGHT // 2, scenes.WIDTH // 2, str(rng.choice(["bicubic", "lanczos", "area"])))
    for step in [sharpen] * is_sharpened + [add_noise] * is_noisy:
        step(signal, rng)
    signal.encode(*h264(rng))
    return packed(signal.luma, signal.chroma), signal.controls()


def shots(photo: Path, clip: Yuv420, rng: Generator) -> list[Shot]:
    """Return versions of one scene: clean, sharpened and otherwise damaged, or drawn ones."""
    image, kind = np.array(Image.open(photo).convert("RGB")), rng.random()
    if kind < 0.1:
        screens = (pixel_art(image, FRAMES, scenes.HEIGHT // 2, scenes.WIDTH // 2, rng) for _ in range(3))
        return [(transcode_shot(screen, *h264(rng)), Controls(), PIXEL_ART) for screen in screens]
    if kind < 0.15:
        frames = np.stack(FRAMES * [scenes.to_yuv(sky(scenes.WIDTH, rng))[: scenes.HEIGHT]])
        return [(*recorded(frames, rng, False, True), SKY) for _ in range(2)]
    if kind < 0.5:
        frames = with_full_chroma(clip[:FRAMES])
    else:
        image, speed = scenes.to_yuv(resized(image, *2 * [int(rng.integers(340, 600))])), rng.integers(4, size=2)
        frames = np.stack([np.roll(image, -time * speed, (0, 1))[:-12, :-12] for time in range(FRAMES)])
    top, left = rng.integers(np.subtract(frames.shape[1:3], (scenes.HEIGHT, scenes.WIDTH)))
    frames = frames[:, top : top + scenes.HEIGHT, left : left + scenes.WIDTH]
    versions = recorded(frames, rng, False), recorded(frames, rng, True)
    return [(*one, FOOTAGE) for one in (*versions, *(damaged(frames, rng, direct_share=0) for _ in range(2)))]


def drawn_shots(photo: Path, rng: Generator) -> list[Shot]:
    """Return versions of a cartoon, a screen or its outlines on black, which resemble overlays, and a noisy sky."""
    image = graphic(np.array(Image.open(photo).convert("RGB")), (), rng)
    if rng.random() < 0.3:
        image = cv2.morphologyEx(image, cv2.MORPH_GRADIENT, np.ones((2, 2)))
    frames, night = (
        np.stack(FRAMES * [scenes.to_yuv(one)[: scenes.HEIGHT, : scenes.WIDTH]])
        for one in (image, sky(scenes.WIDTH, rng) // rng.integers(1, 4, dtype=np.uint8))
    )
    return [
        (*recorded(frames, rng, False), FOOTAGE),
        (*damaged(frames, rng), FOOTAGE),
        (*recorded(night, rng, False, True), SKY),
    ]


@torch.no_grad()
def make_examples(network: EstimatorNetwork, data: Path, cache: Path) -> list[Tensor]:
    """Return statistics of plain and of overlaid patches, with and without the next frame; true amounts; kinds."""
    photos = sorted((data / "train").glob("*.jpg"))
    clips = [truth for clip in split_clips(data)[0] for truth in ground_truths(clip, cache)]
    plain, covered, amounts, kinds = [], [], [], []

    def statistics(shot: Yuv420, rng: Generator) -> list[Tensor]:
        if (patches := draw_patches(shot[rng.integers(FRAMES - 1) :][:2], rng)) is None:
            return []
        both = torch.from_numpy(patches).float().repeat(2, 1, 1, 1, 1)
        both[1, ..., CHANGE] = 0
        return [network.statistics(both)]

    for number in range(SCENES + DRAWINGS):
        rng, photo, clip = np.random.default_rng(number), photos[number % len(photos)], clips[number % len(clips)]
        versions = shots(photo, clip, rng) if number < SCENES else drawn_shots(photo, rng)
        for version, (shot, true, kind) in enumerate(versions):
            found = statistics(shot, rng)
            plain, amounts, kinds = plain + found, amounts + [true] * len(found), kinds + [kind] * len(found)
            if kind == FOOTAGE and version > 1:
                covered += statistics(transcode_shot(overlaid(shot, rng), *h264(rng)), rng)
    return [torch.stack(plain), torch.stack(covered), torch.tensor(amounts), torch.tensor(kinds)]


def learn(start: EstimatorNetwork, plain: Tensor, covered: Tensor, amounts: Tensor, kinds: Tensor) -> EstimatorNetwork:
    torch.manual_seed(0)
    network = copy.deepcopy(start)
    optimizer = torch.optim.Adam(network.parameters())
    for step in range(STEPS):
        optimizer.param_groups[0]["lr"] = 1e-3 * min((step + 1) / 100, 1 - step / STEPS)
        chosen, is_single = torch.randint(len(plain), (BATCH,)), (torch.rand(BATCH) < 0.25).long()
        patches = plain[chosen, is_single][:, torch.randperm(PATCHES)[: 4 + step % 3]]
        with torch.no_grad():
            targets = start.head(patches).clamp(0, 1)
        targets[:, 2] = torch.lerp(amounts[chosen, 2], targets[:, 2], 0.3 * (kinds[chosen] == FOOTAGE))
        targets[kinds[chosen] == PIXEL_ART, :3] = 0
        overlays = covered[torch.randint(len(covered), (BATCH,)), is_single]
        titles = overlays[: BATCH // 6]  # with nothing else to go by, they count as before
        with torch.no_grad():
            targets = torch.cat([targets, start.head(titles).clamp(0, 1) * torch.tensor([1, 1, 0, 1])])
        overlays = overlays[:, torch.randperm(PATCHES)[: (0, 1, 0, 3, 5)[step % 5]]]
        estimates = torch.cat([network.head(torch.cat([patches, overlays], 1)), network.head(titles)])
        errors, weights = errors_of(estimates, targets), torch.tensor(TOO_HIGH).where(estimates > targets, 1)
        optimizer.zero_grad()
        (weights * (errors + 4 * errors**2)).mean().backward()
        optimizer.step()
    return network


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--cache", type=Path, required=True, help="keeps the clips and the examples")
    parser.add_argument("start", type=Path)
    parser.add_argument("out", type=Path)
    arguments, network = parser.parse_args(), EstimatorNetwork().eval()
    network.load_state_dict(load_file(arguments.start))
    arguments.cache.mkdir(parents=True, exist_ok=True)
    if not (file := arguments.cache / "examples.pt").exists():
        torch.save(make_examples(network, arguments.data, arguments.cache), file)
    arguments.out.write_bytes(stored(learn(network, *torch.load(file, weights_only=True))))


if __name__ == "__main__":
    main()
