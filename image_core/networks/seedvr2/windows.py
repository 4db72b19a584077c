"""Cut a grid of tokens into attention windows, and rotate queries and keys by their position in a window."""

import math
from functools import lru_cache
from itertools import pairwise, product

import torch
from torch import Tensor

Grid = tuple[int, int, int]
"""Frames, rows and columns of tokens."""

TRAINED_TOKENS = 3600
"""Of a frame of 1280x720. Windows have the size that they have there, whatever the frame's."""

MOST_FRAMES = 30
WINDOWS_IN_TIME = 4
WINDOWS_IN_SPACE = 3
FREQUENCIES = 21
"""Pairs of a head's channels that each axis rotates. The head's last two channels stay."""


def list_cuts(grid: Grid, is_shifted: bool) -> list[list[int]]:
    """Return where windows begin and end along each axis. Those of every second block are shifted by half."""
    frames, rows, columns = grid
    scale = math.sqrt(TRAINED_TOKENS / (rows * columns))
    sizes = [math.ceil(min(frames, MOST_FRAMES) / WINDOWS_IN_TIME)]
    sizes += [math.ceil(round(side * scale) / WINDOWS_IN_SPACE) for side in (rows, columns)]
    cuts = []
    for length, size in zip(grid, sizes, strict=True):
        first = size // 2 if is_shifted and size < length else 0
        cuts.append(sorted({0, *range(first, length, max(1, size)), length}))
    return cuts


def list_windows(grid: Grid, is_shifted: bool) -> list[tuple[slice, ...]]:
    axes = ([slice(start, stop) for start, stop in pairwise(cuts)] for cuts in list_cuts(grid, is_shifted))
    return list(product(*axes))


@lru_cache(64)
def compute_rotations(window: Grid, text_length: int, device: torch.device) -> Tensor:
    """Return cosines and sines, (2, tokens, 64), for a window's tokens followed by the text's."""
    video = torch.cartesian_prod(*(torch.arange(length) for length in window))
    video[:, 0] += text_length
    text = torch.arange(text_length)[:, None].expand(-1, 3)
    frequencies = 10000 ** (-torch.arange(FREQUENCIES) / FREQUENCIES)  # the fp8 file has rounded its own
    angles = (torch.cat([video, text])[..., None] * frequencies).flatten(1)
    angles = torch.nn.functional.pad(angles, (0, 1))
    return torch.stack([angles.cos(), angles.sin()]).to(device)


def rotate(heads: Tensor, rotations: Tensor) -> Tensor:
    """Turn each pair of channels of (heads, tokens, 128) as a complex number."""
    cosine, sine = rotations
    real, imaginary = heads.unflatten(-1, (-1, 2)).unbind(-1)
    return torch.stack([real * cosine - imaginary * sine, real * sine + imaginary * cosine], -1).flatten(-2)
