"""Install a model of the catalogue as a bundle, whole or not at all."""

import json
import shutil
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path

from safetensors.numpy import save

from image_core.bundle import WITHOUT_DIFFUSION, Bundle, BundleConfig, new_bundle, write_config
from image_core.kinds import PULLED
from image_core.models.community import read_network
from image_core.models.download.hub import Fetcher
from image_core.models.download.pull import downloads_folder, pulled_before
from image_core.models.download_sources import Download, Link, read_member
from image_core.networks.community.catalogue import MAIN, WEAK_DENOISE, Entry, RemoteFile
from image_core.networks.community.compact_weights import read_compact
from image_core.storage.files import replacing


def install(
    entry: Entry, out: Path, offline: bool = False, progress: Callable[[int, int], None] = lambda *_: None
) -> Bundle:
    """Download a model and write the bundle `out`, unless it is there. progress: gets the bytes so far and in all.

    Raises DownloadError, OutputError, or CheckpointError for weights that cannot be used.
    """
    if bundle := pulled_before(entry.name, out):
        return bundle
    fetcher = Fetcher(downloads_folder(), offline, progress=lambda done: progress(done, entry.download_bytes))
    with fetcher.hold_files(describe_download(entry)) as folder:
        files = {role: unpack_weights(remote, folder) for role, remote in entry.files.items()}
        out.parent.mkdir(parents=True, exist_ok=True)
        bundle = write_bundle(entry, files, out)
        shutil.rmtree(folder, ignore_errors=True)
    return bundle


def describe_download(entry: Entry) -> Download:
    files = entry.files.values()
    return Download(
        folder=entry.name,
        sources=(),
        files={file.name: file.sha256 for file in files},
        by_hand="download {missing} yourself into {folder} and repeat the command",
        links={
            file.name: Link(file.url, file.download_bytes, file.bytes if file.zip_bytes else None) for file in files
        },
    )


def unpack_weights(remote: RemoteFile, folder: Path) -> Path:
    """Return the weights of a checked download in `folder`, extracted if they came in a zip archive."""
    download = folder / remote.name
    if remote.zip_bytes is None:
        return download
    content = read_member(download, remote.bytes, remote.sha256)
    assert content is not None
    weights = download.with_suffix(".weights")
    with replacing(weights) as part:
        part.write_bytes(content)
    return weights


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

    from image_core.networks.community.torch_network import read_state

    return safetensors.torch.save({key: value.contiguous().clone() for key, value in read_state(path).items()})
