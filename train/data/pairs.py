"""Make a training pair of a ground-truth clip: choose a degradation, apply it, and upscale the result again."""

import difflib

import cv2
import numpy as np
from numpy.random import Generator
from torch import Tensor

from image_core.errors import RecipeError
from image_core.images import resize_bicubic, to_tensor
from train.data.codec import Coding, degrade_clip, record_clip
from train.data.degrade import PRESETS, draw_face_camera
from train.data.encoders import Clip
from train.settings.data import DataConfig

CLEAN = "clean"
"""The degradation that leaves an image as it is, for a base model that never sees a bad one."""

VIDEO = "video"
"""A medium degradation whose constants hold for a clip, with fresh noise in every frame, through a video encoder."""

FACE = "face"
"""The degradation of the published face model. It includes its own bilinear upscaling."""

VIDEO_FRAMES = 3
UPSCALING_FILTERS = (cv2.INTER_NEAREST, cv2.INTER_LINEAR, cv2.INTER_CUBIC)
"""Torch's area, bilinear and bicubic, which the published code draws from. At a whole factor, area repeats pixels."""


def check_mixture(config: DataConfig) -> None:
    """Raise RecipeError for a degradation that does not exist."""
    known = (*PRESETS, VIDEO, FACE, CLEAN)
    for name in config.mixture:
        if name not in known:
            near = difflib.get_close_matches(name, known, 1, 0)
            raise RecipeError(f"data.mixture: unknown degradation {name!r}; did you mean {near[0]!r}?")


def draw_kind(config: DataConfig, rng: Generator) -> str:
    """Draw one of the degradations of the mixture."""
    return list(config.mixture)[rng.choice(len(config.mixture), p=list(config.mixture.values()))]


def frames_to_take(kind: str, config: DataConfig) -> int:
    """Return how many neighbours a sample is made from: a video encoder needs some, whatever is learnt from."""
    return max(config.frames, VIDEO_FRAMES) if kind == VIDEO else config.frames


def make_pair(clip: Clip, kind: str, codec: float, rng: Generator, enlarge: str = "bicubic") -> tuple[Tensor, Tensor]:
    """Return low and high as a Sample holds them, of the sides of `clip`.

    kind: a degradation. codec: chance of a clip to go through a video encoder; "video" always does, no single frame.
    enlarge: as `data.enlarge`.
    """
    high = to_tensor(list(clip))
    if kind == CLEAN:
        return high, high
    height, width = clip.shape[1:3]
    chance = 1.0 if kind == VIDEO else codec
    coding = Coding(chance if len(clip) > 1 else 0)
    if kind == FACE:
        return to_tensor(list(record_clip(clip, draw_face_camera(height, width, rng), coding, rng))), high
    low = degrade_clip(clip, PRESETS["medium" if kind == VIDEO else kind], coding, rng)
    if enlarge == "bicubic":
        return to_tensor([resize_bicubic(frame, height, width) for frame in low]), high
    mode = UPSCALING_FILTERS[rng.integers(len(UPSCALING_FILTERS))]
    return to_tensor([np.asarray(cv2.resize(frame, (width, height), interpolation=mode)) for frame in low]), high
