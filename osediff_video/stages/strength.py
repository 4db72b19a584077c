"""Apply the strength to a video of a cascade, whose networks and temporal stages all work at full strength."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import mix
from image_core.arrays.placement import get_rows, move
from image_core.images import with_depth
from image_core.upscalers.lanczos import resize_lanczos
from osediff_video.planes.yuv import read_yuv
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.stages.live_action import LiveActionMeter
from osediff_video.stages.resize import resize_planes
from osediff_video.types import Frame, Planes


@dataclass
class Strength(Stage):
    """Blend each result with its source, resized with Lanczos: by `--strength`, whose auto follows the picture."""

    scenes: SceneOverrides
    context = LiveActionMeter.context
    uses_device = False

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        meter = LiveActionMeter()
        for frame in frames:
            model = self.scenes.at(frame).upscaler
            live_action = meter.measure(read_yuv(frame.source, frame.source.size)[0])
            strength = model.options.base_strength * (1 - live_action * model.source_share)
            yield frame if strength == 1 else blend_with_source(frame, strength)


def blend_with_source(frame: Frame, strength: float) -> Frame:
    def blend(result: NDArray[Any], plain: NDArray[Any]) -> NDArray[Any]:
        return mix(get_rows(plain), get_rows(result), strength).compute(16).reshape(result.shape)

    source = frame.source
    if not isinstance(frame.rounded, Planes) or source.planes is None:
        resized = resize_lanczos(move(with_depth(source.image, np.uint16), frame.device), frame.size)
        return replace(frame, image=blend(with_depth(frame.rgb, np.uint16), resized))
    made = frame.rounded.converted(16, frame.rounded.color, *frame.rounded.grid)
    plain = resize_planes(source.planes.moved(frame.device).converted(16, made.color, *made.grid), frame.size)
    return replace(
        frame, planes=replace(made, y=blend(made.y, plain.y), u=blend(made.u, plain.u), v=blend(made.v, plain.v))
    )
