"""Give each source a result of its own, also where files or their folders have one name."""

import os
import threading
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from cli.web_ui.entries import OPEN
from cli.web_ui.folders import Folders
from cli.web_ui.queue import Queue
from cli.web_ui.request import Request
from osediff_video.files.target import add_number
from osediff_video.job.content import sample_content
from osediff_video.options.model_labels import label_model
from osediff_video.workflow.restore.comparing import group_options
from osediff_video.workflow.restore.records import find_in_output, get_restored


class Names:
    """Let the source that is planned first keep a name, so that its job gets the one that its plan has shown."""

    def __init__(self, folders: Folders, queue: Queue) -> None:
        self.folders = folders
        self.memory = queue.memory
        self.lock = threading.Lock()
        self.roots = self.memory.recall_roots()  # by the subfolder of the results
        self.owners: dict[str, Path] = {}  # by target, in lower case
        self.planned: dict[Path, str] = {}  # the target of each source that is not queued yet
        for entry in queue.listed():
            if not entry.is_damaged:
                self.choose_root(Path(entry.request.source))
            if entry.state in OPEN:
                self.reserve(entry.request)

    def choose_root(self, source: Path) -> Path | None:
        """Return the folder whose layout the result of a source mirrors."""
        root = self.folders.find_root(source)
        if root is None:
            return None
        owner = self.roots.setdefault(source.parent.relative_to(root).as_posix(), str(root))
        return root if owner == str(root) else self.folders.find_distinct_root(source)

    def store_roots(self, sources: list[Path]) -> None:
        """Let the folders of queued sources keep their names after a restart."""
        subfolders = {
            source.parent.relative_to(root).as_posix() for source in sources if (root := self.folders.find_root(source))
        }
        self.memory.store_roots({name: self.roots[name] for name in subfolders if name in self.roots})

    def choose_target(self, request: Request) -> Request:
        """Return the request with its target numbered, if that is another file's result."""
        source = Path(request.source)
        with self.lock:
            self.owners.pop(self.planned.pop(source, ""), None)
            target = add_number(Path(request.target), lambda path: self._is_taken(path, request))
            name = str(target).lower()
            if name not in self.owners:
                self.owners[name] = source
                self.planned[source] = name
        return replace(request, target=str(target))

    def reserve(self, request: Request) -> None:
        """Keep the target of a job from other sources."""
        source = Path(request.source)
        with self.lock:
            self.owners.pop(self.planned.pop(source, ""), None)
            self.owners[request.target.lower()] = source

    def _is_taken(self, target: Path, request: Request) -> bool:
        source = Path(request.source)
        with suppress(OSError):  # the plan names the cause
            if record := find_in_output(Path(request.restore_into), target):
                return not (record.has_source([source]) or record.is_of_partial_copy([source]))
            owner = self.owners.get(str(target).lower(), source)
            return owner != source and os.path.lexists(owner) and sample_content([owner]) != sample_content([source])
        return False


def describe_difference(request: Request, rival: Request | None) -> list[str]:
    """Return the model and the size of a request, where they differ from those of the other result at its target.

    rival: the job that makes the other result; None if that exists.
    """
    other = label_request(rival) if rival else label_result(request)
    return [label for label in label_request(request) if label not in other]


def label_request(request: Request) -> tuple[str, ...]:
    size = f"x{request.scale:g}" if request.scale else request.size
    return label_choice(request.model, size if {"scale", "size"} & {*request.chosen} else "auto")


def label_result(request: Request) -> tuple[str, ...]:
    """Return what was asked for the result at the target of a request; the model is empty if it is unknown."""
    record = find_in_output(Path(request.restore_into), Path(request.target))
    words = get_restored(record).options if record else None
    if words is None:
        return label_choice("", "auto")
    given = {flag: group[-1] for flag, group in group_options(words, request.is_image).items()}
    size = f"x{given['--scale'].removesuffix('.0')}" if "--scale" in given else given.get("--size", "auto")
    return label_choice(given.get("--model", "auto"), size)


def label_choice(model: str, size: str) -> tuple[str, ...]:
    return label_model(model), "Auto size" if size == "auto" else size
