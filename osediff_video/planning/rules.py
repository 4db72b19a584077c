"""Apply the needs that options declare, and the few rules that involve several options."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from image_core.errors import CheckpointError, MediaError, OseDiffError
from image_core.models.catalogue import find_model
from image_core.models.download.faces import find_face_models
from image_core.models.download.raft import find_raft
from image_core.options import needs
from image_core.options.capabilities import Capabilities
from image_core.options.controls import given_controls
from image_core.options.objections import Objection, judge_backend, judge_need, judge_options
from image_core.options.upscale import Engine, Precision, UpscaleOptions
from osediff_video.options.specs import list_scene_options
from osediff_video.options.video import VideoOptions
from osediff_video.shots.cuts import read_cut_list
from osediff_video.shots.shot_list import read_shot_list


@dataclass(frozen=True)
class Job:
    """Hold the arguments of `resolve_job` beside the model and the factor."""

    options: UpscaleOptions
    video: VideoOptions | None
    device: str
    precision: Precision
    engine: Engine
    as_published: bool
    uncertainty: bool
    derived: Collection[str]
    runs_here: bool


def list_objections(model: Capabilities, job: Job, is_loaded: bool) -> Iterator[Objection]:
    """Yield what a model refuses or ignores. is_loaded: it holds `options` already. Raises as `read_shot_list`."""
    yield from (one for one in judge_options(model, job.options) if not (is_loaded and one.error))
    if not is_loaded:
        yield from judge_backend(model, job.options, job.precision, job.engine)
    yield from filter(None, judge_combinations(model, job))
    if job.video is not None:
        yield from judge_video(model, job.options, job.video)
        yield from judge_shots(model, job.options, job.video)


def judge_combinations(model: Capabilities, job: Job) -> Iterator[Objection | None]:
    if job.uncertainty:
        yield judge_need(model, needs.LATENT, "uncertainty", "--uncertainty")
    for need in (needs.OSEDIFF, needs.TAGGER) if job.as_published else ():
        yield judge_need(model, need, "as_published", "--as-published")
    scales_only_detail = model.has_first_stage and model.has_detail and not model.is_cascade
    if job.options.strength == 0 and not scales_only_detail:
        for name in given_controls(job.options):
            yield Objection(name, f"--{name}", "--strength is 0")


def judge_video(model: Capabilities, options: UpscaleOptions, video: VideoOptions) -> Iterator[Objection]:
    if model.reads_clips and model.has_first_stage:
        reason = f"{model.name} restores a video by itself; leave out --prefilter {options.prefilter}"
        yield Objection("prefilter", "--prefilter", reason, CheckpointError)
    for spec in list_scene_options(options) if video.realtime else ():
        reason = f"--realtime cannot wait for the later frames that {spec.flag} needs"
        yield Objection(spec.name, spec.flag, reason, MediaError)
    if video.fuse and model.has_latent:
        model = replace(model, has_first_stage=True)  # which --fuse puts before it
    yield from judge_options(model, video)
    has_stage_per_scene = bool(list_scene_options(options, video))
    is_per_scene = has_stage_per_scene or video.shots or options.color_fix == "adain" or model.generative
    if video.cuts != "auto" and video.temporal == "off" and not is_per_scene:
        yield Objection("cuts", "--cuts", "--temporal is off")


def judge_shots(model: Capabilities, options: UpscaleOptions, video: VideoOptions) -> Iterator[Objection]:
    for shot in read_shot_list(Path(video.shots)) if video.shots else ():
        own_options, own_video = shot.apply(options, video)
        objections = [*judge_options(model, own_options), *judge_video(model, own_options, own_video)]
        for one in (one for one in objections if one.option in shot.given):
            if one.error:
                yield one._replace(reason=f"{shot.label}: {one.reason}")
            else:
                yield one._replace(flag=f"{shot.label}: {one.option}")


def find_missing_models(prefilter: str | None, faces: str | None) -> list[OseDiffError]:
    """Return the errors for further models that options name and that are not on this machine."""
    errors = []
    for find, name in ((find_model, prefilter), (find_face_models, faces)):
        try:
            if name:
                find(str(name))
        except OseDiffError as error:
            errors.append(error)
    return errors


def check_named_files(video: VideoOptions) -> None:
    """Refuse a missing or unreadable file that an option names. Raises OseDiffError."""
    if video.flow != "dis" and video.temporal != "off":
        find_raft(video.flow)
    if video.cuts not in ("auto", "off"):
        read_cut_list(Path(video.cuts))
    if video.shots:
        read_shot_list(Path(video.shots))
