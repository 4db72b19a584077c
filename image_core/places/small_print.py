"""Find letters of up to 8 pixels, and leave them nearly as they came.

What can be read there are grey levels, which a model sharpens into other letters. A network of a few thousand weights
finds them; it learns in train/small_networks/small_print.py.
"""

import functools
from collections.abc import Sequence
from pathlib import Path

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.images import LEAST_SCALE, ImageArray, from_levels, pad_to_multiple, strips, to_tensor
from image_core.places.degradation import luma_of
from image_core.storage.tensors import read_safetensors

WEIGHTS = Path(__file__).with_suffix(".safetensors")
CELL_PX, WIDTH, FAINT = 4, 16, 0.03

DOUBTFUL, SURE = 0.6, 0.9
"""How likely print has to be to count at all, and in full."""

LEFT_ON_PRINT = 0.1
"""How much of the model's result remains there."""


class PrintFinder(nn.Module):
    """Tell the logarithm of the odds of small print, (B, 1, H/4, W/4) rounded up, of lumas in [-1, 1]."""

    def __init__(self) -> None:
        super().__init__()
        self.strokes = nn.Conv2d(1, WIDTH, 4, stride=2, padding=1)
        self.letters = nn.Conv2d(WIDTH, WIDTH, 2, stride=2)
        self.lines = nn.ModuleList(nn.Conv2d(WIDTH, WIDTH, 3, padding=far, dilation=far) for far in (1, 2, 1, 2))
        self.odds = nn.Conv2d(WIDTH, 1, 1)

    def forward(self, luma: Tensor) -> Tensor:
        luma = pad_to_multiple(luma, CELL_PX)
        detail = luma - nearby(luma)
        # pale print on any paper looks like black on white then
        found = self.letters(self.strokes(detail / (nearby(detail.abs()) + FAINT)).relu_())
        for layer in self.lines:
            found = found + layer(found.relu())
        return self.odds(found.relu())


def nearby(plane: Tensor) -> Tensor:
    """Return the mean over three by three cells around each pixel."""
    return F.interpolate(around(F.avg_pool2d(plane, CELL_PX)), scale_factor=CELL_PX, mode="bilinear")


def around(cells: Tensor) -> Tensor:
    return F.avg_pool2d(F.pad(cells, (1, 1, 1, 1), mode="replicate"), 3, 1)


@functools.cache
@torch.inference_mode(False)  # it is kept, also for those who learn
def finder(device: torch.device) -> PrintFinder:
    """Return the network that comes with the package. Raises CheckpointError."""
    network = PrintFinder().requires_grad_(False)
    network.load_state_dict(read_safetensors(WEIGHTS))
    return network.to(device).to(memory_format=torch.channels_last)


def small_print(image: Tensor) -> Tensor:
    """Find small print. image: as it came, (B, 3, H, W) in [-1, 1]. Returns (B, 1, H/4, W/4) in [0, 1], rounded up."""
    likely = finder(image.device)(luma_of(image)).sigmoid()
    return ((likely - DOUBTFUL) / (SURE - DOUBTFUL)).clamp(0, 1)


def left_on_print(images: Sequence[ImageArray] | Tensor, size: tuple[int, int]) -> Tensor | None:
    """Return how much of the model's result each pixel gets, (B, 1, *size), or None for all of it everywhere.

    images: as they came, arrays, or a stack of them where the model is.
    """
    image = from_levels(images) if isinstance(images, Tensor) else to_tensor(images)
    if min(size[0] / image.shape[-2], size[1] / image.shape[-1]) < LEAST_SCALE:
        return None
    found = small_print(image)
    if image.device.type == "cpu" and not found.any():
        return None
    return 1 - (1 - LEFT_ON_PRINT) * F.interpolate(found, size, mode="bilinear", align_corners=False)


def with_less_on_print(result: Tensor, plain: Tensor, left: Tensor) -> Tensor:
    """Take a model's result back towards what it started from, (B, 3, H, W); may overwrite it. left: as above."""
    plain, left = plain.to(result), left.to(result)
    if result.device.type != "cpu":
        return torch.lerp(plain, result, left)
    for rows in strips(*result.shape[2:]):  # most of an image has no print
        if columns := (left[:, :, rows].amin((0, 1, 2)) < 1).nonzero().flatten().tolist():
            part = ..., rows, slice(columns[0], columns[-1] + 1)
            result[part] = torch.lerp(plain[part], result[part], left[part])
    return result
