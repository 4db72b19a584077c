"""Choose the settings of each file, and let the batch runner plan and restore it."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from image_core.errors import OseDiffError
from image_core.options.arguments import AnyPath, check_arguments
from image_core.options.upscale import Engine, Precision
from image_core.upscalers.interface import Upscaler
from osediff_video.files.suffixes import CONTAINERS
from osediff_video.files.target import shorten_name
from osediff_video.job.companions.finding import check_apple_edits
from osediff_video.job.result_store import locate_part
from osediff_video.media.probe import probe
from osediff_video.planning.image_model import UNNAMED
from osediff_video.planning.presets import read_preset
from osediff_video.planning.room import check_disk
from osediff_video.sources.image_size import read_image_size
from osediff_video.types.progress import Progress
from osediff_video.workflow.batch.listener import Listener
from osediff_video.workflow.batch.models import ModelCache
from osediff_video.workflow.batch.restore_item import RestoreItem
from osediff_video.workflow.batch.runner import FILE_ERRORS, Runner, describe_failure
from osediff_video.workflow.batch.task import MADE_EARLIER, MADE_NOW, Outcome, Task
from osediff_video.workflow.restore import records
from osediff_video.workflow.restore import report as page
from osediff_video.workflow.restore.callbacks import Callbacks
from osediff_video.workflow.restore.choice import Choice, drop_decided
from osediff_video.workflow.restore.corrections import recall_corrections
from osediff_video.workflow.restore.earlier import FolderRecords, RestoreTask, suggest_for_photo
from osediff_video.workflow.restore.files import make_absolute
from osediff_video.workflow.restore.hdr import spare_hdr
from osediff_video.workflow.restore.matching import find_root
from osediff_video.workflow.restore.originals import remember_root
from osediff_video.workflow.restore.photos import choose_for_photo
from osediff_video.workflow.restore.pictures import write_pictures
from osediff_video.workflow.restore.redo import build_redo
from osediff_video.workflow.restore.settings import MODEL, NO_PRESET, Settings
from osediff_video.workflow.restore.videos import choose_container, choose_for_video, list_losses


class Restorer:
    """Carry out the steps of `restore` one file at a time, for a program with its own queue.

    output, settings, preset, model, overwrite, restart, device, precision, engine, report, only_below, between,
        on_done, listener, format: as in `restore`.
    models: shared with other restorers, in place of device, precision and engine.
    keeps_private: as in `Task`.
    keeps_corrections: the rotation, crop and other corrections of an earlier result count as given, unless overridden.
    crops_photos: False crops only videos.
    """

    @check_arguments
    def __init__(
        self,
        output: AnyPath,
        *,
        settings: Mapping[str, Any] | None = None,
        preset: AnyPath | None = None,
        model: AnyPath | None = None,
        overwrite: bool = False,
        restart: bool = False,
        device: str = "auto",
        precision: Precision = "auto",
        engine: Engine = "auto",
        report: Callable[[str], None] | None = None,
        only_below: str | None = None,
        between: str | None = None,
        on_done: Sequence[str] | None = None,
        models: ModelCache | None = None,
        listener: Listener | None = None,
        keeps_private: bool = False,
        format: str | None = None,
        keeps_corrections: bool = True,
        crops_photos: bool = True,
    ) -> None:
        self.container = None if format is None else parse_container(format)
        self.output = make_absolute(output)
        base = NO_PRESET if preset is None else read_preset(str(preset))
        self.asked = Settings(base, None if model is None else str(model), dict(settings or {}), crops_photos)
        self.asked.check()
        self.overwrite = overwrite
        self.restart = restart
        self.keeps_private = keeps_private
        self.records = FolderRecords(self.output, self.asked, format is None, keeps_corrections)
        self.callbacks = Callbacks(listener or Listener(), report)
        self.runner = Runner(
            models or ModelCache(device, precision, engine),
            self.callbacks,
            records=self.records,
            only_below=only_below,
            between=between,
            on_done=on_done,
        )

    def load_model(self, model: str) -> Upscaler:
        """Return a model with the given options; it stays loaded. Raises as `load_upscaler`."""
        any_size = replace(self.asked.video, size="auto")
        return self.runner.load_model(Task(Path(), Path(), True, model, self.asked.image, any_size))

    @check_arguments
    def name_result(self, item: RestoreItem) -> RestoreItem:
        """Return an item with the file type of its result, as `check` and `plan` do.

        item: of `find_sources`; one that `is_named` stays as it is.
        """
        if item.is_named or item.target is None or item.target.suffix.lower() != ".mp4":
            return item
        suffix = self.container or choose_container(item.source, self.asked)
        target = item.target if suffix == ".mp4" else item.target.with_suffix(suffix)
        return replace(item, target=shorten_name(target))

    @check_arguments
    def check(self, item: RestoreItem) -> RestoreItem:
        """Return an item of `find_sources` as finished, skipped or failed if its result exists. Nothing is decoded.

        item: stays as found if there is work to do.
        """
        return self._check(item)[0] if item.state == "found" and item.target else item

    @check_arguments
    def can_open(self, item: RestoreItem) -> bool:
        """Return whether the beginning of a source can be read. It is much quicker than `plan`, which says why not.

        item: of `find_sources`.
        """
        read_start = read_image_size if item.kind == "photo" else probe
        try:
            read_start(item.source)
        except FILE_ERRORS:
            return False
        return True

    @check_arguments
    def plan(self, item: RestoreItem, *, estimate: bool = True, quick: bool = False) -> RestoreItem:
        """Return an item of `find_sources` with its settings, or as finished, skipped or failed. Nothing is written.

        estimate: load the model to predict the time.
        quick: do not decode a photograph, whose suggestions then come with its result.
        """
        if item.state != "found" or item.target is None:
            return item
        item, checked = self._check(item)
        if item.state != "found":
            return item
        try:
            asked = self.records.add_corrections(checked.task)
            given = self.asked.select_for(checked.task.is_image).chosen
            followed = tuple(name for name in asked.chosen if name not in given)
            item = replace(item, followed=followed, redo=self._list_redo(item, checked.task.target, asked))
            if (choice := self._choose(checked.task, asked)) is None:
                return replace(item, state="skipped", summary="already 4K; --scale 1 restores it at that size")
            task = replace(self._build_task(item, choice.settings), overwrite=checked.task.overwrite)
            checked = replace(checked, task=task, source_size=choice.source_size)
            planned = self.runner.complete_plan(checked, estimate, choice.opened)
            if planned.state != "planned":
                return self._apply(item, planned)
            item = self._describe(item, choice, planned, asked)
            item = replace(item, notes=(*item.notes, *check_apple_edits(item.source, self.asked.video.strict)))
            if item.kind == "photo" and not quick:
                item = replace(item, suggestions=drop_decided(suggest_for_photo(item), asked))
        except FILE_ERRORS as error:
            return self._apply(item, describe_failure(checked.task, error))
        return item

    @check_arguments
    def run(self, item: RestoreItem, progress: Callable[[Progress], None] | None = None) -> RestoreItem:
        """Restore a planned item, and return it as done, finished or failed.

        progress: as in `upscale`; a photograph counts as 100 frames.
        """
        if item.state == MADE_EARLIER or item.is_damaged:
            confirmed = self.runner.confirm(self._build_task(item, self.asked))
            for note in confirmed.notes:
                self.callbacks.show_message(f"note: {item.name}: {note}")
            ended = self.finish(confirmed)
            return replace(ended, notes=tuple(dict.fromkeys((*ended.notes, *confirmed.notes))))
        if item.state != "planned" or item.target is None:
            return item
        self.callbacks.progress = (lambda _, state: progress(state)) if progress else None
        return self.finish(self.runner.run(self.build_task(item)))

    def run_all(
        self,
        items: Sequence[RestoreItem],
        updated: Callable[[RestoreItem], None],
        progress: Callable[[RestoreItem, Progress], None] | None = None,
    ) -> None:
        """Restore the planned items within the hours. Raises OutputError when the disk is full.

        updated, progress: as in `restore`.
        """
        for item in items:
            if item.state == MADE_EARLIER or item.is_damaged:
                updated(self.run(item))
        tasks = [self.build_task(item) for item in items if item.state == "planned"]

        def end(outcome: Outcome) -> None:
            updated(self.finish(outcome))
            if outcome.task.source != tasks[-1].source:
                check_disk(self.output)  # every further file would fail

        if tasks:
            check_disk(self.output)
        self.callbacks.progress = progress
        self.callbacks.ended = end
        self.runner.run_all(tasks)

    @check_arguments
    def build_task(self, item: RestoreItem) -> Task:
        """Return what `run` makes of a planned item, for a preview or a `Runner` of your own.

        item: as `plan` returned it.
        """
        return self._build_task(item, read_settings(item))

    @check_arguments
    def finish(self, outcome: Outcome) -> RestoreItem:
        """Return the item of a task that has ended, and complete its part of the report.

        outcome: of a `Runner` with this restorer's `records`, for a task of `build_task`.
        """
        task = outcome.task
        assert isinstance(task, RestoreTask)
        item = replace(task.item, target=task.target)
        remember_root(self.output, find_root(item))
        if not outcome.has_result:
            return self._apply(item, outcome)
        is_new = outcome.state == MADE_NOW or bool(outcome.result and not outcome.result.already_finished)
        try:
            if record := records.find_in_output(self.output, task.target):
                item = records.recall_notes(item, record)
            self._write_pictures(task, item.duration_s, is_new)
            item = replace(item, state=outcome.state, seconds=outcome.seconds, bytes=task.target.stat().st_size)
        except FILE_ERRORS as error:
            return self._apply(item, describe_failure(task, error))
        return self._apply(item, outcome) if outcome.is_damaged else item

    @check_arguments
    def write_page(self, items: Iterable[RestoreItem] = ()) -> Path | None:
        """Write the HTML page of all results in the output folder, and return its path; None if there are none.

        items: those among them that have no result are listed with the reason.
        """
        return page.write_page(self.output, [item for item in items if not self._has_result(item)])

    def _write_pictures(self, task: Task, duration_s: float, is_new: bool) -> None:
        if locate_part(self.output, task.target, records.AFTER).is_file():
            return
        with suppress(OseDiffError):  # a damaged source may not be readable there; its result still counts
            if not (is_new or task.is_image) and (
                choice := self._choose(task, self.records.add_corrections(task))
            ):  # for the automatic crop
                task = replace(task, video=choice.settings.video)
            write_pictures(self.output, task, duration_s)

    def _check(self, item: RestoreItem) -> tuple[RestoreItem, Outcome]:
        item = self.name_result(item)
        checked = self.runner.check(self._build_task(item, self.asked))
        target = checked.task.target
        item = replace(item, target=target, redo=self._list_redo(item, target, self.asked))
        return item if checked.state == "planned" else self._apply(item, checked), checked

    def _choose(self, task: Task, asked: Settings) -> Choice | None:
        if task.is_image:
            choice: Choice | None = choose_for_photo(task.source, self._add_default_model(task, asked))
        else:
            choice = choose_for_video(task.source, task.target, asked, self.restart)
        return choice and spare_hdr(choice, task.source, task.is_image)

    def _add_default_model(self, task: Task, asked: Settings) -> Settings:
        if asked.names(MODEL) and asked.model_name != UNNAMED:
            return asked
        usual = replace(task, model=asked.model_name, options=asked.image)
        chosen = self.runner.verdicts.choose_image_model(usual).name
        return asked if chosen == asked.model_name else replace(asked, model=chosen)

    def _has_result(self, item: RestoreItem) -> bool:
        if item.state == "skipped" and item.target:
            return records.find_in_output(self.output, item.target) is not None
        return item.state in (MADE_NOW, MADE_EARLIER) or item.is_damaged

    def _build_task(self, item: RestoreItem, settings: Settings) -> RestoreTask:
        assert item.target is not None
        return RestoreTask(
            item.source,
            item.target,
            item.kind == "photo",
            settings.model_name,
            settings.image,
            settings.select_for(item.kind == "photo").video,
            settings.encoding,
            self.overwrite,
            self.restart,
            creates_folder=True,
            planned_s=item.seconds,
            derived=self.asked.unnamed,
            keeps_private=self.keeps_private,
            item=item,
        )

    def _apply(self, item: RestoreItem, outcome: Outcome) -> RestoreItem:
        """Return the item as finished, skipped or failed."""
        with suppress(OSError):  # `run` reports it
            if (outcome.has_result or outcome.is_blocked) and (record := self.records.match(outcome.task).record):
                corrections = recall_corrections(records.get_restored(record), outcome.task.is_image)
                item = replace(item, followed=tuple(corrections))
                if outcome.has_result:
                    item = records.recall_choice(records.recall_notes(item, record), record)
                if outcome.state == MADE_EARLIER:
                    return replace(item, state=MADE_EARLIER)
        reason = outcome.reason.removeprefix(f"{item.source}: ")
        item = replace(item, needs_overwrite=outcome.is_blocked, is_damaged=outcome.is_damaged)
        return replace(item, state=outcome.state, summary=reason)

    def _list_backend(self) -> list[str]:
        return [f"--{name}={value}" for name, value in self.runner.models.backend.items() if value != "auto"]

    def _list_redo(self, item: RestoreItem, target: Path, asked: Settings) -> tuple[str, ...]:
        has_other_name = item.is_named or target != item.target
        output = target if has_other_name and records.find_in_output(self.output, target) else self.output
        container = ["--format", self.container[1:]] if self.container and output == self.output else []
        given = asked.select_for(item.kind == "photo").list_given()
        return build_redo(item, output, [*given, *container, *self._list_backend()])

    def _describe(self, item: RestoreItem, choice: Choice, planned: Outcome, asked: Settings) -> RestoreItem:
        settings = choice.settings
        is_photo = item.kind == "photo"
        command = ["osediff-video", "image" if is_photo else "upscale", str(item.source), "-o", str(item.target)]
        command += [*settings.list_arguments(is_photo), *self._list_backend()]
        if self.overwrite:
            command.append("--overwrite")
        if self.restart and not is_photo:
            command.append("--restart")
        losses = list_losses(planned.plan) if planned.plan else planned.notes
        return replace(
            item,
            state="planned",
            summary=choice.describe(planned),
            findings=(choice.kind, *choice.list_steps()),
            preset=settings.preset.name or None,
            model=settings.model_name,
            settings=settings.values,
            command=tuple(command),
            suggestions=drop_decided(choice.suggestions, asked),
            notes=(*choice.notes, *losses),
            seconds=planned.seconds,
            bytes=planned.bytes,
            replaces=planned.reason,
        )


def parse_container(name: str) -> str:
    """Return the extension of a file type. Raises ValueError."""
    suffix = f".{name.lower().removeprefix('.')}"
    if suffix not in CONTAINERS:
        raise ValueError(f"format must be one of {', '.join(one[1:] for one in CONTAINERS)}, got {name!r:.40}")
    return suffix


def read_settings(item: RestoreItem) -> Settings:
    """Return the settings that were chosen for a planned item. Raises PresetError."""
    return Settings(read_preset(item.preset) if item.preset else NO_PRESET, item.model, item.settings)
