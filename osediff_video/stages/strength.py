"""Apply `--strength` to a video of a cascade, whose networks and temporal stages all work at full strength."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import with_depth
from image_core.upscalers.lanczos import resize_lanczos
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.stages.resize import resize_planes
from osediff_video.types import Frame


@dataclass
class Strength(Stage):
    """Blend each result with its source, resized with Lanczos."""

    scenes: SceneOverrides
    uses_device = restarts = False

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            strength = self.scenes.at(frame).upscaler.options.strength
            yield frame if strength == 1 else blend_with_source(frame, strength)


def build_strength(scenes: SceneOverrides) -> Strength | None:
    """Return the stage if a scene needs it. Other models apply the strength themselves."""
    is_reduced = any(scene.upscaler.options.strength < 1 for scene in (scenes.usual, *scenes.own))
    return Strength(scenes) if is_reduced and scenes.usual.upscaler.is_cascade else None


def blend_with_source(frame: Frame, strength: float) -> Frame:
    def blend(result: NDArray[Any], plain: NDArray[Any]) -> NDArray[Any]:
        return cv2.addWeighted(result, strength, plain, 1 - strength, 0)

    source = frame.source
    if frame.planes is None or source.planes is None:
        resized = resize_lanczos(with_depth(source.image, np.uint16), frame.size)
        return replace(frame, image=blend(with_depth(frame.image, np.uint16), resized))
    made = frame.planes.converted(16, frame.planes.color, *frame.planes.grid)
    plain = resize_planes(source.planes.converted(16, made.color, *made.grid), frame.size)
    return replace(
        frame, planes=replace(made, y=blend(made.y, plain.y), u=blend(made.u, plain.u), v=blend(made.v, plain.v))
    )
