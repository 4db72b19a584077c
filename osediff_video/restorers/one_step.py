"""Restore frames with the one-step generator, which also takes prompts and a multi-frame upscale to start from."""

from collections.abc import Iterable, Iterator
from pathlib import Path

from image_core.images import LEAST_SCALE
from image_core.options import Draws
from image_core.upscalers.interface import Upscaler
from osediff_video.job.folder import Job
from osediff_video.plan import VideoPlan
from osediff_video.restorers.framewise import FramewiseRestorer
from osediff_video.restorers.maps import with_maps
from osediff_video.restorers.queues import prefetched
from osediff_video.shots.overrides import fuses
from osediff_video.shots.prompts import ShotPrompt, describe_shots, read_shots, with_embeddings, write_shots
from osediff_video.shots.scenes import Scenes
from osediff_video.suffixes import PIPE
from osediff_video.temporal.hold import held_to_known
from osediff_video.temporal.model_input import ModelInput, Predicted
from osediff_video.temporal.neighbours import with_neighbours
from osediff_video.types import Frame


class OneStepRestorer(FramewiseRestorer):
    """Add prompts, multi-frame fusion and uncertainty maps. job: stores the prompts of the scenes."""

    def __init__(self, plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None = None) -> None:
        options, info = plan.options, plan.info
        for name in ("fuse", "uncertainty"):
            if getattr(options, name):
                upscaler.require_latent(f"--{name}")
        self.fuse = fuses(options, upscaler) and min(plan.height / info.height, plan.width / info.width) >= LEAST_SCALE
        super().__init__(plan, upscaler, scenes, job)
        self.prompts = scene_prompts(plan, upscaler, scenes, job)

    def inputs(self, frames: Iterable[Frame], first: int) -> Iterator[ModelInput]:
        plan, upscaler, inputs = self.plan, self.upscaler, super().inputs(frames, first)
        if upscaler.prompter is not None:
            inputs = with_embeddings(inputs, self.prompts, upscaler.prompter, plan.height, plan.width)
        return self.fused(inputs) if self.fuse else inputs

    def fused(self, inputs: Iterator[ModelInput]) -> Iterator[ModelInput]:
        plan, upscaler = self.plan, self.upscaler
        device = None if upscaler.device_type == "cpu" else upscaler.device
        return with_neighbours(inputs, plan.height, plan.width, plan.segment_frames, device, upscaler.fusion)

    def predicted(self, inputs: Iterable[ModelInput], start: int) -> Iterator[Predicted]:
        options, predicted = self.plan.options, (held_to_known(step) for step in super().predicted(inputs, start))
        if not options.uncertainty:
            return predicted
        draws = Draws(options.draws, options.seed)
        return with_maps(predicted, Path(options.uncertainty), draws, self.overrides, start, self.plan.segment_frames)


def scene_prompts(plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None) -> list[ShotPrompt] | None:
    """Read the video once for the prompt of each scene, unless the job has stored them.

    Returns None where all frames have the same prompt, and for a video that can be read only once.
    """
    prompter = upscaler.prompter
    if prompter is None or plan.path == PIPE:
        return None
    shots = read_shots(job.folder) if job else None
    if shots is None:
        upscaler.report("reading the video once to find the sharpest frame of each scene, for its prompt")
        frames = scenes.with_cuts(prefetched(plan.source.frames(), plan), plan.info)
        shots = describe_shots(frames, prompter, plan.height, plan.width)
        upscaler.report(f"scenes: {len(shots)}; prompt of the first: {shots[0].prompt}")
        if job:
            job.begin()
            write_shots(job.folder, shots)
    return shots
