"""Provide the shots that the restoration network learns from: a sharp, clean ground truth and a damaged source."""

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.options.controls import Controls
from train.data.shots import scenes
from train.data.shots.compression import Yuv420, subsample_chroma
from train.data.shots.damage import DIRECT_SHARE, damaged, draw_grain, each, noise, resizer
from train.data.shots.faces import tiled_faces
from train.data.shots.footage import Frames, cut_shot, resized
from train.data.shots.graphics import SIDE, collage
from train.data.shots.pool import LAYOUT, Shot, ShotPool, estimate_flows
from train.data.shots.scenes import FRAMES, HEIGHT, WIDTH
from train.settings.data import DataConfig

VERSION = 4
"""Counts up when shots change, so that cached ones are not used."""

WINDOW = 4000
"""Shots that are in use at one time. A run moves this window over all its shots and deletes those behind it."""

FACE_SHARE, COLLAGE_SHARE, TEXT_SHARE, GRAVEL_SHARE = 0.1, 0.1, 0.05, 0.06
KEPT_GRAIN_SHARE, KEPT_BLUR_SHARE = 0.1, 0.03
"""Of shots whose ground truth is grainy or soft: they teach that a control of 0 keeps it."""


class DamagedPool(ShotPool):
    """Make shots as `ShotPool` does, each with its controls. Raises RecipeError for missing material."""

    layout = np.dtype([*LAYOUT.descr, ("controls", np.float32, (4,)), ("is_measurable", np.bool_)])

    def __init__(self, data: DataConfig, held_out: bool = False) -> None:
        super().__init__(data, held_out)
        self.folder = self.folder.with_name(f"{self.folder.name}-damaged-{VERSION}")

    def draw(self, progress: float, rng: Generator) -> Shot:
        window = min(WINDOW, self.data.shots.count)
        first = int(progress * (self.data.shots.count - window))
        self.path(first - WINDOW).unlink(missing_ok=True)
        return self[first + int(rng.integers(window))]

    def make(self, rng: Generator) -> Shot:
        frames, low, controls, is_measurable = self.recorded(self.sharp_scene(rng), 2, rng)
        return Shot(subsample_chroma(frames), low, estimate_flows(low), np.array(controls, np.float32), is_measurable)

    def recorded(
        self, frames: Frames, factor: float, rng: Generator, direct_share: float = DIRECT_SHARE
    ) -> tuple[Frames, Yuv420, Controls, bool]:
        """Return the ground truth of a scene, its source that is `factor` times smaller, and as `Shot` the rest."""
        size = round(HEIGHT / factor), round(WIDTH / factor)
        keeps_grain, keeps_blur = rng.random(2) < (KEPT_GRAIN_SHARE, KEPT_BLUR_SHARE)
        if keeps_blur:
            frames = scenes.with_defocus(frames, rng)
        if rng.random() < 0.04:
            frames = with_particles(frames, rng)
        frames = scenes.with_edits(frames, self.fonts, rng)
        grain = draw_grain((FRAMES, *size), rng) if keeps_grain else None
        doubled = np.stack([resized(frame, 2 * size[0], 2 * size[1]) for frame in frames])
        low, controls = damaged(doubled, rng, grain, direct_share)
        if grain is not None:
            grainy = frames[..., 0] + each(grain, resizer(HEIGHT, WIDTH, "lanczos"))
            frames[..., 0] = np.rint(grainy).clip(0, 255)
        return frames, low, controls, not (keeps_grain or keeps_blur)

    def sharp_scene(self, rng: Generator) -> Frames:
        """Return a scene as `scene` does, with more faces, lettering and straight edges, and sharper video."""
        kind, videos = rng.random(), self.sources.videos
        if videos and kind < self.data.clip_share:
            return cut_shot(self.footage(rng), HEIGHT, WIDTH, rng, zoom=rng.uniform(1.1, 2.2))
        if kind < self.data.clip_share + self.data.drawn:
            return self.animated(True, rng)
        kind = rng.random()
        if kind < TEXT_SHARE:
            return self.text_scene(rng)
        if kind < TEXT_SHARE + COLLAGE_SHARE:
            image = collage([self.photo(rng) for _ in range(3)], self.fonts, rng)
        elif kind < TEXT_SHARE + COLLAGE_SHARE + FACE_SHARE and self.heads:
            image = tiled_faces(self.heads, SIDE, rng)
        elif kind > 1 - GRAVEL_SHARE:
            image = gravel(rng)
        else:
            photo, scale = self.photo(rng), rng.uniform(0.58, 0.9)
            image = resized(photo, *(round(side * scale) for side in photo.shape[:2]))
        frames = scenes.filmed(scenes.to_yuv(image, full_range=rng.random() < 0.15), rng, still=0.25)
        return scenes.with_foreground(frames, self.animated(False, rng), rng) if rng.random() < 0.3 else frames


def gravel(rng: Generator) -> NDArray[np.uint8]:
    """Return a random RGB texture, which in one frame looks like noise, but moves with the camera."""
    shape, finest, slope = (SIDE, SIDE), rng.uniform(0.5, 1.2), rng.uniform(0.6, 1.2)
    sizes = finest * 2 ** np.arange(4)
    layers = np.sum([slope**octave * noise(shape, size, size, rng) for octave, size in enumerate(sizes)], 0)
    grey = rng.uniform(8, 40) * layers / np.std(layers)
    colour = rng.uniform(70, 170) + rng.normal(0, rng.choice([0, 20]), 3)
    return np.rint(colour + grey[..., None]).clip(0, 255).astype(np.uint8)


def with_particles(frames: Frames, rng: Generator) -> Frames:
    """Add snow, rain or confetti: small and fast, but not noise."""
    count, colour = int(30 * 15 ** rng.random()), (int(rng.integers(150, 236)), *rng.integers(90, 166, 2).tolist())
    places, exposure = rng.random((count, 2)) * (WIDTH, HEIGHT), rng.choice([0.05, rng.uniform(0.2, 1)])
    speeds = rng.normal((0, 12), 8) + rng.normal(0, rng.uniform(0.5, 4), (count, 2))
    for time, frame in enumerate(frames):
        starts = (places + time * speeds) % (WIDTH, HEIGHT)
        lines = np.rint(16 * np.stack([starts, starts + exposure * speeds], 1)).astype(np.int32)
        for thickness in (1, 2, 3):
            cv2.polylines(frame, list(lines[thickness::3]), False, colour, thickness, cv2.LINE_AA, 4)
    return frames
