"""Define the tables [loss] and [vsd] of a recipe."""

from dataclasses import dataclass
from typing import Literal

from image_core.errors import RecipeError

NEGATIVE_PROMPT = (
    "painting, oil painting, illustration, drawing, art, sketch, cartoon, CG Style, 3D render, unreal engine, "
    "blurring, dirty, messy, worst quality, low quality, frames, watermark, signature, jpeg artifacts, deformed, "
    "lowres, over-smooth"
)
"""What the published training code guides the teacher away from."""


@dataclass(frozen=True)
class LossConfig:
    """Weigh each part of the generator's loss; a part of weight 0 is left out, and what it would need is not loaded.

    pixel: "mse" or "charbonnier". lpips: with lpips_network "vgg" or "alex", lpips_backbone a file with its
    ImageNet weights (empty: torch's cache, or what `models pull vgg16` has downloaded); or "st-alex", the
    shift-tolerant one that the package stlpips-pytorch brings whole.
    lpips_px: side of the part of a sample that it sees, each time another; 0 is all, but
    for 8 px of the lite model's. latent: mean absolute distance to the latent of the target (lite only).
    adversarial, feature_matching: of a patch discriminator.
    warp: between neighbouring frames. grid: sharpness that depends on the place in a block of 8 x 8 pixels.
    beads: points on a lattice of such places.
    stipple: fine stripes and hatches that are more regular than the target, relative to the target's detail.
    contours: edges less straight than the target's. gradient: the error's slopes. flat: fine error where
    the target is smooth, such as speckles. frames: the losses see only so many of `data.frames`, after a varying number
    of earlier ones, which run without gradients; 0 is all. The last three are for the compact network, and
    gradient also for a cascade.
    anchor: the target for luma is the output of `start.generator`, except on the content of `data.shots.fragile`.
    outliers: the compact network's squared error, beside an absolute one, which hardly notices a small lost object.
    distillation: the distance from the restoration network of the model `start.generator`. Training then starts from
    that network, pruned to [compact].
    The compact network's discriminator sees frozen ResNet-18 features; its two weights are shares as with `balance`.
    perceptual_from_step: before it, a cascade learns from the absolute error, gradient, warp and solid alone.
    solid: a cascade's error on small images of one colour, which shows what zero padding does to their borders.
    shift: how much a cascade's result changes when its input moves by up to 7 pixels.
    mesh: how much of what a cascade adds to its input repeats every 2, 4 or 8 pixels.
    steepness: how much a cascade's contours differ from the target's in sharpness, wherever exactly they lie.
    long_contours: as contours for a cascade, but over a longer stretch and on fainter edges too.
    balance: the weights of LPIPS, VSD, adversarial and feature_matching are shares of the pixel loss's gradient,
    measured at every step where the two meet, instead of plain factors.
    """

    pixel: Literal["mse", "charbonnier"] = "mse"
    pixel_weight: float = 1.0
    lpips: float = 0.0
    lpips_network: Literal["vgg", "alex", "st-alex"] = "vgg"
    lpips_backbone: str = ""
    lpips_px: int = 0
    latent: float = 0.0
    adversarial: float = 0.0
    feature_matching: float = 0.0
    warp: float = 0.0
    grid: float = 0.0
    beads: float = 0.0
    stipple: float = 0.0
    contours: float = 0.0
    balance: bool = False
    perceptual_from_step: int = 0
    gradient: float = 0.0
    flat: float = 0.0
    frames: int = 0
    solid: float = 0.0
    long_contours: float = 0.0
    anchor: bool = False
    outliers: float = 0.0
    distillation: float = 0.0
    shift: float = 0.0
    mesh: float = 0.0
    steepness: float = 0.0


@dataclass(frozen=True)
class VsdConfig:
    """Define variational score distillation in the latent; weight 0 is off.

    guidance: of the teacher, against negative_prompt. low, high: noise levels t in [low, high) for the generator; the
    critic learns at all. critic: LoRA on "all" layers or, as the published code happens to do, on the "mid" block
    alone. shared: teacher and critic are one UNet with its adapters switched. from_step: pixel losses alone before.
    Without tags or captions, negative_prompt is emptied.
    """

    weight: float = 0.0
    guidance: float = 7.5
    negative_prompt: str = NEGATIVE_PROMPT
    low: int = 20
    high: int = 980
    critic: Literal["all", "mid"] = "all"
    critic_learning_rate: float = 5e-5
    shared: bool = True
    from_step: int = 0

    def __post_init__(self) -> None:
        if not 0 <= self.low < self.high <= 1000:
            raise RecipeError(f"vsd.low and vsd.high must be 0 <= low < high <= 1000, got {self.low} and {self.high}")
