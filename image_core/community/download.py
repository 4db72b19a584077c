"""Download the files of a model from its author's address: resumed, bounded in size, checked against their hashes."""

import hashlib
import time
import zipfile
import zlib
from collections.abc import Callable, Mapping
from pathlib import Path, PurePosixPath

from huggingface_hub import is_offline_mode
from huggingface_hub.errors import HfHubHTTPError, HTTPError

from image_core.community.catalogue import RemoteFile
from image_core.errors import DownloadError
from image_core.models.sources import LOST, SourceError, amount, http_client, in_short, is_passing, open_no_link
from image_core.storage.files import replacing, sha256

PAUSES_S, TIMEOUT_S = (1.0, 4.0), 30
ZIP_ALLOWANCE = 2
"""Only the hash of the member is pinned, so a zip that was packed again may be this many times as large."""


def fetch_all(
    remotes: Mapping[str, RemoteFile], folder: Path, offline: bool, progress: Callable[[int], None]
) -> dict[str, Path]:
    """Return the checked weights in `folder`, by role. progress: gets the bytes so far.

    Raises DownloadError, which names every file that is still missing, or OSError.
    """
    files = {role: weights for role, remote in remotes.items() if (weights := present(remote, folder))}

    def report(done: int) -> None:
        progress(sum(remotes[role].download_bytes for role in files) + done)

    while missing := [role for role in remotes if role not in files]:
        addresses = " and ".join(remotes[role].url for role in missing)
        by_hand = f"download {addresses} yourself into {folder} and repeat the command"
        if offline or is_offline_mode():
            raise DownloadError(f"{folder.name}: not on this machine, and offline; {by_hand}")
        files[missing[0]] = fetch(remotes[missing[0]], folder, by_hand, report)
    return files


def present(remote: RemoteFile, folder: Path) -> Path | None:
    whole = folder / PurePosixPath(remote.url).name
    return checked(remote, whole) if whole.is_file() else None


def fetch(remote: RemoteFile, folder: Path, by_hand: str, progress: Callable[[int], None]) -> Path:
    """Download one file and return its checked weights. by_hand: the advice in case of a failure."""
    whole = folder / PurePosixPath(remote.url).name
    part = whole.with_name(f"{whole.name}.part")
    try:
        receive_patiently(remote, part, progress)
    except (HTTPError, SourceError) as error:
        kept = "repeat the command to resume; " if part.exists() and part.stat().st_size else ""
        raise DownloadError(f"{remote.url}: {in_short(error)}; {kept}you can also {by_hand}") from error
    part.replace(whole)
    if weights := checked(remote, whole):
        return weights
    whole.unlink()
    raise DownloadError(
        f"{remote.url}: wrong SHA-256 (expected {remote.sha256[:12]}...), so the download was deleted; try again, and "
        "if it stays wrong, its author has replaced the file"
    )


def receive_patiently(remote: RemoteFile, part: Path, progress: Callable[[int], None]) -> None:
    for pause_s in PAUSES_S:
        try:
            return receive(remote, part, progress)
        except HTTPError as error:
            if not is_passing(error):
                raise
            time.sleep(pause_s)
    return receive(remote, part, progress)


def receive(remote: RemoteFile, part: Path, progress: Callable[[int], None]) -> None:
    """Append the rest of the file to `part`. Raises SourceError, or the HTTP library's errors."""
    most = remote.zip_bytes * ZIP_ALLOWANCE if remote.zip_bytes else remote.bytes
    done = part.stat().st_size if part.exists() else 0
    headers = {"Accept-Encoding": "identity"} | ({"Range": f"bytes={done}-"} if done else {})
    with http_client().stream("GET", remote.url, headers=headers, follow_redirects=True, timeout=TIMEOUT_S) as response:
        if response.status_code == 416 and done:  # nothing is left
            return
        if response.status_code not in (200, 206):
            raise HfHubHTTPError("no file", response=response)
        for number, block in enumerate(response.iter_bytes()):
            if number == 0 and response.status_code == 200:  # from the start, whatever was asked
                if block.lstrip()[:1] == b"<" and b"\0" not in block[:8]:
                    raise SourceError("the server sent a web page, not the model (a login page of the network?)")
                part.unlink(missing_ok=True)
                done = 0
            if (done := done + len(block)) > most:
                part.unlink(missing_ok=True)
                raise SourceError(f"the server sent more than the expected {amount(remote.download_bytes)}")
            with open_no_link(part) as file:
                file.write(block)
            progress(done)
        # without a length, a broken connection looks like the end
        is_short = not zipfile.is_zipfile(part) if remote.zip_bytes else done < remote.bytes
        if not done or (is_short and "content-length" not in response.headers):
            raise SourceError(LOST)


def checked(remote: RemoteFile, download: Path) -> Path | None:
    """Return the weights that a download is or holds; None unless they have the right hash."""
    if remote.zip_bytes is None:
        return download if sha256(download) == remote.sha256 else None
    try:
        with zipfile.ZipFile(download) as archive:
            # found by size and hash: no path in the archive is ever used
            members = (archive.read(member) for member in archive.infolist() if member.file_size == remote.bytes)
            content = next((one for one in members if hashlib.sha256(one).hexdigest() == remote.sha256), None)
    except (zipfile.BadZipFile, zlib.error, EOFError, RuntimeError, ValueError):
        return None
    if content is None:
        return None
    with replacing(weights := download.with_suffix(".weights")) as part:
        part.write_bytes(content)
    return weights
