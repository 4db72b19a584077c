"""Keep the samples of a cascade on disk: making one takes several times as long as training on it."""

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from image_core.storage.files import replacing


class DoubledShot(NamedTuple):
    """Hold the frames of a shot, or one image. Each array is (T, rows, columns, 3).

    high: the ground truth, RGB. start: the compact network's result, RGB at twice the source's size.
    motion: at the source's size, the optical flow to the previous frame and its confidence. The flow is in pixels of
    the ground truth, right and down. source: the degraded frames, RGB.
    """

    high: NDArray[np.uint8]
    start: NDArray[np.uint16]
    motion: NDArray[np.float16]
    source: NDArray[np.uint8]


def load_shot(path: Path, make: Callable[[], DoubledShot]) -> DoubledShot:
    """Map a shot into memory. It is made and stored first if its file is missing."""
    if not path.is_file():
        shot = make()
        layout = [(name, array.dtype, array.shape) for name, array in shot._asdict().items()]
        path.parent.mkdir(parents=True, exist_ok=True)
        with replacing(path) as part:
            np.save(part, np.array([tuple(shot)], layout))
    stored = np.load(path, mmap_mode="r")[0]
    return DoubledShot(*(stored[name] for name in DoubledShot._fields))
