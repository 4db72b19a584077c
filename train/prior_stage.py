"""Moved: see train/stages/prior.py."""

from train.stages.prior import PriorStage

__all__ = ["PriorStage"]
