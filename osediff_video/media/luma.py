"""Give comparisons what they need of frames: every row, and a quarter of the columns."""

from typing import Any, cast

import numpy as np
from av.video.frame import VideoFrame
from av.video.reformatter import VideoReformatter
from numpy.typing import NDArray

SQUEEZED = 4
"""So many columns are averaged to one: fields differ by rows, and noise by less."""
WIDEST_SD = 1024


class LumaReader:
    """Return the brightness of frames of any format, (H, W / 4) in 0 to 255. fine: W / 2 for SD."""

    def __init__(self, fine: bool = False) -> None:
        self.reformatter, self.fine = VideoReformatter(), fine

    def __call__(self, frame: VideoFrame) -> NDArray[np.uint8]:
        width = max(8, frame.width // (2 if self.fine and frame.width <= WIDEST_SD else SQUEEZED))
        return read_gray(self.reformatter, frame, width=width, interpolation="AREA")


def read_gray(reformatter: VideoReformatter, frame: VideoFrame, **options: Any) -> NDArray[np.uint8]:
    """Return luma from 0 to 255. During the call, PyAV changes the frame's tags."""
    # with another matrix, FFmpeg would go through RGB, in three times the time, or refuse
    options |= {"src_colorspace": "ITU601", "dst_colorspace": "ITU601"}
    return cast(NDArray[np.uint8], reformatter.reformat(frame, format="gray", threads=1, **options).to_ndarray())
