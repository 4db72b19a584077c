"""List the models that are installed or can be downloaded, and download one."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from image_core.arguments import check_arguments
from image_core.bundle import check_presence
from image_core.callbacks import passing_errors
from image_core.community.catalogue import entries, relative_speed
from image_core.device.installation import is_small, require_torch
from image_core.errors import CheckpointError, ModelNotFoundError
from image_core.models import catalogue

NEEDS_TORCH = "Needs torch, which the small installation lacks."


@dataclass(frozen=True)
class ModelInfo:
    """Describe a model for someone who chooses among them.

    name: what `model` takes.
    description: what it is for.
    licence: its licence; one that forbids commercial use says so.
    scale: its default upscale factor; 1 for a model that only restores.
    bytes: its size on disk, or that of the download.
    speed: frame rate on a CPU as a multiple of realesr-general's; None where it was not measured.
    installed: it is on this machine. Otherwise `pull_model` downloads it.
    damage: why an installed model cannot be read; None if it can.
    unavailable: why this installation cannot run it; None if it can.
    """

    name: str
    description: str = ""
    licence: str = ""
    scale: float = 0
    bytes: int = 0
    speed: float | None = None
    installed: bool = True
    damage: str | None = None
    unavailable: str | None = None


def list_models() -> list[ModelInfo]:
    """Return the installed models, then those of the catalogue that are not. Needs no network."""
    here, unavailable = catalogue.usable_names(), NEEDS_TORCH if is_small() else None
    absent = [
        ModelInfo(
            name, one.use, one.terms, one.scale, one.download_bytes, relative_speed(name),
            installed=False, unavailable=unavailable if one.needs_torch else None,
        )
        for name, one in entries().items()
        if name not in here
    ]  # fmt: skip
    return [*_described(here), *absent]


def _described(names: list[str]) -> Iterator[ModelInfo]:
    for name in names:
        try:
            bundle = catalogue.find_model(name)
            size, config = check_presence(bundle), bundle.config
        except CheckpointError as error:
            yield ModelInfo(name, damage=str(error))
            continue
        parts = " Names tags." * bundle.has_tagger + " Tiny decoder." * bool(bundle.tiny_decoder)
        facts = config.description + parts, config.licence, config.scale, size, relative_speed(name)
        yield ModelInfo(name, *facts, unavailable=None if catalogue.is_runnable(bundle) else NEEDS_TORCH)


@check_arguments
def pull_model(name: str, progress: Callable[[int, int], None] = lambda *_: None) -> Path:
    """Download a model of the catalogue from its author's address, check and install it, and return its folder.

    name: one that `list_models` gives as not installed; read its licence there first.
    progress: called with the bytes so far and in all. What it raises stops the download, and the next call resumes.

    A model that is installed already is only checked. Raises ModelNotFoundError for an unknown name or if the model
    needs torch and it is missing, OutputError for a damaged installed model, DownloadError or CheckpointError.
    """
    if name not in entries():
        raise ModelNotFoundError(f"no model {name!r} is in the catalogue: expected one of {', '.join(entries())}")
    if entries()[name].needs_torch:
        require_torch(f"the model {name}")
    from image_core.community.install import install

    entry = entries()[entries()[name].installed_as]
    with passing_errors(progress) as report:
        return install(entry, catalogue.models_folder() / entry.name, progress=report).path
