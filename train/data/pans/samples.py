"""Provide pans as loader processes make them: small, and not yet restored."""

from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from numpy.random import Generator
from numpy.typing import NDArray
from torch import Tensor
from torch.utils.data import Dataset

from train.data.degrade import blur
from train.data.files import find_sources, list_files
from train.data.pans.flaws import choose_controls, draw_flaws, draw_lens, record_views
from train.data.pans.scenes import Scenes
from train.settings.data import DataConfig

MARGIN_PX = 24
"""Around `data.crop_px`: the first stage lacks context there, and crops vary within it."""

MOST_STEP_PX = 5
"""Of the camera between two frames, in pixels of the ground truth."""


class Pan(NamedTuple):
    """Hold one sample, or with a first axis B a batch of them. S is `data.crop_px` with its margins.

    truth: of the last frame, (S, S, 3) uint8. frames: the source, (T, S / 4, S / 4, 3) uint8.
    places: x and y of each frame relative to the last, in pixels of the ground truth, (T, 2). controls: (4,).
    """

    truth: Tensor
    frames: Tensor
    places: Tensor
    controls: Tensor


class PanSamples(Dataset[Pan]):
    """Provide `length` pans, each a function of the seed and its number. Raises RecipeError.

    Those with even numbers stand for stills, and the others for video.
    """

    def __init__(self, data: DataConfig, seed: int, length: int, held_out: bool = False) -> None:
        folder = data.shots.fonts
        fonts = list_files(Path(folder), (".otf", ".ttf"), "fonts", "data.shots.fonts") if folder else []
        self.scenes = Scenes(find_sources(data)[held_out].images, fonts, data)
        self.side = data.crop_px + 2 * MARGIN_PX
        self.frames = data.frames
        self.seed = seed
        self.length = length

    def __len__(self) -> int:
        return self.length

    def __getitem__(self, number: int) -> Pan:
        rng = np.random.default_rng((self.seed, number))
        is_video = number % 2 == 1
        reach = MOST_STEP_PX * (self.frames - 1)
        scene = self.scenes.draw(self.side + 2 * reach, rng)
        places = draw_places(self.frames, rng)
        flaws = draw_flaws(is_video, rng)
        blurred = blur(scene.astype(np.float32) / np.float32(255), draw_lens(flaws.blur_px, rng))
        views = [blurred[top : top + self.side, left : left + self.side] for left, top in places + reach]
        frames = record_views(views, flaws, is_video, rng)
        chosen = choose_controls(flaws, frames[-1], is_video, rng)
        controls = np.array(chosen, np.float32)
        truth = scene[reach:-reach, reach:-reach]
        return Pan(*(torch.tensor(part) for part in (truth, frames, places, controls)))


def draw_places(count: int, rng: Generator) -> NDArray[np.int64]:
    """Return the path of a shaky camera that ends at (0, 0)."""
    speed = rng.normal(0, rng.uniform(0, 3), 2)
    steps = np.rint(speed + rng.normal(0, 0.7, (count, 2))).clip(-MOST_STEP_PX, MOST_STEP_PX).astype(np.int64)
    return steps.cumsum(0) - steps.sum(0)
