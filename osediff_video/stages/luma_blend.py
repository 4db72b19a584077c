"""Follow `CarryDetail` with a light temporal blend: a key frame would stand out, and a run of them would flicker."""

from collections.abc import Iterator
from dataclasses import replace

import cv2
import numpy as np

from image_core.images import with_depth
from image_core.upscalers.arrays import with_tones_of
from osediff_video.filters.yuv import Floats, resized
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.stages.blend import TemporalBlend
from osediff_video.stages.key_frames import Content
from osediff_video.temporal.compensation import add_warped, block_motion
from osediff_video.temporal.flow import Motion
from osediff_video.temporal.pixel_blend import PixelBlend, holding_still
from osediff_video.types import Frame
from osediff_video.types.frame import Picture, scaled

LIMIT = 8 * 256
"""The largest change of luma, in 16-bit code values. No ghost can be stronger."""

UNSETTLED = 12.0
"""As in `StillBlend`, but it fades later: the noise of a scene's first frame is carried until the next key frame."""

LIGHT_PX, LIGHT_LIMIT = 8, 128
"""The mean of such a square of the source changes by no more than this, so a fade does not lag."""


class LumaBlend(Stage):
    """Blend luma with the previous result, along the flow that `KeyFrames` found. A repeated frame repeats it."""

    context, uses_device = TemporalBlend.context, False

    def __init__(self, overrides: SceneOverrides) -> None:
        self.overrides = overrides

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        pixels: Picture | None = None
        for frame in frames:
            content, scene, planes = frame.side[Content], self.overrides.at(frame), frame.planes
            assert planes is not None
            if pixels is None or not content.repeated:
                own, source = planes.y.astype(np.float32), content.source_luma()
                strength = scene.options.temporal_strength
                if pixels is None or content.motion is None:
                    luma, seen = own, source + UNSETTLED * (frame.cut or frame.index == 0)
                elif scene.upscaler.shimmers:
                    motion = holding_still(content.motion, np.abs(source - seen), strength)
                    luma, seen = blended(own, luma, motion), PixelBlend(1, 1).mixed(source, seen, motion)
                else:  # invented texture that was held would jump at the next segment
                    luma = blended(
                        own, luma, Motion(content.motion.flow, np.float32(strength) * content.motion.confidence)
                    )
                planes = replace(planes, y=scaled(luma, 1, cv2.CV_16U))
                if scene.upscaler.options.keep_tones:
                    pixels = with_tones_of(with_depth(content.picture.planes.rgb, np.uint16), planes.rgb)
                else:
                    pixels = planes.rgb if content.picture.is_rgb else planes
            side = {kind: data for kind, data in frame.side.items() if kind is not Content}
            yield replace(frame, pixels=pixels, side=side)


def blended(own: Floats, previous: Floats, motion: Motion) -> Floats:
    change, size = np.zeros_like(own), own.shape[::-1]
    weight = cv2.blur(motion.confidence, (3, 3))
    add_warped(change, previous, block_motion(cv2.merge([motion.flow, np.ones_like(weight)]), own.shape), own)
    cells = [-(-side // LIGHT_PX) for side in weight.shape]
    light = resized(weight * cv2.resize(change, weight.shape[::-1]), cells) / (resized(weight, cells) + 1e-3)
    change -= cv2.resize(light - light.clip(-LIGHT_LIMIT, LIGHT_LIMIT), size)
    change *= cv2.resize(np.minimum(weight, motion.confidence), size)  # a weight for each block would show as a grid
    return np.add(own, change.clip(-LIMIT, LIMIT, out=change), out=change)
