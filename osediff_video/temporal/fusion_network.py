"""Weigh what earlier frames told against what a new one says, by filters whose strengths a small network chooses.

Detail passes through linear filters alone, so there is none where no frame holds any. The network, the *judge*, sees
how strongly each filter answers and the signs of trust, and remembers a little of each place: so it finds out how
blurred, noisy or badly coded the source is there. It learns in train/small_networks/fusion.py.
"""

import functools
from pathlib import Path
from typing import cast

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.autoencoder import ResidualBlock
from image_core.device.kernel.engine import replace_layers
from image_core.device.kernel.usable import kernel
from image_core.storage.tensors import read_safetensors
from osediff_video.temporal.clues import SIGNS
from osediff_video.temporal.planes import from_blocks, resized, to_blocks

WEIGHTS = Path(__file__).with_name("fusion.safetensors")

MODELS = ("lite", "lite-faithful")
"""Each sharpens in its own way, and is shown what suits that. Others are shown the same as the last, the gentler."""

BLOCK_PX, JUDGED_PX = 4, 8
"""Side of what a filter sees as one, and of what the judge does."""

REACH = 4
"""How many of the judge's places around it a result depends on."""

FILTERS, REMEMBERED = 32, 8
FAINT = 0.16
"""In levels: answers of a filter below this are all alike to the judge."""


class FusionNetwork(nn.Module):
    """Make the detail of a frame: what its luma has more than that of its plain enlargement, in levels of 255."""

    def __init__(self, filters: nn.Module, judge: nn.Module) -> None:
        super().__init__()
        self.filters, self.judge = filters, judge
        self.strengths = nn.Conv2d(FILTERS, FILTERS, 1)
        self.verdict = nn.Conv2d(FILTERS, 8 + REMEMBERED, 1)
        self.to_detail = nn.Conv2d(FILTERS, 2 * BLOCK_PX**2, 3, padding=1, bias=False)
        nn.init.zeros_(self.to_detail.weight)

    def forward(self, carried: Tensor, levels: Tensor, signs: Tensor, memory: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Return the detail that is known now, that which a model is shown, and the next memory.

        carried: the detail known before, moved here, (B, 1, H, W). levels: of the new frame, (B, 4, H/2, W/2).
        signs, memory: (B, SIGNS or REMEMBERED, H/8, W/8).
        """
        blocks = to_blocks(carried, BLOCK_PX)
        answers = self.filters(side_by_side(blocks, to_blocks(levels, BLOCK_PX // 2)))
        loudness = (F.avg_pool2d(answers.abs(), 2) + FAINT).log() / 2
        judged = self.judge(side_by_side(loudness, signs, memory))
        strengths = resized(2 * self.strengths(judged).sigmoid(), answers.shape[2:])
        shares, memory = self.verdict(judged).sigmoid().split([8, REMEMBERED], 1)
        doubted, passed_on = F.pixel_shuffle(shares, 2).split(1, 1)
        correction, for_model = self.to_detail(strengths.mul_(answers)).chunk(2, 1)
        known = torch.addcmul(correction, blocks, 1 - doubted**2)
        shown = torch.addcmul(for_model, known, passed_on)
        return from_blocks(known, BLOCK_PX), from_blocks(shown, BLOCK_PX), 2 * memory - 1


def side_by_side(*parts: Tensor) -> Tensor:
    """Join the channels of planes, those of a pixel beside each other in memory."""
    return torch.cat([part.permute(0, 2, 3, 1) for part in parts], 3).permute(0, 3, 1, 2)


def networks() -> nn.ModuleDict:
    """Return a network for each of `MODELS`, with random weights. They share their first filters and their judge."""
    filters = nn.Conv2d(2 * BLOCK_PX**2, FILTERS, 3, padding=1, bias=False)
    seen = FILTERS + SIGNS + REMEMBERED
    judge = nn.Sequential(nn.Conv2d(seen, FILTERS, 1), nn.SiLU(), ResidualBlock(FILTERS), nn.SiLU())
    return nn.ModuleDict({model: FusionNetwork(filters, judge) for model in MODELS})


@functools.cache
def learnt(model: str, device: torch.device) -> FusionNetwork:
    """Return the network for a model, by its name; on a processor the kernel computes it. Raises CheckpointError."""
    every, weights = networks().requires_grad_(False), read_safetensors(WEIGHTS)
    for name, parameter in every.named_parameters():
        parameter.copy_(weights[name])
    network = cast(FusionNetwork, every[model if model in MODELS else MODELS[-1]])
    if device.type == "cpu" and (library := kernel()):
        replace_layers(network, library)
    return network.to(device)
