"""Queue the open files as they are planned, and ask first what to do with earlier results."""

import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import chain, count
from pathlib import Path
from typing import Any

from cli.web_ui.actions import arguments_checked
from cli.web_ui.controls import controls_from
from cli.web_ui.earlier import EarlierResults
from cli.web_ui.entries import OPEN, Entry
from cli.web_ui.facts import shortened
from cli.web_ui.naming import describe_difference
from cli.web_ui.planning import OpenFile, Planner, Settled
from cli.web_ui.queue import Batch, StoppedError
from cli.web_ui.request import Request
from cli.web_ui.work import build_item
from osediff_video import MADE_EARLIER, OseDiffError, OutputError, RestoreItem, find_sources
from osediff_video.files.target import shorten_name
from osediff_video.options.control_wording import name_controls
from osediff_video.types import Remark

EARLIER = ("ask", "replace", "keep", "skip")
IN_QUEUE = "is in the queue with other settings; replacing it discards its finished frames"


@dataclass
class Start:
    """Carry out one click on the start button.

    earlier: what happens to results with other settings: "ask" queues nothing and returns them, "replace", "keep"
    both, or "skip". report: called with a line of progress. batch: of the queue, which may pause or cancel it.
    """

    planner: Planner
    earlier: str
    report: Callable[[str], None] = lambda _: None
    batch: Batch = field(default_factory=Batch)
    errors: list[str] = field(default_factory=list)
    conflicts: dict[str, str] = field(default_factory=dict)  # what is in the way, by target
    suspects: set[str] = field(default_factory=set)  # sources whose findings in the browser have failed
    resolved: dict[str, Request] = field(default_factory=dict)  # by the controls
    unread: set[str] = field(default_factory=set)  # sources to open as they are queued, while the first jobs run
    refused: list[tuple[Request, str]] = field(default_factory=list)

    def add(self, files: Sequence[OpenFile], skipped: Sequence[OpenFile] = ()) -> dict[str, Any]:
        """Queue the files, each to be planned again when its turn comes. Returns the errors and the conflicts.

        skipped: the other files of the opened folders, for the report; each has a `reason`.
        """
        if self.earlier not in EARLIER:
            raise OseDiffError(f"earlier: expected one of {', '.join(EARLIER)}, got {self.earlier!r:.40}")
        sequences: list[OpenFile] = []
        with suppress(StoppedError):
            requests = self.check_all(files, sequences)
            if self.conflicts and self.earlier == "ask":
                return {"errors": [], "conflicts": list(self.conflicts.values())}
            self.queue_all(requests, skipped)
            for file in self.counting(sequences, "Queueing", len(sequences)):
                with self.noting_errors():
                    self.planner.actions.add(file["source"], controls_from(file["controls"]), self.batch)
        return {"errors": [shortened(error, self.planner.folders) for error in dict.fromkeys(self.errors)]}

    def check_all(self, files: Sequence[OpenFile], sequences: list[OpenFile]) -> list[Request]:
        """Return the requests that have work to do, and add the image sequences to a list."""
        requests = []
        named = self.name_results(self.collect(files, sequences))
        for settled in self.counting(named, "Checking", len(files)):
            with self.noting_errors(), arguments_checked():
                if checked := self.check(settled):
                    requests.append(checked)
        return requests

    def queue_all(self, requests: list[Request], skipped: Sequence[OpenFile]) -> None:
        self.planner.names.store_roots([Path(request.source) for request in requests])
        for request in self.counting(requests, "Queueing", len(requests)):
            with self.noting_errors(), arguments_checked():
                if request.source not in self.unread or self.can_restore(request):
                    self.queue_as_answered(request)
        self.report_refused(skipped, requests)

    def queue_as_answered(self, request: Request) -> None:
        if request.target not in self.conflicts:
            self.queue_job(request)
        elif self.earlier == "replace":
            if rival := self.open_jobs.get(request.target):
                self.planner.actions.queue.remove(rival.number)
            self.queue_job(replace(request, overwrite=True))
        elif self.earlier == "keep":
            self.queue_job(self.name_second(request))

    def queue_job(self, request: Request) -> None:
        self.planner.actions.queue.add(request, self.batch)
        self.planner.names.reserve(request)
        self.targets.add(request.target)

    def counting[Item](self, items: Iterable[Item], verb: str, total: int) -> Iterator[Item]:
        """Yield the items and report the progress. Raises StoppedError once the batch is cancelled."""
        for number, item in enumerate(items, 1):
            self.batch.check()
            self.report(f"{verb} file {number:,} of {total:,}")
            yield item

    @contextmanager
    def noting_errors(self) -> Iterator[None]:
        """Let a file that is refused not stop the others."""
        try:
            yield
        except (OseDiffError, OSError) as error:
            self.errors.append(str(error))

    def collect(self, files: Sequence[OpenFile], sequences: list[OpenFile]) -> dict[Path, tuple[Request, OpenFile]]:
        """Return the request of each source, and add the image sequences to a list."""
        requests: dict[Path, tuple[Request, OpenFile]] = {}
        for file in self.counting(files, "Reading the settings of", len(files)):
            with self.noting_errors():
                if self.planner.is_sequence(file):
                    sequences.append(file)
                    continue
                request = self.build_request(file)
                if file.get("failed"):
                    self.suspects.add(request.source)
                requests[Path(request.source)] = request, file
        return requests

    def build_request(self, file: OpenFile) -> Request:
        """Return the request of a file. Its settings are resolved once, since thousands of files may share them."""
        key = json.dumps(file["controls"], sort_keys=True)
        if key not in self.resolved:
            self.resolved[key] = self.planner.build_request(file)
        source = self.planner.folders.readable(file["source"])
        return replace(self.resolved[key], source=str(source), seconds=float(file.get("seconds") or 0))

    def name_results(self, requests: dict[Path, tuple[Request, OpenFile]]) -> Iterator[Settled]:
        """Yield each request with its target. Served files keep their subfolders; dropped ones have none."""
        groups: dict[tuple[str, Path], list[Path]] = {}
        for path, (request, _) in requests.items():
            groups.setdefault((request.restore_into, path.parent), []).append(path)
        for (output, _), paths in groups.items():
            for item in find_sources(paths, output, root=self.planner.names.choose_root(paths[0])):
                with self.noting_errors():
                    request, file = requests[item.source]
                    yield self.planner.settle(request, file, item, self.results)

    def check(self, settled: Settled) -> Request | None:
        """Return a request to queue and note its conflict; None if nothing is to be done. Raises OseDiffError."""
        request = settled.request
        rival = self.open_jobs.get(request.target)
        if rival and rival.request.settings_key == request.settings_key:
            raise OutputError(f"{Path(request.target).name}: is in the queue already")
        if self.is_queued(request):
            raise OutputError(f"{Path(request.source).name}: is in the queue already")
        if rival:
            self.note_conflict(request, IN_QUEUE)
            return replace(request, is_named=True, keeps_corrections=False)
        request = settled.job
        item = settled.checked
        if item.state == MADE_EARLIER and str(item.target) in self.finished:
            self.confirm(request, item)
            return None
        if item.state == MADE_EARLIER:
            return request
        if not item.needs_overwrite:
            self.unread.add(request.source)
            return request
        if not self.can_restore(request):
            return None
        self.note_conflict(request, item.summary.removeprefix(f"{item.target}: "))
        return request

    def confirm(self, request: Request, item: RestoreItem) -> None:
        """Update the companions of a result that has its row in the queue already, and note what is left out."""
        confirmed = self.results.open_restorer(request).run(item)
        problems = [note for note in confirmed.notes if note not in item.notes and not isinstance(note, Remark)]
        problems += [confirmed.summary] if confirmed.state == "failed" else []
        self.errors += [f"{item.source.name}: {problem}" for problem in problems]

    def can_restore(self, request: Request) -> bool:
        """Return whether a source can be read, and note why not."""
        reason = self.find_fault(request)
        if reason:
            self.refused.append((request, reason))
        if reason and request.source not in self.suspects:  # else the browser shows the reason already
            self.errors.append(f"{Path(request.source).name}: {reason}")
        return not reason

    def note_conflict(self, request: Request, reason: str) -> None:
        """Note what is in the way of a request."""
        name = Path(request.target).relative_to(request.restore_into)
        self.conflicts[request.target] = f"{name} {name_controls(reason)}"

    @cached_property
    def open_jobs(self) -> dict[str, Entry]:
        """Return the jobs that are not finished, by their target."""
        return {entry.request.target: entry for entry in self.planner.actions.queue.listed() if entry.state in OPEN}

    @cached_property
    def targets(self) -> set[str]:
        """Return the targets of the jobs that are not finished, with those of this click."""
        return set(self.open_jobs)

    def find_fault(self, request: Request) -> str:
        """Return why a source cannot be restored, or "". Only a doubtful one is planned, which takes a second."""
        restorer = self.results.open_restorer(request)
        found = build_item(request)
        if request.source not in self.suspects and restorer.can_open(found):
            return ""
        item = restorer.plan(found, estimate=False, quick=True)
        return item.summary if item.state == "failed" and not item.needs_overwrite else ""

    def report_refused(self, skipped: Sequence[OpenFile], queued: list[Request]) -> None:
        """List the files that get no job in the report. The skipped ones go into that of the queued files."""
        items: dict[str, list[RestoreItem]] = {}
        for request, reason in self.refused:
            failed = replace(build_item(request), state="failed", summary=reason)
            items.setdefault(request.restore_into, []).append(failed)
        for file in skipped:
            source = Path(file["source"])
            if queued and self.planner.folders.serves(source.parent.resolve()):
                name = source.relative_to(self.planner.names.choose_root(source) or source.parent).as_posix()
                item = RestoreItem(source, name, state="skipped", summary=file["reason"])
                items.setdefault(queued[0].restore_into, []).append(item)
        reports = self.planner.actions.queue.reports
        for folder, unrestored in items.items():
            reports.note(folder, unrestored)
            reports.write(folder)

    @cached_property
    def results(self) -> EarlierResults:
        return self.planner.find_earlier()

    def is_queued(self, request: Request) -> bool:
        """Return whether a job makes this result already. One in an earlier folder counts, unless another is chosen."""
        if request.is_named or request.key not in self.unfinished:
            return False
        return request.output in (self.unfinished[request.key], self.planner.folders.output)

    @cached_property
    def unfinished(self) -> dict[str, Path]:
        """Return the output folder of each job that can still finish, by its key."""
        queue = self.planner.actions.queue
        entries = [entry for entry in queue.listed() if entry.state in OPEN and not queue.find_missing_folder(entry)]
        return {entry.request.key: entry.request.output for entry in entries}

    @cached_property
    def finished(self) -> set[str]:
        return {entry.request.target for entry in self.planner.actions.queue.listed() if entry.state == "done"}

    def name_second(self, request: Request) -> Request:
        """Return the request under a free name that tells it from the other result: a (Best).mp4, a (x2).mp4."""
        target = Path(request.target)
        rival = self.open_jobs.get(request.target)
        parts = describe_difference(request, rival.request if rival else None)
        numbered = ([*parts, f"version {number}"] for number in count(2))
        marks = map(", ".join, chain([parts] if parts else [], numbered))
        paths = (shorten_name(target, f" ({mark})") for mark in marks)
        free = next(path for path in paths if not path.exists() and str(path) not in self.targets)
        return replace(request, target=str(free), is_named=True)
