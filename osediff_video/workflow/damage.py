"""Tell what the automatic controls will find in a planned video or image, without loading the model."""

from image_core.bundle import Bundle
from image_core.compact.estimator import image_damage
from image_core.compact.weights import RESTORATION, read_estimator
from image_core.controls import Controls
from image_core.images import factor_between
from osediff_video.images.image_file import read_image
from osediff_video.plan import VideoPlan, deciding_factor
from osediff_video.restorers.damage import find_damage
from osediff_video.workflow.probe import ImagePlan


def damage_in(plan: VideoPlan | ImagePlan, bundle: Bundle) -> Controls | None:
    """Return the damage of the whole source; None for a model without an estimator, or where nothing tells."""
    if RESTORATION not in bundle.config.networks:
        return None
    estimator = read_estimator(bundle)
    if isinstance(plan, ImagePlan):
        return image_damage(estimator, read_image(plan.source).image)
    return find_damage(plan.source, estimator)


def factor_of(plan: VideoPlan | ImagePlan) -> float:
    """Return the upscale factor by which a model is chosen."""
    if isinstance(plan, ImagePlan):
        return factor_between(plan.source_size, (plan.height, plan.width))
    return deciding_factor(plan)
