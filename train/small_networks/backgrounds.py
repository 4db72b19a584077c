"""Draw the backgrounds of the pages that the detectors are trained on."""

from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray
from PIL import Image as Pillow
from PIL import ImageDraw, ImageFont

from train.data.contours import contour_page, with_contours
from train.data.drawings import LETTERS
from train.data.encoders import Clip
from train.data.reader import read_training_image

Values = NDArray[np.float32]
"""An image or a clip in levels, not yet rounded."""

SCENE_PX = 384
FILTERS = (Pillow.Resampling.BOX, Pillow.Resampling.BICUBIC, Pillow.Resampling.LANCZOS, Pillow.Resampling.BILINEAR)


def draw_scene(images: Sequence[Path], rng: Generator) -> Values:
    """Return photographs, a drawing or a printed page, (SCENE_PX, SCENE_PX, 3); some out of focus."""
    kind = rng.random()
    if kind < 0.14:
        return printed_page(rng)
    if kind < 0.2:
        return contour_page(SCENE_PX, rng, 0.4).astype(np.float32)
    count = 2 if rng.random() < 0.5 else 1  # seen from afar, photographs have the fine detail that frames lose
    rows = [[draw_photograph(images, SCENE_PX // count, rng) for _ in range(count)] for _ in range(count)]
    image = np.vstack([np.hstack(row) for row in rows])
    scene = (with_contours(image, rng, 2, 0.4) if kind < 0.28 else image).astype(np.float32)
    return cv2.GaussianBlur(scene, (0, 0), rng.uniform(0.5, 1.5)) if rng.random() < 0.15 else scene


def draw_photograph(images: Sequence[Path], side_px: int, rng: Generator) -> NDArray[np.uint8]:
    image = np.rot90(read_training_image(images[int(rng.integers(len(images)))]), int(rng.integers(4)))
    side = min(*image.shape[:2], round(SCENE_PX * rng.uniform(1, 2)))
    top, left = (rng.integers(length - side + 1) for length in image.shape[:2])
    part = Pillow.fromarray(image[top : top + side, left : left + side])
    return np.asarray(part.resize((side_px, side_px), Pillow.Resampling.LANCZOS))


def printed_page(rng: Generator) -> Values:
    """Return lines of random letters, dark on light or light on dark."""
    paper, ink = rng.permutation([rng.integers(170, 256, 3), rng.integers(0, 90, 3)]).tolist()
    page, top = Pillow.new("RGB", (3 * SCENE_PX, 3 * SCENE_PX), tuple(paper)), 0.0
    while top < page.height:
        size, words = 30 * 3 ** rng.random(), "".join(rng.choice([*LETTERS, *" " * 8], rng.integers(20, 70)))
        font, bold = ImageFont.load_default(size), int(rng.random() < 0.3)
        ImageDraw.Draw(page).text((0, top), words, tuple(ink), font, stroke_width=bold)
        top += size * rng.uniform(1.1, 1.7)
    return np.asarray(page.reduce(3), np.float32)


def in_levels(values: Values) -> Clip:
    return np.rint(values).clip(0, 255).astype(np.uint8)
