"""Install a model of the catalogue as a bundle, whole or not at all."""

import json
import shutil
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path

from filelock import FileLock, Timeout
from safetensors.numpy import save

from image_core.bundle import WITHOUT_DIFFUSION, Bundle, BundleConfig, new_bundle, write_config
from image_core.community.catalogue import MAIN, WEAK_DENOISE, Entry
from image_core.community.compact_weights import read_compact
from image_core.community.download import fetch_all
from image_core.errors import DownloadError
from image_core.kinds import PULLED
from image_core.models.community import read_network
from image_core.models.downloads import downloads_folder, pulled_before


def install(
    entry: Entry, out: Path, offline: bool = False, progress: Callable[[int, int], None] = lambda *_: None
) -> Bundle:
    """Download a model and write the bundle `out`, unless it is there. progress: gets the bytes so far and in all.

    Raises DownloadError, OutputError, or CheckpointError for weights that cannot be used.
    """
    if bundle := pulled_before(entry.name, out):
        return bundle
    folder = downloads_folder() / entry.name
    try:
        folder.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with FileLock(folder.with_name(f".{entry.name}.lock"), timeout=0):
            folder.mkdir(mode=0o700, exist_ok=True)
            files = fetch_all(entry.files, folder, offline, lambda done: progress(done, entry.download_bytes))
            out.parent.mkdir(parents=True, exist_ok=True)
            bundle = write_bundle(entry, files, out)
            shutil.rmtree(folder, ignore_errors=True)
    except Timeout as error:
        raise DownloadError(f"{entry.name}: is being downloaded already; wait for that to finish") from error
    except OSError as error:
        raise DownloadError(f"{error.filename or folder}: cannot be written: {error.strerror or error}") from error
    return bundle


def write_bundle(entry: Entry, files: dict[str, Path], out: Path) -> Bundle:
    """Store the weights as safetensors, so that no pickle is read again, each beside the record of its download."""
    network = read_network(files[MAIN])
    about = {"title": entry.title, "author": entry.author, "page": entry.page, "architecture": network.architecture}
    config = BundleConfig(
        name=entry.name,
        kind=PULLED,
        autoencoder="none",
        color_fix="none",
        licence=entry.terms,
        card={"summary": entry.use, **about},
        scale=float(network.scale),
        controls=("denoise",) if WEAK_DENOISE in files else (),
        precision="half" if network.supports_half else "fp32",
        prefilter=entry.prefilter,
        grain=entry.grain,
        **WITHOUT_DIFFUSION,
    )
    with new_bundle(out) as part:
        for role, path in files.items():
            (part / f"{role}.safetensors").write_bytes(as_safetensors(path))
            (part / f"{role}.json").write_text(json.dumps(asdict(entry.files[role]), indent=1), encoding="utf-8")
        config = write_config(part, config)
    return Bundle(out, config)


def as_safetensors(path: Path) -> bytes:
    if compact := read_compact(path):
        return save(compact.arrays)
    import safetensors.torch

    from image_core.community.torch_network import read_state

    return safetensors.torch.save({key: value.contiguous().clone() for key, value in read_state(path).items()})
