"""Tell which model a job will run and which options it has, without loading it."""

from dataclasses import dataclass

from image_core.controls import USUAL_DENOISE, Controls
from image_core.kinds import COMPACT
from image_core.models.catalogue import NO_MODEL, find_model
from image_core.models.choice import model_for_factor
from image_core.models.prefilters import find_prefilters
from image_core.options import MAX_STRENGTH, UpscaleOptions
from osediff_video.options import option_specs
from osediff_video.plan import VideoPlan
from osediff_video.workflow.damage import compute_factor
from osediff_video.workflow.probe import ImagePlan


@dataclass(frozen=True)
class ChosenModel:
    """Describe the model that a name stands for in one job.

    name: its own name, such as "lite-x2" for "auto".
    lacks: names of the options that it refuses or ignores.
    controls: the values of its restoration controls at auto where no damage is estimated.
    notes: sentences on why a better model does not run.
    max_strength: the highest `strength` that it takes.
    """

    name: str
    lacks: tuple[str, ...]
    controls: dict[str, float]
    notes: tuple[str, ...]
    max_strength: float = 1.0


def chosen_model(
    plan: VideoPlan | ImagePlan | None, options: UpscaleOptions | None = None, *, model: str = "auto"
) -> ChosenModel:
    """Return the model that will run for a plan on this machine.

    plan: as `probe` returns it; None lets the scale of the options decide.
    options, model: as for `load_upscaler`.

    Raises ModelNotFoundError or CheckpointError.
    """
    options, notes = options or UpscaleOptions(), list[str]()
    factor = options.scale if plan is None else compute_factor(plan)
    bundle = find_model(model_for_factor(model, factor, options), notes.append)
    controlled = find_prefilters(bundle, options.prefilter).restorer or bundle
    config = controlled.config
    lacks = [name for name in Controls._fields if name not in config.controls]
    lacks += [spec.name for spec in option_specs() if spec.diffusion and not bundle.kind.is_diffusion]
    lacks += ["fidelity"] * (not bundle.kind.has_fidelity)
    lacks += ["reuse"] * ("network" not in config.networks)  # only the x2 network keeps results
    if bundle is NO_MODEL:
        lacks += ["strength", "adaptive", "color_fix", "keep_tones", "prefilter", "temporal_strength", "detail_every"]
    lacks += ["detail_every"] * (bundle.config.kind == COMPACT)
    lacks += ["detail_every", "temporal_strength", "fuse"] * bundle.kind.reads_clips
    unestimated = 0.0 if controlled.restoration else USUAL_DENOISE
    controls = dict.fromkeys(config.controls, unestimated) | (config.defaults or {})
    sentences = tuple(note.removeprefix("note: ") for note in notes)
    max_strength = MAX_STRENGTH if bundle.kind.has_fidelity else 1.0
    return ChosenModel(bundle.config.name, tuple(lacks), controls, sentences, max_strength)
