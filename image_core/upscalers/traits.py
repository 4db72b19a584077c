"""List the facts about a loaded model by which a chain is put together. Imports no torch."""

from typing import TYPE_CHECKING, NamedTuple

from image_core.engines.interface import LoadSpec
from image_core.kernel.choice import NO_KERNEL
from image_core.options.capabilities import Capabilities
from image_core.options.controls import USUAL_CALIBRATION

if TYPE_CHECKING:
    from image_core.networks.compact.estimator import DamageEstimator
    from image_core.prompts.prompter import Prompter

ATTRIBUTES = (
    "name", "has_latent", "has_detail", "has_first_stage", "is_cascade", "reads_clips", "generative", "has_fidelity",
    "controls",
)  # fmt: skip
"""The capabilities that an `Upscaler` has as attributes."""


class BlendProfile(NamedTuple):
    """Say how the temporal blend treats the results of a model that is not generative.

    gain: at strength s, the previous result weighs 1 - (1 - s)^gain.
    limit: the largest change, in 8-bit code values; no ghost can be stronger. chroma: it is blended too.
    holds_still: where the source is still, the previous result is kept, since the model shimmers with motion nearby.
    """

    gain: float = 1.0
    limit: float = 8
    chroma: bool = True
    holds_still: bool = False


class Traits:
    """Hold the defaults of an `Upscaler`, which a kind of model or its bundle overrides."""

    kernel = NO_KERNEL
    """Version of the kernel that computes in torch's place."""
    provider = ""
    """The execution provider, where onnxruntime computes."""
    default_color_fix = "none"
    declared: Capabilities | None = None
    """What its bundle says; see `capabilities`."""
    has_latent = is_cascade = can_skip_unet = False
    has_first_stage = reads_clips = False
    generative = False
    """Whether it invents texture. A video then gets the temporal filter instead of the blend."""
    has_fidelity = False
    """Whether it takes `--fidelity`."""
    has_detail = True
    """Whether a video needs the detail stage for it, which calls `forward`."""
    is_automatic = False
    """Whether `for_factor` chooses among models."""
    guarded = grain = carries_detail = False
    """Whether the fidelity guard, `--grain auto` and `--detail-every auto` are its defaults."""
    is_pinned = is_single_frame = False
    source_chroma = 0.0
    """What the bundle of a fine-tuned model says; see `BundleConfig`."""
    deinterlacer = "network"
    """What `--deinterlacer auto` stands for."""
    blend = BlendProfile()
    calibration = USUAL_CALIBRATION
    """Chooses the automatic controls for a video that it upscales."""
    source_share = 0.0
    """By how much `--strength auto` lowers the strength of live action; set by `for_damage`."""
    spec: LoadSpec | None = None
    """What a one-step model was loaded from."""
    controls: tuple[str, ...] = ()
    """The restoration controls that its bundle offers."""
    defaults: dict[str, float] | None = None
    """The numbers that its bundle takes for controls at auto."""
    estimator: "DamageEstimator | None" = None
    """Finds the values of the controls that are at auto."""
    uses_torch = True
    has_user_code = True
    """Whether it runs code from outside this package, which may be edited between two jobs."""
    prompter: "Prompter | None" = None
