"""List the models that are installed or can be downloaded, and download one."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

from image_core.bundle import EMBEDDED, check_presence
from image_core.device.installation import is_small, require_torch
from image_core.errors import CheckpointError, ModelNotFoundError
from image_core.models import catalogue
from image_core.models.download import faces
from image_core.models.download import pull as downloads
from image_core.models.download.requirements import Requirement, list_requirements, measure_vram, require_disk
from image_core.models.published import KNOWN, Known
from image_core.networks.community.catalogue import Entry, entries, relative_speed
from image_core.options.arguments import check_arguments
from image_core.reporting.callbacks import passing_errors
from osediff_video.workflow.models.verdict import ModelVerdict, read_verdict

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
    requirements: what a large model needs beside torch, and what this machine has; empty for the others.
    untested: this program has not been tested with its published weights.
    downloaded_bytes: of a large model that is not installed, what an interrupted download has kept.
    verdict: of the last `verify_model` since it was installed; None if there was none.
    is_own: it is the user's own, such as a fine-tuned model, and neither bundled nor from the catalogue.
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
    requirements: tuple[Requirement, ...] = ()
    untested: bool = False
    downloaded_bytes: int = 0
    verdict: ModelVerdict | None = None
    is_own: bool = False


@check_arguments
def list_models(*, find_gpu: bool = False, with_faces: bool = False) -> list[ModelInfo]:
    """Return the installed models, then those that can be downloaded. Needs no network.

    find_gpu: measure the GPU's memory for `requirements`, which imports torch where there may be a GPU.
    with_faces: add "faces", the models of the option of that name, which `model` does not take.
    """
    here = catalogue.usable_names()
    models = [describe_installed(name) for name in here]
    models += [describe_entry(entry) for name, entry in entries().items() if name not in here]
    models += [describe_published(name, known) for name, known in KNOWN.items() if name not in here]
    if with_faces and faces.is_named(faces.NAME):
        models.append(describe_faces())
    vram_bytes = measure_vram(may_import_torch=find_gpu)
    return [add_requirements(model, vram_bytes) if model.name in KNOWN else model for model in models]


def describe_installed(name: str) -> ModelInfo:
    try:
        bundle = catalogue.find_model(name)
        size = check_presence(bundle)
    except CheckpointError as error:
        return ModelInfo(name, damage=str(error))
    config = bundle.config
    parts = " Names tags." * bundle.has_tagger + " Tiny decoder." * bool(bundle.tiny_decoder)
    return ModelInfo(
        name,
        config.description + parts,
        config.licence,
        config.scale,
        size,
        relative_speed(name),
        unavailable=None if catalogue.is_runnable(bundle) else NEEDS_TORCH,
        verdict=read_verdict(name),
        is_own=bundle.path.parent != EMBEDDED and name not in (*entries(), *KNOWN),
    )


def describe_entry(entry: Entry) -> ModelInfo:
    return ModelInfo(
        entry.name,
        entry.use,
        entry.terms,
        entry.scale,
        entry.download_bytes,
        relative_speed(entry.name),
        installed=False,
        unavailable=explain_missing_torch() if entry.needs_torch else None,
    )


def describe_published(name: str, known: Known) -> ModelInfo:
    return ModelInfo(
        name,
        known.summary,
        known.licence,
        known.scale,
        known.download_bytes,
        installed=False,
        unavailable=explain_missing_torch(),
        downloaded_bytes=downloads.count_downloaded(known),
    )


def describe_faces() -> ModelInfo:
    return ModelInfo(
        faces.NAME,
        faces.CARD["summary"],
        faces.CARD["licence"],
        scale=1,
        bytes=faces.DOWNLOAD_BYTES,
        installed=faces.is_installed(),
        unavailable=explain_missing_torch(),
        verdict=read_verdict(faces.NAME) if faces.is_installed() else None,
    )


def explain_missing_torch() -> str | None:
    return NEEDS_TORCH if is_small() else None


def add_requirements(model: ModelInfo, vram_bytes: int | None) -> ModelInfo:
    """Complete the description of a large model, whether or not it is installed."""
    known = KNOWN[model.name]
    requirements = list_requirements(known, vram_bytes)
    if not model.installed:
        requirements += (require_disk(known.disk_bytes - model.downloaded_bytes),)
    return replace(model, requirements=requirements, untested=True)


@check_arguments
def pull_model(name: str, progress: Callable[[int, int], None] = lambda *_: None) -> Path:
    """Download a model as `models pull` does, compare it with its hashes, install it, and return its folder.

    name: one that `list_models` gives as not installed; read its licence there first.
    progress: called with the bytes so far and in all, which are equal once it only remains to install the model.
        What it raises stops the download, and the next call resumes.

    A model that is installed already is only checked. Raises ModelNotFoundError for an unknown name or if the model
    needs torch and it is missing, OutputError for a damaged installed model or a disk without room, DownloadError or
    CheckpointError.
    """
    offered = [*entries(), *KNOWN, faces.NAME]
    if name not in offered:
        raise ModelNotFoundError(f"no model {name!r} is in the catalogue: expected one of {', '.join(offered)}")
    if name not in entries() or entries()[name].needs_torch:
        require_torch(f"the model {name}")
    with passing_errors(progress) as report:
        if name in entries():
            from image_core.models.download.community import install

            entry = entries()[entries()[name].installed_as]
            return install(entry, catalogue.models_folder() / entry.name, progress=report).path
        if name == faces.NAME:
            return faces.pull_files(progress=report)
        return downloads.pull(name, catalogue.models_folder() / name, progress=report).path
