"""Keep up with live video: each frame is made in the mode that `Pace` chooses, at worst by a resize."""

import time
from collections.abc import Iterable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, wait
from dataclasses import replace
from typing import Any

import cv2
import numpy as np

from image_core.compact.doubler import FrameInput
from image_core.compact.upscaler import CompactUpscaler
from image_core.device.scheduler import Pending
from image_core.device.workers import Workers
from image_core.images import ImageArray
from image_core.upscalers.interface import Prediction, Request, Size, Upscaler
from osediff_video.plan import VideoPlan
from osediff_video.prefetch import prefetch
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Format
from osediff_video.stages.model import Model, request_of
from osediff_video.stages.pace import FAST, FULL, RESIZED, Clock, Pace
from osediff_video.stages.recurrent import Recurrence, SettingsOf
from osediff_video.temporal.model_input import ModelInput, Predicted
from osediff_video.types import Frame

ROUNDS = 3
"""How often each mode is timed at the start."""

WORTHWHILE = 0.9
"""The mode without the UNet is used only if it takes at most this share of the time."""


class LiveModel(Model):
    """Run the model within the deadlines of live video. Times each mode first."""

    pace: Pace

    def __init__(self, overrides: SceneOverrides, source: Format, size: Size) -> None:
        super().__init__(overrides, source, size)
        usual, shape = self.upscaler, (*source.size, 3)
        costs = {FULL: cost_of(usual, size, shape), RESIZED: 0.0}
        if (fast := without_unet(usual)) and (cost := cost_of(fast, size, shape)) <= WORTHWHILE * costs[FULL]:
            costs[FAST] = cost  # not with a light UNet, which takes next to no time
        self.pace = Pace(overrides.usual.options.latency_s, usual.workers.count, costs, float(1 / source.frame_rate))

    def predictions(self, inputs: Iterable[ModelInput]) -> Iterator[Predicted]:
        """Add a prediction to each frame, in order. A frame that misses its deadline is resized instead."""
        was_resized, upscaler = False, self.upscaler
        submitted = self.scheduled(inputs)
        is_serial = upscaler.device_type == "mps"  # two threads in torch end the process there, in torch 2.14
        for step, pending, mode in submitted if is_serial else prefetch(submitted, self.pace.workers + 1):
            if pending and wait([pending.future], max(0.0, self.pace.time_left(step.position))).not_done:
                self.pace.missed(mode)
                pending = None
            prediction = pending.result() if pending else resized(step.frame.image, self.size, upscaler)
            self.pace.clock.predicted(step.position)
            # a resized frame is neither blended into a restored one nor repeated in its place
            repeated = step.repeated and (pending is None) == was_resized
            motion = step.motion if pending and not was_resized else None
            yield replace(step.with_prediction(prediction), repeated=repeated, motion=motion)
            was_resized = pending is None

    def scheduled(self, inputs: Iterable[ModelInput]) -> Iterator[tuple[ModelInput, Pending[Prediction] | None, int]]:
        """Start each frame as it arrives, in the mode that its deadline allows; None is to be resized.

        A repeated frame reuses the last one, unless that was resized and there is time now.
        """
        running: set[Future[Any]] = set()
        last: Pending[Prediction] | None = None
        for step in inputs:
            running = wait(running, 0).not_done
            if len(running) >= self.pace.queue_size:  # `submit` would block, past any deadline
                running = wait(running, max(0.0, self.pace.time_left(step.position)), FIRST_COMPLETED).not_done
            mode = self.pace.choose(self.pace.clock.now(), self.pace.time_left(step.position), len(running))
            if last is None or not step.repeated:
                last = None if mode == RESIZED else self.submit(step, mode, len(running))
                running |= {last.future} if last else set()
            yield step, last, mode

    def wants_flow(self) -> bool:
        """Return whether frames are blended at present: resizing adds no flicker."""
        return self.pace.mode != RESIZED

    def submit(self, step: ModelInput, mode: int, waiting: int) -> Pending[Prediction]:
        upscaler, now = self.overrides.at(step.frame).upscaler, self.pace.clock.now
        if mode == FAST:
            upscaler = without_unet(upscaler) or upscaler
        began = now()
        pending = upscaler.submit(request_of(step, upscaler), self.size)
        pending.future.add_done_callback(lambda _: self.pace.record_latency(mode, now() - began, waiting))
        return pending


class LiveRecurrence(Recurrence):
    """Run the compact network for a pipe, which has no segments. Measures first what a frame takes here."""

    restarts = False
    pace: Pace

    def __init__(
        self, plan: VideoPlan, upscaler: CompactUpscaler, settings_of: SettingsOf, size: Size, workers: Workers
    ) -> None:
        super().__init__(plan, upscaler, settings_of, size, workers)
        self.clock = Clock()
        costs = {FULL: min(self.trial_s(), self.trial_s()), RESIZED: 0.0}
        self.pace = Pace(plan.options.latency_s, 1, costs, float(1 / plan.info.frame_rate), clock=self.clock)

    def trial_s(self) -> float:
        rows, columns = (-(-side // 4) * 2 for side in (self.plan.info.height, self.plan.info.width))
        luma, chroma = np.zeros((2 * rows, 2 * columns), np.float32), np.zeros((2, rows, columns), np.float32)
        began = self.clock.now()
        self.upscaler.double(FrameInput(luma, chroma, buffers=self.buffers), self.size)
        return self.clock.now() - began

    def wants_flow(self) -> bool:
        return self.pace.mode != RESIZED

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        clock, pace, last = self.clock, self.pace, None
        for current, following in self.paired(frames):
            began, left_s = clock.now(), pace.time_left(current.frame.index)
            last = self.step(current, following, last) if pace.choose(began, left_s, 0) == FULL else None
            if last is not None and not current.repeated:
                pace.record_latency(FULL, clock.now() - began, 0)
            clock.predicted(current.frame.index)
            yield self.result(current, None if last is None else last.doubled)


def without_unet(upscaler: Upscaler) -> Upscaler | None:
    """Return the same model without its UNet; None where it needs it, or skips it already."""
    options = upscaler.options
    if not upscaler.can_skip_unet or not options.runs_unet or options.guidance != 1:
        return None
    return upscaler.with_options(replace(options, fast=True, strength=1.0, adaptive=False))


def cost_of(upscaler: Upscaler, size: Size, shape: tuple[int, ...]) -> float:
    """Return the fewest seconds that a worker takes for a frame while all are busy, after a round of warm-up.

    The fewest, because an estimate that is too low is corrected at once, one that is too high only slowly.
    """
    requests, seconds = [Request(np.zeros(shape, np.uint8))] * upscaler.workers.count, []
    for _ in range(1 + ROUNDS):
        began = time.monotonic()
        upscaler.submit_each(requests, size)()
        seconds.append(time.monotonic() - began)
    return min(seconds[1:])


def resized(image: ImageArray, size: Size, upscaler: Upscaler) -> Prediction:
    """Return a bicubic resize in place of a prediction, on the model's device."""
    large = cv2.resize(image, size[::-1], interpolation=cv2.INTER_CUBIC)
    if upscaler.device_type == "cpu":
        return Prediction(large)
    from image_core.device.transfer import upload  # imports torch

    return Prediction(upload([large], upscaler.device)[0], source=upload([image], upscaler.device)[0])
