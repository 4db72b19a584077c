"""Make the frames of a live video in time, each in the way that `Pace` chooses."""

import time
from collections.abc import Iterable, Iterator
from concurrent.futures import FIRST_COMPLETED, wait
from dataclasses import dataclass, replace
from fractions import Fraction

import cv2
import numpy as np

from image_core.device.scheduler import Pending
from image_core.device.transfer import upload
from image_core.images import ImageArray
from image_core.upscaler import Prediction, Request, Size, Upscaler
from osediff_video.prefetch import prefetch
from osediff_video.restorers.inference import request_of
from osediff_video.restorers.pace import ASKED, FAST, RESIZED, Clock, Pace
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.temporal.steps import ModelInput, Predicted

ROUNDS = 3
"""How often each way is timed at the beginning."""

WORTHWHILE = 0.9
"""Share of the time that a way without the UNet may take at most."""


@dataclass(frozen=True)
class Made:
    """Hold a draft that needed no worker, as `Pending` does."""

    prediction: Prediction

    def is_done(self) -> bool:
        return True

    def result(self) -> Prediction:
        return self.prediction


class LiveScheduler:
    """Make the frames of a live video in time."""

    def __init__(
        self, overrides: SceneOverrides, size: Size, shape: tuple[int, ...], rate: Fraction, latency_s: float
    ) -> None:
        """Measure first what each way takes here. shape: of the input's images. rate: of its frames, per second."""
        self.overrides, self.size, self.clock = overrides, size, Clock()
        usual = overrides.usual.upscaler
        ways = {ASKED: usual} | ({FAST: fast} if (fast := faster(usual)) else {})
        costs = {way: cost_of(upscaler, size, shape) for way, upscaler in ways.items()}
        if costs.get(FAST, 0) > WORTHWHILE * costs[ASKED]:
            del costs[FAST]  # as with a light UNet, which takes next to no time
        self.pace = Pace(
            latency_s, max(1, usual.workers.count), {**costs, RESIZED: 0.0}, float(1 / rate), clock=self.clock
        )
        self._faster: dict[int, Upscaler] = {}

    def __call__(self, related: Iterable[ModelInput]) -> Iterator[Predicted]:
        """Put a draft into every step, in order. Frames are begun as they come, whether or not one is ready.

        One that is not ready when it must be is resized after all.
        """
        was_soft = False
        for step, pending, way in prefetch(self.begun(related), self.pace.workers + 1):
            draft = self.ready(step, pending)
            is_soft = draft is None or isinstance(pending, Made)
            if draft is None:
                self.pace.missed(way)
                draft = resized(step.frame.image, self.size, self.overrides.at(step.frame).upscaler)
            self.clock.predicted(step.position)
            # nothing of a softer frame is blended into a restored one, or stays in its place where both are equal
            same, motion = step.same and (is_soft or not was_soft), None if is_soft or was_soft else step.motion
            yield replace(step.with_prediction(draft), same=same, motion=motion)
            was_soft = is_soft

    def ready(self, step: ModelInput, pending: "Pending[Prediction] | Made") -> Prediction | None:
        """Wait for a draft for as long as there is time."""
        if isinstance(pending, Pending):
            wait([pending.future], max(0.0, self.left_s(step)))
        return pending.result() if pending.is_done() else None

    def left_s(self, step: ModelInput) -> float:
        """Return the seconds until the draft of a step must be ready."""
        return self.clock.due(step.position) + self.pace.latency_s - self.clock.behind_s - self.clock.now()

    def begun(self, related: Iterable[ModelInput]) -> Iterator[tuple[ModelInput, Pending[Prediction] | Made, int]]:
        """Start each frame in the way that its time allows.

        One that equals the last is not made again, unless that was resized and there is time now.
        """
        held: list[Pending[Prediction] | Made] = []
        last: Pending[Prediction] | Made | None = None
        for step in related:
            held = [pending for pending in held if not pending.is_done()]
            if len(held) >= self.pace.room:  # one more would have to wait, for nobody knows how long
                futures = [pending.future for pending in held if isinstance(pending, Pending)]
                wait(futures, max(0.0, self.left_s(step)), FIRST_COMPLETED)
                held = [pending for pending in held if not pending.is_done()]
            waiting = len(held)
            way = self.pace.choose(self.clock.now(), self.left_s(step), waiting)
            if last is None or not step.same or (isinstance(last, Made) and way != RESIZED):
                last = self.begin(step, way, waiting)
                held.append(last)
            yield step, last, way

    def wants_motion(self) -> bool:
        """Tell whether frames are to be blended at present: a resized frame flickers no more than it did."""
        return self.pace.way != RESIZED

    def begin(self, step: ModelInput, way: int, waiting: int) -> Pending[Prediction] | Made:
        upscaler = self.overrides.at(step.frame).upscaler
        if way == RESIZED:
            return Made(resized(step.frame.image, self.size, upscaler))
        if way == FAST:
            upscaler = self._faster.setdefault(id(upscaler), faster(upscaler) or upscaler)
        began = self.clock.now()
        pending = upscaler.submit(request_of(step, upscaler), self.size)
        pending.future.add_done_callback(lambda _: self.pace.took(way, self.clock.now() - began, waiting))
        return pending


def faster(upscaler: Upscaler) -> Upscaler | None:
    """Return the same model without its UNet; None where it is not of use without, or has been left out already."""
    options = upscaler.options
    if not upscaler.can_skip_unet or not options.runs_unet or options.guidance != 1:
        return None
    return upscaler.with_options(replace(options, fast=True, strength=1.0, adaptive=False))


def cost_of(upscaler: Upscaler, size: Size, shape: tuple[int, ...]) -> float:
    """Return the least seconds that a worker takes for a frame while all of them work; the first round prepares.

    The least: what takes longer in the end is noticed at once, what takes less only after a while.
    """
    image, best = np.zeros(shape, np.uint8), float("inf")
    for turn in range(1 + ROUNDS):
        began = time.monotonic()
        pending = [upscaler.submit(Request(image), size) for _ in range(max(1, upscaler.workers.count))]
        for one in pending:
            one.result()
        if turn:
            best = min(best, time.monotonic() - began)
    return best


def resized(image: ImageArray, size: Size, upscaler: Upscaler) -> Prediction:
    """Return what stands in for the model's image, where the model's would lie."""
    large = cv2.resize(image, size[::-1], interpolation=cv2.INTER_CUBIC)
    if upscaler.device_type == "cpu":
        return Prediction(large)
    return Prediction(upload([large], upscaler.device)[0], source=upload([image], upscaler.device)[0])
