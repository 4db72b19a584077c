"""Describe the detectors of small text and small faces. Needs no torch."""

from pathlib import Path
from typing import NamedTuple

CELL_PX, WIDTH, FAINT = 4, 16, 0.03

LEFT_ON_PRINT, LEFT_ON_FACES = 0.0, 0.25
"""How much of the model's result remains there. On text, even a tenth costs legibility."""


class Shape(NamedTuple):
    """Hold how many planes a finder looks at, and how many cells far each of its later layers reaches."""

    planes: int
    reaches: tuple[int, ...]


class Detector(NamedTuple):
    """Hold a network, and the scores from which a finding counts at all, and in full."""

    weights: Path
    shape: Shape
    doubtful: float
    sure: float


TEXT = Detector(Path(__file__).with_name("small_print.safetensors"), Shape(1, (1, 2, 1, 2)), 0.6, 0.9)
"""Its scores are probabilities."""

FACES = Detector(Path(__file__).with_name("small_faces.safetensors"), Shape(3, (1, 1, 1)), -1.0, 1.0)
"""Its scores are log-odds: far apart, or a face would blink in a video."""
