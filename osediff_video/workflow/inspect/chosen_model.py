"""Tell which model a job will run and which options it has, without loading it."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from itertools import islice

from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.capabilities import Capabilities
from image_core.options.controls import USUAL_DENOISE
from image_core.options.objections import Objection, judge_need
from image_core.options.upscale import UpscaleOptions
from osediff_video.options.specs import option_specs
from osediff_video.options.video import VideoOptions
from osediff_video.planning.plan import VideoPlan
from osediff_video.planning.resolve import resolve_job
from osediff_video.workflow.inspect.probe import ImagePlan, resolve_plan


@dataclass(frozen=True)
class ChosenModel:
    """Describe the model that a name stands for in one job.

    name: its own name, such as "lite-x2" for "auto".
    lacks: names of the options that it refuses or ignores, whatever their value.
    controls: the values of its restoration controls at auto where no damage is estimated.
    notes: sentences on why a better model does not run.
    max_strength: the highest `strength` that it takes.
    refusals: why the job cannot run with the given options; `upscale` raises the first.
    reasons: a sentence for each name in `lacks`.
    ignored: sentences on the given options that have no effect.
    """

    name: str
    lacks: tuple[str, ...]
    controls: dict[str, float]
    notes: tuple[str, ...]
    max_strength: float = 1.0
    refusals: tuple[str, ...] = ()
    reasons: Mapping[str, str] = field(default_factory=dict)
    ignored: tuple[str, ...] = ()


@check_arguments
def chosen_model(
    plan: VideoPlan | ImagePlan | None,
    options: UpscaleOptions | None = None,
    *,
    model: AnyPath = "auto",
    video: VideoOptions | None = None,
) -> ChosenModel:
    """Return the model that will run for a plan on this machine.

    plan: as `probe` returns it; None lets the scale of the options decide.
    options, model: as for `load_upscaler`.
    video: settings to check too; None is those of the plan.

    Raises ModelNotFoundError or CheckpointError if there is no such model.
    """
    job = resolve_plan(plan, model, options, video) if plan else resolve_job(model, options, video)
    controlled = job.prefilters.restorer or job.bundle
    assert controlled is not None
    unestimated = 0.0 if controlled.restoration else USUAL_DENOISE
    reasons = {one.option: one.reason for one in list_lacking(job.capabilities)}
    return ChosenModel(
        job.capabilities.name,
        tuple(reasons),
        dict.fromkeys(controlled.config.controls, unestimated) | (controlled.config.defaults or {}),
        tuple(note.removeprefix("note: ") for note in job.passed_over),
        job.capabilities.max_strength,
        tuple(map(str, job.refusals)),
        reasons,
        job.notes,
    )


def list_lacking(model: Capabilities) -> Iterator[Objection]:
    """Yield an objection for each option of which the model has no use."""
    for spec in option_specs():
        objections = (judge_need(model, need, spec.name, spec.flag) for need in spec.needs if not need.by_value)
        yield from islice(filter(None, objections), 1)
