"""Tell live action from drawings, for the stages that keep it looking photographed."""

from collections import deque

import cv2
import numpy as np

from image_core.images import scaled_size
from osediff_video.planes.yuv import Floats, resize_plane

LIVE_ACTION = 0.32
DRAWING = 0.4
"""The `flatness` up to which a picture is live action, and from which it is a drawing."""

JUDGED_FRAMES = 4
JUDGED_PIXELS = 80_000

EDGE = 40
EVEN = 3
BLACK = 6
"""In 8-bit code values."""


class LiveActionMeter:
    """Judge the latest frames of a scene together. A stage that uses it needs this `context`."""

    context = JUDGED_FRAMES - 1

    def __init__(self) -> None:
        self.recent = deque[float](maxlen=JUDGED_FRAMES)

    def measure(self, luma: Floats) -> float:
        """Take the next frame, and return 1 for live action, down to 0 for a drawing."""
        self.recent.append(flatness(luma))
        return float(np.interp(np.mean(self.recent), (LIVE_ACTION, DRAWING), (1, 0)))


def flatness(luma: Floats) -> float:
    """Return the share of even pixels beside strong edges: drawings are flat up to their outlines, objects shaded."""
    size = scaled_size(luma.shape[0], luma.shape[1], min(1, (JUDGED_PIXELS / luma.size) ** 0.5))
    small, square = cv2.convertScaleAbs(resize_plane(luma, size)), np.ones((3, 3))
    small = small[len(small) // 6 : len(small) * 7 // 10 + 1]  # subtitles would count as drawing
    edges = cv2.morphologyEx(small, cv2.MORPH_GRADIENT, square) > EDGE
    beside = (cv2.dilate(edges.view(np.uint8), square, iterations=3) > 0) & ~edges & (small > BLACK)  # not in bars
    is_even = cv2.morphologyEx(cv2.medianBlur(small, 5), cv2.MORPH_GRADIENT, square) <= EVEN
    return float((is_even & beside).sum() / (beside.sum() + 0.01 * small.size))  # a lone logo does not decide
