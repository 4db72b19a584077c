"""Divide a video into the scenes that can share a palette, by their colours alone."""

import cv2
import numpy as np
from av.video.frame import VideoFrame
from av.video.reformatter import VideoReformatter
from numpy.typing import NDArray

SIDE_PX = 64
LEVELS = 16
"""Of each channel in a histogram."""

CUT_SHARE = 0.25
DRIFT_SHARE = 0.6
"""Of the pixels that have other colours than in the frame before, and than in the scene's first frame."""


class SceneColors:
    """Number the scenes of consecutive frames."""

    def __init__(self) -> None:
        self.reformatter = VideoReformatter()
        self.number = 0
        self.first: NDArray[np.float32] | None = None
        self.previous: NDArray[np.float32] | None = None

    def find_number(self, frame: VideoFrame) -> int:
        colors = self.count_colors(frame)
        if measure_change(self.previous, colors) > CUT_SHARE or measure_change(self.first, colors) > DRIFT_SHARE:
            self.number += 1
            self.first = colors
        self.previous = colors
        return self.number

    def count_colors(self, frame: VideoFrame) -> NDArray[np.float32]:
        """Return the share of each colour, spread to its neighbours so that a slight change moves little."""
        small = self.reformatter.reformat(frame, SIDE_PX, SIDE_PX, "rgb24", interpolation="POINT").to_ndarray()
        counts = cv2.calcHist([small], [0, 1, 2], None, [LEVELS] * 3, [0, 256] * 3)
        counts = np.pad(counts, 1)
        for axis in range(3):
            counts = counts + (np.roll(counts, 1, axis) + np.roll(counts, -1, axis)) / 2
        return np.asarray(counts / counts.sum(), np.float32)


def measure_change(before: NDArray[np.float32] | None, after: NDArray[np.float32]) -> float:
    return 1.0 if before is None else float(np.abs(before - after).sum()) / 2
