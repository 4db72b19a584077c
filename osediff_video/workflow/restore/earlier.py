"""Judge the earlier results in an output folder of `restore`, and record new ones."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from image_core.errors import OutputError
from image_core.reporting.remarks import Remark
from image_core.storage.files import sha256
from image_core.upscalers.interface import Upscaler
from osediff_video.files.target import check_name, keep_sources
from osediff_video.job.edits import Origin
from osediff_video.job.finished import is_made_of
from osediff_video.job.identity import compute_signature
from osediff_video.job.made_images import record_image
from osediff_video.media.probe import probe
from osediff_video.workflow.batch.records import Earlier, Records
from osediff_video.workflow.batch.restore_item import RestoreItem
from osediff_video.workflow.batch.task import MADE_EARLIER, Outcome, Task
from osediff_video.workflow.inspect.look_advice import suggest_look_options
from osediff_video.workflow.inspect.probe import read_frame
from osediff_video.workflow.restore import records
from osediff_video.workflow.restore.choice import drop_decided
from osediff_video.workflow.restore.comparing import Comparison
from osediff_video.workflow.restore.files import is_result
from osediff_video.workflow.restore.hints import list_video_hints, select_followed
from osediff_video.workflow.restore.matching import Match, Matcher
from osediff_video.workflow.restore.records import Record
from osediff_video.workflow.restore.redo import convert_paths, make_relative
from osediff_video.workflow.restore.settings import SPECS, Settings, list_words
from osediff_video.workflow.restore.videos import list_losses


@dataclass(frozen=True, kw_only=True)
class RestoreTask(Task):
    item: RestoreItem


class FolderRecords(Records):
    """Keep the records of `restore` in its output folder. asked: what the user gave."""

    def __init__(self, output: Path, asked: Settings) -> None:
        self.output = output
        self.asked = asked
        self.comparison = Comparison(asked)
        self.matcher = Matcher(output, self._has_settings)

    def find(self, task: Task, load: Callable[[], Upscaler]) -> Earlier | None:  # noqa: ARG002 - as in Records
        assert isinstance(task, RestoreTask)
        check_name(task.target)
        record, target, is_of_source = self.match(task)
        if not target.exists():
            return None
        keep_sources([task.source], target)
        if record is None:
            return self._judge_unrecorded(task)
        is_edited = record.is_edited(target, reads_all=False) if task.overwrite else False
        if not is_of_source:
            return Earlier(target, "failed", "was made from another or a changed file", is_edited)
        if target.stat().st_size != record.bytes or (is_edited and record.result_hash):
            return Earlier(target, "skipped", "was edited since it was restored", is_edited=True)
        if not self._has_settings(record, task.item):
            differences = ", ".join(self.comparison.list_differences(record, task.is_image))
            details = f" ({differences})" if differences else ""
            return Earlier(target, "skipped", f"was restored earlier with other options{details}", is_edited)
        return Earlier(target, "skipped" if task.overwrite and task.restart else MADE_EARLIER, is_edited=is_edited)

    def recognise(self, task: Task) -> Origin:
        record, target, _ = self.match(task)
        if target != task.target:  # another run has finished it under another name meanwhile
            record = records.find_record(self.output, task.target)
        if record:
            return "edited" if record.is_edited(task.target, reads_all=True) else "result"
        return super().recognise(task)

    def add(self, outcome: Outcome, written: Path, load: Callable[[], Upscaler]) -> None:  # noqa: ARG002 - as above
        task = outcome.task
        assert isinstance(task, RestoreTask)
        result_hash = sha256(written)
        if task.is_image:
            record_image(task.target, written, content=result_hash)
        item = task.item
        if task.is_image:
            suggestions = suggest_for_photo(item)
            hints = [hint for hint, _ in suggestions]
        else:
            suggestions = item.suggestions
            hints = list_video_hints(task, self.asked)
        record = Record(
            task.target.relative_to(self.output).as_posix(),
            item.summary,
            drop_decided(suggestions, self.asked),
            list_notes(item, outcome),
            0.0 if task.is_image else probe(written).duration_s or 0.0,
            records.stamp_source(task.source),
            written.stat().st_size,
            self.asked.compute_fingerprint(task.is_image),
            source_name=task.source.name,
            source_hash=sha256(task.source) if task.is_image else "",
            source_signature="" if task.is_image else compute_signature([task.source]),
            source_path=item.name,
            result_hash=result_hash,
            result_signature="" if task.is_image else compute_signature([written]),
            model=name_model(item.model, outcome.model),
            redo=convert_paths(item.redo, partial(make_relative, folder=self.output)),
            followed=select_followed([*self._list_earlier_hints(task), *hints], self.asked),
        )
        records.remove_pictures(self.output, task.target)
        records.write_record(self.output, record)

    def match(self, task: Task) -> Match:
        """Return the record of a task, where its result is, and whether it was made of this source. Raises OSError."""
        assert isinstance(task, RestoreTask)
        return self.matcher.match(task.item, task.target)

    def _has_settings(self, record: Record, item: RestoreItem) -> bool:
        return self.comparison.has_settings(record, item.kind == "photo")

    def _list_earlier_hints(self, task: Task) -> list[str]:
        """Return what was suggested for the result that is replaced, perhaps by another release."""
        record = records.read_record(records.locate_part(self.output, task.target, "record.json"))
        if record is None or not record.is_of(task.source):
            return []
        followed = (" ".join(list_words(name, value)) for name, value in record.followed if name in SPECS)
        return [*followed, *(hint for hint, _ in record.suggestions)]

    def _judge_unrecorded(self, task: Task) -> Earlier | None:
        target = task.target
        # results have the names of originals, so this is no mere question of replacing
        if not (task.overwrite or is_result(target, "photo" if task.is_image else "video")):
            raise OutputError(
                f"{target}: exists and is no result of this program; choose another output folder, or add --overwrite, "
                "which moves it aside"
            )
        if not task.is_image and is_made_of(target, task.source):
            return Earlier(target, "skipped") if task.overwrite else None  # its job compares the settings
        is_kept = self.recognise(task) != "result"
        return Earlier(target, "failed", "exists, but its record is missing or damaged", is_kept)


def name_model(asked: str, used: str) -> str:
    """Return a model as records store it, with the network that it stood for."""
    name = "standard" if asked.startswith("auto") else Path(asked).name
    return name if name == used else f"{name}, {used}"


def suggest_for_photo(item: RestoreItem) -> tuple[tuple[str, str], ...]:
    return tuple(suggest_look_options([read_frame(item.source)]))


def list_notes(item: RestoreItem, outcome: Outcome) -> tuple[str, ...]:
    """Return what a result lacks, without the routine remarks."""
    notes = [*item.notes, *outcome.notes]
    if outcome.plan and (result := outcome.result):
        notes += [*list_losses(outcome.plan), *result.notes]
        if result.faults or not result.complete:  # what could be read is worth keeping
            notes.append(f"the source is damaged: {result.faults}")
    return tuple(dict.fromkeys(note for note in notes if not isinstance(note, Remark)))
