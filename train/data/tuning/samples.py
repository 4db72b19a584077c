"""Make samples of a user's material: at the source's size for the model "finetune", upscaled for the others."""

from collections.abc import Callable
from itertools import pairwise
from typing import NamedTuple

import cv2
import numpy as np
import torch
from numpy.random import Generator
from torch import Tensor
from torch.nn import functional as F
from torch.utils.data import Dataset

from image_core.errors import RecipeError
from image_core.images import get_white, resize_bicubic, to_tensor
from osediff_video.flow.estimate import estimate_flow, halve_luma
from train.data.files import caption
from train.data.reader import Reader, UnusableFileError, check_size
from train.data.samples import HELD_OUT_PX, HOLDOUT_SEED, Sample
from train.data.tuning.excerpts import BLOCK_PX, DeepClip, Excerpts, cut_centre, read_excerpt
from train.data.tuning.pairing import Source
from train.data.tuning.simulate import check_materials, simulate_source
from train.data.tuning.sources import Material, open_sources
from train.settings.data import DataConfig

MOST_HELD_OUT_IMAGES = 12
HELD_OUT_CLIPS = 6

VALIDATED_IMAGE_PX = 160
VALIDATED_CLIP_PX = 96
"""Sides of the source. Validation is repeated, and must take little of a short run."""

LOOKS_AHEAD = 0.55
"""Of the clips, whose first frame sees the next one. The others begin as an image does."""


class HeldOut(NamedTuple):
    """Hold held-out frames, (T, H, W, 3). first: the number of the first one in a video."""

    source: Source
    first: int
    low: DeepClip
    high: DeepClip


class PairSamples(Dataset[Sample[str]]):
    """Provide `length` samples as `Samples` does, of the user's pairs. Raises RecipeError."""

    frames_ahead = 0

    def __init__(self, data: DataConfig, seed: int, length: int, activity: Callable[[str], None]) -> None:
        self.material = open_sources(data, activity)
        self.data = data
        self.seed = seed
        self.length = length
        self.excerpts = Excerpts(self.material, data, seed, data.frames + self.frames_ahead)

    def __len__(self) -> int:
        return self.length

    def __getitem__(self, number: int) -> Sample[str]:
        source, crop = self.excerpts.draw_crop(number, np.random.default_rng((self.seed, number)))
        low, high = (extend_clip(frames, self.data.frames) for frames in (crop.low, crop.high))
        return Sample(upscale_clip(low, high), to_tensor(list(high)), caption(source.high))

    def read_validation(self) -> list[Sample[str]]:
        side = HELD_OUT_PX // self.material.scale
        return [
            Sample(upscale_clip(one.low, one.high)[0], to_tensor(list(one.high))[0], caption(one.source.high))
            for one in read_held_out(self.material, self.data, 1, side, side)
        ]


class TuningSamples(PairSamples):
    """Provide samples for the compact network; files without a partner get a simulated source.

    low: (T + 1, 6, h, w), since the last frame looks ahead too: RGB in [-1, 1], the optical flow to the previous frame
    in cells of 2 x 2 pixels, and whether that frame may look ahead to this one. high: (T, 3, H, W) in [-1, 1].
    """

    def __init__(self, data: DataConfig, seed: int, length: int, activity: Callable[[str], None]) -> None:
        if not data.low:
            check_materials(data)
        self.frames_ahead = int(data.frames > 1)
        super().__init__(data, seed, length, activity)
        if data.crop_px % (4 * self.material.scale):
            raise RecipeError(f"data.crop_px is {data.crop_px}; expected a multiple of {4 * self.material.scale}")

    def __getitem__(self, number: int) -> Sample[str]:
        rng = np.random.default_rng((self.seed, number))
        source, crop = self.excerpts.draw_crop(number, rng)
        count = self.data.frames + self.frames_ahead
        high = extend_clip(crop.high, count)
        if source.low:  # not mirrored or rotated: the user's degradation may have a direction
            low = extend_clip(crop.low, count)
        else:
            high = turn_clip(high, rng)
            low = simulate_source(high, self.material.scale, self.data, rng)
        return self.pack(low, high, rng.random() < LOOKS_AHEAD)

    def pack(self, low: DeepClip, high: DeepClip, looks_ahead: bool) -> Sample[str]:
        """Return the sample of frames. A single one is an image."""
        frames = to_tensor(list(extend_clip(low, max(2, len(low)))))
        motion = torch.zeros_like(frames)
        if len(low) > 1:
            motion[1:, :2] = F.interpolate(estimate_flows(low), scale_factor=2)
            motion[1 if looks_ahead else 2 :, 2] = 1
        return Sample(torch.cat([frames, motion], 1), to_tensor(list(high[: len(frames) - 1])), "")

    def read_validation(self) -> list[Sample[str]]:
        frames = self.data.frames + self.frames_ahead
        held_out = read_held_out(self.material, self.data, frames, VALIDATED_IMAGE_PX, VALIDATED_CLIP_PX)
        return [self.pack(one.low, one.high, looks_ahead=True) for one in held_out]


def extend_clip(frames: DeepClip, count: int) -> DeepClip:
    """Repeat the last frame up to so many."""
    return frames[np.minimum(np.arange(count), len(frames) - 1)]


def turn_clip(frames: DeepClip, rng: Generator) -> DeepClip:
    turned = np.rot90(frames, int(rng.integers(4)), (1, 2))
    mirrored = turned[:, :, :: rng.choice((1, -1))]
    return np.ascontiguousarray(mirrored)


def upscale_clip(low: DeepClip, high: DeepClip) -> Tensor:
    """Upscale to the size of `high` as inference does."""
    return to_tensor([resize_bicubic(frame, *high.shape[1:3]) for frame in low])


def estimate_flows(frames: DeepClip) -> Tensor:
    """Return the flow from each frame but the first to the one before, (T - 1, 2, h / 2, w / 2)."""
    lumas = [
        halve_luma(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) * np.float32(255 / get_white(frame))) for frame in frames
    ]
    return torch.from_numpy(np.stack([estimate_flow(current, previous) for previous, current in pairwise(lumas)]))


def read_held_out(material: Material, data: DataConfig, frames: int, image_px: int, clip_px: int) -> list[HeldOut]:
    """Return the middle of some held-out images and clips, the same on every call. Raises RecipeError without any.

    frames: of a clip. image_px, clip_px: the largest side of a source.
    """
    reader = Reader(data, len(material.training))
    held_out = []
    for number, (source, first) in enumerate(choose_held_out(material.held_out, frames)):
        try:
            whole = read_excerpt(source, first, frames, material.scale)
            check_size(source.high, whole.high.shape[1], whole.high.shape[2], 2 * BLOCK_PX * material.scale)
        except UnusableFileError as error:
            reader.skip(error)
            continue
        part = cut_centre(whole, clip_px if source.frames else image_px, material.scale)
        high, low = (frames.copy() for frames in part)  # the whole frames are released
        if not source.low:
            low = simulate_source(high, material.scale, data, np.random.default_rng((HOLDOUT_SEED, number)))
        held_out.append(HeldOut(source, first, low, high))
    if not held_out:
        raise RecipeError("none of the held-out files can be used for validation")
    return held_out


def choose_held_out(sources: list[Source], frames: int) -> list[tuple[Source, int]]:
    """Return evenly spread images and clips, each with its first frame."""
    images = [(source, 0) for source in sources if source.frames is None]
    clips = [(source, first) for source in sources if source.frames for first in source.list_firsts(frames)[::frames]]
    return [*take_evenly(images, MOST_HELD_OUT_IMAGES), *take_evenly(clips, HELD_OUT_CLIPS)]


def take_evenly(items: list[tuple[Source, int]], most: int) -> list[tuple[Source, int]]:
    count = min(most, len(items))
    return [items[(2 * number + 1) * len(items) // (2 * count)] for number in range(count)]
