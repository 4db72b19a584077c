"""Run a single-image model on the anchors: one frame for each CPU worker, else in batches. Results keep their order."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import cache, partial
from typing import cast

from image_core.arrays.color import ColorStats
from image_core.device.memory import trim_heap
from image_core.errors import NotFiniteError
from image_core.upscalers.interface import Prediction, Request, Size, Upscaler
from osediff_video.planes.picture import Picture
from osediff_video.prefetch import QUEUE_BYTES, is_in_step
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.shots.prompts import ScenePrompts
from osediff_video.stage import Format, Stage, describe_place
from osediff_video.stages.motion import get_movement
from osediff_video.stages.pace import Pace
from osediff_video.stages.upscale.anchors import LONGEST_INTERVAL, Between
from osediff_video.stages.upscale.calls import Result, decode_latent, encode_batch, infer_batch
from osediff_video.stages.upscale.values import Latent, ModelInput, attach_result
from osediff_video.types import Frame

LATENT_BYTES, FEATURE_BYTES = 4 + 12, 128 * 4 + 12
"""Of an output pixel while it waits for the latent blend: the start, and a latent or the features of `sd21`."""

WAITING_BYTES = 64
"""Of a source pixel of a frame that waits for an anchor: its planes, their restoration and the optical flow."""

TRIM_FRAMES, TRIM_PIXELS = 16, 8 << 20
"""Freed memory is returned to the system after this many frames and pixels, not sooner: it has to be cleared again."""

Wait = Callable[[], Result]

Marked = list[tuple[Frame, bool]]
"""Frames, each with whether the model has to run for it."""


class Detail(Stage):
    """Upscale to `size` what `Anchors` has chosen, from the restored picture if there is one. Raises NotFiniteError.

    After `Preprocess` it runs only the networks, and for `LatentBlend` only up to the latent.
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
        # a generative model takes so long that the host's work is better done in threads beside it
        self.is_asynchronous = not self.model.generative and self.model.find_array_device(size) is not None

    def output(self, source: Format) -> Format:
        return replace(source, height=self.size[0], width=self.size[1])

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        batches = self.batch(mark_unchanged(frames, self.count_batch(self.model) > 1))
        trim_frames = max(TRIM_FRAMES, TRIM_PIXELS // (self.size[0] * self.size[1]))
        for number, frame in enumerate(self.run_on_workers(batches), 1):
            yield frame
            if number % trim_frames == 0 and not self.is_asynchronous:
                trim_heap()

    def run_on_workers(self, batches: Iterator[Marked]) -> Iterator[Frame]:
        workers = 1 if is_in_step() else self.model.workers.count
        pixels = self.size[0] * self.size[1]
        waiting = deque[tuple[Frame, Wait | None]]()
        # without skipped frames, every second worker has one more frame to start with; more would only take memory
        spare = 1 + min(workers // 2, QUEUE_BYTES // (6 * pixels)) if self.interval == 1 and workers > 1 else 0
        in_flight = (workers - 1 + spare) * self.count_batch(self.model)
        frame_bytes = WAITING_BYTES * self.source.height * self.source.width
        most = max(LONGEST_INTERVAL, in_flight, 4 * QUEUE_BYTES // frame_bytes)
        for started in self.start_batches(batches):
            waiting.append(started)
            while waiting and (waiting[0][1] is None or count_running(waiting) > in_flight or len(waiting) > most):
                yield self.finish(*waiting.popleft())
        while waiting:
            yield self.finish(*waiting.popleft())

    def start_batches(self, batches: Iterator[Marked]) -> Iterator[tuple[Frame, Wait | None]]:
        """Yield each frame with what waits for its result. One that is not new gets that of the last one that was."""
        last: Wait | None = None
        for batch in batches:
            new_frames = [frame for frame, is_new in batch if is_new]
            waits = iter(self.submit(new_frames) if new_frames else ())
            for frame, is_new in batch:
                last = next(waits) if is_new else last
                yield frame, None if is_skipped(frame) else last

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

    def submit(self, frames: list[Frame]) -> list[Wait]:
        model = self.choose_model(frames[0])
        items = [frame.side.get(ModelInput) or self.make_request(frame, model) for frame in frames]
        step = encode_batch if self.video.temporal == "latent" else infer_batch
        wait = model.submit_batch(partial(step, model), items, self.size)

        @cache
        def collect() -> list[Result]:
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
            deep=True,
            is_video=True,
        )

    def finish(self, frame: Frame, wait: Wait | None) -> Frame:
        if wait is None:
            return replace(frame, pixels=frame.side[Picture])
        result = wait()
        if self.video.uncertainty:
            from osediff_video.stages.upscale.uncertainty import write_uncertainty  # imports torch

            model = self.choose_model(frame)
            shown = decode_latent(result, None, self.size)[0] if isinstance(result, Latent) else result
            write_uncertainty(frame.index, model, self.make_request(frame, model), cast(Prediction, shown), self.video)
        if isinstance(result, Prediction):
            return attach_result(frame, result.image)
        return replace(frame, pixels=frame.side[Picture]).with_side(result)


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


def take(wait: Callable[[], list[Result]], place: int) -> Result:
    return wait()[place]
