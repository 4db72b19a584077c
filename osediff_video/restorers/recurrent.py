"""Restore frames on their YUV planes with the compact network, which also reads its last output and the next frame."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from itertools import chain, pairwise

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from image_core.device.memory import Workload
from image_core.device.precision import check_result
from image_core.errors import NotFiniteError
from image_core.models.compact import CompactUpscaler
from osediff_video.ahead import in_threads
from osediff_video.options import VideoOptions
from osediff_video.plan import VideoPlan
from osediff_video.restorers.doubled_planes import Floats, network_input, output_frame, planes_of
from osediff_video.restorers.framewise import flow_estimator
from osediff_video.restorers.queues import overlapped, watch
from osediff_video.shots.scenes import Scenes
from osediff_video.shots.treatment import Treatments
from osediff_video.temporal.blend import Blend, PixelBlend
from osediff_video.temporal.coarse_flow import coarse_flow, flow_image
from osediff_video.temporal.flow import dis_flow, flow_threads, in_pixels
from osediff_video.types import Frame, Planes

WARMUP_FRAMES = 6
"""The recurrence restarts this many frames before each segment, which costs as many more passes of the network."""

QUEUED_BYTES = 48
"""Of a source pixel in a queue: the frame, the network's input and its output."""

Doubled = tuple[Tensor, Tensor]
"""Luma and chroma as the network returns them."""


@dataclass
class Input:
    """Hold a frame as the network reads it.

    flow: to the previous frame; None at a scene change. repeated: it equals the previous frame.
    """

    frame: Frame
    planes: Planes
    luma: Floats
    chroma: Floats
    thumbnail: NDArray[np.uint8]
    flow: Floats | None = None
    repeated: bool = False


class RecurrentRestorer:
    """Implement `Restorer`. Raises MediaError for the list of shots, CheckpointError for options that need a latent."""

    def __init__(self, plan: VideoPlan, upscaler: CompactUpscaler, scenes: Scenes) -> None:
        if plan.options.uncertainty:
            upscaler.need_latent("--uncertainty")
        self.plan, self.upscaler, self.temporal = plan, upscaler, plan.options.temporal != "off"
        self.treatments = Treatments(scenes.shots, plan.options, upscaler)
        self.estimate = flow_estimator(plan, upscaler)
        self.context_frames, self.lookahead_frames = (WARMUP_FRAMES, 1) if self.temporal else (0, 0)

    def restore(self, frames: Iterator[Frame], first: int, start: int) -> Iterator[Frame]:
        plan, begin = self.plan, max(first, start - self.context_frames)
        item_bytes = QUEUED_BYTES * plan.info.height * plan.info.width
        needed = (prepared(frame) for position, frame in enumerate(frames, first) if position >= begin)
        raft = self.estimate is not dis_flow
        threads = 1 if raft else flow_threads(plan.info.height, plan.info.width)
        inputs: Iterator[Input] = in_threads(pairwise(chain([None], needed)), self.with_flow, threads)
        if not (raft and self.upscaler.device.type == "mps"):  # torch 2.14 bears one thread there
            inputs = overlapped(inputs, item_bytes, partial(watch, plan))
        return overlapped(self.finished(overlapped(self.doubled(inputs, begin, start), item_bytes)), item_bytes)

    def with_flow(self, pair: tuple[Input | None, Input | None]) -> Input:
        """Relate the second of two frames to the first."""
        previous, current = pair
        assert current is not None
        if previous is None or current.frame.cut:
            return current
        current.repeated = np.array_equal(current.luma, previous.luma) and np.array_equal(
            current.chroma, previous.chroma
        )
        if current.repeated or not self.temporal:
            return current
        if self.estimate is dis_flow:
            current.flow = coarse_flow(current.thumbnail, previous.thumbnail)
        else:
            self.upscaler.workers.set_threads()
            flow, shape = self.estimate(current.frame.image, previous.frame.image), current.thumbnail.shape
            current.flow = cv2.resize(in_pixels(flow, *shape), shape[::-1]).transpose(2, 0, 1).copy()
        return current

    def doubled(self, inputs: Iterable[Input], begin: int, start: int) -> Iterator[tuple[Input, Floats, Floats]]:
        """Run the network on the frames from number `begin` on, and yield its results from `start` on."""
        length, last, warming = self.plan.segment_frames, None, None
        for position, (current, following) in enumerate(pairwise(chain(inputs, [None])), begin):
            assert current is not None
            if position % length == 0:
                last, warming = warming, None
            if position % length >= length - self.context_frames:
                warming = self.step(current, following, warming, position)
            if position >= start:
                last = self.step(current, following, last, position)
                yield current, last[0][0, 0].cpu().numpy(), last[1][0].cpu().numpy()

    @torch.inference_mode()
    def step(self, current: Input, following: Input | None, last: Doubled | None, position: int) -> Doubled:
        """Double one frame. A repeated frame repeats the result, so that a still picture cannot drift."""
        if last is not None and current.repeated:
            return last
        model, steadier = self.upscaler, steadier_by(self.treatments.at(current.frame).blend)

        def there(array: Floats) -> Tensor:
            return torch.from_numpy(array)[None].to(model.device)

        def work(load: Workload) -> Doubled:
            previous = ahead = None
            if last is not None and current.flow is not None:
                previous = model.warp(last[0], there(current.flow))
            if following is not None and following.flow is not None:  # its negative is close to the forward flow
                ahead = model.warp(there(following.luma[None]), there(-following.flow))
            result = model.double(there(current.luma[None]), there(current.chroma), previous, ahead, load, steadier)
            check_result(result[0])
            return result

        try:
            return model.within_memory(work, (self.plan.height, self.plan.width))
        except NotFiniteError as error:
            time_s = float(current.frame.pts * self.plan.info.time_base)
            raise NotFiniteError(0, f"frame {position + 1}, at {time_s:.3f} s") from error

    def finished(self, doubled: Iterable[tuple[Input, Floats, Floats]]) -> Iterator[Frame]:
        self.upscaler.workers.set_threads()
        for source, luma, chroma in doubled:
            model = self.treatments.at(source.frame).upscaler
            yield output_frame(source.frame, source.planes, luma, chroma, self.plan, model)


def steadier_by(blend: Blend | None) -> float:
    """Map the temporal strength, 0 to 1, to -1 to 1. Its default leaves the network as it was trained."""
    usual = VideoOptions.temporal_strength
    more = blend.low - usual if isinstance(blend, PixelBlend) else 0.0
    return more / (1 - usual if more > 0 else usual)


def prepared(frame: Frame) -> Input:
    planes = planes_of(frame)
    luma, chroma = network_input(planes)
    return Input(frame, planes, luma, chroma, flow_image(luma))
