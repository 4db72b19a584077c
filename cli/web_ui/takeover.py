"""Decide where a queue is kept, and take over the queues of earlier releases.

Those had one queue for each set of folders, named by a hash that does not tell whether the folders were typed or only
the current one. The personal queue therefore takes them all, and a web UI with named folders takes its entries back.
"""

import hashlib
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

import platformdirs
from filelock import Timeout

from cli.web_ui.entries import UNFINISHED, Entry, create_nonce, list_numbers, locate_entry, read_entries
from cli.web_ui.folders import LOOPBACK, Folders, locate_personal_output
from cli.web_ui.json_files import read_json, write_json
from image_core.storage.locks import make_lock

PERSONAL = "personal"
CLAIM = "claimed"
"""An empty file in each queue that a web UI of this release or a later one has used."""


def locate_queues() -> Path:
    return platformdirs.user_state_path("osediff", appauthor=False) / "page"


def queue_folder(folders: Folders) -> Path:
    """Return where the queue of a web UI with these folders is kept."""
    if not folders.is_personal:
        return locate_queues() / hash_folders(*folders.roots, folders.output)
    if folders.output == locate_personal_output():
        return locate_queues() / PERSONAL
    return locate_queues() / hash_folders(folders.output)


def hash_folders(*folders: Path) -> str:
    named = "\n".join(map(str, folders))
    return hashlib.sha256(named.encode(errors="surrogateescape")).hexdigest()[:16]


def take_over(folders: Folders, place: Path) -> None:
    """Move the entries that belong to a web UI into its queue, before that is opened. Raises OSError."""
    place.mkdir(parents=True, exist_ok=True)
    with suppress(OSError):  # a share may have no permissions
        place.chmod(0o700)  # its entries name the user's files
    (place / CLAIM).touch()
    queues = place.parent
    if place.name == PERSONAL:
        for other in sorted(queues.glob("*/"), key=lambda one: one.stat().st_mtime):
            if not (other / CLAIM).exists() and not has_served_others(other):
                move_entries(other, place)
        return
    former = queues / hash_folders(*folders.roots, folders.output)
    if not (former / CLAIM).exists():
        move_entries(former, place)

    def is_own(entry: Entry) -> bool:
        source = Path(entry.request.source)
        is_served = folders.serves(source) or source.is_relative_to(folders.uploads)
        return entry.origin == former.name and is_served

    move_entries(queues / PERSONAL, place, is_own)


def has_served_others(queue: Path) -> bool:
    """Return whether the last address of a queue's web UI shows that it served other machines."""
    with suppress(OSError, ValueError):
        return urlsplit((queue / "address").read_text(encoding="utf-8")).hostname not in (*LOOPBACK, None)
    return False


def move_entries(queue: Path, place: Path, is_wanted: Callable[[Entry], bool] = lambda _: True) -> None:
    """Append entries of another queue in their order, unless it is in use. A kill leaves each in one of the two."""
    entries = [entry for entry in read_entries(queue) if is_wanted(entry)]
    if not entries:
        return
    last = max(list_numbers(place), default=0)
    with suppress(Timeout), make_lock(queue / "lock"):
        for number, entry in enumerate(entries, last + 1):
            file = locate_entry(queue, entry.number)
            if not entry.is_damaged:
                moved = {"rank": None, "origin": entry.origin or queue.name, "nonce": create_nonce()}
                if entry.state in UNFINISHED:
                    moved["state"] = entry.state
                write_json(file, read_json(file) | moved)
            file.rename(locate_entry(place, number))
