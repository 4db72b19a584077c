"""Keep the restoration up with live video: a frame for which there is no time is only resized."""

from collections.abc import Iterator

import numpy as np

from image_core.networks.compact.doubler import FrameInput
from image_core.upscalers.compact import CompactUpscaler
from image_core.upscalers.interface import Size
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Format
from osediff_video.stages.pace import FULL, RESIZED, Clock, Pace
from osediff_video.stages.recurrent.stage import Restore
from osediff_video.types import Frame


class LiveRestore(Restore):
    """Run the compact network for a pipe, which has no segments. Measures first what a frame takes here."""

    restarts = False
    pace: Pace

    def __init__(
        self, model: CompactUpscaler, scenes: SceneOverrides, source: Format, size: Size, siting: tuple[float, float]
    ) -> None:
        super().__init__(model, scenes, source, size, siting)
        self.clock = Clock()
        costs = {FULL: min(self.time_trial(), self.time_trial()), RESIZED: 0.0}
        self.pace = Pace(scenes.usual.options.latency_s, 1, costs, float(1 / source.frame_rate), clock=self.clock)

    def time_trial(self) -> float:
        rows, columns = (-(-side // 4) * 2 for side in self.source.size)
        luma, chroma = np.zeros((2 * rows, 2 * columns), np.float32), np.zeros((2, rows, columns), np.float32)
        began = self.clock.now()
        self.model.double(FrameInput(luma, chroma, buffers=self.buffers), self.size)
        return self.clock.now() - began

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        clock, pace, last = self.clock, self.pace, None
        for current, following in self.pair_with_next(frames):
            began, left_s = clock.now(), pace.time_left(current.frame.index)
            last = self.step(current, following, last) if pace.choose(began, left_s, 0) == FULL else None
            if last is not None and not current.movement.is_repeated:
                pace.record_latency(FULL, clock.now() - began, 0)
            clock.predicted(current.frame.index)
            yield self.make_frame(current, None if last is None else last.doubled, is_repeated=False)
