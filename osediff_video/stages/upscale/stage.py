"""Run a single-image model on the anchors: one frame for each CPU worker, else in batches. Results keep their order."""

from collections import deque
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import closing
from dataclasses import replace
from functools import cache, partial
from itertools import chain
from typing import NamedTuple

from image_core.arrays.color import ColorStats
from image_core.arrays.placement import to_host
from image_core.device.memory import trim_heap
from image_core.errors import NotFiniteError
from image_core.images import ImageArray
from image_core.upscalers.interface import Prediction, Request, Size, Upscaler
from osediff_video.flow.estimate import count_flow_threads
from osediff_video.planes.picture import Picture
from osediff_video.prefetch import QUEUE_BYTES, is_in_step, map_ahead, parallel_map
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.shots.prompts import ScenePrompts
from osediff_video.stage import Format, Stage, describe_place
from osediff_video.stages.motion import get_movement
from osediff_video.stages.pace import Pace
from osediff_video.stages.upscale.anchors import LONGEST_INTERVAL, Between
from osediff_video.stages.upscale.overlap import Marked, has_room_to_overlap, join_idle_batches
from osediff_video.types import Frame

LATENT_BYTES, FEATURE_BYTES = 4 + 12, 128 * 4 + 12
"""Of an output pixel while it waits for the latent blend: the start, and a latent or the features of `sd21`."""

WAITING_BYTES = 64
"""Of a source pixel of a frame that waits for an anchor: its planes, their restoration and the optical flow."""

TRIM_FRAMES, TRIM_PIXELS = 16, 8 << 20
"""Freed memory is returned to the system after this many frames and pixels, not sooner: it has to be cleared again."""

Wait = Callable[[], Prediction]
Started = list[tuple[Frame, Wait | None]]
"""Frames, each with a function that waits for its result; None if it is skipped."""


class Call(NamedTuple):
    """Hold a batch, and what the model is asked for its new frames."""

    batch: Marked
    model: Upscaler
    requests: list[Request]


class Detail(Stage):
    """Upscale to `size` what `Anchors` has chosen, from the restored picture if there is one. Raises NotFiniteError.

    interval: that of `Anchors`. prompts: None for a model without a tagger.
    """

    restarts = False  # the workers would run dry at every segment
    pace: Pace | None = None

    def __init__(
        self, scenes: SceneOverrides, source: Format, size: Size, interval: int, prompts: ScenePrompts | None = None
    ) -> None:
        self.scenes, self.source, self.size, self.interval, self.prompts = scenes, source, size, interval, prompts
        self.model, self.video = scenes.usual.upscaler, scenes.usual.options
        if self.video.temporal == "latent":
            self.frame_bytes = size[0] * size[1] * (FEATURE_BYTES if self.model.generative else LATENT_BYTES)
        # the draws for the uncertainty need the network again after the model's call
        self.may_overlap = self.model.is_on_gpu and not self.video.uncertainty
        if self.may_overlap and not self.video.realtime:
            self.queued_frames = LONGEST_INTERVAL + 1

    def output(self, source: Format) -> Format:
        return replace(source, height=self.size[0], width=self.size[1])

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        count = self.count_batch(self.model)
        batches = self.batch(mark_unchanged(frames, count > 1))
        overlaps = self.may_overlap and not is_in_step() and has_room_to_overlap(self.source, self.size, count)
        trim_frames = max(TRIM_FRAMES, TRIM_PIXELS // (self.size[0] * self.size[1]))
        with closing(self.run_overlapped(batches) if overlaps else self.run_on_workers(batches)) as results:
            for number, frame in enumerate(results, 1):
                yield frame
                if number % trim_frames == 0:
                    trim_heap()

    def run_overlapped(self, batches: Iterator[Marked]) -> Generator[Frame]:
        """Let the model compute in this thread, between one that prepares and one that finishes."""
        calls = map(self.make_call, join_idle_batches(batches, LONGEST_INTERVAL))
        with (
            closing(map_ahead(calls, self.prepare_call)) as prepared,
            closing(map_ahead(self.start_calls(prepared, self.compute_call), self.finish_batch)) as finished,
        ):
            yield from chain.from_iterable(finished)

    def run_on_workers(self, batches: Iterator[Marked]) -> Generator[Frame]:
        workers = 1 if is_in_step() else self.model.workers.count
        pixels = self.size[0] * self.size[1]
        waiting = deque[tuple[Frame, Wait | None]]()
        # without skipped frames, every second worker has one more frame to start with; more would only take memory
        spare = 1 + min(workers // 2, QUEUE_BYTES // (6 * pixels)) if self.interval == 1 and workers > 1 else 0
        in_flight = (workers - 1 + spare) * self.count_batch(self.model)
        frame_bytes = WAITING_BYTES * self.source.height * self.source.width
        most = max(LONGEST_INTERVAL, in_flight, 4 * QUEUE_BYTES // frame_bytes)
        for started in chain.from_iterable(self.start_calls(map(self.make_call, batches), self.submit_call)):
            waiting.append(started)
            while waiting and (waiting[0][1] is None or count_running(waiting) > in_flight or len(waiting) > most):
                yield self.finish(*waiting.popleft())
        while waiting:
            yield self.finish(*waiting.popleft())

    def start_calls(self, calls: Iterator[Call], start: Callable[[Call], list[Wait]]) -> Iterator[Started]:
        """Start the model for each batch. A frame that is not new gets the result of the last one that was."""
        last: Wait | None = None
        for call in calls:
            waits = iter(start(call) if call.requests else ())
            started: Started = []
            for frame, is_new in call.batch:
                last = next(waits) if is_new else last
                started.append((frame, None if is_skipped(frame) else last))
            yield started

    def batch(self, frames: Iterator[tuple[Frame, bool]]) -> Iterator[Marked]:
        """Group frames so that the new ones among them make one call of the model.

        The batch decides how torch rounds, so it must not depend on where a job was resumed: batches end at boundaries,
        and where frames are skipped, each regular anchor is alone.
        """
        batch: Marked = []
        for frame, is_new in frames:
            model = self.scenes.at(frame).upscaler
            is_alone = model.uses_torch and self.interval > 1 and frame.index % self.interval == 0
            if batch and (is_alone or frame.boundary or frame.cut or get_settings(batch[0][0]) != get_settings(frame)):
                yield batch
                batch = []
            batch.append((frame, is_new))
            most = 1 if is_alone else self.count_batch(model)
            if (
                not batch[0][1]
                or count_running(batch) >= most
                or len(batch) >= max(most * self.interval, LONGEST_INTERVAL)
            ):
                yield batch
                batch = []
        if batch:
            yield batch

    def count_batch(self, model: Upscaler) -> int:
        return 1 if is_in_step() else model.scheduler.count_batch(*self.size)

    def make_call(self, batch: Marked) -> Call:
        frames = list_new_frames(batch)
        model = self.choose_model(frames[0]) if frames else self.model
        return Call(batch, model, [self.make_request(frame, model) for frame in frames])

    def prepare_call(self, call: Call) -> Call:
        threads = min(len(call.requests), count_flow_threads(*self.source.size)) or 1
        prepared = parallel_map(call.requests, lambda request: call.model.prepare(request, self.size), threads)
        return call._replace(requests=list(prepared))

    def compute_call(self, call: Call) -> list[Wait]:
        """Run the model now. What is returned only finishes each result, and may be called in another thread."""
        return [cache(wait().download().complete) for wait in self.submit_call(call)]

    def submit_call(self, call: Call) -> list[Wait]:
        frames = list_new_frames(call.batch)
        wait = call.model.submit_batch(call.requests, self.size)

        @cache
        def collect() -> list[Prediction]:
            try:
                return wait()
            except NotFiniteError as error:
                raise NotFiniteError(error.index, describe_place(frames[error.index], self.source)) from error

        return [partial(take, collect, place) for place in range(len(frames))]

    def choose_model(self, frame: Frame) -> Upscaler:
        model = self.scenes.at(frame).upscaler
        if model.options.keep_tones and self.video.temporal != "off":  # they are restored after the temporal mixing
            return model.with_options(replace(model.options, keep_tones=False))
        return model

    def make_request(self, frame: Frame, model: Upscaler) -> Request:
        is_restored, video = isinstance(frame.pixels, Picture), self.video
        image = frame.side[Picture].read_source_rgb() if is_restored else frame.image
        return Request(
            image,
            frame.side.get(ColorStats),
            self.prompts.embed(frame.index, frame.cut, image) if self.prompts and model.prompter else None,
            start=frame.rgb if is_restored else None,
            is_multi_frame=is_restored and video.temporal != "off" and video.fuse is not False,
            regions=frame.side[Between].regions if Between in frame.side else (),
            defers_decoding=video.temporal == "latent",
            deep=True,
            is_video=True,
        )

    def finish_batch(self, started: Started) -> list[Frame]:
        return [self.finish(frame, wait) for frame, wait in started]

    def finish(self, frame: Frame, wait: Wait | None) -> Frame:
        if wait is None:
            return replace(frame, pixels=frame.side[Picture])
        prediction = wait()
        if self.video.uncertainty:
            from osediff_video.stages.upscale.uncertainty import write_uncertainty  # imports torch

            model = self.choose_model(frame)
            write_uncertainty(frame.index, model, self.make_request(frame, model), prediction, self.video)
        if prediction.decode:
            return replace(frame, pixels=frame.side[Picture]).with_side(prediction)
        return attach_result(frame, prediction.image)


def attach_result(frame: Frame, image: ImageArray) -> Frame:
    """Return a frame with the model's result as planes, which take half the memory; an RGB source stays exact."""
    picture = frame.side[Picture]
    result = replace(frame, pixels=image if picture.device else to_host(image))
    return result if picture.is_rgb else replace(frame, pixels=picture.convert_result(result))


def list_new_frames(batch: Marked) -> list[Frame]:
    return [frame for frame, is_new in batch if is_new]


def count_running(frames: Iterable[tuple[Frame, object]]) -> int:
    return sum(bool(work) for _, work in frames)


def is_skipped(frame: Frame) -> bool:
    return Between in frame.side and not frame.side[Between].regions


def mark_unchanged(frames: Iterator[Frame], is_batched: bool) -> Iterator[tuple[Frame, bool]]:
    """Yield each frame with whether the model has to run: it is not skipped, and differs from the last one computed."""
    last, has_changed = None, True
    for frame in frames:
        movement = get_movement(frame)
        has_changed |= (is_batched and frame.boundary) or not (movement.is_identical and movement.is_repeated)
        asked = get_settings(frame), frame.side.get(ColorStats), frame.side.get(Between, Between(0)).regions
        if is_new := not is_skipped(frame) and (has_changed or asked != last):
            last, has_changed = asked, False
        yield frame, is_new


def get_settings(frame: Frame) -> tuple[object, ...]:
    return frame.settings_index, frame.damage


def take(wait: Callable[[], list[Prediction]], place: int) -> Prediction:
    return wait()[place]
