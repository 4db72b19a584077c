"""Keep the report of each output folder up to date, with the files that could not be restored."""

import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from cli.web_ui.json_files import read_json, write_json
from cli.web_ui.request import Request
from cli.web_ui.work import Outcome, Work, build_item
from osediff_video import OseDiffError, Progress, RestoreItem, Restorer


class Reports:
    """Remember the failed files beside the queue, since the report is written anew after every job."""

    lock = threading.Lock()  # the queue and the start button both write

    def __init__(self, folder: Path) -> None:
        self.file = folder / "failures.json"

    def wrap(self, work: Work) -> Work:
        """Return work that also updates the report."""

        def work_and_report(request: Request, progress: Callable[[Progress], None]) -> Outcome:
            if not request.restore_into:
                return work(request, progress)
            try:
                outcome = work(request, progress)
            except OseDiffError as error:
                self.note(request, str(error))
                self.write(request.restore_into)
                raise
            self.note(request, "" if outcome.ok else outcome.summary)
            self.write(request.restore_into)
            return outcome

        return work_and_report

    def note(self, request: Request, reason: str) -> None:
        """Store why a source has no result; without a reason, that it has one."""
        with self.lock, suppress(OSError):
            failures = read_json(self.file)
            if reason:
                name = build_item(request).name
                failures[request.source] = {"folder": request.restore_into, "name": name, "reason": reason}
            elif failures.pop(request.source, None) is None:
                return
            write_json(self.file, failures)

    def write(self, folder: str) -> None:
        """Write the report of a folder of results. A result counts without it, so a failure is not raised."""
        with self.lock, suppress(OseDiffError, OSError):
            Restorer(folder).write_page(self._list_failed(folder))

    def _list_failed(self, folder: str) -> list[RestoreItem]:
        items = []
        for source, failure in read_json(self.file).items():
            with suppress(KeyError, TypeError):  # a damaged file
                if failure["folder"] == folder and Path(source).exists():
                    reason = str(failure["reason"]).removeprefix(f"{source}: ")
                    items.append(RestoreItem(Path(source), str(failure["name"]), state="failed", summary=reason))
        return items
