"""Crop and rotate coded frames as the container asks."""

from dataclasses import dataclass
from typing import Any, TypeVar, cast

import numpy as np
from numpy.typing import NDArray

Pixels = TypeVar("Pixels", bound=NDArray[Any])


@dataclass(frozen=True)
class Orientation:
    """Turn a coded image upright: first rows and columns change places, then it is mirrored."""

    transpose: bool = False
    mirror_x: bool = False
    mirror_y: bool = False

    def __call__(self, image: Pixels) -> Pixels:
        """Return the image upright and contiguous in memory. image: (H, W) or (H, W, C)."""
        if not (self.transpose or self.mirror_x or self.mirror_y):
            return image
        turned = np.swapaxes(image, 0, 1) if self.transpose else image
        return cast(Pixels, np.ascontiguousarray(turned[:: -1 if self.mirror_y else 1, :: -1 if self.mirror_x else 1]))


UPRIGHT = Orientation()


@dataclass(frozen=True)
class Crop:
    """Hold how many pixels of a coded image are hidden at each edge."""

    left: int = 0
    top: int = 0
    right: int = 0
    bottom: int = 0

    def __call__(self, image: Pixels) -> Pixels:
        """Return what is shown of an image, contiguous in memory. image: (H, W) or (H, W, C)."""
        if self == Crop():
            return image
        height, width = image.shape[:2]
        shown = image[self.top : height - self.bottom, self.left : width - self.right]
        return cast(Pixels, np.ascontiguousarray(shown))


UNCROPPED = Crop()
