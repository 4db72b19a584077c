"""Remember the last settings and the earlier output folders of a web UI, beside its queue."""

import threading
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

from cli.web_ui.json_files import read_json, write_json
from cli.web_ui.migrations import migrate_controls


class Memory:
    """Keep what is a convenience only: a file that is damaged or cannot be written stops nothing."""

    def __init__(self, folder: Path) -> None:
        self.file = folder / "memory.json"
        self.lock = threading.Lock()

    def recall_settings(self) -> dict[str, Any]:
        """Return the controls that the user has changed as `settings`, and the chosen output folder as `output`."""
        stored = read_json(self.file)
        settings = stored.get("settings")
        output = stored.get("output")
        return {
            "settings": migrate_controls(settings, "has_auto_strength" in stored) if isinstance(settings, dict) else {},
            "output": output if isinstance(output, str) else "",
        }

    def store_settings(self, settings: dict[str, Any], output: str, models: list[str]) -> None:
        self._store({"settings": settings, "output": output, "models": models, "has_auto_strength": True})

    def recall_models(self) -> list[str]:
        """Return the files of the models in the last settings."""
        return self._recall_paths("models")

    def recall_outputs(self) -> list[str]:
        """Return the folders that hold earlier results, the latest first."""
        return self._recall_paths("outputs")

    def store_outputs(self, folders: Iterable[str]) -> None:
        """Add folders of results, so that these still count when their jobs are cleared from the queue."""
        known = self.recall_outputs()
        outputs = list(dict.fromkeys(filter(None, (*folders, *known))))
        if outputs != known:
            self._store({"outputs": outputs})

    def recall_roots(self) -> dict[str, str]:
        """Return the folder of sources that each subfolder of the results lies in."""
        stored = read_json(self.file).get("roots")
        return stored if isinstance(stored, dict) else {}

    def store_roots(self, roots: dict[str, str]) -> None:
        self._store({"roots": self.recall_roots() | roots})

    def _recall_paths(self, name: str) -> list[str]:
        stored = read_json(self.file).get(name)
        return [one for one in stored if isinstance(one, str)] if isinstance(stored, list) else []

    def _store(self, values: dict[str, Any]) -> None:
        with self.lock, suppress(OSError):
            write_json(self.file, read_json(self.file) | values)
