"""Make the shots that a cascade learns from: reduced by 2 to 4, encoded, then doubled."""

from itertools import pairwise
from typing import cast

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.bundle import Bundle
from image_core.errors import RecipeError
from image_core.images import ImageArray, with_depth
from image_core.kinds import COMPACT
from image_core.models.catalogue import find_model
from image_core.models.identity import weights_digest
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.compact import CompactUpscaler
from osediff_video.flow.matching import match_images
from train.data.shots import scenes
from train.data.shots.cache import DoubledShot, load_shot
from train.data.shots.compression import FILTERS, Yuv420, encode_shot, pick, scale_shot, subsample_chroma
from train.data.shots.footage import Frames, blurred
from train.data.shots.pool import ShotPool
from train.data.shots.scenes import WIDTH
from train.settings.data import DataConfig

KEPT_FRAMES = 8
"""The last ones of a shot: before them the recurrence has little to remember."""

FACTORS = {4.0: 0.76, 3.2: 0.1, 8 / 3: 0.06, 2.0: 0.08}

VERSION = 7
"""Counts up when shots change, so that cached ones are not used."""

TEXT_EVERY = 10
"""Every tenth shot is a page of text."""


class DoubledPool:
    """Make each shot when it is first needed, as `ShotPool` does. Raises RecipeError."""

    def __init__(self, data: DataConfig, held_out: bool = False) -> None:
        self.scenes, self.bundle = ShotPool(data, held_out), find_doubler(data)
        networks = f"{weights_digest(self.bundle)}-{VERSION}"
        self.folder = self.scenes.folder.with_name(f"{self.scenes.folder.name}-{networks}")
        self.loaded: CompactUpscaler | None = None

    def __getstate__(self) -> dict[str, object]:
        return vars(self) | {"loaded": None}  # a loader process loads the kernel itself

    @property
    def model(self) -> CompactUpscaler:
        if self.loaded is None:
            self.loaded = cast(CompactUpscaler, load_upscaler(str(self.bundle.path), UpscaleOptions(2), device="cpu"))
            self.loaded.estimator = None  # the network for clean sources alone
        return self.loaded

    def __getitem__(self, number: int) -> DoubledShot:
        def make() -> DoubledShot:
            rng = np.random.default_rng((*self.scenes.seed, number))
            return self.scenes.reader.draw_usable(lambda: self.make(rng, is_text(number)))

        return load_shot(self.folder / f"{number:06d}.npy", make)

    def make(self, rng: Generator, text: bool) -> DoubledShot:
        scene = self.scenes.text_scene(rng) if text else self.scenes.scene(rng)
        high = scenes.with_events(scene, self.scenes.fonts, rng)
        factor = float(rng.choice(list(FACTORS), p=list(FACTORS.values())))
        low = scale_shot(subsample_chroma(soften_shot(high, factor, rng)), pick(FILTERS, rng), factor)
        images = scenes.to_rgb(with_full_chroma(encode_shot(with_noise(low, rng), rng)))
        starts = [self.make_start(image) for image in images[-KEPT_FRAMES:]]
        motion = match_shot(images[-KEPT_FRAMES - 1 :], WIDTH / images.shape[2])
        return DoubledShot(scenes.to_rgb(high[-KEPT_FRAMES:]), np.stack(starts), motion, images[-KEPT_FRAMES:])

    def make_start(self, image: ImageArray) -> NDArray[np.uint16]:
        """Return what the generator starts from in a single image."""
        return np.asarray(self.model([with_depth(image, np.uint16)])[0], np.uint16)


def match_shot(images: NDArray[np.uint8], factor: float) -> NDArray[np.float16]:
    """Return `DoubledShot.motion` for each frame but the first."""
    matches = (match_images(current, previous) for previous, current in pairwise(images))
    fields = [np.dstack([factor * one.flow.clip(-WIDTH, WIDTH), one.confidence]) for one in matches]
    return np.stack(fields).astype(np.float16)


def is_text(number: int) -> bool:
    return number % TEXT_EVERY == TEXT_EVERY - 1


def find_doubler(data: DataConfig) -> Bundle:
    """Return the compact model that a recipe names. Raises RecipeError for a model of another kind."""
    bundle = find_model(data.shots.doubler)
    if bundle.config.kind != COMPACT:
        raise RecipeError(f"data.shots.doubler: {data.shots.doubler} is not a compact model, such as lite-x2")
    return bundle


def soften_shot(frames: Frames, factor: float, rng: Generator) -> Frames:
    """Blur some shots: much video is less sharp than its size allows."""
    if rng.random() > 0.35:
        return frames
    sigma = factor * rng.uniform(0.12, 0.55)
    return blurred(frames, sigma)


def with_noise(shot: Yuv420, rng: Generator) -> Yuv420:
    """Add sensor noise to some shots. Unlike grain, it is not part of the ground truth."""
    if rng.random() > 0.25:
        return shot
    return np.rint(shot + rng.normal(0, 6 ** rng.random(), shot.shape)).clip(0, 255).astype(np.uint8)


def with_full_chroma(shot: Yuv420) -> Frames:
    height, width = shot.shape[1] * 2 // 3, shot.shape[2]
    frames = []
    for frame in shot:
        halves = frame[height:].reshape(2, height // 2, width // 2)
        chroma = [cv2.resize(plane, (width, height), interpolation=cv2.INTER_CUBIC) for plane in halves]
        frames.append(cv2.merge([frame[:height], *chroma]))
    return np.stack(frames)
