"""Resolve a model's name and the options of a job to the model, what it refuses, and what it ignores."""

import math
from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from pathlib import Path

from image_core.bundle import Bundle
from image_core.errors import OseDiffError
from image_core.models.catalogue import find_model
from image_core.models.prefilters import NO_PREFILTERS, Prefilters, find_prefilters
from image_core.models.read_capabilities import read_capabilities
from image_core.options.arguments import AnyPath
from image_core.options.capabilities import Capabilities
from image_core.options.upscale import Engine, Precision, UpscaleOptions, list_latent_flags
from image_core.upscalers.choice import model_for_factor, refuse_without_torch
from image_core.upscalers.interface import Upscaler
from osediff_video.options.video import VideoOptions
from osediff_video.planning.rules import Job, check_named_files, find_missing_models, list_objections
from osediff_video.planning.source import judge_source


@dataclass(frozen=True)
class ResolvedJob:
    """Hold the verdict on a job.

    bundle, prefilters: what runs; None and none for a model that was loaded already.
    notes: on options without effect. passed_over: why "auto" does not take a better model.
    """

    capabilities: Capabilities
    bundle: Bundle | None
    prefilters: Prefilters
    refusals: tuple[OseDiffError, ...]
    notes: tuple[str, ...]
    passed_over: tuple[str, ...]

    def accept(self, report: Callable[[str], None] | None = None) -> None:
        """Raise the first refusal, or else report the notes."""
        for refusal in self.refusals:
            raise refusal
        if report:
            for note in self.notes:
                report(f"note: {note}")


def resolve_job(
    model: AnyPath | Upscaler,
    options: UpscaleOptions | None = None,
    video: VideoOptions | None = None,
    *,
    factor: float | None = None,
    any_factor: bool = False,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    as_published: bool = False,
    uncertainty: bool = False,
    derived: Collection[str] = (),
    runs_here: bool = True,
    source: Path | None = None,
    target: Path | None = None,
) -> ResolvedJob:
    """Return the verdict on a job. No weights are read, except to tell what a single file holds.

    options: ignored for a loaded model, which has its own. video: None for an image.
    factor: by which an automatic name chooses; None is the scale. any_factor: without a factor, a size will decide,
    so only what holds for all factors is returned. as_published, uncertainty: of an image.
    derived: names of the options that the program has chosen. runs_here: False if other machines compute.
    source: is judged too. target: None is a video that holds a rotation tag.

    Raises ModelNotFoundError or CheckpointError if there is no such model, and as `check_named_files`.
    """
    if video:
        check_named_files(video)
    options = model.options if isinstance(model, Upscaler) else options or UpscaleOptions()
    job = Job(options, video, device, precision, engine, as_published, uncertainty, derived, runs_here)
    if as_published or uncertainty or (video and list_latent_flags(video)):
        resolved = resolve_at(model, job, math.inf)
    elif factor is not None or not any_factor:
        resolved = resolve_at(model, job, factor or options.scale)
    else:
        resolved = resolve_at_any_factor(model, job)
    of_source = judge_source(source, target, options, video) if source else ()
    return replace(resolved, refusals=(*resolved.refusals, *of_source))


def resolve_at_any_factor(model: AnyPath | Upscaler, job: Job) -> ResolvedJob:
    small = resolve_at(model, job, 1.0)
    if not (small.refusals or small.notes):
        return small
    large = resolve_at(model, job, math.inf)
    notes = tuple(note for note in small.notes if note in large.notes)
    return replace(small, refusals=small.refusals if large.refusals else (), notes=notes)


def resolve_at(model: AnyPath | Upscaler, job: Job, factor: float) -> ResolvedJob:
    passed_over: list[str] = []
    if isinstance(model, Upscaler):
        bundle = None
        prefilters = NO_PREFILTERS
        capabilities = model.for_factor(factor).capabilities
    else:
        name = model_for_factor(str(model), factor, job.options, job.device, job.precision)
        bundle = find_model(name, passed_over.append, job.device)
        refuse_without_torch(bundle, job.precision, job.engine)
        prefilters = find_prefilters(bundle, job.options.prefilter)
        capabilities = read_capabilities(bundle, prefilters)
    objections = [one for one in list_objections(capabilities, job, bundle is None) if one.option not in job.derived]
    refusals = [one.error(one.reason) for one in objections if one.error]
    refusals += find_missing_models(prefilters.x1, job.options.faces if job.runs_here else None)
    notes = dict.fromkeys(str(one) for one in objections if not one.error)
    return ResolvedJob(capabilities, bundle, prefilters, tuple(refusals), tuple(notes), tuple(passed_over))
