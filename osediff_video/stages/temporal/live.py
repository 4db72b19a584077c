"""Filter a generative model's results for live video, which cannot wait for later frames."""

from collections.abc import Iterator

from image_core.images import Values
from osediff_video.flow.matching import Match
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.stages.motion import get_match, get_movement
from osediff_video.stages.temporal.averaging import mix_warped
from osediff_video.stages.temporal.detail import SplitResult, finish_frame
from osediff_video.types import Frame
from osediff_video.types.frame import Pixels

Layers = list[list[Values]]
"""Those of `SplitResult` for Y, U and V."""


class LiveFilter(Stage):
    """Run only the forward sweep of `TemporalFilter`, without key frames, on the flow that `LiveDetail` leaves."""

    restarts = False
    uses_device = False
    uses_flow = True

    def __init__(self, scenes: SceneOverrides) -> None:
        self.scenes = scenes

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        previous: Frame | None = None
        means: Layers | None = None
        for frame in frames:
            if previous is None or not get_movement(frame).is_repeated:
                pixels: Pixels = frame.pixels
                match = get_match(frame)
                if previous is None or match is None:  # a resized frame has to cost nothing
                    means = None
                else:
                    pixels, means = self.filter_frame(frame, match, means or extract_layers(SplitResult(previous)))
                previous = frame
            yield finish_frame(frame, pixels, self.scenes)

    def filter_frame(self, frame: Frame, match: Match, means: Layers) -> tuple[Pixels, Layers]:
        """Return the frame's picture, and the running means with it."""
        share = self.scenes.at(frame).options.temporal_strength * match.confidence
        result = SplitResult(frame)
        mixed = [
            [mix_warped(mean, own, match.flow, share) for mean, own in zip(*pair, strict=True)]
            for pair in zip(means, extract_layers(result), strict=True)
        ]
        yuv = [result.add_layers(index, layers) for index, layers in enumerate(mixed)]
        return result.join_planes(yuv), mixed


def extract_layers(result: SplitResult) -> Layers:
    return [result.extract_layers(index) for index in range(3)]
