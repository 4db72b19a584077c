"""Keep a GPU busy: the host's work before and after the model's networks runs in stages of its own."""

from collections.abc import Callable, Iterator
from contextlib import closing
from operator import call

from image_core.device.free_memory import free_ram
from image_core.images import ImageArray
from osediff_video.prefetch import map_ahead
from osediff_video.stage import Stage
from osediff_video.stages.recurrent.stage import LONGEST_HOLD
from osediff_video.stages.upscale.stage import Detail, mark_unchanged
from osediff_video.stages.upscale.values import ModelInput, ModelOutput, attach_result
from osediff_video.types import Frame

IMAGE_BYTES = 12
"""Of a pixel of a network's input or output."""

IMAGES_IN_FLIGHT = 3
"""For each frame of a batch: an input that is being made, and an input and an output that are being finished."""

LARGEST_SCALE = 4
"""A network of a fixed scale writes so many times the source's sides, whatever the output's size."""

SHARE_OF_RAM = 0.25


class Preprocess(Stage):
    """Attach a `ModelInput` to each frame that `detail` will compute, a batch ahead."""

    restarts = False

    def __init__(self, detail: Detail) -> None:
        self.detail = detail
        self.queued_frames = count_to_next_work(detail)
        self.uses_device = detail.prompts is not None
        self.frame_bytes = IMAGE_BYTES * detail.size[0] * detail.size[1]

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        batch = self.detail.count_batch(self.detail.model)
        works = (self.plan_work(frame, is_new) for frame, is_new in mark_unchanged(frames, batch > 1))
        return map_ahead(works, call, batch)

    def plan_work(self, frame: Frame, is_new: bool) -> Callable[[], Frame]:
        if not is_new:
            return lambda: frame
        model = self.detail.choose_model(frame)
        request = self.detail.make_request(frame, model)  # in this thread, since a tagger uses the device
        return lambda: frame.with_side(ModelInput(model.preprocess_request(request, self.detail.size)))


class Postprocess(Stage):
    """Make a frame's picture of its `ModelOutput`."""

    restarts = False
    uses_device = False

    def __init__(self, detail: Detail) -> None:
        self.detail = detail
        self.queued_frames = count_to_next_work(detail)
        self.frame_bytes = -IMAGE_BYTES * detail.size[0] * detail.size[1]  # it frees the input

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        last = None
        batch = self.detail.count_batch(self.detail.model)
        with closing(map_ahead(pair_with_new_output(frames), postprocess, batch)) as results:
            for frame, image in results:
                last = last if image is None else image
                yield attach_result(frame, last) if last is not None and ModelOutput in frame.side else frame


def count_to_next_work(detail: Detail) -> int:
    """Return how many frames a queue must hold to reach past those that are skipped or repeated."""
    return max(detail.interval, LONGEST_HOLD) + 1


def pair_with_new_output(frames: Iterator[Frame]) -> Iterator[tuple[Frame, ModelOutput | None]]:
    """Yield each output with its first frame only: postprocessing overwrites it."""
    last = None
    for frame in frames:
        output = frame.side.get(ModelOutput, last)
        yield frame, None if output is last else output
        last = output


def postprocess(pair: tuple[Frame, ModelOutput | None]) -> tuple[Frame, ImageArray | None]:
    frame, output = pair
    return frame, output.model.postprocess_output(output.inputs, output.values) if output else None


def add_overlap(detail: Detail) -> list[Stage]:
    """Return the stages that run a model: `detail` alone, unless the host's work can run beside a GPU."""
    model = detail.model
    video = detail.video
    # the draws for the uncertainty need the network again after the model's call
    may_overlap = model.is_on_gpu and model.has_steps and not (video.uncertainty or video.realtime)
    if not may_overlap or detail.is_asynchronous or not has_room_to_overlap(detail):
        return [detail]
    if video.temporal == "latent":  # `LatentBlend` needs each result for the next frame
        return [Preprocess(detail), detail]
    return [Preprocess(detail), detail, Postprocess(detail)]


def has_room_to_overlap(detail: Detail) -> bool:
    source = detail.source
    pixels = max(detail.size[0] * detail.size[1], LARGEST_SCALE**2 * source.height * source.width)
    return detail.count_batch(detail.model) * pixels * IMAGES_IN_FLIGHT * IMAGE_BYTES <= SHARE_OF_RAM * free_ram()
