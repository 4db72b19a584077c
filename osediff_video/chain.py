"""List the stages that a video passes through.

The list depends on the device only through defaults: on a large CUDA or ROCm GPU, `--temporal auto` can choose the
latent blend (see `planning/method.py`), and `--model auto` can choose another model.
Decoded frames, marked by `Analysis` with scene changes and damage, pass through them to the encoder as planes.
A model's "first stage" is its compact network. docs/architecture.md says what each stage does.
"""

from dataclasses import replace
from functools import partial

from image_core.models.download.raft import find_raft
from image_core.upscalers.by_name import load_recurrence
from image_core.upscalers.clips import ClipUpscaler
from image_core.upscalers.interface import Upscaler
from image_core.upscalers.restored import get_first_stage, get_start_size
from osediff_video.flow.estimate import Estimator, count_flow_threads
from osediff_video.job.folder import Job
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.yuv import sampling_of
from osediff_video.options.video import VideoOptions
from osediff_video.pipeline.analysis import Analysis
from osediff_video.pipeline.chroma_shift import build_chroma_shift
from osediff_video.pipeline.damage_tracker import create_tracker
from osediff_video.pipeline.fading import create_fading_tracker
from osediff_video.pipeline.light import create_light_tracker
from osediff_video.pipeline.pipeline import Pipeline
from osediff_video.pipeline.prompts import prepare_prompts
from osediff_video.planning.method import resolve_temporal
from osediff_video.planning.plan import VideoPlan
from osediff_video.planning.resolve import resolve_job
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.shots.prompts import ScenePrompts
from osediff_video.shots.scenes import Scenes
from osediff_video.stage import Stage
from osediff_video.stages import optional
from osediff_video.stages.deinterlace import Deinterlace, uses_network
from osediff_video.stages.faces.build import build_image_faces, build_video_faces
from osediff_video.stages.guard.stage import Guard
from osediff_video.stages.motion import Motion
from osediff_video.stages.pace import Pace
from osediff_video.stages.per_scene import build_per_scene
from osediff_video.stages.recurrent.stage import Restore
from osediff_video.stages.resize import Resize
from osediff_video.stages.strength import Strength
from osediff_video.stages.temporal.blend import Blend
from osediff_video.stages.temporal.carry import Carry
from osediff_video.stages.upscale.anchors import Anchors
from osediff_video.stages.upscale.overlap import add_overlap
from osediff_video.stages.upscale.stage import Detail
from osediff_video.types import VideoInfo


def list_stages(plan: VideoPlan, scenes: SceneOverrides, prompts: ScenePrompts | None = None) -> list[Stage]:
    """Return the stages up to `Motion`, then the later stages that the model and the options need."""
    model, options, source = scenes.usual.upscaler, plan.options, plan.source_format
    restore = build_restore(plan, scenes)
    template = plan.encoder.template
    needs_blend = not model.generative if model.has_detail else bool(restore and not restore.is_recurrent)
    runs_ahead = model.device_type == "cuda" and not options.realtime
    threads = max(2, count_flow_threads(*source.size)) if runs_ahead else 1
    film = build_film_repairs(scenes, plan.info)
    later = [
        *film,  # plan the camera's path, and take flicker and dirt out of the source
        model.prefilter and optional.Prefilter(model.prefilter, source),  # an x1 model's result replaces the source
        restore,  # the compact network: removes damage and upscales, as a rule from several frames
        *(build_detail(plan, scenes, prompts) if model.has_detail else ()),  # a single-image model adds fine detail
        None if restore or model.has_detail else Resize(plan.upscaled_size),  # --model none
        Blend(scenes) if needs_blend and options.temporal != "off" else None,  # a generative model has its filter
        build_per_scene(scenes, "guard", partial(Guard, threads=threads)),  # puts back erased content
        Strength(scenes) if model.is_cascade else None,  # blends the result of lite with a plain resize
        build_video_faces(scenes, plan.source),  # after the guard, which would take their new detail for an error
        optional.Highlights() if template and template.is_linear else None,  # keeps the levels of an EXR
        build_per_scene(scenes, "stabilize", lambda _: optional.Stabilize()),  # moves the result onto that path
        *plan.stages,  # the user's own
        plan.interpolation,  # raises the frame rate
        build_per_scene(scenes, "grain", lambda video: optional.Grain(video, threads)),  # last: each frame gets its own
    ]
    stages = [stage for stage in later if stage]
    is_recurrent, reuses = bool(restore and restore.is_recurrent), bool(restore and restore.reuses)
    estimator = load_flow_estimator(options, model)
    motion = Motion(source, stages, estimator, is_recurrent, reuses, find_pace(stages), repairs_film=any(film))
    return [
        *build_deinterlace(plan, model),  # a network fills the missing lines of fields
        *build_corrections(plan, scenes),  # dot crawl, chroma delay, fading, brightness and colour
        *([optional.Pictures(source.frame_rate)] if film or options.interpolates else []),  # finds repeated pictures
        *([optional.Timing(options, plan.source)] if options.interpolates else []),  # which pictures move on, and when
        motion,  # flow, its confidence and duplicate frames, as far as the later stages need them
        *stages,
    ]


def build_deinterlace(plan: VideoPlan, model: Upscaler) -> list[Stage]:
    """Return the stage if the source may have interlaced frames. Without it they keep bwdif's lines."""
    source, options = plan.source, plan.options
    if not (uses_network(options, model.deinterlacer) and isinstance(source, VideoSource)):
        return []
    if source.deinterlace:
        return [Deinterlace(model.runtime, count_flow_threads(*plan.source_format.size))]
    return [Deinterlace()] if source.follows_combs else []  # rare, so it takes no threads and no GPU


def build_corrections(plan: VideoPlan, scenes: SceneOverrides) -> list[Stage]:
    """Return the corrections of the source that need no optical flow."""
    frames_per_source_frame = round(plan.info.frame_rate / plan.source_frame_rate)
    stages = [
        build_per_scene(scenes, "dedot", lambda _: optional.Dedot(frames_per_source_frame)),
        build_chroma_shift(plan, scenes.usual.upscaler.report),
        optional.RestoreColor() if scenes.restores_color else None,
        optional.Correct(scenes) if scenes.corrects_picture else None,
    ]
    return [stage for stage in stages if stage]


def build_film_repairs(scenes: SceneOverrides, info: VideoInfo) -> list[Stage]:
    """Return the stages between `Motion` and the model. They need `Pictures` before them."""
    rate = info.frame_rate
    aspect = float(info.sample_aspect_ratio)
    stages = [
        build_per_scene(scenes, "stabilize", lambda options: optional.TrackCamera(aspect, rate, options.max_zoom)),
        build_per_scene(scenes, "deflicker", lambda _: optional.Deflicker(rate)),
        build_per_scene(scenes, "despot", lambda _: optional.Despot(rate)),
    ]
    return [stage for stage in stages if stage]


def build_restore(plan: VideoPlan, scenes: SceneOverrides) -> Restore | None:
    """Return the stage of the model's compact network. `--fuse` gives one to a model that has none."""
    model, options, source = scenes.usual.upscaler, plan.options, plan.source_format
    compact = get_first_stage(model) or (load_recurrence(model) if options.fuse and model.has_detail else None)
    if compact is None or (options.realtime and model.has_detail):  # a live model restores within its own deadline
        return None
    size = get_start_size(source.size, plan.upscaled_size) if model.has_detail else plan.upscaled_size
    if options.realtime:
        return optional.LiveRestore(compact, scenes, source, size, plan.encoder.siting)
    return Restore(compact, scenes, source, size, plan.encoder.siting, plan.waits.next_frame)


def build_detail(plan: VideoPlan, scenes: SceneOverrides, prompts: ScenePrompts | None) -> list[Stage]:
    """Return the stages that choose anchor frames, run the model on them, and spread its detail over time."""
    source, size, options = plan.source_format, plan.upscaled_size, plan.options
    if isinstance(scenes.usual.upscaler, ClipUpscaler):  # it is steady by itself
        return [optional.Clips(scenes, source, size, plan.info.frame_count_estimate)]
    siting = None if sampling_of(plan.encoder.pix_fmt) == (1, 1) else plan.encoder.siting
    is_filtered = scenes.usual.upscaler.generative and options.temporal != "off"
    anchors = (optional.LinkedAnchors if is_filtered else Anchors)(scenes, source, size, siting)
    detail = (optional.LiveDetail if options.realtime else Detail)(scenes, source, size, anchors.interval, prompts)
    stages = [anchors, *add_overlap(detail)]
    if options.temporal == "latent":
        stages.append(optional.LatentBlend(scenes, uses_flow=not is_filtered))
    if not is_filtered:
        return [*stages, Carry(anchors.interval, size, detail.is_asynchronous)] if anchors.interval > 1 else stages
    if options.realtime or not (plan.waits.key_frame or anchors.interval > 1):
        return [*stages, optional.LiveFilter(scenes)]
    links = optional.LinkFrames(source, size, uses_flow=options.flow != "dis")
    return [links, *stages, optional.TemporalFilter(scenes, anchors.interval)]


def list_image_stages(model: Upscaler) -> list[Stage]:
    """Return the stages that follow the model in an image, a video of one frame. Raises as `build_image_faces`."""
    guard = Guard(VideoOptions()) if model.guarded and model.has_detail else None
    return [stage for stage in (guard, build_image_faces(model)) if stage]


def build_pipeline(plan: VideoPlan, model: Upscaler, job: Job | None = None) -> Pipeline:
    """Read the files that the options name, and connect the stages. Raises MediaError or CheckpointError."""
    plan = resolve_temporal(plan, model)
    options, known = plan.options, job.first_pass.cuts if job and job.first_pass else None
    resolve_job(model, video=options).accept()  # the loaded class may lack what its kind has declared
    if model.estimator and plan.upscaled_size == plan.source_format.size:  # --size counts as --scale 1 for auto
        model = model.with_options(replace(model.options, scale=1))
    needs_cuts = bool(plan.stages) or (model.estimator is not None and not options.realtime)
    scenes = Scenes(options, known, model.report, needs_cuts or isinstance(model, ClipUpscaler), plan.waits.cut_frames)
    overrides = SceneOverrides(scenes.shots, options, model)
    scenes.marks_cuts |= overrides.needs_cuts
    stages = list_stages(plan, overrides, prepare_prompts(plan, model, scenes, job))
    fading = create_fading_tracker(plan, overrides, job)
    light = create_light_tracker(plan, overrides)
    analysis = Analysis(plan, scenes, create_tracker(plan, model, scenes, job), fading=fading, light=light)
    analysis = replace(analysis, fills_transparent=fills_transparent(plan, model))
    return Pipeline(plan, analysis, stages, model, find_pace(stages))


def fills_transparent(plan: VideoPlan, model: Upscaler) -> bool:
    """Return whether colours under an alpha of 0 are replaced. DPX and EXR keep them, and so does a mere copy."""
    template = plan.encoder.template
    is_copy = not model.capabilities.has_network and plan.upscaled_size == plan.source_format.size
    return template is None or not (template.files or is_copy)


def load_flow_estimator(options: VideoOptions, model: Upscaler) -> Estimator | None:
    """Return RAFT with the weights that the options name; None for DIS. Raises CheckpointError."""
    if options.flow == "dis" or options.temporal == "off":
        return None
    from osediff_video.flow.raft import load_raft

    return load_raft(find_raft(options.flow), model.device, model.report)


def find_pace(stages: list[Stage]) -> Pace | None:
    return next((stage.pace for stage in stages if isinstance(stage, Restore | Detail) and stage.pace), None)
