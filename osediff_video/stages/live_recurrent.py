"""Keep up with live video with the compact network: frames for which there is no time are resized with Lanczos."""

from collections.abc import Iterator

import numpy as np

from image_core.compact.doubler import FrameInput
from image_core.compact.upscaler import CompactUpscaler
from image_core.device.workers import Workers
from image_core.upscalers.interface import Size
from osediff_video.plan import VideoPlan
from osediff_video.stages.pace import FULL, RESIZED, Clock, Pace
from osediff_video.stages.recurrent import Recurrence, SettingsOf
from osediff_video.types import Frame


class LiveRecurrence(Recurrence):
    """Run the network for a pipe, which has no segments. Measures first what a frame takes here."""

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
                pace.took(FULL, clock.now() - began, 0)
            clock.predicted(current.frame.index)
            yield self.result(current, None if last is None else last.doubled)
