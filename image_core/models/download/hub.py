"""Download files from the Hub and plain addresses: mirrors in order, resumed, checked, whole or not at all.

Unlike those of huggingface_hub, these downloads resume in a later run, even at another mirror. Torch is not needed.
"""

import errno
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from filelock import Timeout
from huggingface_hub import constants, get_hf_file_metadata, hf_hub_url, is_offline_mode, try_to_load_from_cache
from huggingface_hub.errors import HTTPError
from huggingface_hub.utils import build_hf_headers, tqdm
from humanize import naturalsize

from image_core.errors import CheckpointError, DownloadError
from image_core.models.download.transfer import MAX_TIMEOUT_S, Transfer, count_bytes, receive_file
from image_core.models.download_sources import (
    SPACE,
    Download,
    SourceError,
    Sources,
    advise_by_hand,
    content_digest,
    failure,
    http_client,
    in_short,
    is_passing,
    note_of,
    read_note,
)
from image_core.storage.files import link_or_copy, refuse_stand_ins, sha256, write_whole
from image_core.storage.json_file import read_object
from image_core.storage.locks import make_lock
from image_core.storage.permissions import create_folder

PAUSES_S = (1.0, 4.0)


@dataclass(frozen=True)
class Fetcher:
    """Bring downloads to this machine.

    root: folder of all downloads. offline: use only what is here. endpoint: of the Hub; None is HF_ENDPOINT or
    huggingface.co. report: told in sentences. progress: called with the bytes of a download so far; None shows the
    Hub's progress bar for each file. private: nobody else may plant a file there; not for what is used in place.
    """

    root: Path
    offline: bool = False
    endpoint: str | None = None
    report: Callable[[str], None] = lambda _: None
    progress: Callable[[int], None] | None = None
    private: bool = True

    def fetch(self, download: Download, paths: Iterable[str] | None = None) -> Path:
        """Bring the files `paths` of `download`, by default all, and return their folder.

        What is there already, here or in the Hub's own cache, is not loaded again; what came of an interrupted file is
        kept. Raises DownloadError naming every source and its reason when none gives a file.
        """
        with self.hold_files(download, paths) as folder:
            return folder

    @contextmanager
    def hold_files(self, download: Download, paths: Iterable[str] | None = None) -> Iterator[Path]:
        """Fetch files and yield their folder, which stays locked against other downloads. Raises DownloadError."""
        folder = self.root / download.folder
        mirrors = Sources(list(download.sources))
        try:
            self.root.parent.mkdir(parents=True, exist_ok=True)
            create_folder(self.root, private=self.private)
            with make_lock(self.root / f".{download.folder}.lock"):
                create_folder(folder, private=self.private)
                wanted = download.files if paths is None else paths
                missing = [path for path in wanted if not self.reuse_file(download, path)]
                if missing and (self.offline or is_offline_mode()):
                    advice = advise_by_hand(download, folder)
                    raise DownloadError(f"{download.folder}: not on this machine, and offline; {advice}")
                for path in missing:
                    link = download.links.get(path)
                    self.try_sources(download, path, Sources([link.url]) if link else mirrors)
                yield folder
        except Timeout as error:
            raise DownloadError(f"{folder}: is being downloaded already; wait for that to finish") from error
        except OSError as error:
            reason = "no disk space is left" if error.errno == errno.ENOSPC else error.strerror or error
            raise DownloadError(f"{error.filename or folder}: cannot be written: {reason}") from error

    def locate_file(self, download: Download, path: str) -> Path:
        return self.root / download.folder / path

    def count_present(self, download: Download, path: str) -> int:
        """Return the bytes of a file that need no download: whole, partial or in the Hub's cache. Reads no content."""
        file = self.locate_file(download, path)
        return max(map(count_bytes, [file, *file.parent.glob(f"{file.name}.*.part"), *find_cached(download, path)]))

    def reuse_file(self, download: Download, path: str) -> bool:
        """Return whether an intact file is in place or was taken from the Hub's cache. A wrong one is removed."""
        file = self.locate_file(download, path)
        if file.is_file():
            problem = find_problem(download, path, file)
            if problem is None:
                return True
            file.unlink()
            self.report(f"{file}: {problem}; it was removed")
        for cached in find_cached(download, path):
            if find_problem(download, path, cached) is None:
                self.report(f"{path}: taken from the Hub's cache, {cached}")
                link_or_copy(cached, file)
                return True
        return False

    def try_sources(self, download: Download, path: str, sources: Sources) -> None:
        """Download one file from the first source that gives it. Raises DownloadError or OSError."""
        reasons: dict[str, str] = {}
        for source in list(sources.order):
            try:
                self.download_with_retries(download, path, source)
                return
            except (SourceError, HTTPError, OSError) as error:
                if isinstance(error, OSError) and error.errno:  # of this machine, not of the source
                    raise
                reasons[source] = f"{path}: {in_short(error)}"
                sources.failed(source, reasons[source], for_now=is_passing(error))
                if left := [other for other in sources.order if other not in reasons]:
                    self.report(f"{source}: {reasons[source]}; asking {left[0]}")
        raise failure(download, path, self.root / download.folder, sources.gone | reasons)

    def download_with_retries(self, download: Download, path: str, source: str) -> None:
        """Download one file, again after a pause when the source is busy or slow. Raises as `download_file`."""
        pauses_s = list(PAUSES_S)
        furthest = self.count_present(download, path)
        while True:
            try:
                return self.download_file(download, path, source)
            except HTTPError as error:
                if (present := self.count_present(download, path)) > furthest:
                    furthest = present
                    pauses_s = list(PAUSES_S)  # a download that advances may lose its connection any number of times
                if not pauses_s or not is_passing(error):
                    raise
                self.report(f"{source}: {path}: {in_short(error)}; trying again in {pauses_s[0]:g} s")
                time.sleep(pauses_s.pop(0))

    def download_file(self, download: Download, path: str, source: str) -> None:
        """Download one file from one source and check it. Raises SourceError, or what the HTTP library raises."""
        file = self.locate_file(download, path)
        transfer, digest = self.plan_transfer(download, path, source)
        if digest is None and file.suffix == ".json":
            self.report(f"{path}: downloading from {source}")
            download_settings(transfer, file)
            return
        if digest is None:
            raise SourceError("gives no hash, so its file could not be checked (a login page of the network?)")
        # named by its content, so that another mirror goes on where this one stopped
        part = file.with_name(f"{file.name}.{digest[:16]}.part")
        self.report(progress_message(path, part, transfer.size, source))
        if progress := self.progress:
            finished = sum(count_bytes(self.locate_file(download, other)) for other in download.files)
            receive_file(transfer, part, lambda done: progress(finished + done))
        else:
            with tqdm(desc=file.name, total=transfer.size, initial=count_bytes(part), unit="B", unit_scale=True) as bar:
                receive_file(transfer, part, lambda done: bar.update(done - bar.n))
        if not download.is_intact(path, part, digest):
            part.unlink()
            raise SourceError(f"sent a file with a wrong hash (expected {digest[:12]}...); it was removed")
        if download.files[path] is None:
            write_whole(note_of(file), digest)
        part.replace(file)

    def plan_transfer(self, download: Download, path: str, source: str) -> tuple[Transfer, str | None]:
        """Return the request for a file and its expected hash, ours or else the Hub's. Only the Hub gets the token."""
        digest = download.files[path]
        if link := download.links.get(path):
            return Transfer(link.url, link.size, is_zip=link.member_size is not None), digest
        http_client()  # reports a bad proxy setting before the library trips over it
        timeout_s = min(constants.HF_HUB_ETAG_TIMEOUT, MAX_TIMEOUT_S)
        if "://" in source:
            url = f"{source}/{path}"
            return Transfer(url, get_hf_file_metadata(url, token=False, timeout=timeout_s).size), digest
        repository, kind = parse_repository(source)
        url = hf_hub_url(repository, path, repo_type=kind, revision=download.revision, endpoint=self.endpoint)
        facts = get_hf_file_metadata(url, endpoint=self.endpoint, timeout=timeout_s)
        theirs = content_digest(facts)
        if digest and theirs and len(theirs) == len(digest) and theirs != digest:
            raise SourceError(f"offers another file (hash {theirs[:12]}..., expected {digest[:12]}...)")
        return Transfer(url, facts.size, build_hf_headers()), digest or theirs


def parse_repository(source: str) -> tuple[str, str | None]:
    """Return the name and type of a repository on the Hub."""
    return source.removeprefix(SPACE), "space" if source.startswith(SPACE) else None


def find_cached(download: Download, path: str) -> Iterator[Path]:
    """Yield the copies of a file in the Hub's cache, from any mirror, at the pinned revision or the main branch."""
    for repository, kind in (parse_repository(source) for source in download.sources if "://" not in source):
        for revision in dict.fromkeys([download.revision, None]):
            cached = try_to_load_from_cache(repository, path, revision=revision, repo_type=kind)
            if isinstance(cached, str):
                yield Path(cached)


def find_problem(download: Download, path: str, file: Path) -> str | None:
    """Return why a local file cannot be used. One without a pinned or noted hash is judged by its content."""
    if digest := download.files[path] or read_note(file):
        return None if download.is_intact(path, file, digest) else f"had a wrong hash (expected {digest[:12]}...)"
    try:
        refuse_stand_ins(file)
        if file.suffix == ".json":
            read_object(file, "settings")
    except CheckpointError as error:
        return str(error).removeprefix(f"{file}: ")
    return None


def download_settings(transfer: Transfer, file: Path) -> None:
    """Download a JSON file of which neither we nor the mirror know a hash; parsing checks it."""
    part = file.with_name(f"{file.name}.unhashed.part")
    part.unlink(missing_ok=True)
    try:
        receive_file(transfer, part, lambda _: None)
        read_object(part, "settings")
    except (SourceError, CheckpointError) as error:
        part.unlink(missing_ok=True)
        raise SourceError("gives no hash, and its file is no JSON (a login page of the network?)") from error
    write_whole(note_of(file), sha256(part))
    part.replace(file)


def progress_message(path: str, part: Path, size: int | None, source: str) -> str:
    total = "" if size is None else f" {naturalsize(size)}"
    if size is not None and part.exists():
        return f"{path}: resuming at {naturalsize(part.stat().st_size)} of{total} from {source}"
    return f"{path}: downloading{total} from {source}"
