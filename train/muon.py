"""Optimize with Muon (Jordan et al. 2024, https://kellerjordan.github.io/posts/muon/).

torch.optim.Muon takes matrices only, and iterates in bfloat16, which most CPUs emulate slowly.
"""

from collections.abc import Iterable
from typing import Any

import torch
from torch import Tensor, nn

MOMENTUM = 0.95
UPDATE_RMS = 0.2  # as AdamW's, so that one learning rate serves both (Liu et al. 2025, arXiv 2502.16982)


class Muon(torch.optim.AdamW):
    """Give the weights of hidden layers orthogonalized momentum, and all other parameters AdamW without decay."""

    def __init__(self, parameters: Iterable[nn.Parameter], lr: float, weight_decay: float) -> None:
        parameters = list(parameters)
        *hidden, self.last_weight = (parameter for parameter in parameters if parameter.ndim > 1)
        others = [parameter for parameter in parameters if not any(parameter is weight for weight in hidden)]
        groups: list[dict[str, Any]] = [{"params": others, "weight_decay": 0.0}, {"params": hidden}]
        super().__init__(groups, lr, betas=(0.9, 0.99), weight_decay=weight_decay)

    @torch.no_grad()
    def step(self, closure: None = None) -> None:  # type: ignore[override]
        group = self.param_groups[1]
        by_shape: dict[torch.Size, list[Tensor]] = {}
        for weight in group["params"]:
            if weight.grad is not None:
                by_shape.setdefault(weight.shape, []).append(weight)
        for weights in by_shape.values():  # together, since a GPU takes longer to start these products than to run them
            updates = orthogonalized(torch.stack([self.advance_momentum(weight) for weight in weights]).flatten(2))
            for weight, update in zip(weights, updates.unbind(), strict=True):
                weight.mul_(1 - group["lr"] * group["weight_decay"])
                rate = group["lr"] * get_rate(weight)
                weight.sub_(update.reshape(weight.shape), alpha=rate * UPDATE_RMS * max(update.shape) ** 0.5)
                weight.grad = None  # AdamW passes over it
        before = self.last_weight.clone()
        super().step(closure)
        self.last_weight.lerp_(before, 1 - get_rate(self.last_weight))  # AdamW has one rate for a whole group

    def advance_momentum(self, weight: Tensor) -> Tensor:
        """Add a weight's gradient to its momentum, and return Nesterov's direction."""
        assert weight.grad is not None
        if not self.state[weight]:  # AdamW expects a step in every state that it loads
            self.state[weight] = {"momentum": torch.zeros_like(weight), "step": torch.zeros(())}
        momentum = self.state[weight]["momentum"]
        momentum.lerp_(weight.grad, 1 - MOMENTUM)
        return weight.grad.lerp(momentum, MOMENTUM)


def set_rate(weight: Tensor, factor: float) -> None:
    """Multiply the learning rate that `Muon` gives the weight of one layer."""
    weight.muon_rate = factor  # type: ignore[attr-defined]


def get_rate(weight: Tensor) -> float:
    return getattr(weight, "muon_rate", 1.0)


def orthogonalized(matrices: Tensor) -> Tensor:
    """Return (B, M, N) with the same singular vectors and singular values near 1, by five Newton-Schulz iterations."""
    if matrices.shape[1] > matrices.shape[2]:
        return orthogonalized(matrices.mT).mT
    matrices = matrices / (matrices.norm(dim=(1, 2), keepdim=True) + 1e-12)
    for _ in range(5):
        gram = matrices @ matrices.mT
        polynomial = torch.baddbmm(gram, gram, gram, beta=-4.775, alpha=2.0315)
        matrices = torch.baddbmm(matrices, polynomial, matrices, beta=3.4445)
    return matrices
