"""Moved: see train/stages/generator.py."""

from train.stages.generator import GeneratorStage, Parts

__all__ = ["GeneratorStage", "Parts"]
