"""Small pairs of good files and their sources."""

import cv2
import numpy as np
from PIL import Image


def draw_picture(seed, height=96, width=128):
    """Return RGB with structure at several sizes, as floats from 0 to 1."""
    rng = np.random.default_rng(seed)
    layers = [rng.random((height // cell, width // cell, 3), np.float32) for cell in (16, 8, 4)]
    picture = sum(cv2.resize(layer, (width, height), interpolation=cv2.INTER_CUBIC) for layer in layers)
    return (0.8 * picture.mean(2, keepdims=True) + 0.2 * picture - 0.8).clip(0, 1.4) / 1.4


def reduce_picture(picture, scale=2):
    """Blur along the rows, which no bundled model has learned to undo."""
    size = picture.shape[1] // scale, picture.shape[0] // scale
    return cv2.resize(cv2.blur(picture, (5, 1)), size, interpolation=cv2.INTER_AREA)


def to_bytes(picture):
    return np.rint(picture * 255).astype(np.uint8)


def save_picture(path, picture, **options):
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.fromarray(to_bytes(picture)).save(path, **options)


def write_pairs(folder, count=4, scale=2):
    """Write `high` and `low` below a folder, and return both."""
    for number in range(count):
        picture = draw_picture(number)
        save_picture(folder / f"high/{number}.png", picture)
        save_picture(folder / f"low/{number}.png", reduce_picture(picture, scale))
    return folder / "high", folder / "low"
