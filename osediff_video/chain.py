"""List the stages that a video passes through, for its model and its options."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from typing import cast

from image_core.compact.upscaler import CompactUpscaler
from image_core.controls import is_mild
from image_core.errors import CheckpointError
from image_core.images import LEAST_SCALE
from image_core.upscalers.after_restoration import AfterRestoration
from image_core.upscalers.interface import Size, Upscaler
from image_core.upscalers.lanczos import Lanczos
from image_core.upscalers.two_stages import TwoStages, first_size
from osediff_video.filters import filters_for, with_model_defaults
from osediff_video.job.folder import Job
from osediff_video.options import VideoOptions
from osediff_video.pipeline import Pipeline
from osediff_video.plain_resize import ViewResize
from osediff_video.plan import VideoPlan
from osediff_video.shots.overrides import SceneOverrides, Settings, detail_every, fuses
from osediff_video.shots.scenes import Scenes
from osediff_video.stage import Stage
from osediff_video.stages.analysis import Analysis
from osediff_video.stages.blend import Hold, KeepTones, TemporalBlend
from osediff_video.stages.carry import CarryDetail
from osediff_video.stages.damage import tracker_for
from osediff_video.stages.detail import AddDetail, Guide, guide_flow
from osediff_video.stages.flow import OpticalFlow, flow_estimator
from osediff_video.stages.inputs import ColorStatistics, Fusion, Prompts, TextFusion
from osediff_video.stages.key_frames import KeyFrames
from osediff_video.stages.key_model import KeyModel
from osediff_video.stages.live import LiveModel, LiveRecurrence
from osediff_video.stages.luma_blend import LumaBlend
from osediff_video.stages.model import Model, Prefilter
from osediff_video.stages.recurrent import CoarseFlow, Recurrence, SettingsOf
from osediff_video.stages.resize import Resize
from osediff_video.temporal.flow import Estimator, dis_flow
from osediff_video.types import Frame


def pipeline_for(plan: VideoPlan, upscaler: Upscaler, job: Job | None = None) -> Pipeline:
    """Read the files that the options name, and connect the stages. Raises MediaError or CheckpointError."""
    options, known = plan.options, job.first_pass.cuts if job and job.first_pass else None
    needs_cuts = bool(plan.stages or options.interpolate) or (upscaler.estimator is not None and not options.realtime)
    scenes = Scenes(options, known, upscaler.report, needs_cuts)
    if not isinstance(upscaler, ViewResize):
        stages = list(Chain(plan, SceneOverrides(scenes.shots, options, upscaler), scenes, job).stages())
    else:  # a resize for viewing, whatever the settings
        plain = SceneOverrides((), VideoOptions(temporal="off"), upscaler)
        stages = [Model(plain, plan.source_format, plan.upscaled_size)]
    pace = next((stage.pace for stage in stages if isinstance(stage, Model | Recurrence) and stage.pace), None)
    return Pipeline(plan, Analysis(plan, scenes, tracker_for(plan, upscaler, scenes, job)), stages, upscaler, pace)


@dataclass(frozen=True)
class Chain:
    """Build the stages of one video. job: stores the prompts of its scenes."""

    plan: VideoPlan
    overrides: SceneOverrides
    scenes: Scenes
    job: Job | None

    @property
    def upscaler(self) -> Upscaler:
        return self.overrides.usual.upscaler

    @cached_property
    def key_frames(self) -> KeyFrames | None:
        """Return the stage that chooses frames for the model; None where it runs on all."""
        every = detail_every(self.plan.options, self.upscaler)
        return None if every == 1 else KeyFrames(self.plan, self.upscaler, None if every == "auto" else every)

    def stages(self) -> Iterator[Stage]:
        plan, options, upscaler = self.plan, self.plan.options, self.upscaler
        scenes = [with_model_defaults(scene.options, upscaler) for scene in self.overrides.own]
        filters = list(filters_for(with_model_defaults(options, upscaler), scenes, plan.stages, plan.interpolation))
        uses_flow, estimate = any(stage.uses_flow for stage in filters), flow_estimator(options, upscaler)
        if options.uncertainty:
            upscaler.require_latent("--uncertainty")
        if options.realtime and (upscaler.prefilter or upscaler.follows_restoration):
            cause = "--prefilter" if upscaler.options.prefilter else f"--model {upscaler.name}"
            raise CheckpointError(f"--realtime cannot keep its deadlines with {cause}; leave one of them out")
        if upscaler.prefilter is not None:
            yield Prefilter(upscaler.prefilter, plan.source_format)
        needs_flow = uses_flow or (options.temporal != "off" and self.key_frames is None)
        if isinstance(upscaler, Lanczos):
            if (
                options.detail_every not in (None, 1)
                or options.fuse
                or options.realtime
                or options.temporal == "latent"
            ):
                upscaler.report("note: --detail-every, --fuse, --realtime and --temporal do nothing without a model")
            if uses_flow:
                yield OpticalFlow(plan.source_format, estimate)
            yield Resize(plan.upscaled_size)
        elif upscaler.follows_restoration:
            yield from self.after_restoration(estimate if needs_flow else None)
        elif upscaler.is_recurrent and (options.fuse is not False or options.temporal == "off"):
            if options.detail_every not in (None, 1):
                upscaler.report(f"note: --detail-every has no effect with {upscaler.name}, which runs on every frame")
            if uses_flow:
                yield OpticalFlow(plan.source_format, estimate)
            yield from self.recurrent(cast(CompactUpscaler, upscaler), self.overrides.at, plan.upscaled_size, estimate)
        else:
            yield from self.framewise(estimate if needs_flow else None)
        yield from filters

    def recurrent(
        self, model: CompactUpscaler, settings_of: SettingsOf, size: Size, estimate: Estimator
    ) -> Iterator[Stage]:
        """Yield the stages of the compact network, which reads YUV planes, its last result and the next frame."""
        plan, arguments = self.plan, (self.plan, model, settings_of, size, self.upscaler.workers)
        if plan.options.realtime:
            live = LiveRecurrence(*arguments)
            yield from (CoarseFlow(plan, estimate, live.wants_flow), live)
        elif model.stays_on_gpu:
            from osediff_video.stages.recurrent_on_gpu import GpuRecurrence, Upload

            yield from (CoarseFlow(plan, estimate), Upload(model), GpuRecurrence(*arguments))
        else:
            yield from (CoarseFlow(plan, estimate), Recurrence(*arguments))

    def first_stage(self, frame: Frame) -> Settings:
        """Return the settings of the compact network where another model follows it."""
        scene = self.overrides.at(frame)
        compact = cast(AfterRestoration | TwoStages, scene.upscaler).first_stage
        return Settings(compact, replace(scene.options, temporal="pixel"))

    def after_restoration(self, estimate: Estimator | None) -> Iterator[Stage]:
        """Yield the compact network's stages, then those of a model that adds detail. `--fuse` is the recurrence."""
        plan, overrides, keys = self.plan, self.overrides, self.key_frames
        source, size, compact = (
            plan.source_format,
            plan.upscaled_size,
            cast(AfterRestoration, self.upscaler).first_stage,
        )
        first = replace(plan, options=replace(plan.options, temporal="off", detail_every=1, fuse=None))
        models = overrides.mapped(lambda scene: replace(scene, upscaler=cast(AfterRestoration, scene.upscaler).model))
        second = replace(self, plan=replace(plan, options=replace(plan.options, fuse=False)), overrides=models)
        restoration = replace(self, plan=first) if plan.options.fuse is False else self
        if keys and estimate:
            yield OpticalFlow(source, estimate)
        yield from restoration.recurrent(compact, self.first_stage, size, dis_flow)
        if keys:
            yield from (keys, Guide(overrides, source, size), *second.prompts(), KeyModel(models, source, size))
            yield from (AddDetail(overrides), CarryDetail(keys.interval, size), LumaBlend(overrides))
        else:
            yield Guide(overrides, source, size)
            yield from second.framewise(guide_flow if estimate is dis_flow else estimate)
            yield AddDetail(overrides)

    def framewise(self, estimate: Estimator | None) -> Iterator[Stage]:
        """Yield the stages of a model for single RGB images: what it is given, the model, and what steadies it."""
        plan, overrides, upscaler, keys = self.plan, self.overrides, self.upscaler, self.key_frames
        options, source, size = plan.options, plan.source_format, plan.upscaled_size
        if options.fuse:
            upscaler.require_latent("--fuse")
        multi_frame = fuses(options, upscaler)
        fused = multi_frame and min(size[0] / source.height, size[1] / source.width) >= LEAST_SCALE
        is_cascade = multi_frame and isinstance(upscaler, TwoStages)
        live = LiveModel(overrides, source, size) if options.realtime else None
        if overrides.smooths_color_stats:
            yield ColorStatistics()
        estimate = estimate or (dis_flow if fused and not is_cascade else None)
        yield OpticalFlow(source, estimate, rough=fused, wanted=live.wants_flow if live else None)
        yield from self.prompts()
        if fused and is_cascade:  # not in a damaged scene, where whatever is taken for text would stay a patch of noise
            flow = OpticalFlow(source, dis_flow, rough=True) if keys else None
            yield TextFusion(upscaler, size, lambda frame: is_mild(self.first_stage(frame).upscaler.options), flow)
        elif fused:
            yield Fusion(upscaler, size)
        if is_cascade:
            compact = cast(TwoStages, upscaler).first_stage
            yield from self.recurrent(compact, self.first_stage, first_size(source.size, size), dis_flow)
        yield from (keys, KeyModel(overrides, source, size)) if keys else (live or Model(overrides, source, size),)
        if fused and upscaler.fusion.hold != "none":
            yield Hold()
        yield from (CarryDetail(keys.interval, size), LumaBlend(overrides)) if keys else self.blend()

    def prompts(self) -> Iterator[Stage]:
        if self.upscaler.prompter is not None:
            yield Prompts(self.plan, self.upscaler, self.scenes, self.job)

    def blend(self) -> Iterator[Stage]:
        """Yield the stages that follow a model which has run on every frame."""
        overrides, temporal = self.overrides, self.plan.options.temporal != "off"
        if temporal:
            yield TemporalBlend(overrides)
        if self.plan.options.uncertainty:
            from osediff_video.stages.maps import UncertaintyMaps  # imports torch

            yield UncertaintyMaps(overrides)
        if temporal and any(scene.upscaler.options.keep_tones for scene in (overrides.usual, *overrides.own)):
            yield KeepTones(overrides)
