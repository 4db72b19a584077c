"""Keep one loaded model for all files of a batch."""

import math
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from pathlib import Path
from typing import Any

import osediff_video.api.loading
from image_core.errors import OseDiffError
from image_core.models.catalogue import models_folder
from image_core.options.arguments import check_arguments
from image_core.options.controls import Controls
from image_core.options.upscale import Engine, Precision, UpscaleOptions
from image_core.upscalers.interface import Upscaler
from osediff_video.chain import list_image_stages
from osediff_video.stages.faces.build import LIKENESS_NOTE
from osediff_video.workflow.batch.rough_time import Estimator
from osediff_video.workflow.batch.task import Task

PER_FILE = (
    "scale", "strength", "adaptive", "keep_tones", "restore_color", "force_color", "brightness", "white_balance",
    "tint", "saturation", *Controls._fields,
)  # fmt: skip
"""Options that presets and `restore` vary. Others may decide how a model is loaded."""


def stamp_bundle(model: str | Upscaler) -> int | None:
    """Return when the bundle of a path or an installed name was written: `finetune` may replace it."""
    for folder in (models_folder() / model, Path(model)) if isinstance(model, str) else ():
        with suppress(OSError, ValueError):
            return (folder / "bundle.json").stat().st_mtime_ns
    return None


class ModelCache:
    """Hold the model of the latest task, so that the next does not load it again.

    device, precision, engine: as in `upscale`.
    loading: returns a context to load a model in.
    """

    @check_arguments
    def __init__(
        self,
        device: str = "auto",
        precision: Precision = "auto",
        engine: Engine = "auto",
        *,
        loading: Callable[[], AbstractContextManager[None]] = nullcontext,
    ) -> None:
        self._loading = loading
        self.backend: dict[str, Any] = {"device": device, "precision": precision, "engine": engine}
        self._report: Callable[[str], None] = lambda _: None
        self._loaded: tuple[object, UpscaleOptions, Upscaler] | None = None
        self._chosen: tuple[object, Upscaler] | None = None
        self._has_warned = False
        self.estimator = Estimator()
        self.error: OseDiffError | None = None  # of the latest attempt to load a model in the usual way

    @property
    def is_loaded(self) -> bool:
        """Return whether a model is in memory."""
        return self._loaded is not None

    def load(self, task: Task, report: Callable[[str], None], **backend: str) -> Upscaler:
        """Return the model of a task with its options. Raises as `load_upscaler`.

        report: gets the model's messages from now on. backend: a precision or engine in place of the usual.
        """
        if not isinstance(task.model, str):
            return task.model
        self._report = report
        arguments = self.backend | backend
        fixed = {name: value for name, value in vars(task.options).items() if name not in PER_FILE}
        key = task.model, stamp_bundle(task.model), fixed, arguments, bool(task.uncertainty)
        if self._loaded is None or self._loaded[0] != key:
            self.release()  # two large models may not fit
            try:
                with self._loading():
                    self._loaded = key, task.options, self._load(task.model, task, arguments)
            except OseDiffError as error:
                self.error = None if backend else error
                raise
        _, options, model = self._loaded
        return model if task.options == options else model.with_options(task.options)

    def load_for_factor(self, task: Task, report: Callable[[str], None], factor: float) -> Upscaler:
        """Return the model that plans an image. It is kept, since a camera's photographs all get the same.

        task, report: as for `load`. factor: by which the image is upscaled.
        """
        self._report = report
        key = task.model, stamp_bundle(task.model), task.options, bool(task.uncertainty), factor
        if self._chosen is None or self._chosen[0] != key:
            self._chosen = key, self.load(task, report).for_factor(factor)
        return self._chosen[1]

    def release(self) -> None:
        """Give the model's memory back."""
        self._loaded = None
        self._chosen = None

    def _load(self, name: str, task: Task, backend: dict[str, Any]) -> Upscaler:
        model = osediff_video.api.loading.load_upscaler(
            name, task.options, report=self._pass_on, any_factor=task.has_size, **backend
        )
        if task.is_image and task.uncertainty:
            model = model.for_factor(math.inf)
        if task.is_image:
            list_image_stages(model)  # reports a damaged face model
        return model

    def _pass_on(self, message: str) -> None:
        if message == LIKENESS_NOTE:  # every file's stages give it, and once is enough for a batch
            if self._has_warned:
                return
            self._has_warned = True
        self._report(message)
