"""Give the frames that the model skipped the detail of the key frames on both sides, each warped once."""

from collections.abc import Iterator
from functools import cached_property

import cv2
import numpy as np
from torch import Tensor

from image_core.device.transfer import upload
from image_core.images import white_of
from image_core.upscalers.interface import Prediction
from osediff_video.filters.yuv import Floats, resized
from osediff_video.options import VideoOptions
from osediff_video.stage import Stage
from osediff_video.stages.key_frames import Between
from osediff_video.temporal.flow import Motion
from osediff_video.temporal.model_input import as_frame, predicted
from osediff_video.temporal.moving import WarpMixer
from osediff_video.types import Frame

CONTENT_SIGMA_PX = 1.0
"""Of a source that is not restored, what is finer counts as detail: it holds the noise that the model removes."""


class CarryDetail(Stage):
    """Follow `KeyFrames` and the model. The frames are warped on the CPU."""

    restarts = False

    def __init__(self, options: VideoOptions) -> None:
        self.context = self.lookahead = options.detail_interval - 1

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        earlier, waiting = None, list[Frame]()
        for frame in frames:
            if Between in frame.side:
                waiting.append(frame)
                continue
            later = Layers(frame)
            # only context and lookahead lack a key frame on one side
            yield from (carried(Layers(one), earlier, later) if earlier else one for one in waiting)
            yield frame
            earlier, waiting = later, []
        yield from waiting


class Layers:
    """Split a frame, in 16-bit code values. start: the model's input. content: what of that is never carried."""

    def __init__(self, frame: Frame) -> None:
        self.frame, step = frame, predicted(frame)
        image = step.frame.image if step.start is None else Prediction(step.start).array()
        self.start = image * np.float32(65535 / white_of(image))
        self.content = cv2.GaussianBlur(self.start, (0, 0), CONTENT_SIGMA_PX) if step.start is None else self.start

    @cached_property
    def detail(self) -> Floats:
        image = self.frame.image
        return image * np.float32(65535 / white_of(image)) - resized(self.content, self.frame.size)


def carried(own: Layers, earlier: Layers, later: Layers) -> Frame:
    between: Between = own.frame.side[Between]
    size, way, before, after = own.frame.size, between.way, between.earlier, between.later
    found = np.minimum(before.confidence + after.confidence, 1)
    second = found * way * after.confidence / (way * after.confidence + (1 - way) * before.confidence + 1e-6)
    first = (found - second) / (1 - second + 1e-6)  # the second mix keeps 1 - second of it
    detail = np.zeros_like(earlier.detail)
    for key, motion in ((earlier, Motion(before.flow, first)), (later, Motion(after.flow, second))):
        WarpMixer(motion, *size).mix(key.detail, detail, slice(0, size[0]), detail := np.empty_like(detail))
    small = own.start if own.content is own.start else cv2.blendLinear(own.content, own.start, found, 1 - found)
    step, image = predicted(own.frame), cv2.add(resized(small, size), detail, dtype=cv2.CV_16U)
    computed = step.prediction.image  # the blend needs all frames on one device
    return as_frame(
        step.with_prediction(Prediction(upload([image], computed.device)[0] if isinstance(computed, Tensor) else image))
    )
