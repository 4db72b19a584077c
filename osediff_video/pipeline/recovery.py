"""Go on with a video after a CUDA GPU has run out of memory, or half precision has overflowed."""

import gc
from collections import deque
from collections.abc import Iterator, Sequence

from image_core.device.memory import Size, drop_graphs, empty_cache
from image_core.errors import OutOfMemoryError
from image_core.upscalers.interface import Upscaler
from osediff_video.types import Frame


class RetryError(Exception):
    """Report that the frames from the last result on have to be computed again.

    has_overflowed: each result of a network must then be checked at once, which repeats it in float32.
    """

    def __init__(self, has_overflowed: bool) -> None:
        super().__init__("the frames have to be computed again")
        self.has_overflowed = has_overflowed


def relieve_gpu(model: Upscaler, others: Sequence[Upscaler], size: Size) -> None:
    """Give up the graphs, else halve the batch, else keep the frames on the host. Raises OutOfMemoryError after that.

    others: the models of other stages. size: of the output.
    """
    planner = model.planner
    if planner.has_room_for_graphs(size):
        planner.keeps_graphs = False
        remedy = "without CUDA graphs"
    elif model.has_detail and not model.reads_clips and model.scheduler.count_batch(*size) > 1:
        remedy = f"with batches of {planner.lower(size, model.scheduler.workload_for(*size)).batch}"
    elif planner.keeps_frames:
        for one in (model, *others):
            one.planner.keeps_frames = False
        remedy = "with the frames in main memory"
    else:
        raise OutOfMemoryError("not enough GPU memory; close other programs, or use a smaller --scale or --device cpu")
    model.report(f"out of memory: retrying {remedy}")
    gc.collect()  # the failed stages and their error refer to each other
    drop_graphs(planner.device)
    empty_cache(planner.device)


class Rewindable:
    """Keep the source frames that a chain has read, so that a new chain can read them again."""

    def __init__(self, frames: Iterator[Frame]) -> None:
        self.frames = frames
        self.kept = deque[Frame]()

    def read(self) -> Iterator[Frame]:
        """Yield the frames that are kept, and then the others."""
        yield from list(self.kept)
        for frame in self.frames:
            self.kept.append(frame)
            yield frame

    def forget_before(self, index: int) -> None:
        while self.kept and self.kept[0].index < index:
            self.kept.popleft()
