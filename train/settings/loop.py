"""Define the table [loop] of a recipe."""

from dataclasses import dataclass
from typing import Literal

from image_core.errors import RecipeError


@dataclass(frozen=True)
class LoopConfig:
    """Define the loop: batch, optimiser, schedule, checkpoints.

    batch: items per process and pass; accumulate: passes per step. schedule: "constant", "cosine" or "linear", after a
    linear warm-up; the rate stays constant until decay_from_step. optimizer: "adamw", or "muon" for hidden layers.
    precision: "float32" or "bf16" (float16 is left out: the one step multiplies its rounding by 14.65).

    device: as `--device`; where it has no native bfloat16, float32 is used.
    ema: share of the average kept at each step; 0 keeps no average. keep: the last so many checkpoints.
    *_every: in steps, and after the last one; 0 is never.
    keep_best: also keep the checkpoint with the highest held-out PSNR, as best.pt, and export that.
    """

    steps: int = 5000
    batch: int = 4
    accumulate: int = 1
    learning_rate: float = 5e-5
    schedule: Literal["constant", "cosine", "linear"] = "constant"
    warmup_steps: int = 0
    weight_decay: float = 1e-2
    clip_norm: float = 1.0
    ema: float = 0.0
    precision: Literal["float32", "bf16"] = "float32"
    device: str = "auto"
    seed: int = 0
    checkpoint_every: int = 500
    keep: int = 2
    log_every: int = 50
    sample_every: int = 0
    validate_every: int = 0
    optimizer: Literal["adamw", "muon"] = "adamw"
    decay_from_step: int = 0
    keep_best: bool = False

    def __post_init__(self) -> None:
        for name in ("steps", "batch", "accumulate", "checkpoint_every", "keep", "log_every"):
            if getattr(self, name) < 1:
                raise RecipeError(f"loop.{name} must be at least 1, got {getattr(self, name)}")
        if not 0 <= self.ema < 1:
            raise RecipeError(f"loop.ema must be in [0, 1), got {self.ema:g}")
        if self.clip_norm <= 0:
            raise RecipeError(f"loop.clip_norm must be above 0, got {self.clip_norm:g}; inf never clips")
        if self.keep_best and not self.validate_every:
            raise RecipeError("loop.keep_best needs loop.validate_every")
        if self.seed < 0:
            raise RecipeError(f"loop.seed must not be negative, got {self.seed}")
