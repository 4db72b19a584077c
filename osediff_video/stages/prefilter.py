"""Pass each frame through an x1 model: `--prefilter`. Later stages take its result for the source."""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, replace
from functools import cache

from image_core.errors import NotFiniteError
from image_core.upscalers.interface import Prediction, Request, Upscaler
from osediff_video.prefetch import is_in_step, look_ahead
from osediff_video.stage import Format, Stage, describe_place
from osediff_video.stages.motion import get_movement
from osediff_video.types import Frame


@dataclass(frozen=True)
class Prefilter(Stage):
    """Raises NotFiniteError."""

    model: Upscaler
    source: Format
    restarts = False  # the workers would run dry at every segment

    def running(self) -> AbstractContextManager[object]:
        if is_in_step():  # all cores share one frame
            return nullcontext()
        return self.model.scheduler.running(*self.source.size, threads=1)  # the same bits on any number of cores

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        ahead = 0 if is_in_step() else self.model.workers.count - 1
        for (frame, wait), _ in look_ahead(self.submit(frames), ahead):
            try:
                yield replace(frame, pixels=wait()[0].array())
            except NotFiniteError as error:
                raise NotFiniteError(0, f"--prefilter, {describe_place(frame, self.source)}") from error

    def submit(self, frames: Iterator[Frame]) -> Iterator[tuple[Frame, Callable[[], list[Prediction]]]]:
        wait = None
        for frame in frames:
            if wait is None or not get_movement(frame).is_identical:
                requests = [Request(frame.image, deep=True)]
                wait = cache(self.model.submit_batch(self.model.forward_requests, requests, frame.size))
            yield frame, wait
