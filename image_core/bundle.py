"""Store a model as a folder: `bundle.json` and safetensors. Read, write, verify.

bundle.json            what it is, and the sha256 of every other file
unet.json/.safetensors          UNet2DConditionModel: settings, weights
autoencoder.json/.safetensors   AutoencoderKL ("kl") or LiteAutoencoder ("lite")
prompts.safetensors    text embeddings under "0", "1", ..., each (1, L, D); the first is the default
lora.unet.safetensors, lora.vae.safetensors     adapters that were not merged (optional)
light_unet.json/.safetensors    LightUNet, which predicts the noise in place of the UNet (optional, of "lite" alone)
network.json/.safetensors       CompactNetwork, whose result the model starts from (of a cascade)
text_encoder/, tokenizer/                       for prompts that are not stored (optional)
tagger/                                         says in tags what an image shows (optional)
tiny_decoder/                                   decodes in place of the VAE (optional, may lie elsewhere)

A compact model has bundle.json and network.json/.safetensors (CompactNetwork) alone.
"""

import dataclasses
import errno
import json
import os
import re
import secrets
import shutil
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from typing import Any, get_args

from safetensors import SafetensorError

from image_core.compat.bundles import described_by_name, kind_of
from image_core.errors import CheckpointError, OutputError
from image_core.kinds import CASCADE, CONTROLS, KINDS, LITE, Fusion, FusionHead, Hold, Kind
from image_core.kinds import COMPACT as COMPACT
from image_core.options import MAX_SCALE, MIN_SCALE, OWN_DECODER, UpscaleOptions
from image_core.storage.files import sha256
from image_core.storage.json_file import read_object
from image_core.storage.json_rules import ANY_OBJECT, Rule, check, list_of, number, one_of, shown, table_of, text, whole

FORMAT_VERSION = 1
TINY_FILES = ("config.json", "diffusion_pytorch_model.safetensors")
"""What the folder of a tiny decoder holds, as diffusers writes it."""

TAGGER_FILES = ("config.json", "model.safetensors", "ram_tag_list.txt", "ram_tag_list_threshold.txt")
"""What the folder of a tagger holds: settings, weights, and one line for each output of its head."""

LIGHT_UNET = "light_unet"
"""Name of the two files of a light UNet."""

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
    "precision": one_of("half", "fp32"),
    "partner": text(200),
    "fusion_head": one_of(*get_args(FusionHead)),
    "hold": one_of(*get_args(Hold)),
    "timestep": whole(0, 99_999),
    "alpha_bar": number(1e-6, 1 - 1e-6),  # 0 leaves no signal to scale up, 1 no noise to take away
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

OPTIONAL = ("scale", "tiny_decoder", "partner", "fusion_head", "hold")
"""Keys that are left out at their defaults."""

SINCE_0_5_0 = ("kind", "networks", "controls", "precision")


@dataclass(frozen=True)
class BundleConfig:
    """Hold the description of a model; docs/adding.md explains each key.

    kind: a key of `KINDS`; left empty, it follows from `autoencoder`. precision: "half" allows 16 bits by default; left
        empty, it is the kind's. files (relative path -> sha256) and networks: filled in by `write_config`.
    partner: the model that an automatic name takes for small factors. fusion_head, hold: see `Fusion`.
    scale: the default factor. prompts: the texts whose embeddings are stored. card: summary and provenance.
    tiny_decoder: folder of the AutoencoderTiny that decodes, within the bundle or absolute; None is the VAE's own.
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
    fusion_head: FusionHead = "faithful"
    hold: Hold = "none"

    def __post_init__(self) -> None:
        object.__setattr__(self, "kind", self.kind or kind_of(self.autoencoder, self.files))
        object.__setattr__(self, "precision", self.precision or KINDS[self.kind].precision)

    @property
    def description(self) -> str:
        """Return what the model is for, as the manual, `models list` and the web UI print it."""
        return str(self.card.get("summary", ""))

    @property
    def fusion(self) -> Fusion:
        return Fusion(self.fusion_head, self.hold)


@dataclass(frozen=True)
class Bundle:
    """Hold a folder and its description, checked."""

    path: Path
    config: BundleConfig

    @property
    def kind(self) -> Kind:
        return KINDS[self.config.kind]

    @property
    def names(self) -> tuple[str, ...]:
        """Return all files that make the model; the last tells of the others, if there are any."""
        return (*self.config.files, *(("bundle.json",) if self.kind.is_folder else ()))

    def holds(self, name: str) -> bool:
        """Tell whether the model has this file: what `bundle.json` does not list is not part of it."""
        return name in self.config.files

    @property
    def has_light_unet(self) -> bool:
        """Return whether the noise is predicted by a light UNet."""
        return (
            self.config.kind == LITE and LIGHT_UNET in self.config.networks and not self.holds("lora.unet.safetensors")
        )

    @property
    def is_cascade(self) -> bool:
        """Return whether a compact network runs before the one-step generator."""
        return self.config.kind == CASCADE

    @property
    def has_tagger(self) -> bool:
        """Return whether every file of a tagger is listed."""
        return all(self.holds(f"tagger/{name}") for name in TAGGER_FILES)

    @property
    def tiny_decoder(self) -> Path | None:
        """Return the folder of the AutoencoderTiny that decodes; None is the VAE's own decoder."""
        return None if self.config.tiny_decoder is None else self.path / self.config.tiny_decoder

    def chosen_tiny_decoder(self, asked: str | None) -> Path | None:
        """Return the folder of the tiny decoder that stands in, which an option may name in place of the model."""
        if asked is None:
            return self.tiny_decoder
        return None if asked == OWN_DECODER else Path(asked)

    def file(self, name: str) -> Path:
        """Return the path of a file that is listed. Raises CheckpointError for any other."""
        if not self.kind.is_folder or not (self.kind.is_diffusion or self.holds(name)):
            raise CheckpointError(
                f"{self.path / self.names[-1]}: is not a diffusion model; this needs a model such as lite"
            )
        if not self.holds(name):
            raise CheckpointError(f"{self.path / 'bundle.json'}: does not list {name}; only files with a hash are used")
        return self.path / name


@contextmanager
def new_bundle(path: Path) -> Iterator[Path]:
    """Yield a folder beside `path` to write into, which becomes `path` when all went well and is gone when not.

    Raises OutputError if `path` exists or the disk does not take it.
    """
    if path.exists() or path.is_symlink():
        raise OutputError(f"{path}: exists already; remove it or choose another name for the bundle")
    part = path.with_name(f".osediff-{secrets.token_hex(8)}")
    try:
        part.mkdir()
        yield part
        mode = part.stat().st_mode & 0o777  # as the user's umask has it; the library leaves files to their owner alone
        for file in part.rglob("*"):
            file.chmod(mode if file.is_dir() else mode & 0o666)
        part.rename(path)
    except (OSError, SafetensorError) as error:
        full = isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT)
        reason = "no disk space is left" if full or "No space left" in str(error) else str(error)
        raise OutputError(f"{path}: the model cannot be written: {reason}") from error
    finally:
        shutil.rmtree(part, ignore_errors=True)


def write_config(folder: Path, config: BundleConfig) -> BundleConfig:
    """Write `bundle.json`, with the hashes of all other files in the folder, and return what it says."""
    contents = (p for p in sorted(folder.rglob("*")) if p.is_file() and p != folder / "bundle.json")
    files = {p.relative_to(folder).as_posix(): sha256(p) for p in contents}
    config = dataclasses.replace(config, files=files, networks=networks_in(files))
    save_config(folder, config)
    return config


def networks_in(files: Collection[str]) -> tuple[str, ...]:
    """Return each NAME for which there are NAME.json and NAME.safetensors at the top of a bundle."""
    stems = (name.removesuffix(".json") for name in files if name.endswith(".json") and "/" not in name)
    return tuple(stem for stem in stems if f"{stem}.safetensors" in files)


def save_config(folder: Path, config: BundleConfig) -> None:
    values = dataclasses.asdict(config)
    values = {name: values[name] for name in RULES}
    for name in OPTIONAL:
        if values[name] == BundleConfig.__dataclass_fields__[name].default:
            del values[name]
    if not KINDS[config.kind].is_diffusion:
        values = {name: value for name, value in values.items() if name not in WITHOUT_DIFFUSION}
    (folder / "bundle.json").write_text(json.dumps(values, indent=1) + "\n", encoding="utf-8")


def inherited(parent: BundleConfig) -> dict[str, Any]:
    """Return the part of a description that passes to a model which is mixed or fine-tuned from `parent`."""
    return {name: getattr(parent, name) for name in ("precision", "partner", "fusion_head", "hold")}


def read_card(path: Path) -> dict[str, Any]:
    """Read what a JSON file adds to the card of a model. Raises CheckpointError for anything but an object."""
    return read_object(path, "a JSON object")


def read_bundle(path: Path) -> Bundle:
    """Read and check `bundle.json`; the weights are read later. Raises CheckpointError."""
    file = path / "bundle.json"
    if not file.is_file():
        raise CheckpointError(f"{path}: not a bundle, it holds no bundle.json (see osediff-video models import)")
    values = read_object(file, "an object")
    if values.get("format_version") != FORMAT_VERSION:
        raise CheckpointError(
            f"{file}: format version {shown(values.get('format_version'))}, this program reads {FORMAT_VERSION}; "
            "update osediff-video or import the model again"
        )
    is_diffusion = values.get("autoencoder") in (None, *(k.autoencoder for k in KINDS.values() if k.is_diffusion))
    implied = {} if is_diffusion else WITHOUT_DIFFUSION
    check(values, RULES, str(file), needed=[key for key in RULES if key not in (*OPTIONAL, *SINCE_0_5_0, *implied)])
    values = {"networks": networks_in(values["files"]), **values, **implied}
    if "kind" not in values:
        values = described_by_name(values["name"], kind_of(values["autoencoder"], values["files"])) | values
    _check_files(values, file)
    lists: dict[str, Any] = {key: tuple(value) for key, value in values.items() if isinstance(value, list)}
    return Bundle(path, BundleConfig(**values | lists))


def _bundled_kinds() -> dict[str, str]:
    return {name: kind.autoencoder for name, kind in KINDS.items() if kind.is_folder}


def _check_files(values: Mapping[str, Any], file: Path) -> None:
    """Refuse a description whose kind, networks and files contradict each other."""
    kind = KINDS[values["kind"]]
    if kind.autoencoder != values["autoencoder"]:
        raise CheckpointError(f"{file}: the kind {values['kind']!r} needs the autoencoder {kind.autoencoder!r}")
    for name in values["files"]:
        if not is_inside(name):
            raise CheckpointError(f"{file}: {name!r} lies outside the bundle")
    for name in (*kind.files, *(f"{network}.safetensors" for network in values["networks"])):
        if name not in values["files"]:
            raise CheckpointError(f"{file}: does not list {name}, which the model needs")
    if (tiny := values.get("tiny_decoder")) is not None:
        _check_tiny(tiny, values, file)


def _check_tiny(tiny: str, values: Mapping[str, Any], file: Path) -> None:
    """Refuse a tiny decoder that is no part of the model, and one for a model that needs none."""
    if not KINDS[values["kind"]].is_large:
        raise CheckpointError(f"{file}: names a tiny_decoder, but the model has a small decoder of its own")
    if Path(tiny).is_absolute():
        return  # looked at when it is read; its weights are part of what identifies the model
    if not is_inside(tiny):
        raise CheckpointError(f"{file}: its tiny_decoder {tiny!r} lies outside the bundle; name it by an absolute path")
    for name in TINY_FILES:
        if (part := (PurePosixPath(tiny) / name).as_posix()) not in values["files"]:
            raise CheckpointError(f"{file}: does not list {part}, which its tiny_decoder needs")


def is_inside(name: str) -> bool:
    """Tell whether a file's name stays within its folder, on every system."""
    parts = PurePosixPath(name).parts
    return bool(parts) and not name.startswith("/") and ".." not in parts and not set(name) & set("\\:\0")


def check_presence(bundle: Bundle) -> int:
    """Return how many bytes the files of a bundle take. Raises CheckpointError naming the first that is missing."""
    size = 0
    for name in bundle.config.files:
        path = bundle.path / name
        if not os.path.isfile(path):  # noqa: PTH113 - which is false for every OSError
            raise CheckpointError(f"{path}: missing; import or download the model {bundle.config.name} again")
        size += path.stat().st_size
    return size


def verify_bundle(bundle: Bundle) -> None:
    """Compare every file with its sha256. Raises CheckpointError naming the first that is missing or altered."""
    check_presence(bundle)
    for name, expected in bundle.config.files.items():
        path = bundle.path / name
        try:
            actual = sha256(path)
        except OSError as error:
            raise CheckpointError(f"{path}: cannot be read: {error}") from error
        if actual != expected:
            raise CheckpointError(
                f"{path}: altered or damaged (sha256 {actual[:12]}..., expected {expected[:12]}...); "
                f"import or download the model {bundle.config.name} again"
            )
