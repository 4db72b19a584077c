"""Skip a step whose loss or gradient is not finite, and stop a run in which that goes on."""

import logging
from collections.abc import Mapping
from pathlib import Path

import torch
from torch import Tensor

from image_core.errors import OseDiffError
from train.batch import Batch

MOST_IN_A_ROW = 5


class DivergedError(OseDiffError):
    """Report several steps in a row that are not finite."""


class SkippedSteps:
    """Count the skipped steps in a row. steps: of the run. silent: for all processes but the first."""

    def __init__(self, out: Path, steps: int, silent: bool) -> None:
        self.out = out
        self.limit = min(MOST_IN_A_ROW, steps)
        self.silent = silent
        self.streak = range(0)

    def add(self, turn: str, batch: Batch, losses: Mapping[str, Tensor]) -> None:
        """Report a skipped update. Raises DivergedError, and saves the batch, when it is one too many."""
        continues = batch.step <= self.streak.stop
        self.streak = range(self.streak.start if continues else batch.step, batch.step + 1)
        values = {name: float(value.detach()) for name, value in losses.items()}
        text = ", ".join(f"{name} {value:.4g}" for name, value in values.items())
        problem = f"step {batch.step + 1}: the loss or gradient of the {turn} is not finite ({text})"
        if len(self.streak) < self.limit:
            if not self.silent:
                logging.getLogger(__name__).error("warning: %s; the update is skipped", problem)
            return
        path = self.out / f"diverged-step-{batch.step:08d}.pt"
        if not self.silent:
            content = {"low": batch.low.cpu(), "high": batch.high.cpu(), "captions": batch.captions, "losses": values}
            torch.save(content, path)
        raise DivergedError(
            f"{problem}, as in {len(self.streak) - 1} steps before it; the batch is in {path}. Lower the learning "
            "rate, or set loop.precision = 'float32'; the last checkpoint is intact"
        )
