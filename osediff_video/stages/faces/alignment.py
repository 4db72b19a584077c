"""Cut out a face as restorers expect it, and add detail back at its place."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import ImageArray, Region, Values, get_white
from osediff_video.planes.yuv import get_units, resize_plane
from osediff_video.types import Frame

RESTORER_PX = 512
TEMPLATE = np.array([192.98 + 239.95j, 318.90 + 240.19j, 256.63 + 314.02j, 201.26 + 371.41j, 313.09 + 371.15j]) / 512
"""The eyes, the nose and the corners of the mouth in the FFHQ data set, as x + iy in a square of side 1."""

EYE_DISTANCE = abs(TEMPLATE[1] - TEMPLATE[0])
OVERSAMPLING = 1.25


@dataclass(frozen=True, eq=False)
class Face:
    """Hold a face in a frame.

    landmarks: as `TEMPLATE`, in units of a pixel's height from the frame's corner. aspect: a pixel's width in those.
    weight: from 0 to 1, how much of its restoration is wanted.
    """

    landmarks: NDArray[np.complex128]
    aspect: float
    weight: float

    @cached_property
    def centre(self) -> complex:
        return complex(self.landmarks.mean())

    @cached_property
    def edge(self) -> complex:
        """Return the top edge of the template's square in the frame, by least squares."""
        template = TEMPLATE - TEMPLATE.mean()
        return complex(np.vdot(template, self.landmarks - self.centre) / np.vdot(template, template))

    @property
    def eye_distance(self) -> float:
        """Return how far apart the eyes would be if it faced the camera."""
        return float(abs(self.edge) * EYE_DISTANCE)

    @property
    def detail_px(self) -> int:
        """Return the side of a square that holds all the detail that the frame can show."""
        return min(RESTORER_PX, round(OVERSAMPLING * abs(self.edge)))

    def locate_square(self, side: int) -> NDArray[np.float64]:
        """Return the affine map (2, 3) from the pixels of an aligned square to those of the frame."""
        step = self.edge / side
        first = self.centre - self.edge * TEMPLATE.mean() + step * (0.5 + 0.5j)
        columns = np.array([step, step * 1j, first])
        return np.stack([columns.real / self.aspect, columns.imag]) - [0, 0, 0.5]

    def find_region(self, size: Sequence[int]) -> Region:
        """Return the part of a frame that the square touches."""
        corners = self.locate_square(1) @ [[-0.5, 0.5, -0.5, 0.5], [-0.5, -0.5, 0.5, 0.5], [1, 1, 1, 1]]
        limits = np.array([size[1], size[0]])
        left, top = np.clip(corners.min(1) - 2, 0, limits - 1).astype(int)
        right, bottom = np.clip(corners.max(1) + 3, 1, limits).astype(int)
        return slice(top, bottom), slice(left, right)

    def locate_in_region(self, side: int, region: Region) -> NDArray[np.float64]:
        matrix = self.locate_square(side)
        matrix[:, 2] -= region[1].start, region[0].start
        return matrix


def crop_face(image: ImageArray, face: Face, side: int) -> ImageArray:
    """Return the aligned square. Beyond the frame its border is repeated."""
    large = side * max(1, round(abs(face.edge) / side))  # a warp alone would alias
    region = face.find_region(image.shape)
    matrix = face.locate_in_region(large, region)
    flags = cv2.INTER_CUBIC | cv2.WARP_INVERSE_MAP
    square = cv2.warpAffine(image[region], matrix, (large, large), flags=flags, borderMode=cv2.BORDER_REPLICATE)
    return resize_plane(square, (side, side))


def add_details(frame: Frame, details: Sequence[tuple[Face, Values]]) -> Frame:
    """Add aligned squares of luma, in 8-bit code values, to a frame. Its chroma and all other pixels stay."""
    if not details:
        return frame
    planes = frame.planes
    samples = (planes.y if planes else frame.image).copy()
    white = (1 << planes.bit_depth) - 1 if planes else get_white(samples)
    unit = get_units(planes)[0][0] if planes else white / 255
    for face, detail in details:
        region = face.find_region(frame.size)
        part = np.atleast_3d(samples[region])
        matrix = face.locate_in_region(len(detail), region)
        placed = cv2.warpAffine(detail, matrix, part.shape[1::-1], flags=cv2.INTER_CUBIC)
        part[...] = np.rint(part + unit * face.weight * placed[..., None]).clip(0, white)
    return replace(frame, pixels=replace(planes, y=samples) if planes else samples)
