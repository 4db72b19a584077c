"""Follow a single-image model: the hold, the temporal blend, and the source's tones."""

from collections.abc import Iterator
from dataclasses import replace

from image_core.upscalers.arrays import with_tones_of
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.temporal.blend import Blend, blend_frames, choose_blend
from osediff_video.temporal.model_input import Predicted, as_frame, predicted
from osediff_video.types import Frame


class Hold(Stage):
    """Pull the model's result towards the multi-frame upscale."""

    own_thread = False

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            if Predicted in frame.side and predicted(frame).known is not None:
                from osediff_video.temporal.hold import held_to_known  # imports torch, as the fusion has

                step = held_to_known(predicted(frame))
                frame = replace(frame, pixels=step.prediction.image).with_side(step)
            yield frame


class TemporalBlend(Stage):
    """Blend each result with the previous one, along the optical flow."""

    context = 11
    """At the default strength, what is older weighs 0.7^11, less than 2 %."""

    def __init__(self, overrides: SceneOverrides) -> None:
        self.overrides = overrides

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for step, image in blend_frames(map(predicted, frames), self.blend_for):
            yield replace(as_frame(step), pixels=image)

    def blend_for(self, frame: Frame) -> Blend:
        scene = self.overrides.at(frame)
        return choose_blend(scene.options, scene.upscaler)


class KeepTones(Stage):
    """Apply `keep_tones` again: the blend and the fusion have brought in the tones of other frames."""

    own_thread = False

    def __init__(self, overrides: SceneOverrides) -> None:
        self.overrides = overrides

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            if self.overrides.at(frame).upscaler.options.keep_tones:
                frame = replace(frame, pixels=with_tones_of(predicted(frame).frame.image, frame.rgb))
            yield frame
