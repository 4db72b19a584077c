"""Keep the report of each output folder up to date, with the files that could not be restored."""

import threading
from contextlib import suppress
from pathlib import Path

from cli.web_ui.json_files import read_json, write_json
from cli.web_ui.request import Request
from cli.web_ui.work import build_item
from osediff_video import OseDiffError, RestoreItem, Restorer


class Reports:
    """Remember the failed files beside the queue, since the report is written anew after every job."""

    def __init__(self, folder: Path) -> None:
        self.file = folder / "failures.json"
        self.lock = threading.Lock()

    def update(self, request: Request, reason: str = "") -> None:
        """Note how a job has ended, and write its report. reason: why it has failed."""
        if request.restore_into:
            self.note(request, reason)
            self.write(request.restore_into)

    def note(self, request: Request, reason: str) -> None:
        """Store why a source has no result; without a reason, that it has one."""
        with self.lock, suppress(OSError, ValueError):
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
