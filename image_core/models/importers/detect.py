"""Recognize published weights by their content, and pass them to the importer of their model."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from image_core.bundle import Bundle
from image_core.errors import CheckpointError, OutputError
from image_core.kinds import DISTILLED, DUAL_LORA, SEEDVR2, STABLE_DIFFUSION
from image_core.models.catalogue import check_free_name
from image_core.models.importers import adcsr, pisa_sr, seedvr2
from image_core.models.importers import osediff as official
from image_core.models.importers.base import build_empty_networks
from image_core.models.importers.osediff_layout import UNET_KEYS, read_official, refuse_namesake
from image_core.models.published import KNOWN, is_published, refuse_options
from image_core.networks.seedvr2.files import find_role
from image_core.storage.files import refuse_stand_ins
from image_core.storage.tensors import TensorFile, check_dictionary, is_safetensors, load_torch


@dataclass(frozen=True)
class ModelFiles:
    """Hold the published files of a model. name: a key of `KNOWN`. The other fields are the roles there."""

    name: str
    weights: Path
    decoder: Path | None = None
    autoencoder: Path | None = None
    text: Path | None = None


def recognize_files(paths: Sequence[Path]) -> ModelFiles:
    """Return the model that these files make up. Of two files with the same role, the last counts.

    Raises CheckpointError for an unknown file, files of several models, or a missing second file.
    """
    found = {identify_file(path): path for path in paths}
    names = sorted({name for name, _ in found})
    if len(names) != 1:
        raise CheckpointError(f"--weights names files of {' and '.join(names)}; import one model at a time")
    name = names[0]
    roles = {role: path for (_, role), path in found.items()}
    if name == "seedvr2" and "weights" in roles and seedvr2.holds_text(roles["weights"]):
        roles.setdefault("text", roles["weights"])
    if missing := [Path(file).name for role, file in KNOWN[name].files.items() if role not in roles]:
        how = "it with a second" if len(roles) == len(missing) == 1 else "each file with its own"
        raise CheckpointError(
            f"{paths[0]}: {name} also needs {' and '.join(missing)}; add {how} --weights, "
            f"or run osediff-video models pull {name}"
        )
    return ModelFiles(name, **roles)


def choose_name(files: ModelFiles) -> str:
    """Return the name to install a model under. Other weights than OSEDiff's published ones go by their file's name.

    Raises OutputError if that is taken.
    """
    if KNOWN[files.name].kind != STABLE_DIFFUSION or is_published(files.weights, files.name):
        return files.name
    check_free_name(files.weights.stem, "file")
    return files.weights.stem


def identify_file(path: Path) -> tuple[str, str]:
    """Return the model that a file belongs to, and its role there. Raises CheckpointError."""
    refuse_stand_ins(path)
    seedvr2.refuse_gguf(path)
    is_pickle = not is_safetensors(path)
    loaded = load_torch(path, lazy=True) if is_pickle else {}
    if seedvr2.is_text(loaded):
        return "seedvr2", "text"
    content = check_dictionary(loaded, path)
    if role := find_role(content if is_pickle else TensorFile(path).shapes):
        if role == "weights":
            seedvr2.infer_config(seedvr2.open_weights(path))  # an unsupported version is named before a missing file
        return "seedvr2", role
    refuse_namesake(content, path)
    if adcsr.is_network(content):
        return "adcsr", "weights"
    if adcsr.is_decoder(content):
        return "adcsr", "decoder"
    if pisa_sr.is_checkpoint(content):
        return "pisa-sr", "weights"
    if UNET_KEYS.entries & content.keys():
        return "sd21-face" if official.is_face_model(path) else "sd21", "weights"
    raise CheckpointError(
        f"{path}: not the published weights of OSEDiff, PiSA-SR, AdcSR or SeedVR2; "
        f"another upscaler needs no import, use --model {path}"
    )


def check_small_file(files: ModelFiles, base: Path | None) -> None:
    """Raise CheckpointError if a model's smallest file cannot be imported. Of `base`, only the settings are read."""
    kind = KNOWN[files.name].kind
    if kind == SEEDVR2:
        assert files.text is not None
        seedvr2.read_text(files.text)
        return
    if kind == DISTILLED:
        assert files.decoder is not None
        adcsr.read_decoder(files.decoder)
        return
    assert base is not None
    unet, vae = build_empty_networks(base)
    if kind == DUAL_LORA:
        pisa_sr.read_families(files.weights, unet)
    else:
        read_official(files.weights, unet, vae)


def import_files(
    files: ModelFiles,
    base: Path | None,
    extras: Mapping[str, Path | None],
    out: Path,
    *,
    merge: bool = False,
    prompts: Sequence[str] = (),
    half: bool = False,
    link: bool = False,
) -> Bundle:
    """Write the bundle `out`. base: None for a model without one. extras: the optional fields of `Ingredients`.

    link: the files are our own downloads, so those that need no conversion may be linked.
    Raises CheckpointError, also for an option that the model lacks, or OutputError.
    """
    refuse_options(files.name, {"base": base, **extras, "merge": merge, "prompt": prompts})
    try:
        out.parent.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise OutputError(f"{out.parent}: the folder cannot be created: {error}") from error
    kind = KNOWN[files.name].kind
    if kind == SEEDVR2:
        assert files.autoencoder is not None and files.text is not None
        return seedvr2.make_bundle(files.weights, files.autoencoder, files.text, out, half=half, link=link)
    if kind == DISTILLED:
        assert files.decoder is not None
        return adcsr.make_bundle(files.weights, files.decoder, out, half=half)
    if base is None:
        raise CheckpointError(
            f"{files.weights}: needs its base model, Stable Diffusion 2.1-base; name that with --base, "
            f"or run osediff-video models pull {files.name}"
        )
    parts = official.Ingredients(base, files.weights, **extras)
    if kind == DUAL_LORA:
        return pisa_sr.make_bundle(parts, out, half=half)
    return official.make_bundle(parts, out, merge=merge, prompts=prompts, half=half)
