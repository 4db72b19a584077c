"""Teach the network that finds small print.

python -P -m train.small_networks.small_print IMAGES FONTS OUT.safetensors [--pages 12000] [--steps 20000]

Words are written on paper and on the images, in every TrueType and OpenType font below the folder FONTS. The bundled
weights used Caladea, Carlito, Comic Neue, DejaVu, Liberation and Open Sans.
The result takes the place of image_core/networks/local_strength/small_print.safetensors.
"""

import sys
from collections.abc import Sequence

import numpy as np
from torch import Tensor

from image_core.errors import OseDiffError
from image_core.networks.local_strength.detectors import TEXT, extract_features
from image_core.storage.files import replacing
from train.data.files import list_files, list_images
from train.small_networks.detector import extract_batch, learn, read_arguments
from train.small_networks.print_pages import draw_page

TURNS = (0, 1, 0, 3, 2)
"""Quarter turns of one batch after another: print may lie on its side."""


def view(lumas: Tensor, labels: Tensor, step: int) -> tuple[Tensor, Tensor]:
    """Turn a batch, and make a negative of every other one, which has the same print."""
    lumas, labels = (stack.rot90(TURNS[step % len(TURNS)], (1, 2)) for stack in (lumas, labels))
    return extract_batch(extract_features, (-1) ** step * lumas), labels


def main(words: Sequence[str] | None = None) -> None:
    arguments, rng = read_arguments(words, __doc__, "fonts", pages=12000, steps=20000), np.random.default_rng(0)
    try:
        images, fonts = list_images(arguments.images), list_files(arguments.fonts, (".otf", ".ttf"), "fonts", "FONTS")
        with replacing(arguments.out) as part:  # first, so that a wrong path costs no time
            pages = [draw_page(images, fonts, rng) for _ in range(arguments.pages)]
            part.write_bytes(learn(pages, view, TEXT, arguments.steps))
    except (OseDiffError, OSError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
