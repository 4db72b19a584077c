"""Write words of all sizes on paper, signs and photographs, damage them, and say where the small ones stand."""

import string
from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray
from PIL import Image, ImageDraw, ImageFont

from image_core.networks.local_strength.detectors import CELL_PX
from train.data.contours import lattice, paint, patch, stripes
from train.data.damage import jpeg
from train.data.drawings import add_curve, add_shape, draw_colour
from train.data.encoders import draw_encoder, transcode
from train.data.reader import read_training_image
from train.small_networks.backgrounds import FILTERS, in_levels

SIDE_PX, FINER = 96, 4
PAGE_PX = SIDE_PX * FINER
SMALL_PX, LARGE_PX = 8, 10
"""Sizes of type: up to the first it is small print, from the second on it is not; between them either is right."""

NO, EITHER, YES = range(3)
LETTERS = string.ascii_lowercase + 2 * "eeetaoinsr"
Bytes = NDArray[np.uint8]


def draw_page(images: Sequence[Path], fonts: Sequence[Path], rng: Generator) -> tuple[Bytes, Bytes]:
    """Return a luma, (SIDE_PX, SIDE_PX), and of each of its cells whether it holds small print. Raises RecipeError."""
    page, marks = Image.fromarray(draw_ground(images, rng)), Image.new("L", (PAGE_PX, PAGE_PX), NO)
    if rng.random() < 0.45:
        write_lines(page, marks, fonts[int(rng.integers(len(fonts)))], rng)
    turn = cv2.getRotationMatrix2D((PAGE_PX / 2, PAGE_PX / 2), rng.normal(0, 8) * (rng.random() < 0.4), 1)
    image, labels = (
        cv2.warpAffine(np.asarray(plane), turn, plane.size, flags=how, borderMode=cv2.BORDER_REFLECT)
        for plane, how in ((page, cv2.INTER_LINEAR), (marks, cv2.INTER_NEAREST))
    )
    cells = labels.reshape(2 * (SIDE_PX // CELL_PX, CELL_PX * FINER)).max((1, 3))
    beside = np.minimum(cv2.dilate(cells, np.ones((3, 3))), EITHER)
    return cv2.cvtColor(damage_page(image, rng), cv2.COLOR_RGB2GRAY), np.maximum(cells, beside)


def draw_ground(images: Sequence[Path], rng: Generator) -> Bytes:
    """Return a photograph or plain paper, some with what is as fine as print: lines, lattices, outlines."""
    if rng.random() < 0.7:
        image = np.rot90(read_training_image(images[int(rng.integers(len(images)))]), int(rng.integers(4)))
        side = max(1, round(min(image.shape[:2]) * (1 - 0.8 * rng.random() ** 2)))
        top, left = (rng.integers(length - side + 1) for length in image.shape[:2])
        ground = cv2.resize(image[top : top + side, left : left + side], (PAGE_PX, PAGE_PX))
    else:
        ground = np.full((PAGE_PX, PAGE_PX, 3), draw_colour(rng), np.uint8)
    if rng.random() < 0.15:
        large, palette = cv2.resize(ground, None, fx=3, fy=3), [draw_colour(rng) for _ in range(4)]
        for _ in range(rng.integers(5, 40)):
            (add_curve if rng.random() < 0.7 else add_shape)(large, rng, palette)
        ground = cv2.resize(large, (PAGE_PX, PAGE_PX), interpolation=cv2.INTER_AREA)
    if rng.random() < 0.2:
        cover = (lattice if rng.random() < 0.6 else stripes)(PAGE_PX, rng) * patch(PAGE_PX, rng)
        ground = in_levels(paint(ground.astype(np.float32), cover, np.array(draw_colour(rng), np.float32)))
    return ground


def write_lines(page: Image.Image, marks: Image.Image, font: Path, rng: Generator) -> None:
    """Write a word, some lines or a page, mostly on a paper of their own, and mark them by their size."""
    dark = rng.integers(0, 110) + rng.integers(0, 40, 3)
    light = dark + rng.integers(70, 255)
    light = np.minimum(light, 255)
    paper, ink = (tuple(c.tolist()) for c in rng.permutation([dark, light]))
    pen, (left, top), size = ImageDraw.Draw(page), rng.uniform(-0.1, 0.5, 2) * PAGE_PX, 3 * 7 ** rng.random() ** 1.6
    lines, spacing, growth = [], rng.uniform(1.1, 2), rng.choice((1, rng.uniform(0.95, 1.2)))
    for _ in range(round(20 ** rng.random())):
        words, face = draw_words(rng), ImageFont.truetype(font, FINER * size)
        lines.append((top, words, face, pen.textbbox((left, top), words, face)))
        top, size = top + FINER * size * spacing, max(3, size * growth)
        if top > PAGE_PX:
            break
    if on_paper := rng.random() < 0.8:
        margin, right = 4 * 60 ** rng.random(), max(box[2] for *_, box in lines)
        pen.rectangle((left - margin, lines[0][0] - margin, right + margin, top + margin), paper)
    for top, words, face, box in lines:
        pen.text((left, top), words, ink, face, stroke_width=0 if on_paper else 2, stroke_fill=paper)
        if face.size < FINER * LARGE_PX:
            ImageDraw.Draw(marks).rectangle(box, YES if face.size <= FINER * SMALL_PX else EITHER)


def draw_words(rng: Generator) -> str:
    """Return a line of words and numbers that mean nothing."""
    kinds = rng.choice((LETTERS, string.digits + ".,:-(%)"), rng.integers(2, 9), p=(0.85, 0.15))
    line = " ".join("".join(rng.choice(list(kind), rng.integers(2, 9))) for kind in kinds)
    return (line, line.capitalize(), line.title(), line.upper())[rng.integers(4)]


def damage_page(page: Bytes, rng: Generator) -> Bytes:
    """Return a page at the size at which it is looked at: a little blurred, noisy and coded, each by chance."""
    soft = Image.fromarray(cv2.GaussianBlur(page, (0, 0), 0.1 + 2 * rng.random() ** 2))
    small = np.asarray(soft.resize((SIDE_PX, SIDE_PX), FILTERS[rng.integers(len(FILTERS))]))
    image, coding = in_levels(small + rng.normal(0, 10 * rng.random() ** 4, (SIDE_PX, SIDE_PX, 1))), rng.random()
    if coding < 0.35:
        return transcode(image[None], *draw_encoder(rng))[0]
    return jpeg(image, (50, 95), rng) if coding < 0.7 else image
