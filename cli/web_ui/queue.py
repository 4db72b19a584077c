"""Keep a queue of requests, one at a time in work, that survives a reload of the page and a restart of the program.

Each request is a small file; what is finished of it is in the job's own folder beside the result, as for a command.
"""

import json
import math
import sys
import threading
import traceback
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import asdict, dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any, Literal

from filelock import Timeout

from cli.web_ui.request import Request, from_json
from cli.web_ui.work import MODELS, Work
from image_core.storage.locks import make_lock
from osediff_video import MediaError, OseDiffError, OutputError, Progress, Runner, discard_unfinished, unfinished_frames

State = Literal["waiting", "running", "paused", "done", "failed"]
OPEN: tuple[State, ...] = ("waiting", "running", "paused")


class StoppedError(Exception):
    """Report that a user stopped the work; raised where it reports its progress."""


@dataclass
class Entry:
    """Hold one request and how far it is.

    number: counts up as requests are added.
    stamp: size and time of the source when it was queued; another one means another file.
    lines: what happened, in sentences.
    ok: finished and verified.
    begun: unfinished work beside the result is of this request, so that it may be discarded.
    frames: finished by earlier runs; None where there are none.
    progress: of the work, as it runs.
    summary, span_s: as in `Outcome`.
    rank: its place in the queue after a reordering; None is its number.
    total: frames of the whole result, once it has run.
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

    @property
    def place(self) -> float:
        return self.number if self.rank is None else self.rank

    @property
    def kept_share(self) -> float:
        """Return how much of the result earlier runs have finished, 0 to 1."""
        return min(1.0, self.frames / self.total) if self.frames and self.total else 0.0

    @property
    def planned_s(self) -> float:
        """Return the estimate for what earlier runs have left; 0 without one."""
        return self.request.seconds * (1 - self.kept_share)


def is_locked(folder: Path) -> bool:
    """Return whether a program uses the queue in a folder."""
    if not folder.is_dir():
        return False
    try:
        with make_lock(folder / "lock"):
            return False
    except Timeout:
        return True


class Queue:
    """Run requests one after another in a thread of its own, as a context.

    folder: where requests are kept. work: what carries one out. Raises OutputError if another program uses the folder.
    """

    def __init__(self, folder: Path, work: Work) -> None:
        self.folder, self.work = folder, work
        self.changed = threading.Condition()
        self.entries: dict[int, Entry] = {}
        self.running: int | None = None
        self.stopping = self.closing = False
        self.held_by = 0
        self.awake = ExitStack()
        folder.mkdir(parents=True, exist_ok=True)
        self.lock = make_lock(folder / "lock")
        try:
            self.lock.acquire()
        except Timeout:
            raise OutputError(f"{folder}: a web UI with these folders is already running; use it, or stop it") from None
        self._load()
        self.thread = threading.Thread(target=self._run, name="queue", daemon=True)

    def __enter__(self) -> "Queue":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        """Stop after the present frame; the next program with this folder goes on."""
        with self.changed:
            self.closing = self.stopping = True
            self.changed.notify_all()
        self.thread.join(timeout=60)
        self.lock.release()

    def add(self, request: Request) -> Entry:
        """Queue a request. Raises OutputError for a result that is in the queue already, MediaError for a source."""
        stamp = stamp_of(Path(request.source))
        with self.changed:
            if any(one.request.target == request.target and one.state in OPEN for one in self.entries.values()):
                raise OutputError(f"{Path(request.target).name}: is in the queue already")
            entry = Entry(max(self.entries, default=0) + 1, request, stamp)
            try:
                write_entry(self._file(entry.number), entry)
            except OSError as error:
                raise OutputError(f"the queue cannot be saved in {self.folder} ({error.strerror})") from error
            self.entries[entry.number] = entry
            self.changed.notify_all()
        return entry

    def pause(self, number: int) -> None:
        """Stop a request until `resume`; finished segments are kept. Nothing happens to one that has ended."""
        with self.changed:
            entry = self.entries.get(number)
            if entry is not None and entry.state in ("waiting", "running"):
                entry.state = "paused"
                self._save(entry)
                self._stop_if_running(number)

    def resume(self, number: int) -> None:
        """Let a paused or failed request go on, with the source as it is now if nothing of it is finished."""
        with self.changed:
            entry = self.entries.get(number)
            if entry is None or entry.state not in ("paused", "failed"):
                return
            with suppress(MediaError):
                entry.stamp = stamp_of(Path(entry.request.source)) if not entry.frames else entry.stamp
            entry.state, entry.lines, entry.summary = "waiting", (), ""
            self._save(entry)
            self.changed.notify_all()

    def run_next(self, number: int) -> None:
        """Move a waiting request before all others that wait."""
        with self.changed:
            entry, first = self.entries.get(number), self._find_waiting()
            if entry and first and entry.state == "waiting":
                entry.rank = math.nextafter(first.place, -math.inf)  # so that no other record has to change
                self._save(entry)

    def remove(self, number: int) -> None:
        """Take a request out of the queue and discard its unfinished work; a finished result stays.

        Raises OutputError where the work cannot be discarded.
        """
        with self.changed:
            entry = self.entries.pop(number, None)
            if entry is None:
                return
            self._file(number).unlink(missing_ok=True)
            is_running = self.running == number
            self._stop_if_running(number)
        if not is_running and entry.begun and entry.state != "done":
            discard_unfinished(Path(entry.request.target))

    @contextmanager
    def held(self) -> Iterator[None]:
        """Hold the running request at its next frame while something short has the machine."""
        with self.changed:
            self.held_by += 1
        try:
            yield
        finally:
            with self.changed:
                self.held_by -= 1
                self.changed.notify_all()

    def listed(self) -> list[Entry]:
        """Return the entries in their order."""
        with self.changed:
            return sorted(self.entries.values(), key=lambda entry: entry.place)

    def _find_waiting(self) -> Entry | None:
        return next((entry for entry in self.listed() if entry.state == "waiting"), None)

    def _stop_if_running(self, number: int) -> None:
        if self.running == number:
            self.stopping = True
        self.changed.notify_all()

    def _report(self, entry: Entry, progress: Progress) -> None:
        """Take note of progress, wait while the machine is held, and stop where that is asked for."""
        with self.changed:
            entry.total = progress.total
            if not entry.begun and not entry.request.is_image:
                entry.begun = True
                self._save(entry)
            entry.progress = progress
            while self.held_by and not self.stopping:
                self.changed.wait()
            if self.stopping:
                raise StoppedError

    def _run(self) -> None:
        with self.awake:
            while (entry := self._next()) is not None:
                if entry.request.is_image:  # each is too short to keep the computer awake by itself
                    self.awake.enter_context(Runner().staying_awake())
                self._carry_out(entry)

    def _carry_out(self, entry: Entry) -> None:
        try:
            check_stamp(entry)
            outcome = self.work(replace(entry.request, seconds=entry.planned_s), partial(self._report, entry))
        except StoppedError:
            self._end(entry, "waiting", ())  # unless it was paused or removed meanwhile
        except OseDiffError as error:
            self._end(entry, "failed", (str(error),))
        except Exception as error:  # one request that fails for whatever reason must not end the others
            traceback.print_exc(file=sys.stderr)
            self._end(entry, "failed", (f"{type(error).__name__}: {error}",))
        else:
            entry.summary, entry.span_s = outcome.summary, outcome.span_s
            if outcome.target:
                entry.request = replace(entry.request, target=str(outcome.target))
            self._end(entry, "done" if outcome.ok else "failed", outcome.lines, outcome.ok)

    def _next(self) -> Entry | None:
        """Wait for a request and return it; None at the end."""
        with self.changed:
            while True:
                if self.closing:
                    return None
                if entry := self._find_waiting():
                    self.running, self.stopping = entry.number, False
                    entry.state, entry.progress = "running", None
                    self._save(entry)
                    return entry
                MODELS.release()
                self.awake.close()
                self.changed.wait()

    def _end(self, entry: Entry, state: State, lines: tuple[str, ...], ok: bool = False) -> None:
        with self.changed:
            self.running, entry.progress = None, None
            removed = self.entries.get(entry.number) is not entry
            if entry.state == "running" or state != "waiting":  # it can end before it hears that it should pause
                entry.state, entry.lines, entry.ok = state, lines, ok
            entry.frames = None if removed else frames_of(entry.request)
            self._save(entry)
        if removed and state != "done" and entry.begun:
            try:
                discard_unfinished(Path(entry.request.target))
            except OutputError as error:
                with self.changed:
                    self.entries[entry.number] = entry
                    self._end(entry, "failed", (str(error),))

    def _load(self) -> None:
        """Read the requests of an earlier program; what ran then waits."""
        for file in sorted(self.folder.glob("[0-9]*.json")):
            entry = read_entry(file)
            entry.frames = frames_of(entry.request) if entry.state in OPEN else None
            self.entries[entry.number] = entry

    def _save(self, entry: Entry) -> None:
        if self.entries.get(entry.number) is entry:  # else it was removed
            with suppress(OSError):  # on a full disk the last record stays valid: at worst the job resumes again
                write_entry(self._file(entry.number), entry)

    def _file(self, number: int) -> Path:
        return self.folder / f"{number:06d}.json"


def write_entry(file: Path, entry: Entry) -> None:
    """Store a request, whole or not at all. Raises OSError."""
    values = asdict(entry)
    del values["progress"], values["frames"]
    part = file.with_suffix(".part")
    part.write_text(json.dumps(values), encoding="utf-8")
    part.replace(file)


def read_entry(file: Path) -> Entry:
    """Return a kept request. One that cannot be read whole has failed and says why, so that nothing goes unseen."""
    number = int(file.stem)
    try:
        values: dict[str, Any] = json.loads(file.read_text(encoding="utf-8"))
        request, unknown = from_json(values["request"])
        stamp, state = tuple(values["stamp"]), values["state"]
        entry = Entry(number, request, stamp, state, tuple(values["lines"]), values["ok"], values["begun"])
        entry.summary, entry.span_s = values.get("summary", ""), tuple(values.get("span_s", ()))
        entry.rank = values.get("rank")
        entry.total = values.get("total")
    except (OSError, ValueError, TypeError, KeyError) as error:
        why = f"cannot be read any more ({type(error).__name__}); add the file again, then clear this"
        return Entry(number, Request("", str(file)), (0, 0), "failed", (why,))
    if unknown and state in OPEN:
        names = ", ".join(unknown)
        why = f'was queued by another version, which also set {names}; "Retry" goes on without, as by default'
        return replace(entry, state="failed", lines=(why,))
    return replace(entry, state="waiting") if state == "running" else entry


def frames_of(request: Request) -> int | None:
    """Return how many frames of an unfinished result are on the disk; None where there are none."""
    return None if request.is_image else unfinished_frames(Path(request.target)) or None


def stamp_of(source: Path) -> tuple[int, int]:
    """Return size and time of change of a source. Raises MediaError for a missing one."""
    try:
        status = source.stat()
    except OSError as error:
        raise MediaError(f"{source}: no such file ({error.strerror})") from error
    return status.st_size, status.st_mtime_ns


def check_stamp(entry: Entry) -> None:
    """Refuse a source that is not what was queued. Raises MediaError."""
    if stamp_of(Path(entry.request.source)) != entry.stamp:
        raise MediaError(f"{entry.request.source}: changed after it was queued; add it again")
