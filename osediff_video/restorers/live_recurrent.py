"""Keep up with live video with the compact network: frames for which there is no time are resized with Lanczos."""

from collections.abc import Iterable, Iterator

import numpy as np

from image_core.compact.doubler import Doubled, FrameInput
from image_core.compact.upscaler import CompactUpscaler
from osediff_video.plan import VideoPlan
from osediff_video.restorers.pace import FULL, RESIZED, Clock, Pace
from osediff_video.restorers.recurrent import Input, Pair, RecurrentRestorer
from osediff_video.shots.scenes import Scenes


class LiveRecurrentRestorer(RecurrentRestorer):
    """Implement `Restorer` for a pipe, which has no segments. Measures first what a frame takes here."""

    pace: Pace
    flow_threads = 1  # a frame would wait for the others in flight

    def __init__(self, plan: VideoPlan, upscaler: CompactUpscaler, scenes: Scenes) -> None:
        super().__init__(plan, upscaler, scenes)
        self.clock = Clock()
        costs = {FULL: min(self.trial_s(), self.trial_s()), RESIZED: 0.0}
        self.pace = Pace(plan.options.latency_s, 1, costs, float(1 / plan.info.frame_rate), clock=self.clock)

    def trial_s(self) -> float:
        rows, columns = (-(-side // 4) * 2 for side in (self.plan.info.height, self.plan.info.width))
        luma, chroma = np.zeros((2 * rows, 2 * columns), np.float32), np.zeros((2, rows, columns), np.float32)
        began = self.clock.now()
        self.upscaler.double(FrameInput(luma, chroma, buffers=self.buffers), (self.plan.height, self.plan.width))
        return self.clock.now() - began

    def with_flow(self, pair: tuple[Input | None, Input | None]) -> Input:
        return super().with_flow((None if self.pace.mode == RESIZED else pair[0], pair[1]))

    def doubled(self, pairs: Iterable[Pair], start: int) -> Iterator[tuple[Input, Doubled | None]]:  # noqa: ARG002
        clock, pace, last = self.clock, self.pace, None
        for current, following in pairs:
            began, left_s = clock.now(), pace.time_left(current.position)
            last = self.step(current, following, last) if pace.choose(began, left_s, 0) == FULL else None
            if last is not None and not current.repeated:
                pace.took(FULL, clock.now() - began, 0)
            clock.predicted(current.position)
            yield current, None if last is None else last.doubled
