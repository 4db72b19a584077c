"""Pull a published one-step model: check the disk space, download its files, small ones first, and import them.

The importers are imported late, since they need torch and the catalogue's models do not.
"""

import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

import platformdirs
from humanize import naturalsize

from image_core.bundle import Bundle, read_bundle, verify_bundle
from image_core.bundle.description import BASE_CONV_IN
from image_core.errors import CheckpointError, DownloadError, ModelNotFoundError, OutputError
from image_core.models.catalogue import installed
from image_core.models.download.hub import Fetcher
from image_core.models.download_sources import Download
from image_core.models.licences import TAGGER_LICENCE
from image_core.models.published import BASE_GB, KNOWN, TAGGER, Known, refuse_options
from image_core.networks.community.catalogue import entries

REMOVE = "delete that folder, or choose another --output"

Progress = Callable[[int, int], None]


def downloads_folder() -> Path:
    """Return the folder of downloads, by the platform's convention. May be deleted once the models are made."""
    return platformdirs.user_cache_path("osediff", appauthor=False) / "downloads"


def pull(
    name: str,
    out: Path,
    *,
    tagger: bool = False,
    merge: bool = False,
    prompts: Sequence[str] = (),
    offline: bool = False,
    endpoint: str | None = None,
    report: Callable[[str], None] = lambda _: None,
    progress: Progress | None = None,
) -> Bundle:
    """Load what the model `name` is made of and write the bundle `out`, in the precision of its sources.

    tagger: with RAM and DAPE, which are also added to an installed model. merge, prompts: as of `make_bundle`.
    offline, endpoint, report: as of `Fetcher`.
    progress: gets the bytes so far and in all, without the tagger's. None shows a bar for each file.
    Raises ModelNotFoundError, OutputError, DownloadError, or CheckpointError for files of another kind than expected.
    """
    if name not in KNOWN:
        raise ModelNotFoundError(f"no model {name!r} can be pulled: expected one of {', '.join([*entries(), *KNOWN])}")
    refuse_options(name, {"tagger": tagger, "merge": merge, "prompt": prompts})
    bundle = pulled_before(name, out)
    if bundle and not has_options(bundle, merge, prompts):
        raise OutputError(f"{out}: exists already; to make it anew with these options, {REMOVE}")
    if bundle and (bundle.has_tagger or not tagger):
        report(f"{name} is installed already")
        return bundle
    fetcher = Fetcher(downloads_folder(), offline, endpoint, report)
    if bundle:
        return pull_tagger(name, bundle, fetcher)
    return pull_new(name, out, fetcher, tagger, merge, prompts, progress)


def has_options(bundle: Bundle, merge: bool, prompts: Sequence[str]) -> bool:
    """Return whether an installed model is already what these options ask for."""
    if merge and not bundle.config.card.get("merged"):
        return False
    return set(prompts) <= set(bundle.config.prompts)


def pull_new(
    name: str, out: Path, fetcher: Fetcher, tagger: bool, merge: bool, prompts: Sequence[str], progress: Progress | None
) -> Bundle:
    known = KNOWN[name]
    base = find_base(name, fetcher.report)
    announce_model(name, out, fetcher, tagger, base)
    has_base = base is not None

    def fetch(download: Download, paths: Sequence[str] | None = None) -> Path:
        return add_progress(fetcher, known, download, has_base, progress).fetch(download, paths)

    with keep_downloads(fetcher):
        smallest = next(iter(known.files.values()))
        folder = fetch(known.find_download(smallest), [smallest])
        # only now, so that the download starts without waiting for torch
        from image_core.models.importers.detect import ModelFiles, check_small_file, import_files

        files = ModelFiles(name, **{role: folder / path for role, path in known.files.items()})
        if known.base is None:
            check_small_file(files, None)
            fetch(known.download)
        elif base is None:
            settings = [path for path in known.base.files if not path.endswith(".safetensors")]
            check_small_file(files, fetch(known.base, settings))
            base = fetch(known.base)
        extras = fetch_tagger(fetcher) if tagger else {}
        if progress:
            progress(known.download_bytes, known.download_bytes)
        bundle = import_files(files, base, extras, out, merge=merge, prompts=prompts, half=known.half, link=True)
    remove_large_download(known, fetcher)
    if tagger:
        report_kept_tagger(fetcher)
    return bundle


def add_progress(
    fetcher: Fetcher, known: Known, download: Download, has_base: bool, progress: Progress | None
) -> Fetcher:
    """Return a fetcher that reports the bytes of one download as a part of the whole model's."""
    if progress is None:
        return fetcher
    needed = known.downloads if has_base else known.all_downloads
    before = count_present([other for other in needed if other is not download], fetcher)
    if has_base:
        before += round(BASE_GB * 1e9)
    total = known.download_bytes
    # the total is rounded, and reaching it means that the download is over
    return replace(fetcher, progress=lambda done: progress(min(before + done, total - 1), total))


def remove_large_download(known: Known, fetcher: Fetcher) -> None:
    """Remove what a model now holds. A base stays until an installed model can give it to the next pull."""
    folder = fetcher.root / (known.base or known.download).folder
    if not folder.exists():
        return
    if known.base and not find_installed_base(known.base):
        fetcher.report(f"the base is kept in {folder} for other models; delete that folder when you need the room")
    else:
        shutil.rmtree(folder, ignore_errors=True)


def report_kept_tagger(fetcher: Fetcher) -> None:
    folder = fetcher.root / TAGGER[-1].folder
    fetcher.report(f"the tagger's files are kept in {folder} for training; delete that folder when you need the room")


def pull_tagger(name: str, bundle: Bundle, fetcher: Fetcher) -> Bundle:
    from image_core.models.importers.osediff import add_tagger

    known = KNOWN[name]
    missing = count_missing(known.gigabytes[True] - known.gigabytes[False], TAGGER, fetcher)
    check_room({fetcher.root: missing, bundle.path: (known.installed_gb[True] - known.installed_gb[False]) * 1e9})
    fetcher.report(f"{name}: adding the tagger; {naturalsize(missing)} are still to be downloaded into {fetcher.root}")
    fetcher.report(f"licence: {known.licence}{TAGGER_LICENCE}")
    with keep_downloads(fetcher):
        bundle = add_tagger(bundle, **fetch_tagger(fetcher))
    report_kept_tagger(fetcher)
    return bundle


def fetch_tagger(fetcher: Fetcher) -> dict[str, Path]:
    """Download RAM and DAPE, and return their files under the names that `Ingredients` gives them."""
    from image_core.prompts.ram import read_dape

    lists, adapters, weights = TAGGER
    fetcher.fetch(lists)
    dape = fetcher.fetch(adapters) / "DAPE.pth"
    read_dape(dape)  # fail before the large download
    return {"tagger": fetcher.fetch(weights) / "ram_swin_large_14m.pth", "dape": dape}


@contextmanager
def keep_downloads(fetcher: Fetcher) -> Iterator[None]:
    """Say where the downloads stay when the import fails."""
    try:
        yield
    except (CheckpointError, OutputError) as error:
        raise type(error)(f"{error} (the downloads are kept in {fetcher.root})") from error


def find_base(name: str, report: Callable[[str], None]) -> Path | None:
    """Return the base of the model `name` if it is in the downloads, the Hub's cache or an installed model."""
    download = KNOWN[name].base
    if download is None:
        return None
    base: Path | None
    try:
        base = Fetcher(downloads_folder(), offline=True, report=report).fetch(download)
    except DownloadError:
        base = find_installed_base(download)
    if base:
        report(f"{download.folder}: taken from {base}")
    return base


def find_installed_base(download: Download) -> Path | None:
    """Return an intact model that was made from this base and holds all of it."""
    for folder in installed().values():
        with suppress(CheckpointError):
            bundle = read_bundle(folder)
            digest = bundle.config.card.get("base_unet_sha256")
            if digest and digest in download.files.values() and bundle.holds(BASE_CONV_IN):
                verify_bundle(bundle)
                return folder
    return None


def pulled_before(name: str, out: Path) -> Bundle | None:
    """Return the intact model `name` at `out`; None if nothing is there. Raises OutputError for anything else."""
    if not out.exists():
        return None
    try:
        verify_bundle(bundle := read_bundle(out))
    except CheckpointError as error:
        raise OutputError(f"{out}: exists already, but is no intact model ({error}); {REMOVE}") from error
    has_its_weights = name in KNOWN and bundle.config.card.get("weights") == Path(KNOWN[name].files["weights"]).name
    if bundle.config.name != name and not has_its_weights:
        raise OutputError(f"{out}: exists already, and holds the model {bundle.config.name}; {REMOVE}")
    return bundle


def announce_model(name: str, out: Path, fetcher: Fetcher, tagger: bool, base: Path | None) -> None:
    """Report the sizes, authors and licence of a pull. base: from `find_base`. Raises OutputError without room."""
    known = KNOWN[name]
    downloads = [*known.downloads, *(TAGGER if tagger else ())]
    gigabytes = known.gigabytes[tagger]
    if base:
        gigabytes -= BASE_GB
    elif known.base:
        downloads.append(known.base)
    missing = count_missing(gigabytes, downloads, fetcher)
    scratch_gb = BASE_GB if base in installed().values() else 0  # the base is extracted from there first
    is_linked = known.is_stored_as_is and share_disk(fetcher.root, out)
    added_gb = 0 if is_linked else known.installed_gb[tagger] + scratch_gb
    check_room({fetcher.root: missing, out: added_gb * 1e9})
    free = shutil.disk_usage(existing_folder(out)).free
    fetcher.report(
        f"{name}: {naturalsize(missing)} are still to be downloaded into {fetcher.root}, and the model takes "
        f"{known.installed_gb[tagger]:g} GB in {out.absolute().parent}, where {naturalsize(free)} are free"
    )
    fetcher.report(f"{known.title} by {known.author}, {known.page}")
    fetcher.report(f"licence: {known.licence}{TAGGER_LICENCE if tagger else ''}")


def count_missing(gigabytes: float, downloads: Sequence[Download], fetcher: Fetcher) -> int:
    """Estimate the bytes that are still to come of downloads with this total size."""
    return max(0, round(gigabytes * 1e9) - count_present(downloads, fetcher))


def count_present(downloads: Sequence[Download], fetcher: Fetcher) -> int:
    return sum(fetcher.count_present(download, path) for download in downloads for path in download.files)


def count_downloaded(known: Known) -> int:
    """Return the bytes of a model that a pull would not download again. Reads no content."""
    try:
        present = count_present(known.all_downloads, Fetcher(downloads_folder()))
    except OSError:  # a running pull has just renamed a file, or the folder cannot be read
        return 0
    return min(present, known.download_bytes)


def check_room(needed: dict[Path, float]) -> None:
    """Raise OutputError when the disks cannot hold so many more bytes at each place."""
    for folder in set(map(existing_folder, needed)):
        # several places on one disk share its room
        total = sum(size for path, size in needed.items() if share_disk(path, folder))
        free = shutil.disk_usage(folder).free
        if total > free:
            raise OutputError(
                f"{folder}: {naturalsize(total)} are needed there for the missing files and the model, but "
                f"only {naturalsize(free)} are free; make room, or choose another --output"
            )


def share_disk(first: Path, second: Path) -> bool:
    return existing_folder(first).stat().st_dev == existing_folder(second).stat().st_dev


def existing_folder(path: Path) -> Path:
    """Return the nearest folder above `path`, or itself, that exists."""
    return next(folder for folder in (path, *path.absolute().parents) if folder.is_dir())
