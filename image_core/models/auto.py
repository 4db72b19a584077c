"""Choose between a one-step model and its compact counterpart by the upscale factor, as `--model auto` does."""

from image_core.models.catalogue import AUTOMATIC, find_model, installed
from image_core.models.direct import unused_settings
from image_core.options import Engine, Precision, UpscaleOptions

COMPACT_OF = {"lite": "lite-x2", "lite-faithful": "lite-x2-faithful"}
MAX_COMPACT_FACTOR = 3.05
"""Up to 3, and what rounding a size adds to that, the compact models measure better; see docs/results.md."""


def automatic_models(name: str, device: str = "auto") -> tuple[str, str] | None:
    """Return the one-step model and the compact model that a name chooses between; None where there is no choice.

    Raises as `find_model`.
    """
    if name.lower() not in ("auto", *AUTOMATIC):
        return None
    one_step = find_model(name, device=device).path.name
    return (one_step, COMPACT_OF[one_step]) if COMPACT_OF.get(one_step) in installed() else None


def compact_suits(factor: float, options: UpscaleOptions, precision: Precision, engine: Engine) -> bool:
    """Return whether a compact model is the better one, and has everything that is asked for."""
    supported = precision != "mixed" and not engine.startswith("openvino") and not unused_settings(options)
    return supported and factor <= MAX_COMPACT_FACTOR
