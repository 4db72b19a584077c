"""Keep shots on disk with their estimated motion, and draw batches of parts of them for the fusion to learn from."""

import itertools
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

import cv2
import numpy as np
import torch
from numpy.random import Generator
from numpy.typing import NDArray
from torch import Tensor

from image_core.images import resize_bicubic
from osediff_video.temporal.clues import clues_of
from osediff_video.temporal.flow import Motion, motion, positions, remap
from osediff_video.temporal.luma import luma_of
from train.small_networks.shots import SHOT_PX, draw_shot, stored

SCALES = (4, 4, 2, 4, 4, 3, 4, 4, 2, 4, 4, 3, 4, 4, 1.5, 4, 2.4)
"""Of the shots of a pool, in turn."""

STEP_PX = 12
"""Parts begin and end at multiples of it: whole pixels of the source at each scale."""


class Moment(NamedTuple):
    """Hold one frame of several shots, each (B, C, H, W) in levels.

    truth, plain: lumas. source, enlarged: RGB. motion, levels, signs, activity: see `Clues`.
    """

    truth: Tensor
    plain: Tensor
    source: Tensor
    enlarged: Tensor
    motion: Tensor
    levels: Tensor
    signs: Tensor
    activity: Tensor


def fill_pool(folder: Path, images: Sequence[Path], count: int) -> list[Path]:
    """Return the files of so many shots, of 3 MB each; those that are missing are made. Raises RecipeError."""
    folder.mkdir(parents=True, exist_ok=True)
    paths = [folder / f"{number:05}.npz" for number in range(count)]
    for number, path in enumerate(paths):
        if path.exists():
            continue
        rng, unfinished = np.random.default_rng((30, number)), folder / "unfinished.npz"
        truth = draw_shot(images, rng)
        frames = stored(truth, SCALES[number % len(SCALES)], rng)
        motions = [motion(*pair, rough=True) for pair in itertools.pairwise(frames)]
        np.savez(
            unfinished,
            truth=np.array([luma_of(frame) for frame in truth], np.uint8),
            frames=frames,
            flow=np.array([found.flow for found in motions], np.float16),
            confidence=np.array([found.confidence for found in motions], np.float16),
            noise=[found.noise for found in motions],
        )
        unfinished.replace(path)
    return paths


def draw_batch(pool: Sequence[Path], count: int, side_px: int, rng: Generator, back: bool = True) -> list[Moment]:
    """Return parts of shots of one scale, frame by frame. back: from their end too, so the first follows the last."""
    alike = pool[int(rng.integers(len(pool))) % len(SCALES) :: len(SCALES)]
    shots = [draw_part(alike[number], side_px, rng, back) for number in rng.integers(len(alike), size=count)]

    def stacked(arrays: Sequence[NDArray[Any]]) -> Tensor:
        return torch.from_numpy(np.stack([np.atleast_3d(array) for array in arrays])).float().permute(0, 3, 1, 2)

    return [Moment(*map(stacked, zip(*frames, strict=True))) for frames in zip(*shots, strict=True)]


def draw_part(path: Path, side_px: int, rng: Generator, back: bool) -> Sequence[tuple[NDArray[Any], ...]]:
    """Return what a `Moment` holds for each frame of a part of a shot, mirrored by chance."""
    corner, ways = STEP_PX * rng.integers((SHOT_PX - side_px) // STEP_PX + 1, size=2), rng.choice((1, -1), 2)

    def part(stack: NDArray[Any]) -> NDArray[Any]:
        top, left, side = (length * stack.shape[1] // SHOT_PX for length in (*corner, side_px))
        return stack[:, top : top + side, left : left + side][:, :: ways[0], :: ways[1]].copy()

    with np.load(path) as shot:
        truths, frames, flows, confidences = (part(shot[name]) for name in ("truth", "frames", "flow", "confidence"))
        noises = shot["noise"]
    side, found = frames.shape[1], []
    places, last = positions(side, side), len(frames) - 1
    for before, now in itertools.pairwise([1, *range(last + 1), *(range(last - 1, 0, -1) if back else ())]):
        pair = min(before, now)
        flow, confidence = flows[pair] * ways[::-1].astype(np.float32), confidences[pair].astype(np.float32)
        if now < before:  # the same motion from its other end
            flow, confidence = -remap(flow, places - flow), remap(confidence, places - flow).clip(0, 1)
        inside = cv2.inRange(places + flow, (0, 0), (side - 1, side - 1)) > 0
        moved, plain = Motion(flow, confidence * inside, noises[pair]), resize_bicubic(frames[now], side_px, side_px)
        clues = clues_of(luma_of(frames[before]), luma_of(frames[now]), moved, side_px / side)
        found.append((truths[now], luma_of(plain), frames[now], plain, *clues))
    return found
