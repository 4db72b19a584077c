"""Restore frames with a model for single RGB images, and blend its results along the optical flow.

This runs the one-step generator, with multi-frame fusion before it, and models from elsewhere.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path

from image_core.color import with_tones_of
from image_core.device.memory import trim_heap
from image_core.device.transfer import Download
from image_core.drafts import AnyImage
from image_core.images import LEAST_SCALE
from image_core.options import Draws
from image_core.upscaler import Upscaler
from osediff_video.job.folder import Job
from osediff_video.plan import VideoPlan
from osediff_video.restorers.drafting import upscale_steps
from osediff_video.restorers.live import LiveWork
from osediff_video.restorers.maps import with_maps
from osediff_video.restorers.queues import overlapped, prefetched, step_bytes, watch
from osediff_video.shots.overrides import BlendByScene, SceneOverrides
from osediff_video.shots.prompts import (
    ShotEmbeddings,
    read_shots,
    say_shots,
    with_embeddings,
    with_first_texts,
    write_shots,
)
from osediff_video.shots.scenes import Scenes
from osediff_video.suffixes import PIPE
from osediff_video.temporal.blend import WARMUP_FRAMES, steadied
from osediff_video.temporal.flow import Estimator, dis_flow, flow_threads
from osediff_video.temporal.neighbours import LEAD_FRAMES, fuses, held_to_known, with_neighbours
from osediff_video.temporal.steady_colors import STATS_SPAN, steady_colors
from osediff_video.temporal.steps import Step, steps
from osediff_video.types import Frame

GIVEN_BACK_FRAMES, GIVEN_BACK_BYTES = 16, 24 << 20
"""Freed memory is returned to the system after this many frames and bytes, not sooner: it has to be cleared again."""


class FramewiseRestorer:
    """Implement `Restorer`. Raises MediaError for --shots, CheckpointError for weights.

    job: stores the prompts of the scenes, and may hold what an earlier pass over the video found.
    """

    lookahead_frames = 0

    def __init__(self, plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None = None) -> None:
        options, info = plan.options, plan.info
        for name in ("fuse", "uncertainty"):
            if getattr(options, name):
                upscaler.require_latent(f"--{name}")
        self.plan, self.upscaler, self.survey = plan, upscaler, job.survey if job else None
        self.overrides = SceneOverrides(scenes.shots, options, upscaler)
        usual = self.overrides.usual.blend
        self.blend = BlendByScene(self.overrides) if usual and scenes.shots else usual
        self.fuse = fuses(options, upscaler) and min(plan.height / info.height, plan.width / info.width) >= LEAST_SCALE
        self.estimate = flow_estimator(plan, upscaler)
        self.embeddings = scene_embeddings(plan, upscaler, scenes, job)
        self.live: LiveWork | None = None
        if options.realtime:
            size, shape = (plan.height, plan.width), (info.height, info.width, 3)
            self.live = LiveWork(self.overrides, size, shape, info.frame_rate, options.latency_s)

    @property
    def context_frames(self) -> int:
        if self.blend is None:
            return 0
        # without an earlier pass, the statistics for the colour fix are smoothed on the way
        smoothing = STATS_SPAN if self.survey is None and self.overrides.fix_by_statistics else 0
        return max(WARMUP_FRAMES + smoothing, LEAD_FRAMES if self.fuse else 0)

    def restore(self, frames: Iterator[Frame], first: int, start: int) -> Iterator[Frame]:
        plan, upscaler, overrides, options = self.plan, self.upscaler, self.overrides, self.plan.options
        length, sizes = plan.segment_frames, step_bytes(plan, self.blend is not None, self.fuse)
        related = self.with_prompts(self.analyzed(frames, first))
        if self.fuse:
            device = None if upscaler.device.type == "cpu" else upscaler.device
            related = with_neighbours(related, plan.height, plan.width, length, device, upscaler.name)
        one_thread = upscaler.device.type == "mps"  # two at once end the process there, in torch 2.14
        if not (one_thread and (self.fuse or upscaler.prompter is not None or options.flow != "dis")):
            related = overlapped(related, sizes.related, partial(watch, plan))
        needed = (step for step in related if step.position >= start - WARMUP_FRAMES)
        revisable = options.temporal == "latent"
        upscaled = self.live(needed) if self.live else upscale_steps(needed, plan, overrides, revisable)
        if self.fuse:
            upscaled = (held_to_known(step) for step in upscaled)
        if options.uncertainty:
            draws = Draws(options.draws, options.seed)
            upscaled = with_maps(upscaled, Path(options.uncertainty), draws, overrides, start, length)
        if self.blend:
            upscaled = steadied(upscaled if one_thread else overlapped(upscaled, sizes.upscaled), self.blend, length)
        wanted = (step for step in upscaled if step.position >= start)
        between = max(GIVEN_BACK_FRAMES, GIVEN_BACK_BYTES // sizes.result)
        for number, step in enumerate(overlapped(downloading(wanted, overrides), sizes.result), 1):
            assert step.landing is not None
            yield replace(step.frame, image=step.landing.array())
            if number % between == 0:
                trim_heap()

    def analyzed(self, frames: Iterable[Frame], first: int) -> Iterator[Step]:
        """Yield the frames from number `first` on with their optical flow and the statistics for the colour fix."""
        live, survey, info = self.live, self.survey, self.plan.info
        self.upscaler.workers.set_threads()  # for RAFT
        # RAFT has the device or all cores as it is; a live frame would wait for the others in flight
        threads = 1 if self.estimate is not dis_flow or live is not None else flow_threads(info.height, info.width)
        wanted = live.wants_motion if live else lambda: True
        related = steps(frames, first, self.estimate if self.blend else None, wanted, threads, rough=self.fuse)
        if not self.overrides.fix_by_statistics:
            return related
        if survey is None:
            return steady_colors(related)
        return (replace(step, tone=survey.tone(step.position)) for step in related)

    def with_prompts(self, related: Iterator[Step]) -> Iterator[Step]:
        if self.embeddings is not None:
            return with_embeddings(related, self.embeddings)
        if self.upscaler.prompter is not None:
            return with_first_texts(related, self.upscaler.prompter, self.plan.height, self.plan.width)
        return related


def flow_estimator(plan: VideoPlan, upscaler: Upscaler) -> Estimator:
    """Return DIS, or RAFT with the weights that the options name. Raises CheckpointError."""
    if plan.options.flow == "dis" or plan.options.temporal == "off":
        return dis_flow
    from osediff_video.temporal.raft import load_raft

    return load_raft(Path(plan.options.flow), upscaler.device, upscaler.report)


def scene_embeddings(plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None) -> ShotEmbeddings | None:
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
        shots = say_shots(frames, prompter, plan.height, plan.width)
        upscaler.report(f"scenes: {len(shots)}; prompt of the first: {shots[0].prompt}")
        if job:
            job.begin()
            write_shots(job.folder, shots)
    return ShotEmbeddings(shots, prompter)


def downloading(upscaled: Iterable[Step], overrides: SceneOverrides) -> Iterator[Step]:
    """Start copying each result from its device, and drop everything else of the step."""
    overrides.usual.upscaler.workers.set_threads()  # for tones
    for step in upscaled:
        landing = Download(last_image(step, overrides.at(step.frame).upscaler))
        yield replace(step, landing=landing, draft=None, output=None)


def last_image(step: Step, upscaler: Upscaler) -> AnyImage:
    """Return the image as it will be encoded, on its device."""
    assert step.draft is not None
    if step.output is None:
        return step.draft.image
    if not upscaler.options.keep_tones:
        return step.output
    # the blend and the fusion have brought in the tones of other frames
    return with_tones_of(step.frame.image, step.output)
