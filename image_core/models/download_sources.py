"""Define what one source of downloads may do.

Give, refuse, be busy, send too much; and how a file is told from another.
"""

import hashlib
import os
import re
import zipfile
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, BinaryIO

from huggingface_hub import get_session
from huggingface_hub.errors import HfHubHTTPError
from huggingface_hub.file_download import HfFileMetadata

from image_core.device.installation import pip_install
from image_core.errors import DownloadError

SPACE = "space:"
"""Before OWNER/NAME: a space of the Hub instead of a model."""

LOST = "the connection was lost"
PASSING_WORDS = ("no answer in time", LOST, ": 408", ": 425", ": 429", ": 5")

BROKEN_OFF = {"ReadError", "WriteError", "CloseError", "RemoteProtocolError"}
"""Errors of a connection that was there."""


@dataclass(frozen=True)
class Link:
    """Give the address of a single file.

    size: its bytes, where known. member_size: for a zip archive, the bytes of the member whose hash is pinned.
    """

    url: str
    size: int | None = None
    member_size: int | None = None


@dataclass(frozen=True)
class Download:
    """List files that belong together.

    folder: where they are kept, below that of all downloads.
    sources: tried in this order: "owner/name" on the Hub, "space:owner/name", or the address of a folder.
    files: path -> sha256, or the id of its git blob (40 digits); None where only the Hub's own hash is known.
    by_hand: what to do when no source answers; may contain {folder} and {missing}.
    revision: the commit on the Hub; None is the main branch.
    links: path -> the address of that file, in place of `sources`.
    """

    folder: str
    sources: tuple[str, ...]
    files: Mapping[str, str | None]
    by_hand: str
    revision: str | None = None
    links: Mapping[str, Link] = field(default_factory=dict)

    def is_intact(self, path: str, file: Path, digest: str) -> bool:
        """Return whether `file`, downloaded as `path`, has the hash or is the archive of a member that has it."""
        link = self.links.get(path)
        if link and link.member_size:
            return read_member(file, link.member_size, digest) is not None
        return matches(file, digest)


class SourceError(Exception):
    """Report that one source cannot give a file; the next may."""


@dataclass
class Sources:
    """Order the sources of a download.

    order: those left to ask. gone: why others are not asked again.
    """

    order: list[str]
    gone: dict[str, str] = field(default_factory=dict)

    def failed(self, source: str, reason: str, *, for_now: bool) -> None:
        """Ask a source last from now on, when it is busy, or never again."""
        self.order.remove(source)
        if for_now:
            self.order.append(source)
        else:
            self.gone[source] = reason


def failure(download: Download, path: str, folder: Path, reasons: Mapping[str, str]) -> DownloadError:
    """Return the error for a file that no source gave: one line, with a note for each source if there are several."""
    is_temporary = any(words in reason for reason in reasons.values() for words in PASSING_WORDS)
    by_hand = advise_by_hand(download, folder)
    if len(reasons) == 1:
        [(source, reason)] = reasons.items()
        retry = "try again later to resume" if is_temporary else "try again later"
        return DownloadError(f"{source}: {reason}; {retry}, or {by_hand}")
    error = DownloadError(f"{path} of {download.folder} could not be downloaded from any of {len(reasons)} sources")
    for source, reason in reasons.items():
        error.add_note(f"{source}: {reason}")
    error.add_note(f"Missing: {', '.join(list_missing(download, folder))}")
    if is_temporary:
        error.add_note("Some sources are busy or slow: try again later; what was downloaded is kept.")
    error.add_note(f"By hand: {by_hand}")
    return error


def list_missing(download: Download, folder: Path) -> list[str]:
    """Return the files that are not in `folder`, each by its address if it has its own."""
    paths = [path for path in download.files if not (folder / path).is_file()]
    return [download.links[path].url if path in download.links else path for path in paths]


def advise_by_hand(download: Download, folder: Path) -> str:
    return download.by_hand.format(folder=folder, missing=" and ".join(list_missing(download, folder)))


def is_passing(error: Exception) -> bool:
    """Tell whether the same request may well succeed later: a lost connection, or a server that is slow or broken."""
    if isinstance(error, HfHubHTTPError):
        return error.response.status_code in (408, 425, 429) or error.response.status_code >= 500
    return bool(names_of(error) & {"TimeoutException", *BROKEN_OFF})


def http_client() -> Any:
    """Return the client that all downloads share. Raises DownloadError for a proxy setting that it cannot use."""
    try:
        return get_session()
    except ImportError as error:
        raise DownloadError(f"a SOCKS proxy is set, which needs socksio: {pip_install('socksio')}") from error
    except OSError as error:
        raise DownloadError(f"SSL_CERT_FILE or SSL_CERT_DIR cannot be read: {in_short(error)}") from error
    except Exception as error:
        if not names_of(error) & {"ValueError", "InvalidURL"}:
            raise
        # not the address itself, which may hold a password
        names = [name for name in os.environ if re.fullmatch("(all|https?|no)_proxy", name, re.IGNORECASE)]
        raise DownloadError(
            f"the proxy setting ({', '.join(names) or 'of the system'}) is not understood; expected http://HOST:PORT "
            "or socks5://HOST:PORT"
        ) from error


def names_of(error: Exception) -> set[str]:
    """Return what an error is, by name: the package whose classes these are changes with huggingface_hub's version."""
    return {kind.__name__ for kind in type(error).__mro__}


def open_no_link(path: Path) -> BinaryIO:
    """Open a file to append to, and never one that a link leads to."""
    flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND | getattr(os, "O_NOFOLLOW", 0) | getattr(os, "O_BINARY", 0)
    return os.fdopen(os.open(path, flags, 0o666), "ab")


def note_of(file: Path) -> Path:
    """Return where the hash is kept that the Hub gave for a file."""
    return file.with_name(f".{file.name}.hash")


def read_note(file: Path) -> str | None:
    """Return the hash that was noted when a file came; None where there is none."""
    try:
        noted = note_of(file).read_text(encoding="utf-8").strip()
    except OSError, ValueError:
        return None
    return noted if re.fullmatch("[0-9a-f]{40}|[0-9a-f]{64}", noted) else None


def content_digest(facts: HfFileMetadata) -> str | None:
    """Return the Hub's digest of a file's content: sha256 of large ones, git's sha1 of small ones."""
    etag = facts.etag or ""
    return etag if len(etag) in (40, 64) and all(sign in "0123456789abcdef" for sign in etag) else None


def matches(path: Path, digest: str) -> bool:
    """Return whether a file has this sha256 (64 digits) or this git blob id (40 signs)."""
    with path.open("rb") as file:
        if len(digest) == 64:
            return hashlib.file_digest(file, "sha256").hexdigest() == digest
        actual = hashlib.sha1(f"blob {path.stat().st_size}\0".encode(), usedforsecurity=False)
        while block := file.read(1 << 20):
            actual.update(block)
        return actual.hexdigest() == digest


def read_member(path: Path, size: int, digest: str) -> bytes | None:
    """Return the member of a zip archive that has this size and sha256. No path in the archive is ever used."""
    try:
        with zipfile.ZipFile(path) as archive:
            members = (archive.read(member) for member in archive.infolist() if member.file_size == size)
            return next((one for one in members if hashlib.sha256(one).hexdigest() == digest), None)
    except zipfile.BadZipFile, zlib.error, EOFError, RuntimeError, ValueError:
        return None


def in_short(error: Exception) -> str:
    """Shorten an error to a few words: the libraries' messages run over several lines."""
    if isinstance(error, HfHubHTTPError):
        return f"{error.response.status_code} {error.response.reason_phrase}"
    if is_passing(error):
        return LOST if names_of(error) & BROKEN_OFF else "no answer in time"
    return str(error).splitlines()[0] if str(error) else type(error).__name__
