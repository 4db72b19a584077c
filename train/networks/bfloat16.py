"""Compute parts of a network in bfloat16, where its pixels and losses need float32."""

from contextlib import AbstractContextManager
from typing import Any

import torch
from torch import Tensor, nn

from image_core.autoencoder import ResidualBlock


def compute_in_bfloat16(module: nn.Module) -> None:
    """Run a module of one input under autocast. It still returns float32: a tensor, or a sequence of them."""
    forward = module.forward

    def run(values: Tensor) -> Tensor | list[Tensor]:
        with torch.autocast(values.device.type, torch.bfloat16):
            result = forward(values)
        return result.float() if isinstance(result, Tensor) else [part.float() for part in result]

    module.forward = run


def compute_blocks_in_bfloat16(generator: nn.Module) -> None:
    """Run the residual blocks in bfloat16. The other layers read or write pixels, for which it is too coarse."""
    for module in generator.modules():
        if isinstance(module, ResidualBlock):
            compute_in_bfloat16(module)


def disable_autocast(like: Tensor) -> AbstractContextManager[Any]:
    """Undo the autocast that the training loop puts around a whole step."""
    return torch.autocast(like.device.type, enabled=False)
