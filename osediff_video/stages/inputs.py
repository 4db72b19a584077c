"""Add to what a single-image model is given: colour statistics, a prompt, a multi-frame upscale to start from."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import chain, groupby

from image_core.backends.kernel.detectors import text_in
from image_core.device.installation import is_small
from image_core.upscalers.interface import Size, Upscaler
from osediff_video.job.folder import Job
from osediff_video.plan import VideoPlan
from osediff_video.shots.prompts import ShotPrompt, describe_shots, read_shots, with_embeddings, write_shots
from osediff_video.shots.scenes import Scenes
from osediff_video.stage import Stage
from osediff_video.stages.analysis import prefetched
from osediff_video.stages.key_frames import Required
from osediff_video.suffixes import PIPE
from osediff_video.temporal.color_stats import STATS_SPAN, smooth_color_stats
from osediff_video.temporal.model_input import as_frame, model_input, with_optical_flow
from osediff_video.types import Frame

TEXT_INTERVAL, LEAST_TEXT = 4, 0.02
"""Every so many frames are searched for small text, which has to cover this share of one."""

FUSED_BYTES = 3 + 4
"""Of an output pixel: the multi-frame upscale, and its luma in float32."""


class ColorStatistics(Stage):
    """Smooth the target of the AdaIN colour fix over time."""

    context, restarts, uses_device, own_thread = STATS_SPAN, False, False, False

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for step in smooth_color_stats(with_optical_flow(frames, 0, None)):
            yield as_frame(replace(model_input(step.frame), color_stats=step.color_stats))


class Prompts(Stage):
    """Give each frame the embedding of its scene's prompt. job: stores the prompts."""

    restarts = own_thread = False

    def __init__(self, plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None) -> None:
        assert upscaler.prompter is not None
        self.prompter, self.size, self.shots = (
            upscaler.prompter,
            plan.upscaled_size,
            scene_prompts(plan, upscaler, scenes, job),
        )

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        return map(as_frame, with_embeddings(map(model_input, frames), self.shots, self.prompter, *self.size))


class Fusion(Stage):
    """Add a multi-frame upscale of the scene so far, after `OpticalFlow`."""

    context = 11

    def __init__(self, upscaler: Upscaler, size: Size) -> None:
        self.upscaler, self.size, self.frame_bytes = upscaler, size, size[0] * size[1] * FUSED_BYTES

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        from osediff_video.temporal.neighbours import with_neighbours  # imports torch

        self.upscaler.workers.set_threads()
        device = None if self.upscaler.device_type == "cpu" else self.upscaler.device
        return map(as_frame, with_neighbours(map(model_input, frames), *self.size, device, self.upscaler.fusion))


class TextFusion(Fusion):
    """Do so for a cascade, which needs it only on small text. applies: whether a frame is clean enough.

    flow: None where a temporal blend needs the optical flow anyway. Else both begin at the first frame with text.
    """

    def __init__(self, upscaler: Upscaler, size: Size, applies: Callable[[Frame], bool], flow: Stage | None) -> None:
        super().__init__(upscaler, size)
        self.applies, self.flow, self.is_reported = applies, flow, False

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for applies, scene in groupby(frames, self.applies):
            yield from (self.from_first_text if applies else iter)(scene)

    def from_first_text(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        if self.flow is None and not is_small():
            yield from super().run(frames)
        for number, frame in enumerate(frames):
            if number % TEXT_INTERVAL == 0 and not self.is_reported and text_in(frame.image).mean() >= LEAST_TEXT:
                if self.flow and not is_small():
                    fused = super().run(self.flow.run(chain([frame], frames)))
                    yield from (one.with_side(Required()) for one in fused)
                    return
                self.upscaler.report("note: small text gets no multi-frame fusion, which needs torch")
                self.is_reported = True
            yield as_frame(replace(model_input(frame), start=frame.image))  # bicubic, as in a single image


def scene_prompts(plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None) -> list[ShotPrompt] | None:
    """Read the video once for the prompt of each scene, unless the job has stored them.

    Returns None where all frames have the same prompt, and for a non-seekable input.
    """
    prompter = upscaler.prompter
    if prompter is None or plan.path == PIPE:
        return None
    shots = read_shots(job.folder) if job else None
    if shots is None:
        upscaler.report("reading the video once to find the sharpest frame of each scene, for its prompt")
        frames = scenes.with_cuts(prefetched(plan.source.frames(), plan), plan.info)
        shots = describe_shots(frames, prompter, *plan.upscaled_size)
        upscaler.report(f"scenes: {len(shots)}; prompt of the first: {shots[0].prompt}")
        if job:
            job.begin()
            write_shots(job.folder, shots)
    return shots
