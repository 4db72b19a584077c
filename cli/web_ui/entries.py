"""Store the entries of the queue, each in a small file.

Whether unfinished ones wait, are paused or are cancelled stands in one more file, since thousands change at once.
"""

import json
import os
import secrets
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any, Literal, get_args

from cli.web_ui.json_files import read_json, write_json
from cli.web_ui.migrations import migrate_entry
from cli.web_ui.request import Request, from_json
from osediff_video import MediaError, OseDiffError, Progress, unfinished_frames

State = Literal["waiting", "running", "paused", "cancelled", "done", "failed"]
OPEN: tuple[State, ...] = ("waiting", "running", "paused")
UNFINISHED: tuple[State, ...] = (*OPEN, "cancelled")
STATES_FILE = "states.json"
PAUSE_ALL = -1
"""In place of the number of the job that others are paused with."""


def create_nonce() -> str:
    return secrets.token_hex(6)


@dataclass
class Entry:
    """Hold one request and how far it is.

    number: counts up as requests are added; after a restart, that of a cleared one may come again.
    stamp: size and time of the source when it was queued; another one means another file.
    lines: what happened, in sentences.
    ok: finished and verified.
    begun: unfinished work beside the result is of this request, so that it may be discarded.
    frames: finished by earlier runs; None where there are none.
    progress: of the work, as it runs.
    summary, span_s: as in `Outcome`.
    rank: its place in the queue after a reordering; None is its number.
    total: frames of the whole result, once it has run.
    origin: name of the earlier release's queue that it was taken from.
    has_other_job, has_damaged_source: as in `Outcome`.
    paused_with: number of the running job whose pause has paused this one too, or PAUSE_ALL.
    nonce: tells it from every other job that has had its number.
    """

    number: int
    request: Request
    stamp: tuple[int, int]
    state: State = "waiting"
    lines: tuple[str, ...] = ()
    ok: bool = False
    begun: bool = False
    frames: int | None = None
    progress: Progress | None = field(default=None, compare=False)
    summary: str = ""
    span_s: tuple[float, ...] = ()
    rank: float | None = None
    total: int | None = None
    origin: str = ""
    has_other_job: bool = False
    has_damaged_source: bool = False
    paused_with: int = 0
    nonce: str = field(default_factory=create_nonce)

    @property
    def identity(self) -> str:
        """Return the name of the job in addresses, which no other job ever gets."""
        return f"{self.number}-{self.nonce}"

    @property
    def place(self) -> float:
        return self.number if self.rank is None else self.rank

    @property
    def is_damaged(self) -> bool:
        """Return whether this stands for a file of the queue that cannot be read."""
        return not self.request.source

    @property
    def has_result(self) -> bool:
        """Return whether the job has made a result, if only of what could be read."""
        return self.state == "done" or self.has_damaged_source

    @property
    def has_source(self) -> bool:
        return os.path.exists(self.request.source)  # noqa: PTH110 - never raises

    @property
    def kept_share(self) -> float:
        """Return how much of the result earlier runs have finished, 0 to 1."""
        return min(1.0, self.frames / self.total) if self.frames and self.total else 0.0

    @property
    def planned_s(self) -> float:
        """Return the estimate for what earlier runs have left; 0 without one."""
        return self.request.seconds * (1 - self.kept_share)


def locate_entry(folder: Path, number: int) -> Path:
    return folder / f"{number:06d}.json"


def list_numbers(folder: Path) -> list[int]:
    """Return the numbers of a queue's entries. Other files, such as the copies of a sync tool, are ignored."""
    files = [file for file in folder.glob("*.json") if file.stem.isdecimal() and file.is_file()]
    return [int(file.stem) for file in files if file == locate_entry(folder, int(file.stem))]


def read_entries(folder: Path) -> list[Entry]:
    """Return the entries of a queue in their order."""
    entries = [read_entry(locate_entry(folder, number)) for number in list_numbers(folder)]
    states = read_json(folder / STATES_FILE)
    for entry in entries:
        match states.get(entry.identity):
            case ["waiting" | "paused" | "cancelled" as state, int(paused_with)] if entry.state in UNFINISHED:
                entry.state = state
                entry.paused_with = paused_with
    return sorted(entries, key=lambda entry: entry.place)


def write_states(folder: Path, entries: Iterable[Entry]) -> None:
    """Store the states of the unfinished entries, which override those in their own files. Raises OSError."""
    states = {
        entry.identity: ("waiting" if entry.state == "running" else entry.state, entry.paused_with)
        for entry in entries
        if entry.state in UNFINISHED
    }
    write_json(folder / STATES_FILE, states)


def write_entry(file: Path, entry: Entry) -> None:
    """Store a request, whole or not at all. Raises OSError."""
    values = asdict(entry)
    del values["progress"], values["frames"]
    write_json(file, values)


def read_entry(file: Path) -> Entry:
    """Return a kept request. One that cannot be read whole has failed and says why, so that nothing goes unseen."""
    number = int(file.stem)
    try:
        values = json.loads(file.read_text(encoding="utf-8"), parse_constant=int)  # refuses NaN, as browsers do
        entry, unknown = parse_entry(number, migrate_entry(values))
    except (OSError, ValueError, TypeError, KeyError, AttributeError, OverflowError, RecursionError) as error:
        why = f"cannot be read any more ({type(error).__name__}); add the file again, then clear this"
        return Entry(number, Request("", str(file)), (0, 0), "failed", (why,))
    if unknown and entry.state in UNFINISHED:
        names = ", ".join(unknown)
        why = f'was queued by another version, which also set {names}; "Retry" goes on without, as by default'
        return replace(entry, state="failed", lines=(why,))
    return replace(entry, state="waiting") if entry.state == "running" else entry


def parse_entry(number: int, values: dict[str, Any]) -> tuple[Entry, list[str]]:
    """Return a stored entry, and the names of its settings that are unknown here. Raises on any wrong value."""
    request, unknown = from_json(values["request"])
    for path in (request.source, request.target, request.restore_into):
        if not isinstance(path, str) or "\0" in path:
            raise TypeError("not a path")
    if not request.key:  # which reads every value
        raise ValueError("not a request")
    if values["state"] not in get_args(State):
        raise ValueError("not a state")
    size, changed_ns = values["stamp"]
    rank = values["rank"]
    total = values["total"]
    entry = Entry(
        number,
        replace(request, seconds=float(request.seconds)),
        (size, changed_ns),
        values["state"],
        tuple(map(str, values["lines"])),
        values["ok"],
        values["begun"],
        summary=str(values["summary"]),
        span_s=tuple(map(float, values["span_s"])),
        rank=None if rank is None else float(rank),
        total=None if total is None else int(total),
        origin=str(values["origin"]),
        has_other_job=bool(values["has_other_job"]),
        has_damaged_source=bool(values["has_damaged_source"]),
        paused_with=int(values["paused_with"]),
        nonce=str(values["nonce"]),
    )
    return entry, unknown


def frames_of(request: Request) -> int | None:
    """Return how many frames of an unfinished result are on the disk; None where there are none."""
    with suppress(OseDiffError, OSError, ValueError):  # the job names the cause
        return None if request.is_image else unfinished_frames(Path(request.target)) or None
    return None


def stamp_of(source: Path) -> tuple[int, int]:
    """Return size and time of change of a source. Raises MediaError for a missing one."""
    try:
        status = source.stat()
    except FileNotFoundError as error:
        raise MediaError(f"{source}: no such file; it was moved or deleted") from error
    except OSError as error:
        raise MediaError(f"{source}: cannot be read ({error.strerror})") from error
    return status.st_size, status.st_mtime_ns


def check_stamp(entry: Entry) -> None:
    """Refuse a source that is not what was queued. Raises MediaError."""
    if stamp_of(Path(entry.request.source)) != entry.stamp:
        raise MediaError(f"{entry.request.source}: changed after it was queued; add it again")
