"""Define the restoration controls. Standard library only."""

from typing import NamedTuple


class Controls(NamedTuple):
    """Hold how much of each kind of damage is removed, from 0 to 1."""

    denoise: float = 0.0
    deblur: float = 0.0
    dehalo: float = 0.0
    deblock: float = 0.0
