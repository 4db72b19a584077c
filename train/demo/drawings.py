"""Draw the demo's images: three kinds of two-colour drawing, simple enough for a tiny base to learn."""

from pathlib import Path

import cv2
import numpy as np
from numpy.typing import NDArray
from PIL import Image

from image_core.errors import OutputError
from image_core.storage.files import replacing

Pixels = NDArray[np.uint8]  # (H, W, 3) RGB

TAGS = ("shapes", "digits", "dots")
COUNT = 360
SIDE_PX = 128
SUPERSAMPLING = 4
INK = np.array([38, 51, 89])
PAPER = np.array([230, 217, 191])


def write_drawings(folder: Path) -> None:
    """Write the training images that `folder` lacks, each with its tag in a caption file. Raises OutputError."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
        for number in range(COUNT):
            path = folder / f"{number:03d}.png"
            if path.exists():
                continue
            tag = TAGS[number % len(TAGS)]
            path.with_suffix(".txt").write_text(tag, encoding="utf-8")
            with replacing(path) as part:
                Image.fromarray(draw(tag, SIDE_PX, np.random.default_rng(number))).save(part)
    except OSError as error:
        raise OutputError(f"{folder}: cannot write the demo's images ({error})") from error


def draw(tag: str, side_px: int, rng: np.random.Generator) -> Pixels:
    """Return a square drawing of one of `TAGS`."""
    mask = np.zeros((side_px * SUPERSAMPLING,) * 2, np.uint8)
    draw_mark, area_px = {"shapes": (_draw_shape, 440), "digits": (_draw_digit, 1000), "dots": (_draw_dot, 220)}[tag]
    for _ in range(side_px**2 // area_px):
        x, y = rng.integers(len(mask), size=2).tolist()
        draw_mark(mask, x, y, rng)
    coverage = cv2.resize(mask, (side_px, side_px), interpolation=cv2.INTER_AREA)[..., None] / 255
    return np.rint(PAPER + coverage * (INK - PAPER)).astype(np.uint8)


def _draw_shape(mask: Pixels, x: int, y: int, rng: np.random.Generator) -> None:
    radius = int(rng.uniform(8, 22) * SUPERSAMPLING)
    value = int(rng.choice([0, 255]))
    if rng.random() < 0.5:
        cv2.circle(mask, (x, y), radius, value, cv2.FILLED)
    else:
        cv2.rectangle(mask, (x - radius, y - radius), (x + radius, y + radius), value, cv2.FILLED)


def _draw_digit(mask: Pixels, x: int, y: int, rng: np.random.Generator) -> None:
    corner = (x - 12 * SUPERSAMPLING, y + 12 * SUPERSAMPLING)
    cv2.putText(mask, str(rng.integers(10)), corner, cv2.FONT_HERSHEY_SIMPLEX, 1.3 * SUPERSAMPLING, 255, 18)


def _draw_dot(mask: Pixels, x: int, y: int, _: np.random.Generator) -> None:
    cv2.circle(mask, (x, y), 4 * SUPERSAMPLING, 255, cv2.FILLED)
