"""Teach the network that finds small print.

python -m train.small_networks.small_print IMAGES FONTS OUT.safetensors [--pages 12000] [--steps 20000]

Words are written on paper and on the images, in every TrueType and OpenType font below the folder FONTS.
The result takes the place of image_core/places/small_print.safetensors.
"""

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import torch
from safetensors.torch import save
from torch import Tensor
from torch.nn import functional as F

from image_core.errors import OseDiffError
from image_core.places.small_print import PrintFinder
from image_core.storage.files import replacing
from train.data.files import list_files, list_images
from train.small_networks.print_pages import EITHER, YES, draw_page

BATCH, LEARNING_RATE = 16, 6e-3
TURNS = (0, 1, 0, 3, 2)
"""Quarter turns of one batch after another: print may lie on its side."""


def learn(lumas: Tensor, labels: Tensor, steps: int) -> PrintFinder:
    """Return a network that has learnt from stacks of what `draw_page` returns."""
    torch.manual_seed(0)
    network = PrintFinder().to(memory_format=torch.channels_last)
    optimizer = torch.optim.AdamW(network.parameters(), LEARNING_RATE)
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimizer, LEARNING_RATE, steps)
    for step in range(steps):
        drawn = torch.randint(len(lumas), (BATCH,))
        luma, label = (stack[drawn].rot90(TURNS[step % len(TURNS)], (1, 2)) for stack in (lumas, labels))
        odds = network((-1) ** step * (luma[:, None] / 127.5 - 1))[:, 0]  # a negative has the same print
        optimizer.zero_grad()
        F.binary_cross_entropy_with_logits(odds, (label == YES).float(), label != EITHER).backward()
        torch.nn.utils.clip_grad_norm_(network.parameters(), 0.5)
        optimizer.step()
        schedule.step()
    return network


def main(words: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name in ("images", "fonts", "out"):
        parser.add_argument(name, type=Path)
    parser.add_argument("--pages", type=int, default=12000)
    parser.add_argument("--steps", type=int, default=20000)
    arguments, rng = parser.parse_args(words), np.random.default_rng(0)
    if min(arguments.pages, arguments.steps) < 1:
        parser.error("--pages and --steps must be 1 or more")
    try:
        images, fonts = list_images(arguments.images), list_files(arguments.fonts, (".otf", ".ttf"), "fonts", "FONTS")
        with replacing(arguments.out) as part:  # first, so that a wrong path costs no time
            pages = [draw_page(images, fonts, rng) for _ in range(arguments.pages)]
            lumas, labels = (torch.from_numpy(np.stack(each)) for each in zip(*pages, strict=True))
            weights = learn(lumas, labels, arguments.steps).state_dict()
            part.write_bytes(save({name: weight.half().contiguous() for name, weight in weights.items()}))
    except (OseDiffError, OSError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
