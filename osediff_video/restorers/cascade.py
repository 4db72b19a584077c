"""Restore frames with a cascade whose first stage is the recurrent restoration network."""

from collections import deque
from collections.abc import Iterator
from dataclasses import replace
from itertools import groupby

from image_core.upscalers.interface import Upscaler
from image_core.upscalers.restoring_cascade import RestoringCascade, first_size
from osediff_video.job.folder import Job
from osediff_video.options import VideoOptions
from osediff_video.plan import VideoPlan
from osediff_video.restorers.one_step import OneStepRestorer
from osediff_video.restorers.recurrent import RecurrentRestorer
from osediff_video.restorers.recurrent_on_gpu import GpuRecurrentRestorer
from osediff_video.shots.overrides import SceneOverrides, Settings
from osediff_video.shots.scenes import Scenes
from osediff_video.temporal.blend import WARMUP_FRAMES
from osediff_video.temporal.model_input import ModelInput
from osediff_video.types import Frame


class FirstStageOverrides(SceneOverrides):
    def at(self, frame: Frame) -> Settings:
        scene = super().at(frame)
        return Settings(first_stage(scene.upscaler), without_latent(scene.options))


class CascadeRestorer(OneStepRestorer):
    """Implement `Restorer`. The first stage's recurrence gives the start; multi-frame fusion serves small text."""

    def __init__(self, plan: VideoPlan, upscaler: RestoringCascade, scenes: Scenes, job: Job | None = None) -> None:
        super().__init__(plan, upscaler, scenes, job)
        compact = upscaler.first_stage
        height, width = first_size((plan.info.height, plan.info.width), (plan.height, plan.width))
        own = replace(plan, height=height, width=width, options=without_latent(plan.options))
        self.first = (GpuRecurrentRestorer if compact.stays_on_gpu else RecurrentRestorer)(
            own, compact, Scenes(VideoOptions())
        )
        self.first.overrides = FirstStageOverrides(scenes.shots, plan.options, upscaler)
        self.lookahead_frames = self.first.lookahead_frames

    @property
    def context_frames(self) -> int:
        return max(super().context_frames, WARMUP_FRAMES + self.first.context_frames)

    def fused(self, inputs: Iterator[ModelInput]) -> Iterator[ModelInput]:
        """Fuse the clean scenes only: in a restored one, whatever is taken for text would stay a patch of noise."""
        for restores, steps in groupby(inputs, lambda step: self.first.overrides.at(step.frame).upscaler.restores):
            yield from (iter if restores else super().fused)(steps)

    def needed(self, inputs: Iterator[ModelInput], first: int, start: int, end: int | None) -> Iterator[ModelInput]:
        """Yield the inputs from the blend's warm-up on, each with the first stage's result as its start.

        The first stage counts frames from that warm-up, so that it restarts there in every run, resumed or not.
        """
        waiting, own = deque[ModelInput](), self.first

        def frames() -> Iterator[Frame]:
            for step in inputs:
                if step.position >= start - WARMUP_FRAMES:
                    waiting.append(step)
                yield step.frame

        with own.upscaler.scheduler.running(own.plan.height, own.plan.width, self.upscaler.workers.threads):
            for restored in own.restore(frames(), first + WARMUP_FRAMES, start, end and end + WARMUP_FRAMES):
                step = waiting.popleft()
                yield replace(step, start=restored.image, plain=step.start)


def first_stage(upscaler: Upscaler) -> Upscaler:
    assert isinstance(upscaler, RestoringCascade)
    return upscaler.first_stage


def without_latent(options: VideoOptions) -> VideoOptions:
    temporal = "pixel" if options.temporal == "latent" else options.temporal
    return replace(options, temporal=temporal, uncertainty=None, flow="dis")
