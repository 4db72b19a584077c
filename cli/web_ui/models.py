"""List the models for the web UI, and start and stop their downloads."""

import threading
from contextlib import suppress
from typing import Any

from cli.web_ui.folders import Folders
from cli.web_ui.model_downloads import Download
from cli.web_ui.model_rows import list_rows
from osediff_video import DownloadError, ModelNotFoundError, OseDiffError, UpscaleOptions, chosen_model, list_models


class Models:
    """Download models for all browser tabs."""

    def __init__(self) -> None:
        self._downloads: dict[str, Download] = {}  # the last of each model, which keeps its error
        self._starting = threading.Lock()

    def listed(self, find_gpu: bool = False) -> dict[str, Any]:
        """Return the rows of the list. find_gpu: as for `list_models`."""
        rows = list_rows(list_models(find_gpu=find_gpu, with_faces=True))
        errors = {name: download.error for name, download in list(self._downloads.items())}
        return {"models": [row | {"failure": errors.get(row["name"], "")} for row in rows]}

    def pull(self, name: str, wait: bool = True) -> dict[str, Any]:
        """Download a model unless it is installed, check it, and return the list. Raises OseDiffError.

        wait: return only when that has ended or was stopped.
        """
        refuse_unavailable(name)
        with self._starting:
            if name in self._list_running():
                raise DownloadError(f"{name}: is being downloaded already")
            download = Download(name)
            self._downloads[name] = download
        if wait:
            download.wait()
            if download.error:
                raise DownloadError(download.error)
        return self.listed()

    def stop(self, name: str) -> None:
        if download := self._downloads.get(name):
            download.stop()

    def progress(self) -> dict[str, float]:
        """Return the finished share of each download."""
        return {name: download.share for name, download in self._list_running().items()}

    def activities(self) -> dict[str, Any]:
        """Return what is being done for each model."""
        return {"activities": {name: download.describe() for name, download in self._list_running().items()}}

    def _list_running(self) -> dict[str, Download]:
        return {name: download for name, download in list(self._downloads.items()) if download.is_running}


def refuse_unavailable(name: str) -> None:
    """Raise ModelNotFoundError for a name that is not in the list, or a model that cannot run here."""
    models = {model.name: model for model in list_models(with_faces=True)}
    if name not in models:
        raise ModelNotFoundError(f"no model {name!r} is in the catalogue: expected one of {', '.join(models)}")
    if reason := models[name].unavailable:
        raise ModelNotFoundError(f"{name}: {reason[0].lower()}{reason[1:]}")


def list_prefilter_files(folders: Folders) -> list[str]:
    """Return the user's model files that can run as a prefilter. Each is read, which can take seconds."""
    usable = []
    for _, path in folders.model_files():
        with suppress(OseDiffError):
            chosen_model(None, UpscaleOptions(prefilter=folders.model(path)))
            usable.append(path)
    return usable
