"""Draw what the photographs and videos lack: flat animation, line art, screen content and subtitles. All RGB."""

import string
from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray
from PIL import Image, ImageDraw, ImageFont

from train.data.contours import contour_page, with_contours
from train.data.drawings import draw_colour, drawing

Rgb = NDArray[np.uint8]
SIDE = 384
LETTERS = list("eeeeettttaaaooooiiinnnssshhrrddllcumwfgypb" + string.ascii_letters + string.digits + ".,:-!?()/")


def graphic(photo: Rgb, fonts: Sequence[Path], rng: Generator) -> Rgb:
    """Return one drawn image of 384 x 384 pixels; some kinds are derived from `photo`."""
    photo = square(photo)
    match rng.choice(5, p=[0.4, 0.27, 0.11, 0.1, 0.12]):
        case 0:
            return cartoon(photo, rng)
        case 1:
            return screen(photo, fonts, rng)
        case 2:
            return drawing(SIDE, rng)
        case 3:
            return contour_page(SIDE, rng, lattices=0.4)
    return with_contours(photo, rng, int(rng.integers(1, 4)), lattices=0.4)


def square(photo: Rgb) -> Rgb:
    side = min(photo.shape[:2])
    return cv2.resize(photo[:side, :side], (SIDE, SIDE), interpolation=cv2.INTER_AREA)


def cartoon(photo: Rgb, rng: Generator, ink_range: float = 5) -> Rgb:
    """Redraw a photograph as cel animation: flat regions, most of them with an ink outline of varying width.

    ink_range: how many times wider the widest outline is than the thinnest, of 2/3 pixel.
    """
    side = 3 * SIDE  # averaged down at the end, for smooth edges
    smooth = cv2.GaussianBlur(photo.astype(np.float32), (0, 0), rng.uniform(1.5, 6))
    canvas = np.empty((side, side, 3), np.uint8)
    canvas[:] = photo.mean((0, 1))
    if rng.random() < 0.3:  # a painted background
        canvas = cv2.resize(smooth.astype(np.uint8), (side, side))
    ink = tuple(rng.uniform(0, 60, 3))
    for _ in range(rng.integers(3, 7)):
        field = smooth @ (rng.normal(0.4, 0.6, 3) * rng.choice([-1, 1])).astype(np.float32)
        level = np.quantile(field[::4, ::4], rng.uniform(0.55, 0.92))
        if not (inside := field > level).any():
            continue
        region = (cv2.resize(field, (side, side), interpolation=cv2.INTER_CUBIC) > level).astype(np.uint8)
        outlines = cv2.findContours(region, cv2.RETR_LIST, cv2.CHAIN_APPROX_SIMPLE)[0]
        if rng.random() < 0.3:  # straight strokes and corners
            outlines = [cv2.approxPolyDP(outline, 8, True) for outline in outlines]
        fill = smooth[inside].mean(0) + rng.normal(0, 25, 3)
        cv2.fillPoly(canvas, outlines, fill.clip(0, 255).tolist(), cv2.LINE_AA)
        if rng.random() < 0.7:
            cv2.polylines(canvas, outlines, True, ink, round(2 * ink_range ** rng.random()), cv2.LINE_AA)
    return cv2.resize(canvas, (SIDE, SIDE), interpolation=cv2.INTER_AREA)


def collage(photos: Sequence[Rgb], fonts: Sequence[Path], rng: Generator) -> Rgb:
    """Pile up rotated boxes, discs and signs cut from photographs: clean contours between natural textures."""
    side = 2 * SIDE  # averaged down at the end, for smooth edges
    textures = [Image.fromarray(cv2.resize(photo, (side, side), interpolation=cv2.INTER_CUBIC)) for photo in photos]
    page, tilt = textures[0].copy(), rng.normal(0, 12)
    for size in np.sort(40 * 12 ** rng.random(rng.integers(10, 45)))[::-1]:
        box = round(size), max(3, round(size * 30 ** -(rng.random() ** 2)))
        left, top = (int(rng.integers(side - length + 1)) for length in box)
        piece = textures[rng.integers(len(textures))].crop((left, top, left + box[0], top + box[1]))
        piece = Image.blend(piece, Image.new("RGB", box, piece.getpixel((0, 0))), rng.random()).convert("RGBA")
        if (kind := rng.random()) < 0.2:
            mask = Image.new("L", box)
            ImageDraw.Draw(mask).ellipse((0, 0, box[0] - 1, box[1] - 1), fill=255)
            piece.putalpha(mask)
        elif kind < 0.5:
            text, font = "\n".join(words(rng) for _ in range(6)), draw_font(fonts, 26 * 4 ** rng.random(), rng)
            ImageDraw.Draw(piece).text((4, 0), text.upper() if kind < 0.35 else text, draw_colour(rng), font)
        angle = tilt + 90 * (kind > 0.75) if rng.random() < 0.6 else rng.uniform(-90, 90)
        piece = piece.rotate(angle, Image.Resampling.BILINEAR, expand=True)
        page.paste(piece, tuple((rng.integers(side, size=2) - np.array(piece.size) // 2).tolist()), piece)
    return np.asarray(page.resize((SIDE, SIDE), Image.Resampling.BICUBIC))


def screen(photo: Rgb, fonts: Sequence[Path], rng: Generator) -> Rgb:
    """Draw overlapping windows with lines of text and rules, on a plain background or a photograph."""
    page = Image.fromarray(photo) if rng.random() < 0.3 else Image.new("RGB", (SIDE, SIDE), draw_colour(rng))
    for _ in range(rng.integers(2, 6)):
        width, height = rng.integers(100, SIDE, 2).tolist()
        paper = draw_colour(rng)
        ink = draw_colour(rng) if rng.random() < 0.3 else (0, 0, 0) if sum(paper) > 380 else (255, 255, 255)
        window = Image.new("RGB", (width, height), paper)
        pen, size = ImageDraw.Draw(window), 11 * 4 ** (rng.random() ** 1.3)
        font, spacing, ruled = draw_font(fonts, size, rng), int(size * rng.uniform(1.15, 1.9)), rng.random() < 0.3
        for top in range(2, height, spacing):
            pen.text((rng.uniform(2, 20), top), words(rng), fill=ink, font=font)
            if ruled:
                pen.line((0, top, width, top), fill=ink)
        pen.rectangle((0, 0, width - 1, height - 1), outline=draw_colour(rng), width=int(rng.integers(1, 4)))
        x, y = rng.integers(-40, SIDE - 100, 2).tolist()
        page.paste(window, (x, y))
    return np.asarray(page)


def subtitle(height: int, width: int, fonts: Sequence[Path], rng: Generator) -> NDArray[np.uint8]:
    """Return two lines of text on a transparent image, (height, width, 4) RGBA, most with an outline."""
    layer, size = Image.new("RGBA", (width, height)), rng.uniform(16, 48)
    ImageDraw.Draw(layer).text(
        (rng.uniform(-40, width / 4), rng.uniform(0.1, 0.7) * height),
        f"{words(rng)}\n{words(rng)}",
        fill=(255, 255, 255) if rng.random() < 0.7 else draw_colour(rng),
        font=draw_font(fonts, size, rng),
        stroke_width=int(rng.integers(0, 4)),
        stroke_fill=(0, 0, 0),
    )
    return np.asarray(layer)


def words(rng: Generator) -> str:
    return " ".join("".join(rng.choice(LETTERS, rng.integers(1, 9))) for _ in range(rng.integers(2, 10)))


def draw_font(fonts: Sequence[Path], size: float, rng: Generator) -> ImageFont.FreeTypeFont | ImageFont.ImageFont:
    """Pick one of the given fonts or Pillow's own."""
    number = int(rng.integers(len(fonts) + 1))
    return ImageFont.truetype(fonts[number], size) if number < len(fonts) else ImageFont.load_default(size)
