"""Define what `bundle.json` may say."""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from image_core.kinds import CONTROLS, KINDS
from image_core.options.upscale import MAX_SCALE, MIN_SCALE, UpscaleOptions
from image_core.step import EPSILON, RESIDUAL
from image_core.storage.json_rules import ANY_OBJECT, FLAG, Rule, list_of, number, one_of, table_of, text, whole

FORMAT_VERSION = 1
TINY_FILES = ("config.json", "diffusion_pytorch_model.safetensors")
"""What the folder of a tiny decoder holds, as diffusers writes it."""

TAGGER_FILES = ("config.json", "model.safetensors", "ram_tag_list.txt", "ram_tag_list_threshold.txt")
"""What the folder of a tagger holds: settings, weights, and one line for each output of its head."""

LIGHT_UNET = "light_unet"
"""Name of the two files of a light UNet."""

BUNDLED_ESTIMATORS = (
    "5b61b737c7e2b887c566e2b9c728b301ad118b89b922e2388e4b46ed17ac840b",
    "0b7be33ef4d75748cbb1631181cd1f52934cd4c066f52cd8d1272d1f7fafda39",
)
"""The SHA-256 of each version of the bundled damage estimator, oldest first. Users' bundles hold copies of it.

The estimator belongs to the automatic controls, not to a model. The newest version runs in place of every other, and
the version does not count in a model's identity, so that its jobs and training runs resume.
"""

BASE_CONV_IN = "base_conv_in.safetensors"
"""The one layer of the base that OSEDiff replaces. A bundle with this file can serve as the base of another model."""

COMPACT_FILES = ("network.json", "network.safetensors")

WITHOUT_DIFFUSION: Mapping[str, Any] = {"timestep": 0, "alpha_bar": 0.0, "latent_scale": 1.0, "prompts": ("",)}
"""What stands for the keys that the `bundle.json` of a compact model does not have."""

RULES: Mapping[str, Rule] = {
    "format_version": one_of(FORMAT_VERSION),
    "name": Rule("a text of 1 to 200 characters", lambda value: isinstance(value, str) and 0 < len(value) <= 200),
    "kind": Rule("a kind that this version knows", lambda value: value in list(_bundled_kinds())),
    "autoencoder": Rule("that of a known kind", lambda value: value in _bundled_kinds().values()),
    "networks": list_of(text(100), 1, 100),
    "controls": list_of(one_of(*CONTROLS), 0, len(CONTROLS)),
    "setting_of": one_of("lite-x2"),
    "defaults": table_of(one_of(*CONTROLS), number(0, 1), len(CONTROLS)),
    "prefilter": one_of("lite-x2", "lite-x2-faithful", "lite-x2-fast", "lite-x2-small"),
    "grain": Rule("true or false", lambda value: isinstance(value, bool)),
    "deinterlacer": one_of("network", "bwdif"),
    "pinned": FLAG,
    "single_frame": FLAG,
    "source_chroma": number(0, 1),
    "precision": one_of("half", "fp32"),
    "partner": text(200),
    "timestep": whole(0, 99_999),
    "alpha_bar": number(1e-6, 1 - 1e-6),  # 0 leaves no signal to scale up, 1 no noise to take away
    "prediction": one_of(EPSILON, RESIDUAL),
    "latent_scale": number(1e-4, 1e4),
    "color_fix": one_of("none", "adain", "wavelet"),
    "prompts": list_of(text(10_000), 1, 1000),
    "licence": text(10_000),
    "scale": number(MIN_SCALE, MAX_SCALE),
    "tiny_decoder": Rule("a folder", lambda value: isinstance(value, str) and 0 < len(value) <= 4096),
    "card": ANY_OBJECT,
    "files": table_of(
        text(300),
        Rule("a sha256", lambda value: isinstance(value, str) and re.fullmatch("[0-9a-f]{64}", value) is not None),
        10_000,
    ),
}
"""What `bundle.json` may say."""

OPTIONAL = (
    "scale", "tiny_decoder", "partner", "setting_of", "defaults", "prefilter", "grain", "prediction", "deinterlacer",
    "pinned", "single_frame", "source_chroma",
)  # fmt: skip
"""Keys that are left out at their defaults."""


@dataclass(frozen=True)
class BundleConfig:
    """Hold the description of a model; docs/adding.md explains the main keys.

    kind: a key of `KINDS`; left empty, it follows from `autoencoder`. precision: "half" allows 16 bits by default; left
        empty, it is the kind's. files (relative path -> sha256) and networks: filled in by `write_config`.
    partner: the model that an automatic name takes for small factors.
    scale: the default factor. prompts: the texts whose embeddings are stored. card: summary and provenance.
    tiny_decoder: folder of the AutoencoderTiny that decodes, within the bundle or absolute; None is the VAE's own.
    setting_of: the bundled model whose restoration network it runs. defaults: numbers for controls that are at auto.
    prefilter: the bundled model that restores the source first. grain: `--grain` is auto by default.
    prediction: what the UNet predicts; see `OneStep`. deinterlacer: what `--deinterlacer auto` stands for.
    pinned: it was fine-tuned as a whole, so its networks' result is not corrected by rules made for the bundled ones.
    single_frame: it was fine-tuned on images. source_chroma: the share that it keeps of chroma finer than 4:2:0.
    """

    name: str
    autoencoder: str
    timestep: int
    alpha_bar: float
    latent_scale: float
    color_fix: str
    prompts: tuple[str, ...]
    licence: str
    card: dict[str, Any] = field(default_factory=dict)
    files: dict[str, str] = field(default_factory=dict)
    format_version: int = FORMAT_VERSION
    scale: float = UpscaleOptions.scale
    tiny_decoder: str | None = None
    kind: str = ""
    networks: tuple[str, ...] = ()
    controls: tuple[str, ...] = ()
    precision: str = ""
    partner: str | None = None
    setting_of: str | None = None
    defaults: dict[str, float] | None = None
    prefilter: str | None = None
    grain: bool = False
    prediction: str = EPSILON
    deinterlacer: str = "network"
    pinned: bool = False
    single_frame: bool = False
    source_chroma: float = 0.0

    def __post_init__(self) -> None:
        if not self.kind:
            kinds = (name for name, kind in KINDS.items() if kind.autoencoder == self.autoencoder)
            object.__setattr__(self, "kind", next(kinds, self.autoencoder))
        object.__setattr__(self, "precision", self.precision or KINDS[self.kind].precision)

    @property
    def description(self) -> str:
        """Return what the model is for, as the manual, `models list` and the web UI print it."""
        return str(self.card.get("summary", ""))


def networks_in(files: Collection[str]) -> tuple[str, ...]:
    """Return each NAME for which there are NAME.json and NAME.safetensors at the top of a bundle."""
    stems = (name.removesuffix(".json") for name in files if name.endswith(".json") and "/" not in name)
    return tuple(stem for stem in stems if f"{stem}.safetensors" in files)


def inherit_description(parent: BundleConfig) -> dict[str, Any]:
    """Return the part of a description that passes to a model which is mixed or fine-tuned from `parent`."""
    return {name: getattr(parent, name) for name in ("precision", "partner")}


def _bundled_kinds() -> dict[str, str]:
    return {name: kind.autoencoder for name, kind in KINDS.items() if kind.is_folder}
