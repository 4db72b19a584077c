"""Draw what must not mislead the estimator: captions, logos, bars, pixel art, and skies without an edge."""

from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray
from PIL import Image, ImageDraw

from train.data.shots.compression import Yuv420, subsample_chroma
from train.data.shots.damage import each, gaussian, packed
from train.data.shots.graphics import draw_font, words
from train.data.shots.samples import planes
from train.data.shots.scenes import to_yuv

Bytes = NDArray[np.uint8]


def overlaid(shot: Yuv420, fonts: Sequence[Path], rng: Generator) -> Yuv420:
    """Cover a shot with lettering, logos, bars or a blurred fill, all over the frame."""
    luma, chroma = (plane.astype(np.float32) for plane in planes(shot))
    luma, (height, width), kind = luma[:, 0], luma.shape[2:], rng.choice(5, p=[0.35, 0.2, 0.15, 0.13, 0.17])
    bands = (np.indices((height, width))[int(kind > 2 and rng.random() < 0.6)] % 72 < rng.integers(26, 64)) * 1.0
    if kind == 4:
        blur, bands = gaussian(*2 * [rng.uniform(4, 12)]), np.maximum(bands, rng.random() < 0.5)
        luma += bands * (rng.choice([1, 0.7]) * each(luma, blur) - luma)
        return packed(luma, chroma + bands[::2, ::2] * (each(chroma, blur) - chroma))
    text, is_dark = lettering(height, width, fonts, rng), kind > 0 and rng.random() < 0.5
    outline = cv2.dilate(text, np.ones(2 * [rng.choice([1, 3, 3, 5])]))
    discs = np.clip(rng.uniform(8, 22) - np.hypot(*np.indices(text.shape) % 52 - 26), 0, 1)
    layers = [(outline, text), (bands, text * bands), (discs, text * discs), (bands,)][kind]
    levels = (rng.choice([16, rng.uniform(16, 110)]), rng.choice([235, rng.uniform(150, 235)]))
    opacity = rng.choice([1, 1, rng.uniform(0.6, 1)])
    for layer, level in zip(layers, levels[:: -1 if is_dark else 1], strict=False):
        colour = 128 + rng.choice([0, 30]) * rng.normal(size=(2, 1, 1))
        luma += opacity * layer * (level - luma)
        chroma += opacity * cv2.resize(layer, None, fx=0.5, fy=0.5) * (colour - chroma) * (rng.random() < 0.8)
    return packed(luma, chroma)


def lettering(height: int, width: int, fonts: Sequence[Path], rng: Generator) -> NDArray[np.float64]:
    layer, size = np.zeros((height, width), np.uint8), 9 * 3.5 ** rng.random()
    face, thickness, smoothing = int(rng.integers(8)), int(rng.integers(1, 2 + size / 16)), rng.choice([8, 16, 16])
    for row in range(int(size), height + int(size), int(rng.uniform(1.3 * size, 48))):
        line = " ".join(words(rng) for _ in range(3))[:40]
        if face < 4:
            cv2.putText(layer, line, (0, row), face, size / 30, 255, thickness, int(smoothing))
        else:
            image = Image.fromarray(layer)
            font = draw_font(fonts, size, rng)
            ImageDraw.Draw(image).text((0, row - size), line, 255, font, stroke_width=thickness - 1)
            layer = np.array(image)
    return layer / 255


def pixel_art(photo: Bytes, count: int, height: int, width: int, rng: Generator) -> Yuv420:
    """Return a scrolling screen of tiles, dither and flat colours, with hard pixels."""
    palette, side = rng.integers(0, 256, (12, 3)), max(height, width) + 4 * count
    palette[:2] = [[0], [250]]
    canvas = np.full((side, side, 3), palette[rng.integers(12)], np.uint8)
    if rng.random() < 0.3:
        step, dither = rng.choice([51, 85]), np.tile([[0, 0.5], [0.75, 0.25]], (side // 2, side // 2))[..., None]
        canvas[:] = step * np.floor(cv2.resize(photo, (side, side)) / step + dither * rng.integers(2))
    for _ in range(rng.integers(2, 10)):
        size = rng.choice([2, 4, 8, 8, 16, 16])
        tile = rng.integers(4, size=(size, size)) * (rng.random((size, size)) < rng.choice([0.1, 0.4, 1]))
        if size == 2:
            tile = np.eye(2, dtype=int)
        elif rng.random() < 0.5:  # a brick with a lit and a shaded edge
            tile[0], tile[:, 0], tile[-1], tile[:, -1] = 1, 1, 2, 2
        (top, left), (rows, columns) = rng.integers(side * 2 // 3, size=2), rng.integers(12, side, 2)
        area = canvas[top : top + rows, left : left + columns]
        area[:] = rng.permutation(palette)[np.tile(tile, 2 * [side // size + 1])[: len(area), : area.shape[1]]]
    zoom, speed = rng.choice([1, 1, 1, 2, 3]), rng.integers(4)
    canvas = to_yuv(canvas).repeat(zoom, 0).repeat(zoom, 1)
    return subsample_chroma(np.stack([canvas[:height, speed * time :][:, :width] for time in range(count)]))


def sky(side: int, rng: Generator) -> Bytes:
    """Return an RGB gradient, perhaps with stars."""
    image = cv2.resize(rng.uniform(10, 200) + rng.normal(0, 15, (2, 2, 3)), (side, side))
    stars = cv2.GaussianBlur(1.0 * (rng.random((side, side)) < rng.choice([0, 0.001])), (0, 0), rng.uniform(0.8, 2))
    return (image + rng.uniform(200, 1500) * stars[..., None]).clip(0, 255).astype(np.uint8)
