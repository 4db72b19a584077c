"""List the stages that a video passes through, for its model and its options."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import cast

from image_core.compact.upscaler import CompactUpscaler
from image_core.controls import is_mild
from image_core.device.installation import require_torch
from image_core.errors import CheckpointError
from image_core.images import LEAST_SCALE
from image_core.upscalers.interface import Size, Upscaler
from image_core.upscalers.lanczos import Lanczos
from osediff_video.filters import filters_for, with_model_defaults
from osediff_video.job.folder import Job
from osediff_video.options import VideoOptions
from osediff_video.pipeline import Pipeline
from osediff_video.plan import VideoPlan
from osediff_video.shots.overrides import SceneOverrides, Settings, fuses
from osediff_video.shots.scenes import Scenes
from osediff_video.stage import Stage
from osediff_video.stages.analysis import Analysis
from osediff_video.stages.damage import tracker_for
from osediff_video.stages.flow import OpticalFlow, flow_estimator
from osediff_video.stages.key_frames import KeyFrames
from osediff_video.stages.live import LiveModel, LiveRecurrence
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
    if upscaler.uses_torch or upscaler.is_recurrent or isinstance(upscaler, Lanczos):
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
        if isinstance(upscaler, Lanczos):
            if options.detail_every != 1 or options.fuse or options.realtime or options.temporal == "latent":
                upscaler.report("note: --detail-every, --fuse, --realtime and --temporal do nothing without a model")
            if uses_flow:
                yield OpticalFlow(plan.source_format, estimate)
            yield Resize(plan.upscaled_size)
        elif upscaler.follows_restoration:
            yield from self.after_restoration(estimate if uses_flow or options.temporal != "off" else None)
        elif upscaler.is_recurrent and (options.fuse is not False or options.temporal == "off"):
            if options.detail_every != 1:
                upscaler.report(f"note: --detail-every has no effect with {upscaler.name}, which runs on every frame")
            if uses_flow:
                yield OpticalFlow(plan.source_format, estimate)
            yield from self.recurrent(cast(CompactUpscaler, upscaler), self.overrides.at, plan.upscaled_size, estimate)
        else:
            require_torch("--no-fuse", "leave it out")  # any other model of this kind has imported it
            yield from self.framewise(estimate if uses_flow or options.temporal != "off" else None)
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

    def after_restoration(self, estimate: Estimator | None) -> Iterator[Stage]:
        """Yield the compact network's stages, then those of a model that adds detail. `--fuse` is the recurrence."""
        # these import torch
        from image_core.upscalers.after_restoration import AfterRestoration
        from osediff_video.stages.detail import AddDetail, Guide, guide_flow

        plan, overrides, size = self.plan, self.overrides, self.plan.upscaled_size
        single = replace(plan, options=replace(plan.options, fuse=False))

        def first_stage(frame: Frame) -> Settings:
            scene = overrides.at(frame)
            options = replace(scene.options, temporal="pixel")
            return Settings(cast(AfterRestoration, scene.upscaler).first_stage, options)

        def second_stage(scene: Settings) -> Settings:
            return Settings(cast(AfterRestoration, scene.upscaler).model, scene.options)

        first = replace(plan, options=replace(plan.options, temporal="off")) if plan.options.fuse is False else plan
        compact = cast(AfterRestoration, self.upscaler).first_stage
        yield from replace(self, plan=first).recurrent(compact, first_stage, size, dis_flow)
        yield Guide(overrides, plan.source_format, size)
        second = replace(self, plan=single, overrides=overrides.mapped(second_stage))
        yield from second.framewise(guide_flow if estimate is dis_flow else estimate)
        yield AddDetail(overrides)

    def framewise(self, estimate: Estimator | None) -> Iterator[Stage]:
        """Yield the stages of a model for single RGB images: what it is given, the model, and the temporal blend."""
        # these import torch
        from image_core.upscalers.restoring_cascade import RestoringCascade, first_size
        from osediff_video.stages.blend import Hold, KeepTones, TemporalBlend
        from osediff_video.stages.carry import CarryDetail
        from osediff_video.stages.inputs import ColorStatistics, Fusion, Prompts
        from osediff_video.stages.maps import UncertaintyMaps

        plan, overrides, upscaler = self.plan, self.overrides, self.upscaler
        options, source, size = plan.options, plan.source_format, plan.upscaled_size
        if options.fuse:
            upscaler.require_latent("--fuse")
        temporal, multi_frame = options.temporal != "off", fuses(options, upscaler)
        fused = multi_frame and min(size[0] / source.height, size[1] / source.width) >= LEAST_SCALE
        is_cascade = multi_frame and isinstance(upscaler, RestoringCascade)
        live = LiveModel(overrides, source, size) if options.realtime else None

        def first_stage(frame: Frame) -> Settings:
            scene = overrides.at(frame)
            return Settings(
                cast(RestoringCascade, scene.upscaler).first_stage, replace(scene.options, temporal="pixel")
            )

        if overrides.smooths_color_stats:
            yield ColorStatistics()
        yield OpticalFlow(source, estimate, rough=fused, wanted=live.wants_flow if live else None)
        if upscaler.prompter is not None:
            yield Prompts(plan, upscaler, self.scenes, self.job)
        if fused:  # not in a damaged scene, where whatever is taken for text would stay a patch of noise
            yield Fusion(upscaler, size, lambda frame: not is_cascade or is_mild(first_stage(frame).upscaler.options))
        if is_cascade:
            compact = cast(RestoringCascade, upscaler).first_stage
            yield from self.recurrent(compact, first_stage, first_size(source.size, size), dis_flow)
        if options.detail_every != 1:
            yield KeyFrames(options, source)
        yield live or Model(overrides, source, size)
        if options.detail_every != 1:
            yield CarryDetail(options)
        if fused and upscaler.fusion.hold != "none":
            yield Hold()
        if temporal:
            yield TemporalBlend(overrides)
        if options.uncertainty:
            yield UncertaintyMaps(overrides)
        if temporal and any(scene.upscaler.options.keep_tones for scene in (overrides.usual, *overrides.own)):
            yield KeepTones(overrides)
