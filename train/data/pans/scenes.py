"""Draw the image that a pan moves over: mostly a part of a photograph, and some of what photographs lack."""

from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np
from numpy.random import Generator
from PIL import Image

from train.data.reader import Reader, check_size
from train.data.shots.graphics import Rgb, cartoon, square, subtitle
from train.settings.data import DataConfig

PLAIN_SHARE = 0.03
"""Zero padding shows at the borders of plain images, unless the generator has seen some."""

RECOLOURED_SHARE = 0.5
DEFOCUSED_SHARE = 0.06
TEXT_SHARE = 0.06
BAR_SHARE = 0.04

REDUCTION = (1.1, 2.1)
"""Of a photograph, which hides its own noise and JPEG artifacts."""

CARTOON_INK = 9
QUARTER_TURNS = (0.7, 0.1, 0.1, 0.1)


class Scenes:
    """Draw square RGB images. Raises RecipeError when too many files are unusable."""

    def __init__(self, images: Sequence[Path], fonts: Sequence[Path], data: DataConfig) -> None:
        self.images = images
        self.fonts = fonts
        self.data = data
        self.reader = Reader(data)

    def draw(self, side: int, rng: Generator) -> Rgb:
        if rng.random() < PLAIN_SHARE:
            return draw_plain(side, rng)
        photo = self.reader.draw_usable(lambda: self.read_photo(rng))
        if rng.random() < self.data.drawn:
            image = resize_square(cartoon(square(photo), rng, CARTOON_INK), side)
        else:
            image = vary_photo(cut_view(photo, side, rng), rng)
        if rng.random() < TEXT_SHARE:
            image = add_text(image, self.fonts, rng)
        if rng.random() < BAR_SHARE:
            np.rot90(image, int(rng.integers(4)))[: rng.integers(side // 5, side // 2)] = 0
        return image

    def read_photo(self, rng: Generator) -> Rgb:
        path = self.images[int(rng.integers(len(self.images)))]
        photo = self.reader.read_image(path)
        check_size(path, photo.shape[0], photo.shape[1], self.data.crop_px)
        return photo


def draw_plain(side: int, rng: Generator) -> Rgb:
    """Return one colour or a smooth gradient. Half are grey, and many reach black or white."""
    colour = rng.uniform(-80, 335, rng.choice([1, 3])).clip(0, 255)
    slope = rng.choice([0, rng.uniform(0, 70)])
    corners = colour + slope * (rng.normal(size=(2, 2, 1)) + 0.3 * rng.normal(size=(2, 2, 3)))
    return np.rint(cv2.resize(corners, (side, side))).clip(0, 255).astype(np.uint8)


def cut_view(photo: Rgb, side: int, rng: Generator) -> Rgb:
    """Return a random square of a photograph, reduced to `side`. A small one is mirrored, never upscaled."""
    if (lack := side - min(photo.shape[:2])) > 0:
        photo = np.pad(photo, ((0, lack), (0, lack), (0, 0)), "reflect")
    cut = min(*photo.shape[:2], round(side * rng.uniform(*REDUCTION)))
    top, left = (rng.integers(length - cut + 1) for length in photo.shape[:2])
    return resize_square(photo[top : top + cut, left : left + cut], side)


def resize_square(image: Rgb, side: int) -> Rgb:
    return np.array(Image.fromarray(image).resize((side, side), Image.Resampling.LANCZOS))


def vary_photo(image: Rgb, rng: Generator) -> Rgb:
    image = np.rot90(image, int(rng.choice(4, p=QUARTER_TURNS)))
    image = np.ascontiguousarray(image[:, :: rng.choice([1, -1])])
    if rng.random() < RECOLOURED_SHARE:
        image = recolour(image, rng)
    return defocus(image, rng) if rng.random() < DEFOCUSED_SHARE else image


def recolour(image: Rgb, rng: Generator) -> Rgb:
    """Change saturation, contrast, white balance and black level: video is often duller than photographs."""
    grey = np.full((3, 3), 1 / 3)
    saturation = rng.choice([0, rng.uniform(0.4, 1.25)], p=[0.15, 0.85])
    gains = rng.uniform(0.55, 1.1) * rng.uniform(0.92, 1.08, (3, 1))
    matrix = gains * (grey + saturation * (np.eye(3) - grey))
    black = np.full((3, 1), rng.uniform(-8, 25))
    return np.asarray(cv2.transform(image, np.hstack([matrix, black])), np.uint8)


def defocus(image: Rgb, rng: Generator) -> Rgb:
    """Blur all but a random region. A background that is out of focus has to stay so."""
    field = cv2.resize(rng.standard_normal((3, 3), np.float32), image.shape[:2], interpolation=cv2.INTER_CUBIC)
    threshold = np.quantile(field[::8, ::8], rng.uniform(0.4, 0.8))
    in_focus = np.clip(0.5 + rng.uniform(3, 30) * (field - threshold), 0, 1).astype(np.float32)
    blurred = cv2.GaussianBlur(image, (0, 0), rng.uniform(2, 7))
    return np.asarray(cv2.blendLinear(image, blurred, in_focus, 1 - in_focus), np.uint8)


def add_text(image: Rgb, fonts: Sequence[Path], rng: Generator) -> Rgb:
    page = Image.fromarray(image)
    text = Image.fromarray(subtitle(page.height, page.width, fonts, rng))
    page.paste(text, mask=text)
    return np.array(page)
