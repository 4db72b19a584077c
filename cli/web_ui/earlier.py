"""Find what was made of a source before: in its output folder, or in one that the web UI had earlier."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from cli.web_ui.folders import Folders, is_present
from cli.web_ui.form import control_name, offered_options, unset_value
from cli.web_ui.request import Request
from cli.web_ui.work import build_item, create_restorer
from osediff_video import MADE_EARLIER, RestoreItem, Restorer, Task, find_sources

FOLDER = "Restored"


class EarlierResults:
    """Check the requests of one click, reading the records of each folder once.

    outputs: the folders of results that earlier jobs had.
    """

    def __init__(self, folders: Folders, outputs: list[str]) -> None:
        self.folders = folders
        self.outputs = list(filter(is_present, map(Path, outputs)))
        self.restorers: dict[tuple[str, str, bool], Restorer] = {}

    def open_restorer(self, request: Request) -> Restorer:
        """Return the restorer of a request's folder and settings. Raises ValueError."""
        key = request.restore_into, request.settings_key, request.keeps_corrections
        if key not in self.restorers:
            self.restorers[key] = create_restorer(request)
        return self.restorers[key]

    def check(self, request: Request) -> RestoreItem:
        """Return a request's item as `Restorer.check` does. Raises ValueError."""
        return self.open_restorer(request).check(build_item(request))

    def follow(self, request: Request) -> tuple[Request, RestoreItem]:
        """Return the request to queue and its checked item. Raises ValueError.

        A finished result counts under any name, and in an earlier place. A new one gets the request's own target.
        """
        item = self.check(request)
        if item.state == MADE_EARLIER:
            return request, item
        for moved in self._list_candidates(request):
            if (earlier := self.check(moved)).state == MADE_EARLIER:
                return moved, earlier
        if item.is_damaged:
            return request, item
        named = replace(request, is_named=True)
        return named, item if item.target == Path(request.target) else self.check(named)

    def recall_corrections(self, request: Request, item: RestoreItem) -> dict[str, Any]:
        """Return the corrections of a checked item's result that a request leaves open, as values of controls."""
        assert item.target is not None
        restorer = self.open_restorer(request)
        completed = restorer.records.add_corrections(Task(item.source, item.target, request.is_image))
        return {
            control_name(name): unset_value(offered_options()[name]) if value is None else value
            for name, value in completed.chosen.items()
            if name not in restorer.asked.chosen
        }

    def _list_candidates(self, request: Request) -> Iterator[Request]:
        """Yield the request as it was in other places. Only the personal web UI looks there."""
        if not self.folders.is_personal:
            return
        source = Path(request.source)
        for output, root in self._list_places(request):
            target = find_sources(source, output, root=root)[0].target
            if target and request.is_named:
                target = target.with_name(Path(request.target).name)
            if target and target != Path(request.target) and self.folders.serves(target.resolve()):
                yield replace(request, restore_into=str(output), target=str(target))

    def _list_places(self, request: Request) -> Iterator[tuple[Path, Path | None]]:
        """Yield folders of results with their roots. Earlier releases used the current folder, and the whole path.

        Other folders count only while the user has chosen neither a folder nor a name.
        """
        source = Path(request.source)
        roots = dict.fromkeys((self.folders.find_root(source), self.folders.find_distinct_root(source)))
        yield from ((Path(request.restore_into), root) for root in roots)
        if request.output != self.folders.output or request.is_named:
            return
        usual = [folder / FOLDER for folder in (*source.parents, *self.folders.roots)]
        for output in dict.fromkeys((*self.outputs, *usual)):
            if output != Path(request.restore_into) and is_present(output):
                own_roots = [output.parent] if source.is_relative_to(output.parent) else roots
                yield from ((output, root) for root in own_roots)
