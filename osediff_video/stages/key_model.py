"""Run a model for single images on the key frames only."""

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import cache

import numpy as np

from image_core.errors import NotFiniteError
from image_core.images import with_depth
from image_core.upscalers.interface import Prediction, Request, Upscaler
from osediff_video.prefetch import QUEUE_BYTES
from osediff_video.stages.key_frames import LONGEST_INTERVAL, Between, Content, is_skipped, marks_of
from osediff_video.stages.model import Model, request_of, settings_of, started
from osediff_video.temporal.matching import Region, scaled_region
from osediff_video.temporal.model_input import ModelInput, as_frame
from osediff_video.types import Frame

WAITING_BYTES = 64
"""Of a source pixel of a frame that waits for a key frame: its planes, their restoration and the optical flow."""

Started = tuple[ModelInput, Callable[[], Prediction]]


class KeyModel(Model):
    """Follow `KeyFrames`. Each batch is one frame, so it does not depend on where a job was resumed."""

    def results(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        workers, waiting = self.upscaler.workers.count, deque[tuple[Frame, Started | None]]()
        in_flight = workers - 1 + (self.upscaler.device_type != "cpu")
        for frame, work in self.keys_started(frames):
            waiting.append((frame, work))
            fitting = 4 * QUEUE_BYTES // (WAITING_BYTES * frame.side[Content].picture.planes.y.size)
            while waiting and (
                waiting[0][1] is None
                or sum(one is not None for _, one in waiting) > in_flight
                or len(waiting) > max(fitting, LONGEST_INTERVAL)
            ):
                yield self.finished(*waiting.popleft())
        while waiting:
            yield self.finished(*waiting.popleft())

    def keys_started(self, frames: Iterator[Frame]) -> Iterator[tuple[Frame, Started | None]]:
        """Start each key frame, unless the model would get what it got for the last one."""
        last: Request | None = None
        settings = None
        for frame in frames:
            if is_skipped(frame):
                yield frame, None
                continue
            step, upscaler = started(frame), self.overrides.at(frame).upscaler
            request = request_of(step, upscaler)
            regions = frame.side.get(Between, Between(0)).regions
            if last is None or settings != (settings_of(frame), regions) or not is_same(request, last):
                wait = cache(self.submit(upscaler, request, regions))
            last, settings = request, (settings_of(frame), regions)
            yield frame, (step, wait)

    def submit(self, upscaler: Upscaler, request: Request, regions: tuple[Region, ...]) -> Callable[[], Prediction]:
        """Start a frame, or regions of it; the rest is then black."""
        if not regions:
            wait = upscaler.submit_batch([request], self.size)
            return lambda: wait()[0].on_cpu()
        source, result = request.image.shape[:2], np.zeros((*self.size, 3), np.uint16)
        crops = [replace(request, image=request.image[region].copy()) for region in regions]
        places = [result[scaled_region(region, source, self.size)] for region in regions]
        waits = [upscaler.submit_batch([crop], place.shape[:2]) for crop, place in zip(crops, places, strict=True)]

        def pasted() -> Prediction:
            for place, wait in zip(places, waits, strict=True):
                place[...] = with_depth(wait()[0].array(), np.uint16)
            return Prediction(result)

        return pasted

    def finished(self, frame: Frame, work: Started | None) -> Frame:
        if work is None:
            return replace(frame, pixels=frame.side[Content].picture)
        step, wait = work
        try:
            result = as_frame(step.with_prediction(wait()))
        except NotFiniteError as error:
            raise NotFiniteError(0, self.place(step)) from error
        return replace(result, side={**result.side, **marks_of(frame)})


def is_same(request: Request, other: Request) -> bool:
    """Compare two requests; a tensor equals only itself."""
    pairs = zip(vars(request).values(), vars(other).values(), strict=True)
    return all(a is b or (isinstance(a, np.ndarray | tuple) and np.array_equal(a, b)) for a, b in pairs)
