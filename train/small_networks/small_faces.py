"""Teach the network that finds small faces.

python -P -m train.small_networks.small_faces IMAGES FACES.csv OUT.safetensors [--pages 11000] [--steps 35000]

FACES.csv has the columns file, x, y and width: the middle of each face in an image of that name and how wide it is, in
pixels. Images that it does not name show what is no face. faces.csv beside this file lists the 86 faces that the
bundled weights learnt from, model-labelled: by MediaPipe's BlazeFace, without its false alarms.
The result takes the place of image_core/networks/local_strength/small_faces.safetensors.
"""

import sys
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from image_core.errors import OseDiffError, RecipeError
from image_core.networks.local_strength.detectors import CELL_PX, FACES, extract_face_features
from image_core.storage.files import replacing
from train.data.files import list_images
from train.data.reader import read_training_image
from train.data.shots.faces import read_table
from train.small_networks.backgrounds import Values
from train.small_networks.detector import extract_batch, learn, read_arguments
from train.small_networks.face_pages import draw_crowd, head_at


def read_heads(folder: Path, table: Path) -> tuple[list[Values], list[Path]]:
    """Return the heads that a table names, and the images without any. Raises RecipeError, OSError."""
    faces = read_table(folder, table)
    others = sorted(set(list_images(folder)) - {path for path, _ in faces})
    if not (faces and others):
        raise RecipeError(f"{table} must name some of the images in {folder}, and not all")
    return [head_at(read_training_image(path), *place) for path, place in faces], others


def view(pages: Tensor, labels: Tensor, step: int) -> tuple[Tensor, Tensor]:
    """Cut two thirds out of a batch, and mirror every other one: where a face stands shall not tell it."""
    side = 2 * labels.shape[1] // 3
    for axis, first in enumerate(torch.randint(side // 2 + 1, (2,)).tolist(), 1):
        pages, labels = pages.narrow(axis, CELL_PX * first, CELL_PX * side), labels.narrow(axis, first, side)
    pages, labels = (stack.flip(2) if step % 2 else stack for stack in (pages, labels))
    return extract_batch(extract_face_features, pages), labels


def main(words: Sequence[str] | None = None) -> None:
    arguments, rng = read_arguments(words, __doc__, "faces", pages=11000, steps=35000), np.random.default_rng(0)
    try:
        heads, others = read_heads(arguments.images, arguments.faces)
        with replacing(arguments.out) as part:  # first, so that a wrong path costs no time
            pages = [draw_crowd(heads, others, rng) for _ in range(arguments.pages)]
            part.write_bytes(learn(pages, view, FACES, arguments.steps))
    except (OseDiffError, OSError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
