"""Ask `resolve_job` about the tasks of a batch, and report each note once."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial

from image_core.errors import OseDiffError
from image_core.models.catalogue import BEST
from image_core.networks.community.catalogue import entries
from osediff_video.planning.image_model import UNNAMED, ImageModel, choose_image_model
from osediff_video.planning.resolve import resolve_job
from osediff_video.planning.source import judge_source
from osediff_video.workflow.batch.models import ModelCache, stamp_bundle
from osediff_video.workflow.batch.task import Task


@dataclass
class Verdicts:
    """Check tasks. A refusal that holds for every file becomes the error of `models`, which ends a batch."""

    models: ModelCache
    report: Callable[[str], None]
    reported: set[str] = field(default_factory=set)
    accepted: object = None  # the latest settings: a camera's photographs all have the same
    chosen: tuple[object, ImageModel] | None = None  # likewise

    def complete(self, task: Task) -> Task:
        """Return the task of an image with its default model, if it names none."""
        if not (task.is_image and task.model == UNNAMED):
            return task
        return replace(task, model=self.choose_image_model(task).name, derived=task.derived | {"model"})

    def choose_image_model(self, task: Task) -> ImageModel:
        """Do as `choose_image_model`, with the task's model as the usual one."""
        needs_latent = bool(task.as_published or task.uncertainty)
        key = task.model, task.options, needs_latent, stamp_bundle(entries()[BEST].installed_as)
        if self.chosen is None or self.chosen[0] != key:
            chosen = ImageModel(str(task.model))
            with suppress(OseDiffError):  # `check` raises it, and ends the batch
                backend = self.models.backend
                chosen = choose_image_model(task.options, needs_latent=needs_latent, usual=chosen.name, **backend)
            self.chosen = key, chosen
        return self.chosen[1]

    def check_source(self, task: Task, factor: float | None = None, runs_here: bool = True) -> None:
        """Do as `check`, and raise what is refused of the task's source, which concerns no other file."""
        self.check(task, factor, runs_here)
        options = task.options if isinstance(task.model, str) else task.model.options
        for refusal in judge_source(task.source, task.target, options, None if task.is_image else task.video):
            raise refusal
        if task.is_image and task.model == UNNAMED and (message := self.choose_image_model(task).message):
            self._report_once(message)

    def check(self, task: Task, factor: float | None = None, runs_here: bool = True) -> None:
        """Raise what the task's model refuses. factor: None if the source has not been looked at."""
        settings = task.model, task.options, task.video, task.is_image, task.as_published, bool(task.uncertainty)
        if self.accepted == (settings, task.derived, factor):
            return
        resolve = partial(
            resolve_job,
            task.model,
            task.options,
            None if task.is_image else task.video,
            as_published=task.as_published is not None,
            uncertainty=task.uncertainty is not None,
            derived=task.derived,
            runs_here=runs_here,
            **self.models.backend,
        )
        try:
            resolve(factor=factor, any_factor=task.has_size).accept(self._report_once)
        except OseDiffError as error:
            self.models.error = error
            with suppress(OseDiffError):
                resolve(any_factor=task.has_size).accept()
                self.models.error = None  # a file of another size gets another model
            raise
        self.accepted = settings, task.derived, factor

    def _report_once(self, note: str) -> None:
        if note not in self.reported:
            self.reported.add(note)
            self.report(note)
