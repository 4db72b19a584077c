"""Make the single images that a cascade learns from: sharp, then degraded, then restored as `osediff image` does."""

import hashlib
import json

import cv2
import numpy as np
from numpy.random import Generator

from train.data.contours import patch
from train.data.damage import MATERIALS, damage, jpeg
from train.data.shots.cache import DoubledShot, load_shot
from train.data.shots.doubled import DoubledPool
from train.data.shots.faces import tiled_faces
from train.data.shots.graphics import Rgb, cartoon, collage, graphic, square
from train.settings.data import DataConfig

VERSION = 2
"""Counts up when the images change, so that cached ones are not used."""

SIDE_PX = 288

SINGLE_FRAME_SHARE = 0.25
"""Of the video samples: one frame without fusion, as at a scene change or in a screenshot."""

FACTORS = {4: 0.84, 3: 0.1, 2: 0.06}
"""Probabilities for the kinds of `MATERIALS`. The published degradations are always x4."""

FACE_SHARE = 0.1
COLLAGE_SHARE = 0.3
BOLD_CARTOON_SHARE = 0.2
"""Of the drawn images."""

BOLD_INK = 13
"""The outlines of real animation are a source pixel or two wide, which is more than `graphic` draws."""

DEFOCUSED_SHARE = 0.1
"""Of images with a blurred background, which has to stay blurred."""

SHARP_LAPLACIAN = 22
"""A photograph with this deviation of its Laplacian is sharp. Preferring more would favour noise and foliage."""


class StillPool:
    """Make each image when it is first needed, and keep it beside the shots. Raises RecipeError."""

    def __init__(self, data: DataConfig, shots: DoubledPool) -> None:
        self.shots = shots
        self.drawn = data.drawn
        self.mixture = weigh_still_kinds(data.mixture)
        identity = json.dumps([self.mixture, VERSION])
        self.folder = shots.folder / f"stills-{hashlib.sha256(identity.encode()).hexdigest()[:12]}"

    def __getitem__(self, number: int) -> DoubledShot:
        rng = np.random.default_rng((*self.shots.scenes.seed, number, 1))
        reader = self.shots.scenes.reader
        return load_shot(self.folder / f"{number:06d}.npy", lambda: reader.draw_usable(lambda: self.make(rng)))

    def make(self, rng: Generator) -> DoubledShot:
        high = self.draw_image(rng)
        if rng.random() < DEFOCUSED_SHARE:
            high = add_blurred_background(high, self.draw_photo(rng), rng)
        kind = str(rng.choice(list(self.mixture), p=list(self.mixture.values())))
        factor = int(rng.choice(list(FACTORS), p=list(FACTORS.values()))) if kind in MATERIALS else 4
        low = damage(high, kind, factor, rng)
        if kind == "clean" and rng.random() < 0.5:  # as images on the web
            low = jpeg(low, (60, 97), rng)
        no_motion = np.zeros((1, 1, 1, 3), np.float16)
        return DoubledShot(high[None], self.shots.make_start(low)[None], no_motion, low[None])

    def draw_image(self, rng: Generator) -> Rgb:
        """Return a photograph, faces or a drawing."""
        scenes = self.shots.scenes
        if rng.random() >= self.drawn:
            has_faces = scenes.heads and rng.random() < FACE_SHARE
            return tiled_faces(scenes.heads, SIDE_PX, rng) if has_faces else self.draw_photo(rng)
        kind = rng.random()
        if kind < BOLD_CARTOON_SHARE:
            page = cartoon(square(scenes.photo(rng)), rng, BOLD_INK)
        elif kind < BOLD_CARTOON_SHARE + COLLAGE_SHARE:
            page = collage([scenes.photo(rng) for _ in range(3)], scenes.fonts, rng)
        else:
            page = graphic(scenes.photo(rng), scenes.fonts, rng)
        return cut_view(page, rng.uniform(0.75, 1), rng)

    def draw_photo(self, rng: Generator) -> Rgb:
        """Return the sharpest of three views: from blurred ground truth a network learns to leave blur."""
        # reduced, which hides the photograph's own noise and JPEG artifacts
        views = [cut_view(self.shots.scenes.photo(rng), rng.uniform(0.5, 0.9), rng) for _ in range(3)]
        return max(views, key=lambda view: min(cv2.Laplacian(view[..., 1], cv2.CV_32F).std(), SHARP_LAPLACIAN))


def weigh_still_kinds(mixture: dict[str, float]) -> dict[str, float]:
    """Return the probability of each degradation among the samples that are single images."""
    weights = mixture | {"video": SINGLE_FRAME_SHARE * mixture.get("video", 0)}
    total = sum(weights.values())
    return {kind: weight / total for kind, weight in weights.items()}


def cut_view(image: Rgb, scale: float, rng: Generator) -> Rgb:
    """Return a random square of an image, reduced by `scale` and often rotated. A small image is mirrored."""
    angle = rng.uniform(-45, 45) if rng.random() < 0.4 else 0.0
    side = round(SIDE_PX / scale)
    size = np.array(image.shape[1::-1])
    room = np.maximum(size - side, 0)
    centre = size / 2 + rng.uniform(-0.5, 0.5, 2) * room
    centre = np.rint(centre)
    matrix = cv2.getRotationMatrix2D(tuple(centre), angle, 1)
    matrix[:, 2] += side // 2 - centre
    view = cv2.warpAffine(image, matrix, (side, side), flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT)
    return np.asarray(cv2.resize(view, (SIDE_PX, SIDE_PX), interpolation=cv2.INTER_AREA), np.uint8)


def add_blurred_background(image: Rgb, background: Rgb, rng: Generator) -> Rgb:
    """Show a polygon of an image in front of another that is out of focus."""
    cover = patch(SIDE_PX, rng)
    blurred = cv2.GaussianBlur(background, (0, 0), 3 * 3 ** rng.random())
    return np.asarray(cv2.blendLinear(image, blurred, cover, 1 - cover), np.uint8)
