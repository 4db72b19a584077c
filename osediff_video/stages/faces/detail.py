"""Take from a restored face only the luma detail that agrees with the picture."""

from functools import cache

import cv2
import numpy as np

from image_core.images import ImageArray, Values
from image_core.upscalers.added_detail import ramp
from osediff_video.planes.yuv import resize_plane

COARSE_PX = 128
"""The side at which tones are compared. The eyes are then 31 pixels apart."""

TONES_PX = 5.0
SHAPES_PX = 2.5
COVERED = (14.0, 26.0)
"""A larger change of the shapes, in 8-bit code values, is no restoration: a hand has gone, or shut eyes are open."""

CENTRE = (0.5, 0.54)
RADII = (0.33, 0.42)
FEATHER = (0.75, 1.0)


def extract_face_detail(face: ImageArray, restored: ImageArray) -> Values:
    """Return what to add to the luma of an aligned face. Both are 8-bit RGB."""
    change = np.subtract(restored, face, dtype=np.float32)
    coarse = resize_plane(change, (COARSE_PX, COARSE_PX))
    trust = make_oval() * (1 - find_covered(coarse))
    coarse_luma = cv2.cvtColor(coarse, cv2.COLOR_RGB2GRAY)
    tones = blur_plane(trust * coarse_luma, TONES_PX) / (blur_plane(trust, TONES_PX) + 1e-4)
    size = face.shape[1::-1]
    detail = cv2.cvtColor(change, cv2.COLOR_RGB2GRAY) - cv2.resize(tones, size)
    return np.asarray(detail * cv2.resize(trust, size), np.float32)


def find_covered(change: Values) -> Values:
    """Return 1 where the restorer has drawn something else than the picture shows."""
    cast = np.median(change[make_oval() == 1], axis=0)
    covered = ramp(np.abs(blur_plane(change - cast, SHAPES_PX)).max(2), COVERED)
    return blur_plane(cv2.dilate(covered, np.ones((7, 7))), 1.5)


def blur_plane(plane: np.ndarray, sigma_px: float) -> Values:
    return np.asarray(cv2.GaussianBlur(plane, (0, 0), sigma_px), np.float32)


@cache
def make_oval() -> Values:
    y, x = (np.indices((COARSE_PX, COARSE_PX), np.float32) + 0.5) / COARSE_PX
    return 1 - ramp(np.hypot((x - CENTRE[0]) / RADII[0], (y - CENTRE[1]) / RADII[1]), FEATHER)
