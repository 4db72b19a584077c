"""Find the known models: a name or a folder becomes a bundle, a bundle becomes an upscaler."""

import difflib
import secrets
import shutil
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import cache
from pathlib import Path

import platformdirs
from humanize import naturalsize

from image_core.bundle import (
    EMBEDDED,
    WITHOUT_DIFFUSION,
    Bundle,
    BundleConfig,
    check_presence,
    new_bundle,
    read_bundle,
    verify_bundle,
)
from image_core.device.choice import choose_device_name
from image_core.device.installation import is_small, require_torch
from image_core.errors import CheckpointError, ModelNotFoundError, OutputError
from image_core.kinds import CASCADE, Kind
from image_core.networks.community.catalogue import COMPACT_ARCHITECTURE, Entry, entries

MODEL_FILES = (".safetensors", ".sft", ".pth", ".pt", ".ckpt", ".onnx")
"""How models of others are called, which are one file of weights."""

BEST_FIRST = ("sd21", "lite", "lite-x2")
"""What `--model auto` tries, in this order."""

AUTOMATIC = {"auto-crisp": "lite", "auto-faithful": "lite-faithful"}
"""Names for a look whatever the factor, and their models for large factors; see choice.py."""

TIERS = {"fast": "lite-x2-small", "standard": "auto"}
"""The manual's names for the choices beside best, which is a model of the catalogue."""

BEST = "best"

METHOD_NAMES = {"osediff": "sd21", "stablediffusion": "sd21", "lanczos": "none", "bicubic": "none"}
"""What people try for a model that is called otherwise. These are only suggested."""

FACES = "faces"
"""What `models pull` calls the models of `--faces`."""


class NoModel(Bundle):
    """Describe `--model none` to all that ask what a model can do. It has no files."""

    @property
    def kind(self) -> Kind:
        return Kind("image_core.upscalers.lanczos", "none", (), has_backends=True, needs_torch=False, is_folder=False)


NO_MODEL = NoModel(
    EMBEDDED / "none",
    BundleConfig(
        "none", "none", color_fix="none", licence="Apache-2.0", scale=2, kind="resize", precision="fp32",
        card={"summary": "Resizes with Lanczos and restores nothing."}, **WITHOUT_DIFFUSION,
    ),
)  # fmt: skip


def models_folder() -> Path:
    """Return the folder of imported models, by the platform's convention."""
    return platformdirs.user_data_path("osediff", appauthor=False) / "models"


def installed() -> dict[str, Path]:
    """Return name -> folder of every model on this machine; those being written have a name that begins with a dot."""
    folders = [path.parent for path in sorted(models_folder().glob("[!.]*/bundle.json"))]
    return {folder.name: folder for folder in (*list_embedded(), *folders)}


@cache
def list_embedded() -> tuple[Path, ...]:
    return tuple(path.parent for path in sorted(EMBEDDED.glob("*/bundle.json")))


def resolve_tier(name: str) -> str:
    """Return the model that "fast" or "standard" stands for, unless the user has one of that name; else the name."""
    tier = name.lower()
    if tier not in TIERS or {name, tier} & installed().keys():
        return name
    return name if Path(name).is_file() or Path(name, "bundle.json").is_file() else TIERS[tier]


def name_tier(name: str) -> str:
    """Return "fast" for the model that it stands for, and any other name as it is."""
    return "fast" if name == TIERS["fast"] == resolve_tier("fast") else name


def find_model(name: str, report: Callable[[str], None] = lambda _: None, device: str = "auto") -> Bundle:
    """Return the bundle of a known name, of "auto", or of a path.

    report: called with a sentence for each better model that "auto" cannot take. device: on which it will run.
    Raises ModelNotFoundError, or CheckpointError for a bad bundle.
    """
    known, name = installed(), resolve_tier(name)
    if name == "auto":
        return best_model(known, report, device)
    for meant in (AUTOMATIC.get(name), name):
        if meant in known:
            return read_bundle(known[meant])
    is_bundle = (Path(name) / "bundle.json").is_file()
    if name.lower() == NO_MODEL.config.name and not is_bundle:
        return NO_MODEL
    if name in usable_names() and not is_bundle:  # a folder of photographs may be called best too
        return as_chain(read_bundle(known[entries()[name].installed_as]), entries()[name])
    if Path(name).is_dir():
        return read_bundle(Path(name))
    if Path(name).is_file() or Path(name).suffix.lower() in MODEL_FILES:
        from image_core.models.community import read_model_file

        return read_model_file(Path(name))
    if name.lower() in ("auto", *AUTOMATIC, *usable_names()):
        return find_model(name.lower(), report, device)
    if name.lower() == FACES:
        raise ModelNotFoundError(f"{FACES} is no upscaler; to restore faces, add --faces without a value")
    if entry := entries().get(name.lower()):
        if entry.needs_torch:
            require_torch_for_model(name)
        raise ModelNotFoundError(
            f"{name}: is not on this machine; osediff-video models pull {entry.name} downloads it "
            f"({naturalsize(entry.download_bytes)}, {entry.terms})"
        )
    from image_core.models.published import KNOWN

    if name.lower() in KNOWN:
        require_torch_for_model(name)
        raise ModelNotFoundError(
            f"{name}: is not on this machine; osediff-video models pull {name.lower()} downloads it "
            f"({KNOWN[name.lower()].gigabytes[0]:.1f} GB)"
        )
    nearest = find_nearest(name, [*TIERS, "auto", *AUTOMATIC, *usable_names(), *entries(), *KNOWN])
    advice = f"did you mean {nearest}? The usual choices are" if nearest else "the usual choices are"
    raise ModelNotFoundError(
        f"there is no model {name!r}; {advice} fast, standard, best and sd21. osediff-video models list shows the "
        "others; the folder of a bundle or a file of weights works too"
    )


def find_nearest(name: str, names: Iterable[str]) -> str | None:
    """Return the model that a name is a part of, or that it resembles most."""

    def simplify(text: str) -> str:
        return "".join(filter(str.isalnum, text.lower()))

    models = {simplify(one): one for one in names} | METHOD_NAMES
    wanted = simplify(name)
    containing = [simple for simple in models if len(wanted) > 3 and wanted in simple]
    found = containing or difflib.get_close_matches(wanted, models, n=1, cutoff=0.7)
    return models[found[0]] if found else None


def as_chain(weights: Bundle, entry: Entry) -> Bundle:
    """Describe an installed model as the chain of the catalogue that uses it."""
    card = weights.config.card | {"summary": entry.use}
    config = replace(weights.config, name=entry.name, card=card, prefilter=entry.prefilter, grain=entry.grain)
    return Bundle(weights.path, config)


def usable_names() -> list[str]:
    """Return the installed models, and the chains whose weights are among them."""
    known = installed()
    return [*known, *(name for name, entry in entries().items() if entry.weights in known and name not in known)]


def advise_best() -> str:
    """Return what a user has to do to run the model `best`."""
    if BEST in usable_names():
        return f"add --model {BEST}"
    return f"{advise_pulling_best()} and add --model {BEST}"


def advise_pulling_best() -> str:
    """Return the command that downloads the model `best`, with the size."""
    megabytes = entries()[BEST].download_bytes / 1e6
    return f"run `osediff-video models pull {BEST}` once ({megabytes:.0f} MB)"


def require_torch_for_model(name: str) -> None:
    """Raise ModelNotFoundError in the small installation, for a model that runs only with torch."""
    require_torch(f"the model {name}", "leave it out, as the default model runs without torch")


def needs_torch(bundle: Bundle) -> bool:
    """Return whether a model needs torch on a CPU too."""
    if bundle.config.kind == CASCADE:
        return bundle.restoration is None and not bundle.config.pinned
    return bundle.kind.needs_torch and bundle.config.card.get("architecture") != COMPACT_ARCHITECTURE


def is_runnable(bundle: Bundle) -> bool:
    """Return whether this installation has the libraries that a model needs."""
    return not (needs_torch(bundle) and is_small())


def pinned_name(bundle: Bundle) -> str:
    """Return a name for what "auto" found here, which chooses the same on machines with other models and devices."""
    return next((name for name, model in AUTOMATIC.items() if model == bundle.path.name), bundle.path.name)


def advised_scale(name: str) -> float:
    """Return the scale that a model advises when none is named. Raises as `find_model`."""
    return find_model(name).config.scale


def best_model(known: Mapping[str, Path], report: Callable[[str], None], device: str) -> Bundle:
    """Return the best model whose files are all there and that makes a frame within seconds on this device.

    Raises CheckpointError when there is none, ModelNotFoundError for a device that is not here.
    """
    for name in (best for best in BEST_FIRST if best in known):
        try:
            bundle = read_bundle(known[name])
            check_presence(bundle)
        except CheckpointError as error:
            report(f"note: {name} is skipped: {error}")
            continue
        if not bundle.kind.is_large:
            return bundle
        if not bundle.config.card.get("published"):
            report(f"note: {name} is skipped, since it does not hold the published weights; --model {name} uses it")
            continue
        if choose_device_name(device) != "cpu":
            return bundle
        if is_runnable(bundle):
            report(
                f"note: {name} is left out: without a GPU it takes minutes for a frame; --model {name} uses it anyway"
            )
    raise CheckpointError(f"{EMBEDDED}: no readable model is left; install the program again")


def install_bundle(folder: Path, target: Path | None = None) -> Bundle:
    """Copy a bundle, by default among the installed models under its folder's name.

    Raises CheckpointError for a damaged one, OutputError if the name is taken.
    """
    bundle = read_bundle(folder)
    verify_bundle(bundle)
    if target is None:
        target = models_folder() / folder.resolve().name
        check_free_name(target.name)
        target.parent.mkdir(parents=True, exist_ok=True)
    with new_bundle(target) as part:
        for name in ("bundle.json", *bundle.config.files):
            (part / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(folder / name, part / name)
    return read_bundle(target)


def check_free_name(name: str, origin: str = "folder") -> None:
    """Raise OutputError if a model of this name would hide another one, or be hidden. origin: of the name."""
    from image_core.models.published import KNOWN

    if (models_folder() / name).exists():
        remove = f"osediff-video models remove {name}"
        raise OutputError(f"{name}: is installed already; to replace it, first run {remove}")
    reserved = ("auto", "none", FACES, *AUTOMATIC, *TIERS, *installed(), *entries(), *KNOWN)
    if name.startswith(".") or name.lower() in reserved:
        raise OutputError(f"{name}: this name is not free for a model; rename its {origin}")


def remove_model(name: str) -> Path:
    """Delete a model that was pulled or imported, and return where it was.

    Raises ModelNotFoundError for any other name, OutputError for a folder that holds anything but a model.
    """
    folder = models_folder() / name
    if name in usable_names() and name not in installed():
        raise ModelNotFoundError(f"{name} has no files of its own; remove {entries()[name].weights}, which it runs")
    if name not in installed() or not (folder / "bundle.json").is_file() or folder.parent != models_folder():
        own = ", ".join(sorted(path.parent.name for path in models_folder().glob("[!.]*/bundle.json"))) or "none"
        raise ModelNotFoundError(f"there is no model {name!r} that could be removed: expected one of yours ({own})")
    if folder.is_symlink():
        raise OutputError(f"{folder}: a link; remove it yourself, and what it leads to if you want")
    foreign = [file for file in folder.rglob("*") if file.is_symlink() or not (file.is_dir() or is_part(file))]
    if foreign:
        raise OutputError(f"{foreign[0]}: is no part of a model; move it away first, then remove the model again")
    aside = folder.with_name(f".osediff-{secrets.token_hex(8)}")
    try:
        folder.rename(aside)  # at once: a model is there or it is not
        shutil.rmtree(aside)
    except OSError as error:
        raise OutputError(f"{folder}: cannot be removed: {error}") from error
    return folder


def is_part(file: Path) -> bool:
    """Tell whether a file may be one of a bundle's."""
    return file.suffix in (".json", ".safetensors", ".txt")
