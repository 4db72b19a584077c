"""Define a recipe as a whole, and refuse settings that contradict each other or do nothing."""

from collections.abc import Mapping
from dataclasses import astuple, dataclass, field, fields
from typing import Literal

from image_core.errors import RecipeError
from image_core.networks.compact.shape import CompactShape
from train.settings.data import DataConfig, ShotsConfig
from train.settings.loop import LoopConfig
from train.settings.losses import LossConfig, VsdConfig
from train.settings.model import LiteShape, LoraConfig, Sd21Config, StartConfig

MIN_JUDGED_CROP_PX, MAX_COMPACT_CROP_PX = 48, 256
MIN_SHIFTED_CROP_PX = 48
SHOT_KEYS = {
    "start": ("generator",),
    "lite": (),
    "sd21": (),
    "vsd": (),
    "loss": ("lpips", "lpips_network", "lpips_backbone", "warp", "stipple", "beads", "grid", "contours"),
    "data": (
        "folder",
        "lists",
        "clips",
        "clip_share",
        "drawn",
        "frames",
        "holdout",
        "crop_px",
        "licence",
        "most_bad",
        "workers",
        "cache_mb",
        "shots",
    ),
}
COMPACT_LOSSES = ("gradient", "flat", "frames", "anchor", "outliers", "distillation")
COMPACT_KEYS = SHOT_KEYS | {"loss": (*SHOT_KEYS["loss"], "pixel", "adversarial", "feature_matching", *COMPACT_LOSSES)}
"""The keys that the compact model reads, of the tables that it does not read whole."""

MAX_CASCADE_CROP_PX, MAX_CASCADE_FRAMES = 208, 8
CASCADE_LOSSES = ("perceptual_from_step", "solid", "long_contours", "shift", "mesh", "steepness")
CASCADE_KEYS = SHOT_KEYS | {
    "lite": tuple(key.name for key in fields(LiteShape) if key.name not in ("prompt_width", "attention")),
    "compact": (),
    "loss": (*SHOT_KEYS["loss"], "lpips_px", "gradient", *CASCADE_LOSSES),
    "data": (*SHOT_KEYS["data"], "mixture"),
}

TUNING_KEYS = {
    "start": ("generator", "controls"),
    "lite": (),
    "sd21": (),
    "vsd": (),
    "compact": (),
    "loss": ("lpips", "lpips_network", "lpips_backbone", "warp", "frames"),
    "data": (
        *("folder", "lists", "clips", "low", "scale", "mixture", "frames", "crop_px", "reuse"),
        *("holdout", "holdout_frames", "licence", "most_bad", "workers", "cache_mb"),
    ),
}


@dataclass(frozen=True)
class Recipe:
    """Hold all settings of one run.

    model: "cascade" is a small one-step generator that starts from the output of a compact model.
    "finetune" is the bundled model in start.generator, trained as a whole on the user's material.
    "miniature" is the tiny base of the demo, in the folder sd21.base.
    stage: what is learnt; "autoencoder" and "prior" are steps on the way of the lite model.
    """

    name: str = "lite"
    model: Literal["lite", "sd21", "compact", "cascade", "miniature", "finetune"] = "lite"
    stage: Literal["generator", "autoencoder", "prior"] = "generator"
    start: StartConfig = field(default_factory=StartConfig)
    lite: LiteShape = field(default_factory=LiteShape)
    sd21: Sd21Config = field(default_factory=Sd21Config)
    data: DataConfig = field(default_factory=DataConfig)
    loss: LossConfig = field(default_factory=LossConfig)
    vsd: VsdConfig = field(default_factory=VsdConfig)
    loop: LoopConfig = field(default_factory=LoopConfig)
    compact: CompactShape = field(default_factory=CompactShape)
    lora: LoraConfig = field(default_factory=LoraConfig)

    def __post_init__(self) -> None:
        self._check_own_material()
        if self.model == "finetune":
            self._check_tuning()
        elif self.model == "compact":
            self._check_compact()
        elif self.model == "cascade":
            self._check_cascade()
        elif self.compact != CompactShape() or self.data.shots != ShotsConfig():
            raise RecipeError("[compact] and [data.shots] do nothing here; say model = 'compact' or remove them")
        self._check_model()
        self._check_lora()
        self._check_losses()

    def _check_own_material(self) -> None:
        data = self.data
        if data.low and self.model in ("compact", "cascade"):
            raise RecipeError("data.low: this recipe simulates its sources; the recipe finetune trains on pairs")
        if self.model == "finetune":  # its own keys are checked
            return
        if self.start.controls or data.scale != DataConfig.scale:
            raise RecipeError("start.controls and data.scale do nothing without model = 'finetune'")
        if (data.holdout_frames or data.reuse > 1) and not data.low:
            raise RecipeError("data.holdout_frames and data.reuse do nothing without data.low or model = 'finetune'")

    def _check_tuning(self) -> None:
        self._check_keys(TUNING_KEYS)
        if not self.start.generator:
            raise RecipeError("model = 'finetune' needs a model in start.generator, such as lite-x2")

    def _check_keys(self, keys: Mapping[str, tuple[str, ...]]) -> None:
        for name, used in keys.items():
            table = getattr(self, name)
            for key in (key.name for key in fields(table) if key.name not in used):
                if getattr(table, key) != getattr(type(table)(), key):
                    raise RecipeError(f"{name}.{key} does nothing in a recipe of the {self.model} model; remove it")
        if self.stage != "generator":
            raise RecipeError(f"stage {self.stage!r} is of the lite model, not of the {self.model} model")
        if self.loop.precision != "float32" and self.model != "cascade":
            raise RecipeError(f"the {self.model} model computes in code values, which need loop.precision = 'float32'")

    def _check_learns_from_shots(self, keys: Mapping[str, tuple[str, ...]]) -> None:
        self._check_keys(keys)
        if self.data.shots.count < 1:
            raise RecipeError(f"the {self.model} model learns from shots: set data.shots.count, such as 4000")
        if bool(self.data.shots.doubler) != (self.model == "cascade"):
            raise RecipeError("model = 'cascade' and data.shots.doubler, such as lite-x2, need each other")
        for name in ("sharpen", "unrestored"):
            if getattr(self.data.shots, name) and self.model != "cascade":
                raise RecipeError(f"data.shots.{name} does nothing without model = 'cascade'")
        if self.data.shots.faces and self.model != "cascade" and not self.data.shots.damaged:
            raise RecipeError("data.shots.faces does nothing without model = 'cascade' or data.shots.damaged")
        if self.model == "compact" and self.data.shots.damaged != self.compact.restoration:
            raise RecipeError("compact.restoration and data.shots.damaged need each other")

    def _check_cascade(self) -> None:
        self._check_learns_from_shots(CASCADE_KEYS)
        if self.data.shots.fragile:
            raise RecipeError("data.shots.fragile does nothing without model = 'compact'")
        for name, most in (("crop_px", MAX_CASCADE_CROP_PX), ("frames", MAX_CASCADE_FRAMES)):
            if (value := getattr(self.data, name)) > most:
                raise RecipeError(f"data.{name} is {value}; the shots of a cascade allow at most {most}")

    def _check_compact(self) -> None:
        self._check_learns_from_shots(COMPACT_KEYS)
        if self.loss.anchor and not (self.start.generator and self.data.shots.fragile):
            raise RecipeError("loss.anchor needs start.generator to keep to, and data.shots.fragile to learn from")
        if self.loss.distillation and not (self.start.generator and self.compact.restoration):
            raise RecipeError("loss.distillation needs compact.restoration, and a model in start.generator")
        if self.data.crop_px > MAX_COMPACT_CROP_PX:
            raise RecipeError(f"data.crop_px is {self.data.crop_px}; shots are {MAX_COMPACT_CROP_PX} px high")
        if min(self.compact.width, self.compact.coarse_width) < 1 or min(astuple(self.compact)) < 0:
            raise RecipeError(f"[compact]: widths must be at least 1 and layers at least 0, got {self.compact}")

    def _check_model(self) -> None:
        if self.model == "sd21" and self.stage != "generator":
            raise RecipeError(f"stage {self.stage!r} is of the lite model; Stable Diffusion brings its own")
        of_lite = self.start.prior or self.lite != LiteShape() or self.loss.latent or self.data.latent
        if self.model == "sd21" and of_lite:
            raise RecipeError(
                "start.prior, [lite], loss.latent and data.latent are of the lite model; this recipe is of sd21"
            )
        if not self.lite.attention and (self.start.prior or self.stage == "prior"):
            raise RecipeError("a prior always has the UNet with attention; remove lite.attention")
        if self.model == "lite" and self.sd21 != Sd21Config():
            raise RecipeError("[sd21] does nothing in a recipe of the lite model; say model = 'sd21' or remove it")

    def _check_lora(self) -> None:
        if self.lora.freeze_base and (self.model != "lite" or self.stage != "generator"):
            raise RecipeError("lora.freeze_base needs model = 'lite' and stage = 'generator'")
        if self.lora.freeze_base and not (self.start.generator and self.start.prior):
            raise RecipeError("lora.freeze_base needs a trained base: set start.generator and start.prior")
        has_adapters = self.model == "sd21" or self.lora.freeze_base or self.vsd.weight
        if self.lora != LoraConfig() and not has_adapters:
            raise RecipeError("lora.rank does nothing without model = 'sd21', lora.freeze_base or vsd.weight")

    def _check_losses(self) -> None:
        """Refuse losses that would have no effect: a loss that is silently zero is worse than an error."""
        if self.stage == "prior" and (self.loss != LossConfig() or self.vsd != VsdConfig()):
            raise RecipeError("the stage 'prior' learns to predict noise; [loss] and [vsd] do nothing there")
        if self.stage == "autoencoder" and self.vsd.weight:
            raise RecipeError("VSD moves the UNet, which the stage 'autoencoder' leaves alone; set vsd.weight = 0")
        if self.model != "sd21" and self.vsd.weight and not self.start.prior:
            raise RecipeError("VSD needs a frozen base: set start.prior to a run of train/recipes/lite-prior.toml")
        if (self.loop.validate_every or self.loop.sample_every) and not (self.data.holdout or self.data.holdout_frames):
            raise RecipeError("loop.validate_every and sample_every need images kept out: set data.holdout")
        if self.loop.keep_best and (self.stage == "prior" or self.model == "miniature"):
            raise RecipeError("loop.keep_best needs a model that restores images, and so has a PSNR")
        for name in CASCADE_LOSSES:
            if getattr(self.loss, name) and self.model != "cascade":
                raise RecipeError(f"loss.{name} needs model = 'cascade'")
        is_judged = self.loss.adversarial or self.loss.feature_matching
        if is_judged and self.model == "compact" and self.data.crop_px < MIN_JUDGED_CROP_PX:
            raise RecipeError(f"data.crop_px is {self.data.crop_px}; the discriminator needs {MIN_JUDGED_CROP_PX}")
        for name in COMPACT_LOSSES:
            if getattr(self.loss, name) and self.model not in ("compact", "finetune", "cascade"):
                raise RecipeError(f"loss.{name} does nothing without model = 'compact'")
        if self.loss.frames and not 2 <= self.loss.frames < self.data.frames:
            raise RecipeError(f"loss.frames is {self.loss.frames}, expected 2 or more, and less than data.frames")
        if self.loss.warp and self.data.frames < 2:
            raise RecipeError(f"loss.warp compares neighbouring frames; data.frames is {self.data.frames}")
        least_px = 40 if self.model in ("lite", "cascade") else 32  # of these it sees parts that are smaller by 8
        if self.loss.lpips and self.data.crop_px < least_px:
            raise RecipeError(f"LPIPS needs sides of {least_px} px; data.crop_px is {self.data.crop_px}")
        if self.loss.shift and self.data.crop_px < MIN_SHIFTED_CROP_PX:
            raise RecipeError(f"data.crop_px is {self.data.crop_px}; loss.shift needs {MIN_SHIFTED_CROP_PX}")
        if self.loss.lpips_px and not 32 <= self.loss.lpips_px <= self.data.crop_px:
            raise RecipeError(
                f"loss.lpips_px is {self.loss.lpips_px}, expected 32 to data.crop_px, {self.data.crop_px}"
            )
        if self.loss.lpips_network == "st-alex" and self.loss.lpips_backbone:
            raise RecipeError("loss.lpips_backbone does nothing with st-alex, whose weights come with its package")
