"""Define what every engine that runs the compact network takes and returns. Needs no torch."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

from image_core.kernel.binding import Floats

Doubled = tuple[Floats, Floats]
"""Luma and chroma at twice the size."""


class Neighbour(NamedTuple):
    """Hold the luma of another frame, and where each cell of 2 x 2 source pixels is in it: (2, rows, columns).

    chroma: of the same frame; a restoration network needs it.
    """

    luma: Floats
    flow: Floats
    chroma: Floats | None = None


@dataclass(frozen=True)
class FrameInput:
    """Hold the arguments of `double` in step.py for one frame, without a batch axis and before warping.

    buffers: memory that an engine may keep for the next frame of the same video.
    """

    luma: Floats
    chroma: Floats
    previous: Neighbour | None = None
    following: Neighbour | None = None
    temporal_bias: float = 0.0
    buffers: dict[str, Any] = field(default_factory=dict)


class Doubler(Protocol):
    def __call__(self, frame: FrameInput, tile_px: int | None = None) -> Doubled:
        """Double a frame. tile_px: of the output, for the convolutions. Raises NotFiniteError."""
        ...


def in_tiles[Features: Any](
    network: Callable[[Features], Features],
    features: Features,
    empty_like: Callable[[Features], Features],
    tile_px: int | None,
    reach: int,
) -> Features:
    """Run the convolutions on tiles, each with a margin of `reach` cells, so that there is no seam.

    features: an array or a tensor, (1, channels, rows, columns).
    """
    rows, columns = features.shape[2:]
    if tile_px is None or 16 * rows * columns <= tile_px**2:
        return network(features)
    side, outputs = max(reach, tile_px // 8 * 2 - 2 * reach), empty_like(features)
    for top in range(0, rows, side):
        for left in range(0, columns, side):
            above, before = min(top, reach), min(left, reach)
            tile = network(features[..., top - above : top + side + reach, left - before : left + side + reach])
            outputs[..., top : top + side, left : left + side] = tile[..., above : above + side, before : before + side]
    return outputs
