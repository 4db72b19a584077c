"""Find one kind of small things in an image, by a network of a few thousand weights."""

import functools
from pathlib import Path

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.images import pad_to_multiple
from image_core.local_strength.settings import CELL_PX, FAINT, WIDTH, Shape
from image_core.storage.tensors import read_safetensors


class Finder(nn.Module):
    """Tell the logarithm of the odds of such a thing, (B, 1, H/4, W/4) rounded up.

    It looks at (B, planes, H, W): a luma in [-1, 1], and any others.
    """

    def __init__(self, shape: Shape) -> None:
        super().__init__()
        self.strokes = nn.Conv2d(shape.planes, WIDTH, 4, stride=2, padding=1)
        self.letters = nn.Conv2d(WIDTH, WIDTH, 2, stride=2)
        self.lines = nn.ModuleList(nn.Conv2d(WIDTH, WIDTH, 3, padding=far, dilation=far) for far in shape.reaches)
        self.odds = nn.Conv2d(WIDTH, 1, 1)

    def forward(self, planes: Tensor) -> Tensor:
        luma, others = pad_to_multiple(planes, CELL_PX).tensor_split([1], 1)
        detail = luma - nearby(luma)
        # pale print on any paper looks like black on white then
        seen = torch.cat([detail / (nearby(detail.abs()) + FAINT), others], 1)
        found = self.letters(self.strokes(seen).relu_())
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
def finder(weights: Path, shape: Shape, device: torch.device) -> Finder:
    """Return a network that comes with the package. Raises CheckpointError."""
    network = Finder(shape).requires_grad_(False)
    network.load_state_dict(read_safetensors(weights))
    return network.to(device).to(memory_format=torch.channels_last)
