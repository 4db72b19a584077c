"""Fine-tune a model in one call: write a recipe for the user's material, train it, and compare the result."""

from train.finetune.api import FinetuneResult, finetune
from train.finetune.comparison import Comparison

__all__ = ["Comparison", "FinetuneResult", "finetune"]
