"""Keep a single-image model up with live video: each frame is made in the mode that `Pace` chooses, or resized."""

import time
from collections.abc import Iterator
from concurrent.futures import FIRST_COMPLETED, Future, wait
from dataclasses import replace
from typing import Any

import cv2
import numpy as np

from image_core.device.scheduler import Pending
from image_core.upscalers.interface import Prediction, Request, Size, Upscaler
from osediff_video.prefetch import prefetch
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.shots.prompts import ScenePrompts
from osediff_video.stage import Format
from osediff_video.stages.motion import Movement, get_movement
from osediff_video.stages.pace import FAST, FULL, RESIZED, Pace
from osediff_video.stages.upscale.stage import Detail
from osediff_video.stages.upscale.values import attach_result
from osediff_video.types import Frame

ROUNDS = 3
"""How often each mode is timed at the start."""

WORTHWHILE = 0.9
"""The mode without the UNet is used only if it takes at most this share of the time."""


class LiveDetail(Detail):
    """Run the model on every frame, within the deadlines of live video. Times each mode first."""

    pace: Pace

    def __init__(
        self, scenes: SceneOverrides, source: Format, size: Size, interval: int, prompts: ScenePrompts | None = None
    ) -> None:
        super().__init__(scenes, source, size, interval, prompts)
        usual, shape = self.model, (*source.size, 3)
        costs = {FULL: measure_cost(usual, size, shape), RESIZED: 0.0}
        if (fast := skip_unet(usual)) and (cost := measure_cost(fast, size, shape)) <= WORTHWHILE * costs[FULL]:
            costs[FAST] = cost  # not with a light UNet, which takes next to no time
        self.pace = Pace(self.video.latency_s, usual.workers.count, costs, float(1 / source.frame_rate))

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        was_resized, submitted = False, self.schedule(frames)
        is_serial = self.model.device_type == "mps"  # two threads in torch end the process there, in torch 2.14
        for frame, pending, mode in submitted if is_serial else prefetch(submitted, self.pace.workers + 1):
            if pending and wait([pending.future], max(0.0, self.pace.time_left(frame.index))).not_done:
                self.pace.missed(mode)
                pending = None
            if pending:
                image = pending.result().array()
            else:
                image = cv2.resize(frame.image, self.size[::-1], interpolation=cv2.INTER_CUBIC)
            self.pace.clock.predicted(frame.index)
            # a resized frame is neither blended with a restored one nor repeated in its place
            if pending is None or was_resized:
                frame = replace(frame, flow=None, flow_confidence=None)
            yield attach_result(frame if (pending is None) == was_resized else frame.with_side(Movement()), image)
            was_resized = pending is None

    def schedule(self, frames: Iterator[Frame]) -> Iterator[tuple[Frame, Pending[Prediction] | None, int]]:
        """Start each frame as it arrives, in the mode that its deadline allows; None is to be resized.

        A repeated frame reuses the last one, unless that was resized and there is time now.
        """
        running: set[Future[Any]] = set()
        last: Pending[Prediction] | None = None
        for frame in frames:
            running = wait(running, 0).not_done
            if len(running) >= self.pace.queue_size:  # `submit` would block, past any deadline
                running = wait(running, max(0.0, self.pace.time_left(frame.index)), FIRST_COMPLETED).not_done
            mode = self.pace.choose(self.pace.clock.now(), self.pace.time_left(frame.index), len(running))
            if last is None or not get_movement(frame).is_repeated:
                last = None if mode == RESIZED else self.submit_frame(frame, mode, len(running))
                running |= {last.future} if last else set()
            yield frame, last, mode

    def submit_frame(self, frame: Frame, mode: int, waiting: int) -> Pending[Prediction]:
        model, now = self.choose_model(frame), self.pace.clock.now
        if mode == FAST:
            model = skip_unet(model) or model
        began = now()
        pending = model.submit(self.make_request(frame, model), self.size)
        pending.future.add_done_callback(lambda _: self.pace.record_latency(mode, now() - began, waiting))
        return pending


def skip_unet(upscaler: Upscaler) -> Upscaler | None:
    """Return the same model without its UNet; None where it needs it, or skips it already."""
    options = upscaler.options
    if not upscaler.can_skip_unet or not options.runs_unet or options.guidance != 1:
        return None
    return upscaler.with_options(replace(options, fast=True, strength=1.0, adaptive=False))


def measure_cost(upscaler: Upscaler, size: Size, shape: tuple[int, ...]) -> float:
    """Return the fewest seconds that a worker takes for a frame while all are busy, after a round of warm-up.

    The fewest, because an estimate that is too low is corrected at once, one that is too high only slowly.
    """
    requests, seconds = [Request(np.zeros(shape, np.uint8))] * upscaler.workers.count, []
    for _ in range(1 + ROUNDS):
        began = time.monotonic()
        upscaler.submit_each(requests, size)()
        seconds.append(time.monotonic() - began)
    return min(seconds[1:])
