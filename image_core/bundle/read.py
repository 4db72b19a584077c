"""Read a bundle's description, and verify its files."""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path, PurePosixPath
from typing import Any

from image_core.bundle.description import (
    FORMAT_VERSION,
    LIGHT_UNET,
    OPTIONAL,
    RULES,
    TAGGER_FILES,
    TINY_FILES,
    WITHOUT_DIFFUSION,
    BundleConfig,
)
from image_core.errors import CheckpointError
from image_core.kinds import KINDS, LITE, Kind
from image_core.migrations.bundles import migrate_description
from image_core.options.upscale import OWN_DECODER
from image_core.storage.files import sha256
from image_core.storage.json_file import read_object
from image_core.storage.json_rules import check, shown

EMBEDDED = Path(__file__).parent.parent / "weights"

BASIC_KEYS = ("name", "autoencoder", "files")
"""The keys that every release wrote, from which the migration derives the others."""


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
    def restoration(self) -> Bundle | None:
        """Return the bundle that holds its restoration network and estimator, if it has any."""
        if "restoration" in self.config.networks:
            return self
        return read_bundle(EMBEDDED / self.config.setting_of) if self.config.setting_of else None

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
                f"{self.path / self.names[-1]}: is not a diffusion model like lite or sd21, which this needs"
            )
        if not self.holds(name):
            raise CheckpointError(f"{self.path / 'bundle.json'}: does not list {name}; only files with a hash are used")
        return self.path / name


def read_card(path: Path) -> dict[str, Any]:
    """Read what a JSON file adds to the card of a model. Raises CheckpointError for anything but an object."""
    return read_object(path, "a JSON object")


def read_bundle(path: Path) -> Bundle:
    """Read and check `bundle.json`; the weights are read later. Raises CheckpointError."""
    return _read_embedded(path) if path.parent == EMBEDDED else _read_description(path)


@cache
def _read_embedded(path: Path) -> Bundle:
    """Read one of the package's own bundles, which loading a model asks for a dozen times."""
    return _read_description(path)


def _read_description(path: Path) -> Bundle:
    file = path / "bundle.json"
    if not file.is_file():
        raise CheckpointError(f"{path}: not a bundle, it holds no bundle.json (see osediff-video models import)")
    values = read_object(file, "an object")
    if values.get("format_version") != FORMAT_VERSION:
        raise CheckpointError(
            f"{file}: format version {shown(values.get('format_version'))}, this program reads {FORMAT_VERSION}; "
            "update osediff-video or import the model again"
        )
    check({key: values[key] for key in BASIC_KEYS if key in values}, RULES, str(file), needed=BASIC_KEYS)
    values = migrate_description(values)
    is_diffusion = any(kind.is_diffusion and kind.autoencoder == values["autoencoder"] for kind in KINDS.values())
    implied = {} if is_diffusion else WITHOUT_DIFFUSION
    check(values, RULES, str(file), needed=[key for key in RULES if key not in (*OPTIONAL, *implied)])
    values |= implied
    _check_files(values, file)
    lists: dict[str, Any] = {key: tuple(value) for key, value in values.items() if isinstance(value, list)}
    return Bundle(path, BundleConfig(**values | lists))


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
