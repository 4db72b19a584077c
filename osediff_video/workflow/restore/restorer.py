"""Plan and restore one file at a time, through the jobs of `upscale` and `upscale_image`."""

import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import Any

from av import FFmpegError

from image_core.errors import MediaError, OseDiffError, OutputError
from image_core.options import Engine, Precision
from image_core.remarks import Remark
from osediff_video.api import AnyPath, load_upscaler, upscale, upscale_image
from osediff_video.job.finalize import copy_date
from osediff_video.job.finished import is_made_of
from osediff_video.media.probe import probe
from osediff_video.run import Progress
from osediff_video.target import check_name, check_replaceable, keep_sources, put_in_place
from osediff_video.workflow.library import copy_subtitles
from osediff_video.workflow.look_advice import suggest_look_options
from osediff_video.workflow.presets import read_preset
from osediff_video.workflow.probe import read_frame
from osediff_video.workflow.restore import page, records
from osediff_video.workflow.restore.choice import Choice, drop_decided
from osediff_video.workflow.restore.estimate import Estimator, estimate_bytes
from osediff_video.workflow.restore.files import is_result, make_absolute
from osediff_video.workflow.restore.item import RestoreItem, mark_failed
from osediff_video.workflow.restore.photos import choose_for_photo
from osediff_video.workflow.restore.settings import NO_PRESET, Settings
from osediff_video.workflow.restore.videos import choose_for_video, list_losses

FILE_ERRORS = OseDiffError, OSError, MemoryError, FFmpegError
"""What one file can cause, without consequence for the others."""


class Restorer:
    """Carry out the steps of `restore` one file at a time, for a program with its own queue.

    output, settings, preset, model, overwrite, restart, device, precision, engine, report: as in `restore`.
    """

    def __init__(
        self,
        output: AnyPath,
        *,
        settings: Mapping[str, Any] | None = None,
        preset: AnyPath | None = None,
        model: str | None = None,
        overwrite: bool = False,
        restart: bool = False,
        device: str = "auto",
        precision: Precision = "auto",
        engine: Engine = "auto",
        report: Callable[[str], None] | None = None,
    ) -> None:
        self.output = make_absolute(output)
        self.asked = Settings(NO_PRESET if preset is None else read_preset(str(preset)), model, dict(settings or {}))
        self.asked.check()
        self.overwrite = overwrite
        self.restart = restart
        self.backend: dict[str, Any] = {"device": device, "precision": precision, "engine": engine}
        self.report = report
        self.estimator = Estimator()
        self.load_model = cache(partial(load_upscaler, options=self.asked.image, any_factor=True, **self.backend))

    def plan(self, item: RestoreItem, *, estimate: bool = True, quick: bool = False) -> RestoreItem:
        """Return an item of `find_sources` with its settings, or as finished, skipped or failed. Nothing is written.

        estimate: load the model to predict the time.
        quick: do not decode a photograph, whose suggestions then come with its result.
        """
        if item.state != "found" or item.target is None:
            return item
        try:
            if earlier := self._find_earlier(item, item.target):
                return earlier
            choice: Choice | None
            if item.kind == "video":
                choice = choose_for_video(item.source, item.target, self.asked)
            else:
                choice = choose_for_photo(item.source, self.asked)
            if choice is None:
                return replace(item, state="skipped", summary="already 4K; --scale 1 restores it at that size")
            planned = self._describe(item, choice)
            if item.kind == "photo" and not quick:
                planned = self._suggest_for_photo(planned)
            if estimate:
                seconds = self.estimator.estimate_seconds(choice, self.load_model(planned.model))
                planned = replace(planned, seconds=seconds, bytes=estimate_bytes(choice, item.target))
        except FILE_ERRORS as error:
            return mark_failed(item, error)
        return planned

    def run(self, item: RestoreItem, progress: Callable[[Progress], None] | None = None) -> RestoreItem:
        """Restore a planned item, and return it as done, finished or failed.

        progress: as in `upscale`; a photograph counts as 100 frames.
        """
        target = item.target
        if item.state not in ("planned", "finished") or target is None:
            return item
        started = time.monotonic()
        settings = Settings(read_preset(item.preset) if item.preset else NO_PRESET, item.model, item.settings)
        work = self._restore_video if item.kind == "video" else self._restore_photo
        try:
            if item.state == "planned":
                target.parent.mkdir(parents=True, exist_ok=True)
                item = work(item, target, settings, progress or (lambda _: None))
            records.write_pictures(self.output, item, target, self.asked.video)
            return replace(item, seconds=time.monotonic() - started, bytes=target.stat().st_size)
        except FILE_ERRORS as error:
            return mark_failed(item, error)

    def write_page(self, items: Iterable[RestoreItem] = ()) -> Path | None:
        """Write the HTML page of all results in the output folder, and return its path; None if there are none.

        items: those among them that have no result are listed with the reason.
        """
        return page.write_page(self.output, [item for item in items if not self._has_result(item)])

    def _has_result(self, item: RestoreItem) -> bool:
        if item.state == "skipped" and item.target:
            return records.find_record(self.output, item.target) is not None
        return item.state in ("done", "finished")

    def _find_earlier(self, item: RestoreItem, target: Path) -> RestoreItem | None:
        """Return the item as an earlier run left it; None if it is to be made. Raises OutputError if it must not be."""
        check_name(target)
        keep_sources([item.source], target)
        if not target.exists():
            return None
        record = records.find_record(self.output, target)
        # results have the names of originals, so even --overwrite must tell them apart
        if record is None and not is_result(target, item.kind):
            raise OutputError(f"{target}: exists and is no result of this program; choose another output folder")
        if record is None or not record.is_of(item.source):
            may_replace = self.overwrite or is_made_of(target, item.source)
            if record and not may_replace:
                raise OutputError(f"{target}: was made from another or a changed file; add --overwrite to replace it")
            check_replaceable(target, may_replace)
            return None
        if self.overwrite and self.restart:
            return None
        if record.fingerprint == self.asked.compute_fingerprint(item.kind == "photo"):
            return replace(item, state="finished", summary=record.summary, duration_s=record.duration_s)
        if self.overwrite:
            return None
        return replace(
            item, state="skipped", summary="restored earlier with other options; add --overwrite to replace it"
        )

    def _describe(self, item: RestoreItem, choice: Choice) -> RestoreItem:
        settings = choice.settings
        is_photo = item.kind == "photo"
        command = ["osediff-video", "image" if is_photo else "upscale", str(item.source), "-o", str(item.target)]
        command += settings.list_arguments(is_photo)
        command += [f"--{name}={value}" for name, value in self.backend.items() if value != "auto"]
        if self.overwrite:
            command.append("--overwrite")
        if self.restart and not is_photo:
            command.append("--restart")
        return replace(
            item,
            state="planned",
            summary=choice.describe(),
            findings=(choice.kind, *choice.list_steps()),
            preset=settings.preset.name or None,
            model=settings.model_name,
            settings=settings.values,
            command=tuple(command),
            suggestions=drop_decided(choice.suggestions, self.asked),
            notes=choice.notes,
        )

    def _suggest_for_photo(self, item: RestoreItem) -> RestoreItem:
        return replace(item, suggestions=drop_decided(suggest_look_options([read_frame(item.source)]), self.asked))

    def _restore_video(
        self, item: RestoreItem, target: Path, settings: Settings, progress: Callable[[Progress], None]
    ) -> RestoreItem:
        notes = list(item.notes)
        result = upscale(
            item.source,
            target,
            model=item.model,
            options=settings.image,
            video=settings.video,
            encoding=settings.encoding,
            overwrite=self.overwrite,
            restart=self.restart,
            progress=progress,
            planned=lambda plan: notes.extend(list_losses(plan)),
            report=self.report,
            **self.backend,
        )
        item = replace(item, duration_s=probe(target).duration_s or 0.0)
        if result.verification and not result.verification.ok:
            raise MediaError(f"{target}: {result.verification}")
        notes += [note for note in result.notes if not isinstance(note, Remark)]
        if result.faults or not result.complete:  # what could be read is worth keeping
            notes.append(f"the source is damaged: {result.faults}")
        if settings.video.slowdown == 1 and not settings.video.start_s:  # else their times would be wrong
            copy_subtitles(item.source, target)
        item = replace(item, state="done", notes=tuple(dict.fromkeys(notes)))
        fingerprint = self.asked.compute_fingerprint(is_photo=False)
        records.write_record(self.output, item, target, target.stat().st_size, fingerprint)
        return item

    def _restore_photo(
        self, item: RestoreItem, target: Path, settings: Settings, progress: Callable[[Progress], None]
    ) -> RestoreItem:
        """Put the result in place after its record, so that an interruption leaves no result without one."""
        keep_sources([item.source], target)
        part = target.with_name("." + records.locate_part(self.output, target, f"part{target.suffix}").name)
        fingerprint = self.asked.compute_fingerprint(is_photo=True)
        try:
            item = self._write_photo(item, part, settings, progress)
            check_replaceable(target, self.overwrite)
            if self.overwrite:  # an old result of the same size would match the new record
                target.unlink(missing_ok=True)
            records.write_record(self.output, item, target, part.stat().st_size, fingerprint)
            put_in_place(part, target, self.overwrite)
        finally:
            part.unlink(missing_ok=True)
        return item

    def _write_photo(
        self, item: RestoreItem, target: Path, settings: Settings, progress: Callable[[Progress], None]
    ) -> RestoreItem:
        upscaler = self.load_model(item.model).with_options(settings.image)
        size = settings.video.size
        record = settings.video.record
        item = self._suggest_for_photo(item)
        started = time.monotonic()
        notes: list[str] = []
        upscaler.progress = lambda share: progress(Progress(round(100 * share), 100, time.monotonic() - started))
        upscale_image(
            item.source, target, model=upscaler, size=size, record=record, overwrite=True, report=notes.append
        )
        if settings.video.keep_date:
            notes += copy_date(item.source, target)
        losses = (note.removeprefix(f"{item.source}: ") for note in notes if not isinstance(note, Remark))
        return replace(item, state="done", notes=tuple(losses))
