"""Give comparisons what they need of frames: every row, and a quarter of the columns."""

from typing import cast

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
        gray = self.reformatter.reformat(frame, width, frame.height, "gray", interpolation="AREA", threads=1)
        return cast(NDArray[np.uint8], gray.to_ndarray())
