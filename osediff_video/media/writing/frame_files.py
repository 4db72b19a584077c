"""Encode frames as the files of an image sequence, in threads beside the model."""

from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import cast

import av
import numpy as np

from image_core.arrays.placement import to_host
from image_core.device.free_memory import free_ram
from image_core.device.processor import default_threads
from image_core.errors import OutputError
from image_core.images import with_depth
from osediff_video.images.decode import first_line
from osediff_video.images.image_file import encode_image
from osediff_video.media.color import rgb_layout
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.samples import rgb_of
from osediff_video.types import Frame, Plane

COPIES_PER_THREAD = 8
"""Of an uncompressed frame, on its way to a file."""
RAM_SHARE = 0.5


class FileWriter:
    """Append the file of each frame to one file, in order. order, sizes: their pts and their bytes."""

    def __init__(self, path: Path, plan: EncoderPlan) -> None:
        self.plan = plan
        self.file = path.open("wb")
        self.threads = count_threads(plan)
        self.pool = ThreadPoolExecutor(self.threads, "encoder")
        self.waiting = deque[Future[bytes]]()
        self.order: list[int] = []
        self.sizes: list[int] = []

    def write(self, frame: Frame) -> None:
        """Raises OSError or OseDiffError, also for an earlier frame."""
        self.waiting.append(self.pool.submit(encode_file, frame, self.plan))
        self.order.append(frame.pts)
        self.collect(self.threads)

    def flush(self) -> None:
        self.collect(0)

    def collect(self, most_waiting: int) -> None:
        while self.waiting and (self.waiting[0].done() or len(self.waiting) > most_waiting):
            self.sizes.append(self.file.write(self.waiting.popleft().result()))

    def close(self) -> None:
        """Drop the frames that still wait. Raises OSError."""
        self.pool.shutdown(cancel_futures=True)
        self.file.close()


def encode_file(frame: Frame, plan: EncoderPlan) -> bytes:
    """Return the file of an upscaled frame; what is lost is noted in the plan. Raises OseDiffError."""
    assert plan.template is not None
    suffix = Path(plan.frames).suffix
    dtype = np.uint16 if is_deep(plan) or plan.template.files else np.uint8
    image = with_depth(to_host(rgb_of(frame)), dtype)
    alpha = cast(Plane, with_depth(frame.alpha, dtype)) if plan.alpha and frame.alpha is not None else None
    file = plan.template.wrap(frame.index, image, alpha, plan.color)
    try:
        return encode_image(file.fitted(suffix, plan.background)[0], suffix)
    except (OSError, ValueError) as error:
        raise OutputError(f"frame {frame.index + 1} cannot be written as {suffix}: {first_line(error)}") from error


def is_deep(plan: EncoderPlan) -> bool:
    return "16" in plan.pix_fmt


def choose_layout(plan: EncoderPlan) -> str:
    """Return the packed RGB format that holds all of the frames."""
    return rgb_layout(is_deep(plan), plan.alpha)


def count_raw_bytes(plan: EncoderPlan) -> int:
    """Return the size of an uncompressed frame."""
    return plan.width * plan.height * av.VideoFormat(choose_layout(plan)).bits_per_pixel // 8


def count_threads(plan: EncoderPlan) -> int:
    """Return a thread for each core, as far as the free memory holds their frames."""
    fitting = int(RAM_SHARE * free_ram() / (COPIES_PER_THREAD * count_raw_bytes(plan)))
    return max(1, min(default_threads(), fitting))
