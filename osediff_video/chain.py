"""List the stages that a video passes through, for its model and its options."""

from collections.abc import Iterator
from dataclasses import replace
from typing import cast

from image_core.compact.upscaler import CompactUpscaler
from image_core.device.installation import require_torch
from image_core.device.workers import Workers
from image_core.errors import CheckpointError
from image_core.images import LEAST_SCALE
from image_core.upscalers.interface import Upscaler
from osediff_video.job.folder import Job
from osediff_video.pipeline import Pipeline
from osediff_video.plan import VideoPlan
from osediff_video.shots.overrides import SceneOverrides, Settings, fuses
from osediff_video.shots.scenes import Scenes
from osediff_video.stage import Stage
from osediff_video.stages.analysis import Analysis
from osediff_video.stages.damage import tracker_for
from osediff_video.stages.flow import OpticalFlow, flow_estimator
from osediff_video.stages.live_recurrent import LiveRecurrence
from osediff_video.stages.model import Model, Prefilter
from osediff_video.stages.recurrent import CoarseFlow, Recurrence, SettingsOf
from osediff_video.temporal.flow import Estimator, dis_flow
from osediff_video.types import Frame


def pipeline_for(plan: VideoPlan, upscaler: Upscaler, job: Job | None = None) -> Pipeline:
    """Read the files that the options name, and connect the stages. Raises MediaError or CheckpointError."""
    known = job.first_pass.cuts if job and job.first_pass else None
    scenes = Scenes(
        plan.options, known, upscaler.report, wanted=upscaler.estimator is not None and not plan.options.realtime
    )
    stages = list(chain(plan, upscaler, scenes, job))
    pace = next((stage.pace for stage in stages if hasattr(stage, "pace")), None)
    return Pipeline(plan, Analysis(plan, scenes, tracker_for(plan, upscaler, scenes, job)), stages, upscaler, pace)


def chain(plan: VideoPlan, upscaler: Upscaler, scenes: Scenes, job: Job | None) -> Iterator[Stage]:
    options, size = plan.options, (plan.height, plan.width)
    if options.uncertainty:
        upscaler.require_latent("--uncertainty")
    if upscaler.prefilter is not None:
        if options.realtime:
            raise CheckpointError("--realtime cannot keep its deadlines with --prefilter; leave one of them out")
        yield Prefilter(upscaler.prefilter, plan.source_format)
    if not (upscaler.uses_torch or upscaler.is_recurrent):  # a resize for viewing
        yield Model(SceneOverrides((), replace(options, temporal="off"), upscaler), plan.source_format, size)
        return
    overrides = SceneOverrides(scenes.shots, options, upscaler)
    if upscaler.is_recurrent and (options.fuse is not False or options.temporal == "off"):
        yield from recurrent_stages(
            plan, cast(CompactUpscaler, upscaler), overrides.at, size, flow_estimator(options, upscaler)
        )
    else:
        require_torch("--no-fuse", "leave it out")  # any other model of this kind has loaded it
        yield from framewise_stages(plan, overrides, scenes, job)


def recurrent_stages(
    plan: VideoPlan,
    model: CompactUpscaler,
    settings_of: SettingsOf,
    size: tuple[int, int],
    estimate: Estimator,
    workers: Workers | None = None,
) -> Iterator[Stage]:
    """Yield the stages of the compact network, which reads YUV planes, its last result and the next frame."""
    if plan.options.realtime:
        live = LiveRecurrence(plan, model, settings_of, size)
        yield from (CoarseFlow(plan, estimate, live.wants_flow), live)
        return
    yield CoarseFlow(plan, estimate)
    if model.stays_on_gpu:
        from osediff_video.stages.recurrent_on_gpu import GpuRecurrence, Upload

        yield from (Upload(model), GpuRecurrence(plan, model, settings_of, size, workers))
    else:
        yield Recurrence(plan, model, settings_of, size, workers)


def framewise_stages(plan: VideoPlan, overrides: SceneOverrides, scenes: Scenes, job: Job | None) -> Iterator[Stage]:
    """Yield the stages of a model for single RGB images: what it is given, the model, and the temporal blend."""
    # these import torch
    from image_core.upscalers.restoring_cascade import RestoringCascade, first_size
    from osediff_video.stages.blend import Hold, KeepTones, TemporalBlend
    from osediff_video.stages.inputs import ColorStatistics, Fusion, Prompts
    from osediff_video.stages.live import LiveModel
    from osediff_video.stages.maps import UncertaintyMaps

    options, upscaler, source, size = (
        plan.options,
        overrides.usual.upscaler,
        plan.source_format,
        (plan.height, plan.width),
    )
    if options.fuse:
        upscaler.require_latent("--fuse")
    temporal, multi_frame = options.temporal != "off", fuses(options, upscaler)
    fused = multi_frame and min(size[0] / source.height, size[1] / source.width) >= LEAST_SCALE
    live = LiveModel(overrides, source, size) if options.realtime else None

    def first_stage(frame: Frame) -> Settings:
        scene = overrides.at(frame)
        return Settings(cast(RestoringCascade, scene.upscaler).first_stage, replace(scene.options, temporal="pixel"))

    is_cascade = isinstance(upscaler, RestoringCascade) and multi_frame
    if overrides.smooths_color_stats:
        yield ColorStatistics()
    estimate = flow_estimator(options, upscaler) if temporal else None
    yield OpticalFlow(source, estimate, rough=fused, wanted=live.wants_flow if live else None)
    if upscaler.prompter is not None:
        yield Prompts(plan, upscaler, scenes, job, size)
    if fused:
        # in a restored scene, whatever is taken for text would stay a patch of noise
        yield Fusion(upscaler, size, lambda frame: not (is_cascade and first_stage(frame).upscaler.restores))
    if is_cascade:
        compact = cast(RestoringCascade, upscaler).first_stage
        yield from recurrent_stages(
            plan, compact, first_stage, first_size(source.size, size), dis_flow, upscaler.workers
        )
    yield live or Model(overrides, source, size)
    if fused and upscaler.fusion.hold != "none":
        yield Hold()
    if temporal:
        yield TemporalBlend(overrides)
    if options.uncertainty:
        yield UncertaintyMaps(overrides)
    if temporal and any(scene.upscaler.options.keep_tones for scene in (overrides.usual, *overrides.own)):
        yield KeepTones(overrides)
