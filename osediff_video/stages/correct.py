"""Apply `--brightness`, `--white-balance` and `--saturation` to the source."""

from collections.abc import Iterator
from dataclasses import dataclass

from osediff_video.color.correction import NO_CORRECTION, apply_correction
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.stages.source import replace_source_image
from osediff_video.types import Frame


@dataclass(frozen=True)
class Correct(Stage):
    scenes: SceneOverrides
    uses_device = own_thread = restarts = False

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            correction = self.scenes.get_correction(frame)
            if correction == NO_CORRECTION:
                yield frame
            else:
                yield replace_source_image(frame, apply_correction(frame.image, correction))
