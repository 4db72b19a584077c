"""Let a cascade start from the recurrent result of its compact network."""

import sys
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import chain, pairwise

import cv2
import numpy as np

from image_core.compact.doubler import Doubler, Floats, Neighbour
from image_core.compact.rgb import double_image, network_luma
from osediff_video.temporal.blend import WARMUP_FRAMES
from osediff_video.temporal.flow import Motion, dis_flow
from osediff_video.temporal.model_input import ModelInput, with_optical_flow
from osediff_video.types import Frame, ImageArray

LEAD_FRAMES = WARMUP_FRAMES + 6
"""The recurrence restarts this many frames before each segment: six before the blend does."""

MIN_CONFIDENCE = 0.1
"""Mean over a frame, below which the recurrence restarts: after a flash or a missed cut it would leave a ghost."""

Result = tuple[ImageArray, Floats]


def with_doubled(inputs: Iterable[ModelInput], doubler: Doubler, segment_frames: int) -> Iterator[ModelInput]:
    """Give every frame its start, at twice its size. Reads one frame ahead."""
    last: Result | None = None
    warm: Result | None = None
    for step, following in pairwise(chain(inputs, [None])):
        assert step is not None
        left = segment_frames - step.position % segment_frames
        if left == WARMUP_FRAMES:
            last, warm = warm, None
        last = doubled(doubler, step, following, last)
        if WARMUP_FRAMES < left <= LEAD_FRAMES:
            warm = doubled(doubler, step, following, warm)
        yield replace(step, start=last[0])


def doubled(doubler: Doubler, step: ModelInput, following: ModelInput | None, last: Result | None) -> Result:
    """Double one frame. A repeated frame repeats the result, so that it cannot drift."""
    if last is not None and step.repeated:
        return last
    previous = ahead = None
    if last is not None and (flow := cell_flow(step.motion)) is not None:
        previous = Neighbour(last[1], flow)
    if following is not None and (flow := cell_flow(following.motion)) is not None:
        ahead = Neighbour(network_luma(following.frame.image), -flow)
    return double_image(doubler, step.frame.image, previous, ahead)


def cell_flow(motion: Motion | None) -> Floats | None:
    """Return the optical flow on the grid of the compact network; None between unrelated frames."""
    if motion is None or motion.confidence.mean() < MIN_CONFIDENCE:
        return None
    height, width = motion.flow.shape[:2]
    padded = cv2.copyMakeBorder(motion.flow, 0, -height % 4, 0, -width % 4, cv2.BORDER_REPLICATE)
    cells = cv2.resize(padded, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA)
    return np.ascontiguousarray(cells.transpose(2, 0, 1) / 2, np.float32)


def doubled_shot(images: Iterable[ImageArray], doubler: Doubler) -> list[ModelInput]:
    """Return the start and the optical flow of each image of one scene, as a job computes them."""
    frames = (Frame(image, number) for number, image in enumerate(images))
    return list(with_doubled(with_optical_flow(frames, 0, dis_flow, rough=True), doubler, sys.maxsize))
