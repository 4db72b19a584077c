"""Keep the report of each output folder up to date, with the files that could not be restored, and find its parts."""

import hashlib
import os
import threading
import time
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from cli.web_ui.json_files import read_json, write_json
from cli.web_ui.memory import Memory
from cli.web_ui.request import Request
from cli.web_ui.work import build_item
from osediff_video import MADE_NOW, OseDiffError, RestoreItem, Restorer
from osediff_video.job.result_store import REPORT_FOLDER
from osediff_video.workflow.batch.restore_item import State
from osediff_video.workflow.restore.records import find_in_output
from osediff_video.workflow.restore.report import NAME as REPORT

PARTS = (".css", ".js", ".jpg", ".png", ".mp4")

SLOW_S = 2.0
MOST_TIME_SHARE = 0.05
"""A report of thousands of results takes longer than a job, so it is not written after each."""


class Reports:
    """Remember the failed files beside the queue, since the report is written anew after every job."""

    def __init__(self, folder: Path, memory: Memory) -> None:
        self.file = folder / "failures.json"
        self.memory = memory
        self.lock = threading.Lock()
        self.rests_until = 0.0

    def update(self, request: Request, reason: str = "", is_last: bool = True) -> None:
        """Note how a job has ended, and write its report. reason: why it has failed. is_last: no job waits."""
        if request.restore_into:
            item = replace(build_item(request), state="failed" if reason else MADE_NOW, summary=reason)
            self.note(request.restore_into, [item])
            self.memory.store_outputs([request.restore_into])
            if is_last or time.monotonic() >= self.rests_until:
                self.write(request.restore_into)

    def note(self, folder: str, items: Iterable[RestoreItem]) -> None:
        """Store why sources have no result in a folder, and forget that of those that are done."""
        with self.lock, suppress(OSError):
            stored = read_json(self.file)
            failures = dict(stored)
            for item in items:
                if item.state == MADE_NOW:
                    failures.pop(str(item.source), None)
                else:
                    failure = {"folder": folder, "name": item.name, "reason": item.summary, "state": item.state}
                    failures[str(item.source)] = failure
            if failures != stored:
                write_json(self.file, failures)

    def write(self, folder: str) -> None:
        """Write the report of a folder of results. A result counts without it, so a failure is not raised."""
        with self.lock, suppress(OseDiffError, OSError):
            began = time.monotonic()
            Restorer(folder).write_page(self._list_failed(folder))
            if (seconds := time.monotonic() - began) > SLOW_S:
                self.rests_until = time.monotonic() + seconds / MOST_TIME_SHARE

    def link_latest(self) -> str | None:
        """Return the address of the report of the latest output folder that has one."""
        reported = (folder for folder in self.memory.recall_outputs() if os.path.lexists(Path(folder, REPORT)))
        return next((f"report/{hash_folder(folder)}/{REPORT}" for folder in reported), None)

    def find_part(self, key: str, name: str) -> Path | None:
        """Return a report, made anew, or one of its pictures or results. key: of its folder, as in its address."""
        folder = next((one for one in self.memory.recall_outputs() if hash_folder(one) == key), None)
        if folder is None:
            return None
        if name == REPORT:
            self.write(folder)
        output = Path(folder).resolve()
        path = (output / name).resolve()
        is_own = path == output / REPORT or (path.parent == output / REPORT_FOLDER and path.suffix in PARTS)
        is_result = path.is_relative_to(output) and find_in_output(output, path) is not None
        return path if (is_own or is_result) and path.is_file() else None

    def _list_failed(self, folder: str) -> list[RestoreItem]:
        items = []
        for source, failure in read_json(self.file).items():
            with suppress(KeyError, TypeError):  # a damaged file
                if failure["folder"] == folder and os.path.lexists(source):
                    reason = str(failure["reason"]).removeprefix(f"{source}: ")
                    state: State = "skipped" if failure.get("state") == "skipped" else "failed"
                    items.append(RestoreItem(Path(source), str(failure["name"]), state=state, summary=reason))
        return items


def hash_folder(folder: str) -> str:
    return hashlib.sha256(os.fsencode(folder)).hexdigest()[:16]
