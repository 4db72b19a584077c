"""Drop a gradient that is not finite, and stop a run in which that goes on.

The device drops it by itself. The host finds out when it next waits for the device anyway, as for a line of the log.
"""

import logging
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.distributed.tensor import DTensor

from image_core.errors import OseDiffError
from train.batch import Batch

MOST_IN_A_ROW = 5


class DivergedError(OseDiffError):
    """Report several steps in a row that are not finite."""


class Update(NamedTuple):
    """Hold one turn of a step. is_dropped: a scalar on the device."""

    step: int
    turn: str
    is_dropped: Tensor
    losses: dict[str, Tensor]

    def describe(self) -> str:
        values = ", ".join(f"{name} {float(value):.4g}" for name, value in self.losses.items())
        return f"step {self.step + 1}: the loss or gradient of the {self.turn} is not finite ({values})"


class DivergenceGuard:
    """Count the dropped gradients in a row. steps: of the run. silent: for all processes but the first."""

    def __init__(self, out: Path, steps: int, silent: bool) -> None:
        self.out = out
        self.limit = min(MOST_IN_A_ROW, steps)
        self.silent = silent
        self.streak = range(0)
        self.unreviewed: list[Update] = []

    def screen(self, turn: str, module: nn.Module, step: int, total: Tensor, losses: Mapping[str, Tensor]) -> None:
        """Set the gradients of a module to zero unless `total`, the same scalar in every process, is finite."""
        is_dropped = ~total.isfinite()
        for weight in module.parameters():
            if weight.grad is not None:
                weight.grad.masked_fill_(is_dropped, 0)
        self.unreviewed.append(Update(step, turn, is_dropped, {name: loss.detach() for name, loss in losses.items()}))

    def review(self, modules: Iterable[nn.Module], batch: Batch) -> None:
        """Report the gradients dropped since the last call. Waits for the device.

        Raises DivergedError, and saves the latest batch, after too many, or if weights are not finite either.
        """
        flags = torch.stack([update.is_dropped for update in self.unreviewed]).tolist()
        dropped = [update for update, flag in zip(self.unreviewed, flags, strict=True) if flag]
        self.unreviewed = []
        for update in dropped:
            continues = update.step <= self.streak.stop
            self.streak = range(self.streak.start if continues else update.step, update.step + 1)
            if len(self.streak) >= self.limit:
                raise self.stop(update, f"as in {len(self.streak) - 1} steps before it", batch)
            if not self.silent:
                logging.getLogger(__name__).error("warning: %s; the gradient is dropped", update.describe())
        if dropped and not all(map(has_finite_weights, modules)):
            raise self.stop(dropped[-1], "and the weights have overflowed", batch)

    def stop(self, update: Update, reason: str, batch: Batch) -> DivergedError:
        path = self.out / f"diverged-step-{batch.step:08d}.pt"
        if not self.silent:
            losses = {name: float(value) for name, value in update.losses.items()}
            content = {"low": batch.low.cpu(), "high": batch.high.cpu(), "captions": batch.captions, "losses": losses}
            torch.save(content, path)
        return DivergedError(
            f"{update.describe()}, {reason}; the latest batch is in {path}. Lower the learning rate, or set "
            "loop.precision = 'float32'; the last checkpoint is intact"
        )


def has_finite_weights(module: nn.Module) -> bool:
    return bool(gather_norm(nn.utils.get_total_norm(list(module.parameters()))).isfinite())


def gather_norm(norm: Tensor) -> Tensor:
    """Return a norm as a plain tensor, also that of weights in shards."""
    return norm.full_tensor() if isinstance(norm, DTensor) else norm
