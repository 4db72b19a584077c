"""Restore frames with any model for single RGB images, such as a community model or the plain resize."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import partial

from image_core.color import with_tones_of
from image_core.device.memory import trim_heap
from image_core.device.transfer import Download
from image_core.images import AnyImage
from image_core.upscalers.interface import Upscaler
from osediff_video.job.folder import Job
from osediff_video.plan import VideoPlan
from osediff_video.restorers.estimator import flow_estimator
from osediff_video.restorers.inference import with_predictions
from osediff_video.restorers.live import LiveScheduler
from osediff_video.restorers.queues import overlapped, step_bytes, watch
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.shots.scenes import Scenes
from osediff_video.temporal.blend import WARMUP_FRAMES, Blend, blend_frames, choose_blend
from osediff_video.temporal.color_stats import STATS_SPAN, smooth_color_stats
from osediff_video.temporal.flow import dis_flow, flow_threads
from osediff_video.temporal.model_input import ModelInput, Predicted, with_optical_flow
from osediff_video.temporal.neighbours import LEAD_FRAMES
from osediff_video.types import Frame

TRIM_FRAMES, TRIM_BYTES = 16, 24 << 20
"""Freed memory is returned to the system after this many frames and bytes, not sooner: it has to be cleared again."""


class FramewiseRestorer:
    """Implement `Restorer`: optical flow, the model, the temporal blend. Raises MediaError or CheckpointError.

    job: may hold colour statistics from its first pass.
    """

    lookahead_frames = 0
    fuse = False

    def __init__(self, plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None = None) -> None:
        options, info = plan.options, plan.info
        self.plan, self.upscaler, self.first_pass = plan, upscaler, job.first_pass if job else None
        self.overrides = SceneOverrides(scenes.shots, options, upscaler)
        self.estimate, self.temporal = flow_estimator(plan, upscaler), options.temporal != "off"
        self.sizes = step_bytes(plan, self.temporal, self.fuse)
        size, shape = (plan.height, plan.width), (info.height, info.width, 3)
        self.live = (
            LiveScheduler(self.overrides, size, shape, info.frame_rate, options.latency_s) if options.realtime else None
        )
        self.pace = self.live.pace if self.live else None
        self.one_thread = upscaler.device_type == "mps"  # two in torch at once end the process there, in torch 2.14

    @property
    def context_frames(self) -> int:
        if not self.temporal:
            return 0
        # without a first pass, the statistics for the colour fix are smoothed on the way
        smoothing = STATS_SPAN if self.first_pass is None and self.overrides.smooths_color_stats else 0
        return max(WARMUP_FRAMES + smoothing, LEAD_FRAMES if self.fuse else 0)

    def restore(self, frames: Iterator[Frame], first: int, start: int, end: int | None) -> Iterator[Frame]:
        predicted = self.predicted(self.needed(self.prefetched(self.inputs(frames, first)), first, start, end), start)
        return self.downloaded((step, image) for step, image in self.blended(predicted) if step.position >= start)

    def needed(self, inputs: Iterator[ModelInput], first: int, start: int, end: int | None) -> Iterator[ModelInput]:  # noqa: ARG002
        """Yield the inputs that the model computes: from the blend's warm-up to before `end`."""
        return (step for step in inputs if step.position >= start - WARMUP_FRAMES and step.position != end)

    def inputs(self, frames: Iterable[Frame], first: int) -> Iterator[ModelInput]:
        """Yield the frames from number `first` on with their optical flow and the statistics for the colour fix."""
        live, first_pass, info = self.live, self.first_pass, self.plan.info
        self.upscaler.workers.set_threads()  # for RAFT
        # RAFT has the device or all cores as it is; a live frame would wait for the others in flight
        threads = 1 if self.estimate is not dis_flow or live is not None else flow_threads(info.height, info.width)
        wanted = live.wants_flow if live else lambda: True
        inputs = with_optical_flow(
            frames, first, self.estimate if self.temporal else None, wanted, threads, rough=self.fuse
        )
        if not self.overrides.smooths_color_stats:
            return inputs
        if first_pass is None:
            return smooth_color_stats(inputs)
        return (replace(step, color_stats=first_pass.color_stats_at(step.position)) for step in inputs)

    def prefetched(self, inputs: Iterator[ModelInput]) -> Iterator[ModelInput]:
        uses_torch = self.fuse or self.upscaler.prompter is not None or self.plan.options.flow != "dis"
        if self.one_thread and uses_torch:
            return inputs
        return overlapped(inputs, self.sizes.model_input, partial(watch, self.plan))

    def predicted(self, inputs: Iterable[ModelInput], start: int) -> Iterator[Predicted]:  # noqa: ARG002
        """Run the model. Frames before number `start` only warm up the blend."""
        keep_latent = self.plan.options.temporal == "latent"
        return self.live(inputs) if self.live else with_predictions(inputs, self.plan, self.overrides, keep_latent)

    def blended(self, predicted: Iterator[Predicted]) -> Iterator[tuple[Predicted, AnyImage]]:
        if not self.temporal:
            return ((step, step.prediction.image) for step in predicted)
        queued = predicted if self.one_thread else overlapped(predicted, self.sizes.predicted)
        return blend_frames(queued, self.blend_for, self.plan.segment_frames)

    def blend_for(self, frame: Frame) -> Blend:
        scene = self.overrides.at(frame)
        return choose_blend(scene.options, scene.upscaler)

    def downloaded(self, results: Iterable[tuple[Predicted, AnyImage]]) -> Iterator[Frame]:
        between = max(TRIM_FRAMES, TRIM_BYTES // self.sizes.result)
        for number, (frame, download) in enumerate(overlapped(self.downloads(results), self.sizes.result), 1):
            yield replace(frame, image=download.array())
            if number % between == 0:
                trim_heap()

    def downloads(self, results: Iterable[tuple[Predicted, AnyImage]]) -> Iterator[tuple[Frame, Download]]:
        """Start copying each result from its device. Flow and latents are dropped before the encoder's queue."""
        self.upscaler.workers.set_threads()  # for tones
        for step, image in results:
            upscaler = self.overrides.at(step.frame).upscaler
            yield step.frame, Download(with_source_tones(step.frame, image, upscaler) if self.temporal else image)


def with_source_tones(frame: Frame, blended: AnyImage, upscaler: Upscaler) -> AnyImage:
    """Apply `keep_tones` again: the blend and the fusion have brought in the tones of other frames."""
    return with_tones_of(frame.image, blended) if upscaler.options.keep_tones else blended
