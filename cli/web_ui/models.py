"""Describe the models for the web UI, and download those of the catalogue."""

from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from cli.units import size_of
from cli.web_ui.folders import Folders
from cli.web_ui.queue import StoppedError
from cli.web_ui.wording import reworded
from osediff_video import DownloadError, ModelInfo, OseDiffError, UpscaleOptions, chosen_model, list_models, pull_model

FRAME_S = {
    "lite-x2-small": 0.07, "lite-x2-fast": 0.07, "lite-x2": 0.10, "lite-x2-faithful": 0.10, "lite": 0.38,
    "lite-faithful": 0.38, "best": 0.45, "realesr-general": 0.84,
}  # fmt: skip
"""Of whole jobs, as in the manual's table of times. A variant has the time of the model whose networks it shares."""


@dataclass
class Download:
    """Hold the state of a download that is under way."""

    share: float = 0.0
    stopped: bool = False


@dataclass
class Models:
    """Download models for all browser tabs. A download goes on when its tab is closed."""

    downloads: dict[str, Download] = field(default_factory=dict)

    def listed(self) -> dict[str, Any]:
        return {"models": [model_facts(model) for model in list_models()]}

    def pull(self, name: str) -> dict[str, Any]:
        """Download a model until it is installed or stopped, and return the new list. Raises OseDiffError."""
        download = Download()
        if self.downloads.setdefault(name, download) is not download:
            raise DownloadError(f"{name}: is being downloaded already")

        def report(done: int, total: int) -> None:
            download.share = min(1.0, done / total)
            if download.stopped:
                raise StoppedError

        try:
            pull_model(name, report)
        except StoppedError:
            pass
        finally:
            del self.downloads[name]
        return self.listed()

    def stop(self, name: str) -> None:
        if download := self.downloads.get(name):
            download.stopped = True

    def progress(self) -> dict[str, float]:
        """Return the finished share of each download."""
        return {name: download.share for name, download in list(self.downloads.items())}


def list_prefilter_files(folders: Folders) -> list[str]:
    """Return the user's model files that can run as a prefilter. Each is read, which can take seconds."""
    usable = []
    for _, path in folders.model_files():
        with suppress(OseDiffError):
            chosen_model(None, UpscaleOptions(prefilter=folders.model(path)))
            usable.append(path)
    return usable


def describe_speed(model: ModelInfo) -> str:
    """Return the speed of a job relative to Standard. The catalogue gives others relative to realesr-general."""
    frame_s = FRAME_S.get(model.name) or (model.speed and FRAME_S["realesr-general"] / model.speed)
    return f"{FRAME_S['lite-x2'] / frame_s:.2g}" if frame_s else ""


def model_facts(model: ModelInfo) -> dict[str, Any]:
    """Return one row of the list of models."""
    if model.damage:
        return {"name": model.name, "description": f"Damaged: {model.damage}", "state": "damaged"}
    return {
        "name": model.name,
        "description": reworded(model.description),
        "scale": f"{model.scale:g}x",
        "size": size_of(model.bytes),
        "licence": model.licence,
        "speed": "" if model.speed is None else f"{model.speed:g}",
        "job_speed": describe_speed(model),
        "state": "unavailable" if model.unavailable else "installed" if model.installed else "absent",
        "reason": model.unavailable or "",
    }
