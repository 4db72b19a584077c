"""Apply the strength to a video of a cascade, whose networks and temporal stages all work at full strength."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import mix
from image_core.arrays.placement import get_rows
from image_core.arrays.steps import run_step
from image_core.images import ImageArray, with_depth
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
    is_asynchronous = True

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        meter = LiveActionMeter()
        for frame in frames:
            model = self.scenes.at(frame).upscaler
            live_action = meter.measure(read_yuv(frame.source, frame.source.size)[0])
            strength = model.options.base_strength * (1 - live_action * model.source_share)
            yield frame if strength == 1 else blend_with_source(frame, strength)


def blend_with_source(frame: Frame, strength: float) -> Frame:
    source = frame.source
    share = np.float32(strength)
    if not isinstance(frame.rounded, Planes) or source.planes is None:
        images = with_depth(frame.rgb, np.uint16), with_depth(source.image, np.uint16)
        return replace(frame, image=run_step(frame.device, blend_images, *images, share))
    return replace(frame, planes=run_step(frame.device, blend_planes, frame.rounded, source.planes, share))


def blend_images(result: ImageArray, source: ImageArray, strength: np.float32) -> ImageArray:
    return blend(result, resize_lanczos(source, (len(result), result.shape[1])), strength)


def blend_planes(result: Planes, source: Planes, strength: np.float32) -> Planes:
    made = result.converted(16, result.color, *result.grid)
    plain = resize_planes(source.converted(16, made.color, *made.grid), (len(made.y), made.y.shape[1]))
    y, u, v = (blend(*pair, strength) for pair in ((made.y, plain.y), (made.u, plain.u), (made.v, plain.v)))
    return replace(made, y=y, u=u, v=v)


def blend(result: NDArray[Any], plain: NDArray[Any], strength: np.float32) -> NDArray[Any]:
    return mix(get_rows(plain), get_rows(result), strength).compute(16).reshape(result.shape)
