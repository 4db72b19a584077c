"""Tell a folder of unrelated photographs from a folder of video frames."""

from contextlib import suppress
from pathlib import Path

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from image_core.options.arguments import check_arguments
from osediff_video.sources.frame_list import is_visible_image, natural_order

PAIRS = 5
THUMBNAIL_SIZE = 16, 16
LEAST_CORRELATION = 0.7
MOST_DIFFERENCE = 8  # in 8-bit code values; flat frames have no correlation to go by


@check_arguments
def is_album(folder: str | Path) -> bool:
    """Return whether the images in a folder are unrelated pictures rather than the frames of a video.

    folder: a few pairs of neighbouring images in it are compared.
    """
    paths = sorted(filter(is_visible_image, Path(folder).iterdir()), key=natural_order)
    unrelated = []
    for start in range(0, len(paths) - 1, max(1, len(paths) // PAIRS)):
        with suppress(Exception):  # decoders of malformed files raise anything; the job names the file
            unrelated.append(are_unrelated(paths[start], paths[start + 1]))
    return 2 * sum(unrelated) > len(unrelated)


def are_unrelated(one: Path, other: Path) -> bool:
    first_size, first = read_thumbnail(one)
    second_size, second = read_thumbnail(other)
    if first_size != second_size:
        return True
    if np.abs(first - second).mean() <= MOST_DIFFERENCE:
        return False
    covariance = np.mean((first - first.mean()) * (second - second.mean()))
    return bool(covariance < LEAST_CORRELATION * first.std() * second.std())


def read_thumbnail(path: Path) -> tuple[tuple[int, int], NDArray[np.float32]]:
    """Return the size of an image, and a tiny grey copy."""
    with Image.open(path) as image:
        size = image.size
        image.draft("L", THUMBNAIL_SIZE)
        return size, np.asarray(image.convert("F").resize(THUMBNAIL_SIZE, Image.Resampling.BOX))
