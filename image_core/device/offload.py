"""Keep the weights of a module in RAM, and copy them to the device only while the module computes."""

from collections.abc import Iterator
from contextlib import contextmanager

import torch
from torch import nn


@contextmanager
def place_weights(module: nn.Module, device: torch.device, dtype: torch.dtype) -> Iterator[None]:
    """Give a module copies of its weights on a device and in a type. Weights that are there already are not copied."""
    stored = [(layer, dict(layer._parameters)) for layer in module.modules()]
    try:
        for layer, weights in stored:
            for name, weight in weights.items():
                if weight is not None:
                    layer._parameters[name] = nn.Parameter(weight.to(device, dtype), requires_grad=False)
        yield
    finally:
        for layer, weights in stored:
            layer._parameters.update(weights)
