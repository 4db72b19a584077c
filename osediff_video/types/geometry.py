"""Crop and rotate coded frames as the container asks."""

from dataclasses import dataclass
from typing import Any, NamedTuple, cast

import numpy as np
from numpy.typing import NDArray


@dataclass(frozen=True)
class Orientation:
    """Turn a coded image upright: first rows and columns change places, then it is mirrored."""

    transpose: bool = False
    mirror_x: bool = False
    mirror_y: bool = False

    def __call__[Pixels: NDArray[Any]](self, image: Pixels) -> Pixels:
        """Return the image upright and contiguous in memory. image: (H, W) or (H, W, C)."""
        if not (self.transpose or self.mirror_x or self.mirror_y):
            return image
        turned = np.swapaxes(image, 0, 1) if self.transpose else image
        mirrored = turned[:: -1 if self.mirror_y else 1, :: -1 if self.mirror_x else 1]
        return cast(Pixels, np.ascontiguousarray(mirrored))

    def then(self, other: Orientation) -> Orientation:
        """Return the one turn that does this and then the other."""
        mirror_x, mirror_y = (self.mirror_y, self.mirror_x) if other.transpose else (self.mirror_x, self.mirror_y)
        return Orientation(self.transpose != other.transpose, mirror_x != other.mirror_x, mirror_y != other.mirror_y)


UPRIGHT = Orientation()
ROTATIONS = {
    None: UPRIGHT,
    "90": Orientation(True, True, False),
    "180": Orientation(False, True, True),
    "270": Orientation(True, False, True),
}
"""By the values of the option `rotate`."""


@dataclass(frozen=True)
class Crop:
    """Hold how many pixels of a coded image are hidden at each edge."""

    left: int = 0
    top: int = 0
    right: int = 0
    bottom: int = 0

    def __call__[Pixels: NDArray[Any]](self, image: Pixels) -> Pixels:
        """Return what is shown of an image, contiguous in memory. image: (H, W) or (H, W, C)."""
        if self == Crop():
            return image
        height, width = image.shape[:2]
        shown = image[self.top : height - self.bottom, self.left : width - self.right]
        return cast(Pixels, np.ascontiguousarray(shown))

    def __add__(self, other: Crop) -> Crop:
        return Crop(self.left + other.left, self.top + other.top, self.right + other.right, self.bottom + other.bottom)

    def before(self, orientation: Orientation) -> Crop:
        """Return the margins of an upright image as they lie in the coded one."""
        left, right = (self.right, self.left) if orientation.mirror_x else (self.left, self.right)
        top, bottom = (self.bottom, self.top) if orientation.mirror_y else (self.top, self.bottom)
        return Crop(top, left, bottom, right) if orientation.transpose else Crop(left, top, right, bottom)


UNCROPPED = Crop()


@dataclass(frozen=True)
class Window:
    """Hold the part of the upright picture that the user keeps.

    width, height: of the whole picture. margins: what is removed. of_bars: they were detected, and should be black.
    """

    width: int
    height: int
    margins: Crop
    of_bars: bool = False

    @property
    def size(self) -> tuple[int, int]:
        """Return width and height of what is kept."""
        return self.width - self.margins.left - self.margins.right, self.height - self.margins.top - self.margins.bottom

    def __str__(self) -> str:
        return f"{self.size[0]}x{self.size[1]}+{self.margins.left}+{self.margins.top}"

    def on(self, width: int, height: int) -> Window:
        """Return the same part of a canvas of another size that is stretched over the picture."""
        x, y, edges = width / self.width, height / self.height, self.margins
        return Window(
            width, height, Crop(*map(round, (edges.left * x, edges.top * y, edges.right * x, edges.bottom * y)))
        )


class Projection(NamedTuple):
    """Describe how the frames of a 360° video lie on the sphere.

    kind: b"equi", b"cbmp" or b"mshp". details: the content of that box. pose: yaw, pitch and roll in degrees.
    stereo: "left_right", "top_bottom", or empty for one view.
    """

    kind: bytes
    details: bytes
    pose: tuple[float, ...]
    stereo: str
