"""Put a good frame onto the grid of its source, as their registration says."""

import math
from typing import NamedTuple

import numpy as np
from PIL import Image

from image_core.images import ImageArray

ROUNDING_PX = 1e-6


class Span(NamedTuple):
    """Map one axis. The source's pixels from `first` to `end` lie between `start` and `stop` in the good file."""

    first: int
    end: int
    start: float
    stop: float

    @property
    def length(self) -> int:
        return self.end - self.first

    @property
    def factor(self) -> float:
        return (self.stop - self.start) / self.length

    def locate(self, place: float) -> float:
        """Return where a place of the source is in the good file."""
        return self.start + (place - self.first) * self.factor

    def narrow(self, first: int, end: int) -> Span:
        return Span(first, end, self.locate(first), self.locate(end))

    def align(self, block_px: int) -> Span:
        """Return the part from the first multiple of `block_px` on."""
        return self.narrow(math.ceil(self.first / block_px) * block_px, self.end)

    def limit_to(self, good_px: int) -> Span:
        """Return the part that a good file of this length covers."""
        before = math.ceil(-self.start / self.factor - ROUNDING_PX)
        after = math.ceil((self.stop - good_px) / self.factor - ROUNDING_PX)
        return self.narrow(self.first + max(0, before), self.end - max(0, after))

    def is_exact(self, scale: int) -> bool:
        """Return whether each pixel of the source covers `scale` whole pixels."""
        return abs(self.start - round(self.start)) + abs(self.factor - scale) * self.length < ROUNDING_PX


class Registration(NamedTuple):
    """Hold the part of a source that its good file shows too, and where."""

    rows: Span
    columns: Span

    @property
    def factor(self) -> float:
        """Return the geometric mean of both axes."""
        return math.sqrt(self.rows.factor * self.columns.factor)

    def is_exact(self, scale: int) -> bool:
        return all(span.is_exact(scale) for span in self)

    def crop_source(self, low: ImageArray) -> ImageArray:
        return low[self.rows.first : self.rows.end, self.columns.first : self.columns.end]

    def crop_truth(self, high: ImageArray) -> ImageArray:
        """Return the same part of the good frame, to the nearest pixel."""
        rows, columns = (slice(round(span.start), round(span.stop)) for span in self)
        return high[rows, columns]

    def resample_truth(self, high: ImageArray, scale: int) -> ImageArray:
        """Return the good frame at `scale` times the size of the cropped source. An exact one is only cropped."""
        rows, columns = self
        if self.is_exact(scale):
            return self.crop_truth(high)
        size = scale * columns.length, scale * rows.length
        height, width = high.shape[:2]
        box = max(0, columns.start), max(0, rows.start), min(width, columns.stop), min(height, rows.stop)

        def resize(pixels: np.ndarray) -> np.ndarray:
            return np.asarray(Image.fromarray(pixels).resize(size, Image.Resampling.LANCZOS, box))

        if high.dtype == np.uint8:
            return resize(high)
        channels = [resize(high[..., channel].astype(np.float32)) for channel in range(3)]
        return np.rint(np.dstack(channels)).clip(0, 65535).astype(np.uint16)
