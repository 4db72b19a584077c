"""Read the catalogue of open models that can be downloaded by name. Standard library only."""

import tomllib
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Any

FILE = Path(__file__).with_name("catalogue.toml")
COMPACT_ARCHITECTURE = "RealESRGAN Compact"
"""As a model card names it."""

MAIN, WEAK_DENOISE = "model", "weak-denoise"
"""The sets of weights that a model can have. `--denoise` interpolates from the second (0) to the first (1)."""


@dataclass(frozen=True)
class RemoteFile:
    """Describe a file of weights. zip_bytes: the size of the zip at `url`, where the weights are one of its members."""

    url: str
    bytes: int
    sha256: str
    zip_bytes: int | None = None

    @property
    def name(self) -> str:
        return self.url.rpartition("/")[2]

    @property
    def download_bytes(self) -> int:
        return self.zip_bytes or self.bytes


@dataclass(frozen=True)
class Entry:
    """Describe a model of the catalogue. licence: an SPDX identifier. sources: where each fact comes from.

    weights: of a chain, the entry whose download it shares. prefilter, grain: as in `BundleConfig`.
    """

    name: str
    title: str
    author: str
    use: str
    architecture: str
    scale: int
    licence: str
    page: str
    sources: dict[str, str]
    files: dict[str, RemoteFile]
    weights: str | None = None
    prefilter: str | None = None
    grain: bool = False

    @property
    def installed_as(self) -> str:
        return self.weights or self.name

    @property
    def download_bytes(self) -> int:
        return sum(file.download_bytes for file in self.files.values())

    @property
    def needs_torch(self) -> bool:
        return self.architecture != "Compact"

    @property
    def terms(self) -> str:
        """Return the licence, and in words whether it forbids commercial use."""
        return f"{self.licence} (non-commercial use only)" if "NC" in self.licence.split("-") else self.licence


@cache
def _content(file: Path) -> dict[str, Any]:
    return tomllib.loads(file.read_text(encoding="utf-8"))


def entries() -> dict[str, Entry]:
    """Return the models by name, in the order in which they are recommended."""
    models = {
        name: Entry(name, **values | {"files": {role: RemoteFile(**file) for role, file in values["files"].items()}})
        for name, values in _content(FILE)["models"].items()
    }
    chains = _content(FILE).get("chains", {})
    return {name: replace(models[values["weights"]], name=name, **values) for name, values in chains.items()} | models


def relative_speed(name: str) -> float | None:
    """Return a model's frame rate on a CPU as a multiple of realesr-general's; None where it was not measured."""
    return _content(FILE)["speed"].get(name)
