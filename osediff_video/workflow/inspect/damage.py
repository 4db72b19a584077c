"""Tell what the automatic controls will find in a planned video or image, without loading the model."""

from dataclasses import dataclass, replace

from image_core.kinds import CASCADE
from image_core.networks.compact.photo_estimator import estimate_image_damage
from image_core.networks.compact.weights import read_estimator
from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.controls import (
    USUAL_CALIBRATION,
    Calibration,
    Controls,
    choose_strength,
    chosen_controls,
    describe,
)
from image_core.options.upscale import Engine, Precision, UpscaleOptions, with_defaults
from image_core.upscalers.cascade import Cascade
from osediff_video.images.image_file import read_image
from osediff_video.pipeline.damage import OverallDamage, survey_damage
from osediff_video.pipeline.samples import PairRepair
from osediff_video.planning.plan import VideoPlan
from osediff_video.planning.resolve import resolve_job
from osediff_video.workflow.inspect.probe import ImagePlan, compute_factor


@dataclass(frozen=True)
class Damage:
    """Hold what the automatic controls find in a source.

    amounts: of noise, blur, halos and compression, each from 0 to 1.
    is_image: the source is a single image, which is sharpened less.
    defaults: the numbers that the model takes for controls at auto, whatever is found.
    is_cascade: the model is an x4 one, for which auto chooses other values.
    keeps_size: the video is not upscaled, so auto changes less.
    live_action: 1 for live action, down to 0 for a drawing, whose strength auto never lowers.
    """

    amounts: tuple[float, float, float, float]
    is_image: bool = False
    defaults: dict[str, float] | None = None
    is_cascade: bool = False
    keeps_size: bool = False
    live_action: float = 1.0

    @property
    def _calibration(self) -> Calibration:
        return Cascade.calibration if self.is_cascade else USUAL_CALIBRATION

    def _complete(self, options: UpscaleOptions | None) -> UpscaleOptions:
        options = with_defaults(options or UpscaleOptions(), self.defaults)
        return replace(options, scale=1) if self.keeps_size else options

    def controls(self, options: UpscaleOptions | None = None) -> dict[str, float]:
        """Return the values of denoise, deblur, dehalo and deblock that a job uses, except in scenes that differ.

        options: controls that are set to a number keep it.
        """
        options = self._complete(options)
        return chosen_controls(options, Controls(*self.amounts), self.is_image, self._calibration)._asdict()

    def strength(self, options: UpscaleOptions | None = None) -> float:
        """Return the strength that a job uses, except in scenes that differ.

        options: a strength that is set to a number keeps it.
        """
        options = self._complete(options)
        return choose_strength(options, Controls(*self.amounts), self.is_image, self._calibration, self.live_action)

    def describe(self, options: UpscaleOptions | None = None) -> str:
        """Return the damage that was found and the controls that are used, as a job reports them.

        options: as for `controls`.
        """
        options = self._complete(options)
        return describe(options, Controls(*self.amounts), self.is_image, self._calibration, self.live_action)


@check_arguments
def estimate_damage(
    plan: VideoPlan | ImagePlan,
    options: UpscaleOptions | None = None,
    *,
    model: AnyPath = "auto",
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
) -> Damage | None:
    """Estimate the noise, blur, halos and compression of a source, from a few of its frames.

    plan: as `probe` returns it.
    options, model, device, precision, engine: as for `load_upscaler`; together they choose the model.

    Returns None for a model without automatic controls, after an x1 prefilter, and for a source that is too small or
    flat to tell.
    Raises an `OseDiffError` for an unreadable source, or a model that is not here.
    """
    options = options or UpscaleOptions()
    job = resolve_job(model, options, factor=compute_factor(plan), device=device, precision=precision, engine=engine)
    bundle = job.prefilters.restorer or job.bundle
    if bundle is None or (base := bundle.restoration) is None or job.prefilters.x1 is not None:
        return None
    if isinstance(plan, ImagePlan):
        file = read_image(plan.source)
        overall = OverallDamage(estimate_image_damage(file.model_input, file.visible_part))
    else:
        repair = PairRepair(plan.options, deinterlacer=bundle.config.deinterlacer)
        overall = survey_damage(plan.source, read_estimator(base), repair)
    if overall.usual is None:
        return None
    keeps_size = isinstance(plan, VideoPlan) and plan.upscaled_size == plan.source_format.size
    is_cascade = bundle.config.kind == CASCADE
    is_image = isinstance(plan, ImagePlan)
    return Damage(overall.usual, is_image, bundle.config.defaults, is_cascade, keeps_size, overall.live_action)
