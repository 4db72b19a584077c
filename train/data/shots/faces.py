"""Read a table of faces, and tile them into images: photographs alone hold too few for a model to spare skin."""

import csv
from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.errors import RecipeError
from image_core.storage.text import read_text
from osediff_video.files.suffixes import IMAGES
from train.data.files import list_files
from train.data.reader import read_training_image

Head = NDArray[np.uint8]
"""A square image with a face in its middle."""

HEAD_FACES = 1.8
"""Side of a head, in widths of its face."""

TILE_PX = 48, 300


def read_table(folder: Path, table: Path) -> list[tuple[Path, list[float]]]:
    """Return each face's image, and its x, y and width in pixels. Raises RecipeError, OSError."""
    try:
        rows = csv.DictReader(read_text(table).splitlines())
    except ValueError as error:
        raise RecipeError(f"{table}: cannot read this table of faces ({error})") from error
    try:
        return [(folder / row["file"], [float(row[name]) for name in ("x", "y", "width")]) for row in rows]
    except (KeyError, TypeError, ValueError) as error:
        raise RecipeError(f"{table}: each row needs a file and the numbers x, y and width ({error})") from error


def read_faces(folder: Path, table: Path) -> list[Head]:
    """Cut out the heads that a table names, or take those of a folder of portraits. Raises RecipeError."""
    if table.is_dir():
        portraits = list_files(table, IMAGES, "images", "data.shots.faces")
        return [cut_top_square(read_training_image(path)) for path in portraits]
    try:
        faces = read_table(folder, table)
    except OSError as error:
        raise RecipeError(f"{table}: cannot read this table of faces ({error.strerror})") from error
    if not faces:
        raise RecipeError(f"{table}: names no face")
    return [
        np.asarray(cv2.getRectSubPix(read_training_image(path), (max(1, round(HEAD_FACES * width)),) * 2, (x, y)))
        for path, (x, y, width) in faces
    ]


def cut_top_square(portrait: Head) -> Head:
    side = min(portrait.shape[:2])
    left = (portrait.shape[1] - side) // 2
    return portrait[:side, left : left + side]


def tiled_faces(heads: Sequence[Head], side: int, rng: Generator) -> Head:
    """Return (side, side, 3) of a grid of heads. They are reduced, and enlarged only if none is large enough."""
    tile = round(np.exp(rng.uniform(*np.log(TILE_PX))))
    usable = [head for head in heads if len(head) >= tile] or [max(heads, key=len)]

    def draw() -> Head:
        head = cv2.resize(usable[rng.integers(len(usable))], (tile, tile), interpolation=cv2.INTER_AREA)
        return cv2.convertScaleAbs(head, alpha=rng.uniform(0.6, 1.1)).astype(np.uint8)

    count = -(-side // tile)
    grid = np.vstack([np.hstack([draw() for _ in range(count)]) for _ in range(count)])
    top, left = rng.integers(len(grid) - side + 1, size=2)
    return np.array(grid[top : top + side, left : left + side])
