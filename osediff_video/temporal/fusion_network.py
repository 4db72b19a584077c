"""Merge the warped detail of earlier frames with a new frame, by linear filters that a small network gates.

Detail passes through linear filters alone, so there is none where no frame holds any. The gating network sees
how strongly each filter answers and the signs of trust, and remembers a little of each place: so it finds out how
blurred, noisy or badly coded the source is there. From the same findings follows how much is left to the model.
All learn in train/small_networks/fusion.py.
"""

import functools
from pathlib import Path
from typing import cast

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.autoencoder import ResidualBlock
from image_core.backends.kernel.engine import replace_layers
from image_core.backends.kernel.lite import KernelSequence
from image_core.backends.kernel.usable import kernel
from image_core.kinds import FusionHead
from image_core.storage.tensors import read_safetensors
from osediff_video.temporal.clues import SIGNS
from osediff_video.temporal.planes import from_blocks, loudness, resized, side_by_side, to_blocks, weighed

WEIGHTS = Path(__file__).with_name("fusion.safetensors")

HEADS = {"crisp": "lite", "faithful": "lite-faithful"}
"""Each head, and the model that it is trained with, whose name is its key in the weights."""

MODELS = tuple(HEADS.values())

BLOCK_PX, GATE_PX = 4, 8
"""Side of what a filter sees as one, and of what the gating network does."""

REACH = 5
"""How many of the gating network's cells around it a result depends on."""

FILTERS, REMEMBERED = 32, 8
FAINT = 0.16
"""In levels: answers of a filter below this are all alike to the gating network."""


class DetailFusion(nn.Module):
    """Make the detail of a frame: what its luma has more than that of its plain enlargement, in levels of 255."""

    def __init__(self) -> None:
        super().__init__()
        seen = FILTERS + SIGNS + REMEMBERED
        self.filters = nn.Conv2d(2 * BLOCK_PX**2, FILTERS, 3, padding=1, bias=False)
        self.judge = nn.Sequential(nn.Conv2d(seen, FILTERS, 1), nn.SiLU(), ResidualBlock(FILTERS), nn.SiLU())
        self.strengths = nn.Conv2d(FILTERS, FILTERS, 1)
        self.verdict = nn.Conv2d(FILTERS, 4 + REMEMBERED, 1)
        self.to_detail = nn.Conv2d(FILTERS, BLOCK_PX**2, 3, padding=1, bias=False)
        nn.init.zeros_(self.to_detail.weight)

    def forward(self, carried: Tensor, levels: Tensor, signs: Tensor, memory: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Return the detail that is known now, in blocks, the gating features, and the next memory.

        carried: the detail known before, moved here, (B, 1, H, W). levels: of the new frame, (B, 4, H/2, W/2).
        signs, memory: (B, SIGNS or REMEMBERED, H/8, W/8).
        """
        blocks = to_blocks((carried, levels), carried.shape[2] // BLOCK_PX, carried.shape[3] // BLOCK_PX)
        answers = self.filters(blocks)
        features = self.judge(side_by_side(loudness(answers).add_(FAINT).log_().div_(2), signs, memory))
        doubted, memory = self.verdict(features).sigmoid().split([4, REMEMBERED], 1)
        correction = self.to_detail(weighed(answers, 2 * self.strengths(features).sigmoid_()))
        kept = F.pixel_shuffle(1 - doubted.contiguous() ** 2, 2)
        return correction.addcmul_(blocks[:, : BLOCK_PX**2], kept), features, 2 * memory - 1


class ModelHead(nn.Module):
    """Split the work between what is known and one model, which sharpens by itself and would do it a second time."""

    def __init__(self) -> None:
        super().__init__()
        self.shares = nn.Sequential(nn.Conv2d(FILTERS, FILTERS, 1), nn.SiLU(), nn.Conv2d(FILTERS, 3, 1), nn.Sigmoid())
        self.filter = nn.Conv2d(BLOCK_PX**2, BLOCK_PX**2, 3, padding=1, bias=False)
        nn.init.zeros_(self.filter.weight)

    def forward(self, known: Tensor, features: Tensor) -> tuple[Tensor, Tensor]:
        """Return the detail that the model is shown, in blocks, and how far its image is held to what is known."""
        as_it_is, filtered, held = self.shares(features).split(1, 1)
        size = known.shape[2:]
        return self.filter(known).mul_(resized(filtered, size)).addcmul_(known, resized(as_it_is, size)), held


class FusionNetwork(nn.Module):
    """Hold both for one model."""

    def __init__(self, fusion: DetailFusion) -> None:
        super().__init__()
        self.knowing, self.showing = fusion, ModelHead()  # attribute names are the keys of the weights

    def forward(self, *given: Tensor) -> tuple[Tensor, Tensor, Tensor, Tensor]:
        """Return the fused detail, the detail for the model, the hold and the memory. given: see `DetailFusion`."""
        known, features, memory = self.knowing(*given)
        shown, held = self.showing(known, features)
        return from_blocks(known, BLOCK_PX), from_blocks(shown, BLOCK_PX), held, memory


def networks() -> nn.ModuleDict:
    """Return a network for each of `MODELS`, with random weights. They share the fusion."""
    fusion = DetailFusion()
    return nn.ModuleDict({model: FusionNetwork(fusion) for model in MODELS})


@functools.cache
def load_network(head: FusionHead, device: torch.device) -> FusionNetwork:
    """Return the network with this head; on a CPU the kernel computes it. Raises CheckpointError."""
    every, weights = networks().requires_grad_(False), read_safetensors(WEIGHTS)
    for name, parameter in every.named_parameters():
        parameter.copy_(weights[name])
    network = cast(FusionNetwork, every[HEADS[head]])
    if device.type == "cpu" and (library := kernel()):
        for name, part in list(network.named_modules()):
            if isinstance(part, nn.Sequential):
                network.set_submodule(name, KernelSequence(part, library))
        replace_layers(network, library)
    return network.to(device)
