"""Keep a queue of requests, one at a time in work, that survives a reload of the page and a restart of the program.

Each request is a small file; what is finished of it is in the job's own folder beside the result, as for a command.
"""

import math
import sys
import threading
import traceback
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import count
from pathlib import Path

from filelock import Timeout

from cli.web_ui.entries import (
    OPEN,
    PAUSE_ALL,
    Entry,
    State,
    check_stamp,
    frames_of,
    locate_entry,
    read_entries,
    stamp_of,
    write_entry,
    write_states,
)
from cli.web_ui.folders import is_present
from cli.web_ui.memory import Memory
from cli.web_ui.reports import Reports
from cli.web_ui.request import Request
from cli.web_ui.work import MODELS, Work
from image_core.storage.locks import make_lock
from osediff_video import MediaError, OseDiffError, OutputError, Progress, Runner, discard_unfinished

RECHECK_S = 2.0
"""So often the queue looks for a folder that is missing."""


class StoppedError(Exception):
    """Report that a user stopped the work; raised where it reports its progress."""


@dataclass(eq=False)
class Batch:
    """Hold what happens to the requests of one click that are not in the queue yet. paused_with: as in `Entry`."""

    paused_with: int = 0
    is_cancelled: bool = False

    def check(self) -> None:
        if self.is_cancelled:
            raise StoppedError


@contextmanager
def logging_errors() -> Iterator[None]:
    """Print an error in a step without which the queue can go on."""
    try:
        yield
    except Exception as error:
        print(f"warning: {type(error).__name__}: {error}", file=sys.stderr)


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
    A request whose source folder or output folder is missing, as on a drive that was unplugged, waits for it.
    """

    def __init__(self, folder: Path, work: Work) -> None:
        self.folder, self.work = folder, work
        self.changed = threading.Condition()
        self.entries: dict[int, Entry] = {}
        self.by_path: defaultdict[str, set[int]] = defaultdict(set)  # the numbers of each source and target
        self.batches: list[Batch] = []
        self.running: int | None = None
        self.stopping = self.closing = False
        self.held_by = 0
        self.has_folder: dict[Path, bool] = {}
        self.memory = Memory(folder)
        self.reports = Reports(folder, self.memory)
        self.awake = ExitStack()
        folder.mkdir(parents=True, exist_ok=True)
        self.lock = make_lock(folder / "lock")
        try:
            self.lock.acquire()
        except Timeout:
            raise OutputError(f"{folder}: a web UI with these folders is already running; use it, or stop it") from None
        self._load()
        self.numbers = count(max(self.entries, default=0) + 1)
        self.thread = threading.Thread(target=self._run, name="queue", daemon=True)

    def __enter__(self) -> Queue:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        """Stop after the present frame; the next program with this folder goes on."""
        with self.changed:
            self.closing = self.stopping = True
            self.changed.notify_all()
        self.thread.join(timeout=60)
        self.lock.release()

    @contextmanager
    def adding(self, is_paused: bool = False) -> Iterator[Batch]:
        """Yield a batch for `add`, which is paused and cancelled with the queue while its requests are prepared."""
        with self.changed:
            batch = Batch(PAUSE_ALL if is_paused or self.is_paused() else 0)
            self.batches.append(batch)
        try:
            yield batch
        finally:
            with self.changed:
                self.batches.remove(batch)

    def is_paused(self) -> bool:
        """Return whether `pause_all` still holds anything; new batches are then paused too."""
        with self.changed:
            reasons = {entry.paused_with for entry in self.entries.values() if entry.state == "paused"}
            return PAUSE_ALL in reasons | {batch.paused_with for batch in self.batches}

    def add(self, request: Request, batch: Batch | None = None) -> Entry:
        """Queue a request.

        Raises OutputError for a result that is in the queue already, MediaError for a source, and StoppedError if its
        batch is cancelled.
        """
        stamp = stamp_of(Path(request.source))
        batch = batch or Batch()
        with self.changed:
            batch.check()
            if any(one.request.target == request.target and one.state in OPEN for one in self._list_related(request)):
                raise OutputError(f"{Path(request.target).name}: is in the queue already")
            state: State = "paused" if batch.paused_with else "waiting"
            entry = Entry(next(self.numbers), request, stamp, state, paused_with=batch.paused_with)
            given_up = self._list_outdated(entry, "failed", "cancelled")
            entry.begun = any(old.begun for old in given_up)  # so that cancelling discards their segments
            try:
                write_entry(self._file(entry.number), entry)
            except OSError as error:
                raise OutputError(f"the queue cannot be saved in {self.folder} ({error.strerror})") from error
            self._keep(entry)
            self._forget(given_up)
            if state == "waiting":
                self.changed.notify_all()
        return entry

    def pause(self, number: int) -> None:
        """Stop a request until `resume`; finished segments are kept. Those that wait for it stop too."""
        with self.changed:
            entry = self.entries.get(number)
            if entry and entry.state == "running":
                self.pause_all(number)
            elif entry and entry.state == "waiting":
                self._pause([entry], number)

    def pause_all(self, paused_with: int = PAUSE_ALL) -> None:
        """Pause the running request, those that wait, and those that are still being added."""
        with self.changed:
            for batch in self.batches:
                batch.paused_with = batch.paused_with or paused_with
            self._pause(self.select("running", "waiting"), paused_with)

    def _pause(self, entries: list[Entry], paused_with: int) -> None:
        for entry in entries:
            entry.state = "paused"
            entry.paused_with = paused_with
        self._apply_states()

    def resume(self, number: int) -> None:
        """Let a paused, cancelled or failed request go on, and those that were paused with it."""
        with self.changed:
            for batch in self.batches:
                if batch.paused_with == number:
                    batch.paused_with = 0
            stopped = self.select("paused", "cancelled", "failed")
            followers = {entry.number for entry in stopped if entry.state == "paused" and entry.paused_with == number}
            self._resume([entry for entry in stopped if entry.number == number or entry.number in followers])

    def resume_all(self) -> None:
        with self.changed:
            for batch in self.batches:
                batch.paused_with = 0
            self._resume(self.select("paused"))

    def retry_cancelled(self) -> None:
        with self.changed:
            self._resume(self.select("cancelled"))

    def _resume(self, entries: list[Entry]) -> None:
        """Let requests wait again, each with its source as it is now if nothing of it is finished."""
        for entry in entries:
            if entry.is_damaged:
                continue
            has_failed = entry.state == "failed"
            earlier_stamp = entry.stamp
            with suppress(MediaError):
                entry.stamp = stamp_of(Path(entry.request.source)) if not entry.frames else entry.stamp
            entry.state, entry.lines, entry.summary = "waiting", (), ""
            entry.has_other_job = entry.has_damaged_source = False
            if has_failed or entry.stamp != earlier_stamp:
                self._save(entry)
        self._apply_states()

    def cancel(self, number: int) -> None:
        """Stop a request and discard its unfinished work; `resume` begins it again."""
        with self.changed:
            self._cancel([entry for entry in self.select(*OPEN) if entry.number == number])

    def cancel_all(self, states: tuple[State, ...] = OPEN) -> None:
        """Cancel the requests in these states. Those that are still being added are dropped."""
        with self.changed:
            for batch in self.batches:
                batch.is_cancelled = True
                batch.paused_with = 0
            self._cancel(self.select(*states))

    def _cancel(self, entries: list[Entry]) -> None:
        for entry in entries:
            entry.state = "cancelled"
        self._apply_states()
        self._discard([entry for entry in entries if entry.number != self.running])

    def _apply_states(self) -> None:
        """Store what is paused and cancelled, and let the thread of the queue follow."""
        if self.running in self.entries and self.entries[self.running].state != "running":
            self.stopping = True
        self.changed.notify_all()
        with logging_errors():  # as in `_save`
            write_states(self.folder, self.entries.values())

    def restart(self, number: int) -> None:
        """Discard the unfinished work that blocks a request, and let that go on. Raises OutputError."""
        with self.changed:
            entry = self.entries.get(number)
            if entry is not None and entry.has_other_job:
                discard_unfinished(Path(entry.request.target))
                entry.frames = None
                self.resume(number)

    def accept_damage(self, number: int) -> None:
        """Queue a request that failed for a damaged source again, with `allow_damaged`."""
        with self.changed:
            entry = self.entries.get(number)
            if entry is not None and entry.has_damaged_source:
                options = entry.request.options | {"allow_damaged": True}
                entry.request = replace(entry.request, options=options, chosen=[*entry.request.chosen, "allow_damaged"])
                self.resume(number)

    def run_next(self, number: int) -> None:
        """Move a waiting request before all others that wait."""
        with self.changed:
            entry, first = self.entries.get(number), self._find_waiting()
            if entry and first and entry.state == "waiting":
                entry.rank = math.nextafter(first.place, -math.inf)  # so that no other record has to change
                self._save(entry)

    def remove(self, number: int) -> None:
        """Cancel a request and take it out of the queue; a finished result stays.

        Raises OutputError where its unfinished work cannot be discarded.
        """
        with self.changed:
            entry = self.entries.pop(number, None)
            if entry is None:
                return
            self._file(number).unlink(missing_ok=True)
            if self.running == number:
                self.stopping = True
                self.changed.notify_all()
            elif entry.state != "done" and (entry.begun or entry.state != "cancelled"):
                if entry.begun:
                    discard_unfinished(Path(entry.request.target))
                self._remove_empty_folders([entry])

    def clear(self) -> None:
        """Take the finished and the cancelled requests out of the queue. Raises as `remove`."""
        with self.changed:
            for entry in self.select("done", "cancelled"):
                self.remove(entry.number)

    def _discard(self, entries: list[Entry]) -> None:
        """Remove the unfinished work of jobs that do not run. One whose work stays has failed, and says why."""
        for entry in entries:
            if not entry.begun:
                continue
            try:
                discard_unfinished(Path(entry.request.target))
                entry.begun = False
                entry.frames = None
            except OutputError as error:
                entry.state = "failed"
                entry.lines = (str(error),)
                self._keep(entry)
            self._save(entry)
        self._remove_empty_folders(entries)

    def _remove_empty_folders(self, entries: list[Entry]) -> None:
        """Remove the folders that were made for the results of jobs."""
        running = self.entries.get(self.running or 0)
        needed = Path(running.request.target).parents if running else ()
        requests = (entry.request for entry in entries if entry.request.restore_into)
        for parent, output in {(Path(request.target).parent, request.restore_into) for request in requests}:
            with suppress(OSError):  # at the first that holds anything
                for folder in (parent, *parent.parents):
                    if folder.is_relative_to(output) and folder not in needed and folder.exists():
                        folder.rmdir()

    def revise(self, estimate: Callable[[Request], float | None]) -> None:
        """Give the unfinished requests new estimates. estimate: returns seconds, or None to keep the old ones."""
        with self.changed:
            for entry in self.entries.values():
                if entry.state in OPEN and (seconds := estimate(entry.request)):
                    entry.request = replace(entry.request, seconds=seconds)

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

    def select(self, *states: State) -> list[Entry]:
        return [entry for entry in self.listed() if entry.state in states]

    def find_number(self, identity: str) -> int:
        """Return the number of a job. Raises OutputError if it has left the queue."""
        for entry in self.listed():
            if entry.identity == identity:
                return entry.number
        raise OutputError("this job is no longer in the queue")

    def find_missing_folder(self, entry: Entry) -> Path | None:
        """Return the folder for lack of which the queue has passed over a request."""
        if entry.state != "waiting":
            return None
        return next((folder for folder in entry.request.folders if self.has_folder.get(folder) is False), None)

    def _find_waiting(self) -> Entry | None:
        return next((entry for entry in self.listed() if entry.state == "waiting"), None)

    def _look_for_folders(self) -> None:
        """Note which folders exist. A share that hangs must not hold the lock meanwhile."""
        folders = {folder for entry in self.listed() if entry.state == "waiting" for folder in entry.request.folders}
        self.has_folder = {folder: is_present(folder) for folder in folders}

    def _find_ready(self) -> Entry | None:
        waiting = (entry for entry in self.listed() if entry.state == "waiting")
        return next((entry for entry in waiting if all(map(self.has_folder.get, entry.request.folders))), None)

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
                try:
                    self._carry_out(entry)
                except Exception as error:  # one request that fails for whatever reason must not end the others
                    self._give_up(entry, error)

    def _give_up(self, entry: Entry, error: Exception) -> None:
        """End a request as failed, with nothing that can fail itself."""
        traceback.print_exception(error, file=sys.stderr)
        with self.changed:
            self.running = None
            entry.progress = None
            entry.state = "failed"
            entry.summary = ""
            entry.lines = (f"{type(error).__name__}: {error}",)
            self._save(entry)

    def _carry_out(self, entry: Entry) -> None:
        if entry.request.is_image:  # each is too short to keep the computer awake by itself
            self.awake.enter_context(Runner().staying_awake())
        try:
            check_stamp(entry)
            outcome = self.work(replace(entry.request, seconds=entry.planned_s), partial(self._report, entry))
            if outcome.ok:
                with logging_errors():  # the result counts without its report
                    self.reports.update(entry.request, is_last=self._find_waiting() is None)
        except StoppedError:
            self._end(entry, "waiting", ())  # unless it was paused or removed meanwhile
        except OseDiffError as error:
            self._fail(entry, (str(error),))
        except Exception as error:  # its drive may be gone
            traceback.print_exc(file=sys.stderr)
            self._fail(entry, (f"{type(error).__name__}: {error}",))
        else:
            entry.summary, entry.span_s = outcome.summary, outcome.span_s
            entry.has_other_job = outcome.has_other_job
            entry.has_damaged_source = outcome.has_damaged_source
            if outcome.target:
                entry.request = replace(entry.request, target=str(outcome.target))
            if outcome.ok:
                self._end(entry, "done", outcome.lines, ok=True)
            else:
                self._fail(entry, outcome.lines)

    def _fail(self, entry: Entry, lines: tuple[str, ...]) -> None:
        """End a request as failed, unless a drive is gone or the program stops: then it goes on later."""
        if self.closing or not all(map(is_present, entry.request.folders)):
            self._end(entry, "waiting", ())
        else:
            with logging_errors():
                reason = entry.summary or " ".join(lines[:1])
                self.reports.update(entry.request, reason, is_last=self._find_waiting() is None)
            self._end(entry, "failed", lines)

    def _next(self) -> Entry | None:
        """Wait for a request and return it; None at the end."""
        while True:
            self._look_for_folders()
            with self.changed:
                if self.closing:
                    return None
                if entry := self._find_ready():
                    self.running, self.stopping = entry.number, False
                    entry.state, entry.progress = "running", None
                    self._save(entry)
                    return entry
                with logging_errors():
                    MODELS.release()
                    self.awake.close()
                self.changed.wait(RECHECK_S if self._find_waiting() else None)

    def _end(self, entry: Entry, state: State, lines: tuple[str, ...], ok: bool = False) -> None:
        with self.changed:
            self.running, entry.progress = None, None
            is_kept = self.entries.get(entry.number) is entry
            if is_kept:
                self._keep(entry)  # its target may have changed
            if state != "done" and (entry.state == "cancelled" or not is_kept):
                entry.summary = ""
                entry.has_other_job = entry.has_damaged_source = False
                self._discard([entry])
                return
            entry.has_damaged_source &= state == "failed"
            if entry.state == "running" or state != "waiting":  # it can end before it hears that it should pause
                entry.state, entry.lines, entry.ok = state, lines, ok
            entry.frames = frames_of(entry.request)
            self._save(entry)
            if state == "done":
                self._forget(self._list_outdated(entry, "done"))

    def _list_outdated(self, new: Entry, *states: State) -> list[Entry]:
        """Return the entries in these states that a new one for the same result makes pointless."""

        def is_outdated(old: Entry) -> bool:
            is_retried = old.state != "done" and old.request.source == new.request.source and not old.begun
            return is_retried or old.request.target == new.request.target

        related = self._list_related(new.request)
        return [old for old in related if old.state in states and old is not new and is_outdated(old)]

    def _list_related(self, request: Request) -> list[Entry]:
        """Return the entries that have or had the source or the target of a request."""
        numbers = self.by_path[request.source] | self.by_path[request.target]
        return [self.entries[number] for number in numbers if number in self.entries]

    def _keep(self, entry: Entry) -> None:
        self.entries[entry.number] = entry
        for path in (entry.request.source, entry.request.target):
            self.by_path[path].add(entry.number)

    def _forget(self, entries: list[Entry]) -> None:
        for entry in entries:
            del self.entries[entry.number]
            with suppress(OSError):
                self._file(entry.number).unlink()

    def _load(self) -> None:
        """Read the requests of an earlier program; what ran then waits."""
        for entry in read_entries(self.folder):
            with logging_errors():
                entry.frames = frames_of(entry.request) if entry.state in OPEN else None
            self._keep(entry)
        self.memory.store_outputs(entry.request.restore_into for entry in reversed(self.listed()))

    def _save(self, entry: Entry) -> None:
        if self.entries.get(entry.number) is entry:  # else it was removed
            with logging_errors():  # on a full disk the last record stays valid: at worst the job resumes again
                write_entry(self._file(entry.number), entry)

    def _file(self, number: int) -> Path:
        return locate_entry(self.folder, number)
