"""Choose the frames that the model runs on, and match every other frame with the key frame on each side."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import white_of
from image_core.upscalers.interface import Prediction
from osediff_video.filters.yuv import Floats, resized
from osediff_video.options import VideoOptions
from osediff_video.stage import Format, Stage
from osediff_video.temporal.coarse_flow import coarse_flow
from osediff_video.temporal.flow import Motion, largest, positions
from osediff_video.temporal.model_input import model_input
from osediff_video.types import Frame

AGREES, DIFFERS = 8.0, 20.0
"""In 8-bit code values: confidence falls from 1 to 0 over this range of the error that remains after the warp."""

MOST_UNMATCHED, MOST_IN_REGION, REGION_PX = 0.06, 0.5, 32
"""With auto, so much of a frame's edges, and of any region, may be found in neither key frame."""

MATCH_BYTES = 2 * 12


@dataclass(frozen=True)
class Between:
    """Mark a frame that the model skips. way: its place from the earlier key frame, 0, to the later one, 1."""

    earlier: Motion
    later: Motion
    way: float


class Smoothed(NamedTuple):
    """Hold a frame with its picture at the source's size, in 8-bit code values."""

    frame: Frame
    rgb: Floats
    luma: NDArray[np.uint8]


class KeyFrames(Stage):
    """Attach `Between` to all frames but the first and last of a scene and every Nth; auto adds more key frames."""

    restarts = False

    def __init__(self, options: VideoOptions, source: Format) -> None:
        self.size, self.adapts, self.interval = source.size, options.detail_every == "auto", options.detail_interval
        self.context = self.lookahead = self.interval - 1
        self.frame_bytes = MATCH_BYTES * source.height * source.width

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        group: list[Smoothed] = []
        for frame in frames:
            if frame.cut or not group:
                yield from self.marked(group)
                group = [self.smoothed(frame)]
                yield frame
                continue
            group.append(self.smoothed(frame))
            if frame.index % self.interval == 0:  # by the frame's number, so that a resumed job has the same groups
                yield from self.marked(group)
                group = group[-1:]
        yield from self.marked(group)

    def smoothed(self, frame: Frame) -> Smoothed:
        frame = frame if frame.pixels is model_input(frame).frame.pixels else replace(frame, pixels=frame.rgb)
        image = Prediction(frame.rgb).array()
        rgb = cv2.GaussianBlur(resized(image, self.size) * np.float32(255 / white_of(image)), (0, 0), 0.8)
        return Smoothed(frame, rgb, cv2.convertScaleAbs(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY)))

    def marked(self, group: Sequence[Smoothed]) -> Iterator[Frame]:
        """Yield all but the first of some frames, of which the first and the last are key frames."""
        if len(group) < 3 or all(model_input(one.frame).repeated for one in group[1:]):
            yield from (one.frame for one in group[1:])
            return
        found, middle = {}, len(group) // 2
        for place in sorted(range(1, len(group) - 1), key=lambda place: abs(place - middle)):
            own = group[place]
            found[place] = Between(matched(own, group[0]), matched(own, group[-1]), place / (len(group) - 1))
            if self.adapts and not is_covered(own, found[place]):
                yield from self.marked(group[: place + 1])
                yield from self.marked(group[place:])
                return
        yield from (with_mark(group[place].frame, found[place]) for place in sorted(found))
        yield group[-1].frame


def with_mark(frame: Frame, between: Between) -> Frame:
    step = model_input(frame)
    return frame.with_side(replace(step, frame=step.frame.with_side(between)))


def matched(own: Smoothed, key: Smoothed) -> Motion:
    flow = cv2.blur(cv2.merge(list(coarse_flow(own.luma, key.luma))), (5, 5))
    warped = cv2.remap(key.rgb, positions(*own.luma.shape) + flow, None, cv2.INTER_LINEAR, None, cv2.BORDER_REPLICATE)
    error = cv2.blur(cv2.dilate(largest(warped - own.rgb), np.ones((3, 3))), (3, 3))
    return Motion(flow, ((DIFFERS - error) / (DIFFERS - AGREES)).clip(0, 1))


def is_covered(own: Smoothed, between: Between) -> bool:
    missing = (1 - between.earlier.confidence - between.later.confidence).clip(0, 1)
    edges = cv2.morphologyEx(own.luma, cv2.MORPH_GRADIENT, np.ones((3, 3)))
    in_region = cv2.blur(missing, (REGION_PX, REGION_PX), borderType=cv2.BORDER_CONSTANT).max()
    return bool((missing * edges).sum() <= MOST_UNMATCHED * edges.sum() and in_region <= MOST_IN_REGION)
