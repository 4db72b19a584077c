"""Judge the earlier results in an output folder of `restore`, and record new ones."""

import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from image_core.errors import OutputError
from image_core.reporting.remarks import Remark
from image_core.upscalers.interface import Upscaler
from osediff_video.files.suffixes import CONTAINERS
from osediff_video.files.target import check_name, keep_sources
from osediff_video.job.ending import recognise
from osediff_video.job.result_record import Restored, ResultRecord
from osediff_video.job.result_store import find_record
from osediff_video.media.probe import probe
from osediff_video.options.quoting import hide_folders
from osediff_video.workflow.batch.records import Earlier, Records, will_be_kept
from osediff_video.workflow.batch.restore_item import RestoreItem
from osediff_video.workflow.batch.task import MADE_EARLIER, Outcome, Task
from osediff_video.workflow.inspect.look_advice import suggest_look_options
from osediff_video.workflow.inspect.probe import read_frame
from osediff_video.workflow.restore.choice import drop_decided
from osediff_video.workflow.restore.comparing import Comparison
from osediff_video.workflow.restore.corrections import select_corrections, turn_corrections
from osediff_video.workflow.restore.hdr import is_hdr
from osediff_video.workflow.restore.matching import Match, Matcher
from osediff_video.workflow.restore.records import find_in_output, get_restored, move_record, remove_pictures
from osediff_video.workflow.restore.redo import list_options
from osediff_video.workflow.restore.settings import MODEL, Settings
from osediff_video.workflow.restore.videos import list_losses


@dataclass(frozen=True, kw_only=True)
class RestoreTask(Task):
    item: RestoreItem


class FolderRecords(Records):
    """Keep the records of `restore` in its output folder. asked: what the user gave. accepts_mp4: as in `Matcher`."""

    def __init__(self, output: Path, asked: Settings, accepts_mp4: bool, keeps_corrections: bool = True) -> None:
        self.output = output
        self.asked = asked
        self.comparison = Comparison(asked, keeps_corrections)
        self.matcher = Matcher(output, self._has_settings, accepts_mp4)

    def find(self, task: Task, load: Callable[[], Upscaler]) -> Earlier | None:  # noqa: ARG002 - as in Records
        assert isinstance(task, RestoreTask)
        check_name(task.target)
        record, target, _ = self.match(task)
        if not target.exists():
            return None
        keep_sources([task.source], target)
        is_edited = record is not None and not record.result.matches([target])
        if record is None or (is_edited and find_record(target)):  # a kill came between a new record and its rename
            return self._judge_unrecorded(task)
        has_settings = self._has_settings(record, task.item)
        verdict = record.compare([task.source], has_settings, has_settings and record.has_user_code)
        if verdict == "outdated" and not is_edited:
            cause = "with your own model" if record.has_user_code else "from a damaged or incomplete copy"
            return Earlier(target, "planned", f"was made {cause}")
        if verdict in ("outdated", "other source"):
            return Earlier(target, "failed", "was made from another or a changed file", is_edited)
        if is_edited:
            return Earlier(target, "skipped", "was edited since it was restored", is_kept=True)
        if verdict == "other settings":
            differences = ", ".join(self.comparison.list_differences(get_restored(record), task.is_image))
            details = f" ({differences})" if differences else ""
            return Earlier(target, "skipped", f"was restored earlier with other options{details}")
        return Earlier(target, "skipped" if task.overwrite and task.restart else MADE_EARLIER, record=record)

    def confirm(self, task: Task, record: ResultRecord) -> tuple[str, ...]:
        if self.output / get_restored(record).target != task.target:
            record = move_record(self.output, record, task.target)
        return super().confirm(task, record)

    def complete(self, planned: Outcome, record: ResultRecord, written: Path, notes: Sequence[str]) -> ResultRecord:
        task = planned.task
        assert isinstance(task, RestoreTask)
        item = task.item
        chosen = {**item.settings, MODEL: item.model}
        asked = self.asked.keep({name: chosen[name] for name in item.followed if name in chosen}, task.is_image)
        suggestions = suggest_for_photo(item) if task.is_image else item.suggestions
        restored = Restored(
            target=task.target.relative_to(self.output).as_posix(),
            source_path=item.name,
            fingerprint=asked.compute_fingerprint(task.is_image),
            options=[hide_folders(word) for word in list_options(item.redo)],
            corrections=to_json(select_corrections(asked.chosen, task.is_image)),
            model=name_model(item.model, planned.model),
            model_name=hide_folders(item.model),
            preset=item.preset and hide_folders(item.preset),
            settings=to_json(dict(item.settings)),
            summary=item.summary,
            findings=list(item.findings),
            suggestions=[list(suggestion) for suggestion in drop_decided(suggestions, asked)],
            notes=list_notes(item, planned, record, notes),
            duration_s=0.0 if task.is_image else float(probe(written).duration_s or 0),
            is_hdr=planned.plan.info.color.is_hdr if planned.plan else is_hdr(item.source, task.is_image),
        )
        remove_pictures(self.output, task.target)
        return replace(record, restored=restored)

    def match(self, task: Task) -> Match:
        """Return the record of a task, where its result is, and whether it was made of this source. Raises OSError."""
        assert isinstance(task, RestoreTask)
        return self.matcher.match(task.item, task.target)

    def add_corrections(self, task: Task) -> Settings:
        """Return what is asked, with the corrections of the source's earlier result. Raises OSError or OseDiffError."""
        if (earlier := self._read_earlier(task)) is None:
            return self.asked.select_for(task.is_image)
        corrections = self.comparison.recall(earlier, task.is_image)
        return self.asked.keep(turn_corrections(corrections, self.asked, task.source, task.is_image), task.is_image)

    def _read_earlier(self, task: Task) -> Restored | None:
        """Return what is recorded of the result at a task's target, or else of a video in another container."""
        others = [] if task.is_image else [task.target.with_suffix(suffix) for suffix in CONTAINERS]
        for target in (task.target, *others):
            record = find_in_output(self.output, target)
            if record and (record.has_source([task.source]) or record.is_of_partial_copy([task.source])):
                return record.restored
        return None

    def _has_settings(self, record: ResultRecord, item: RestoreItem) -> bool:
        return self.comparison.has_settings(get_restored(record), item.kind == "photo")

    def _judge_unrecorded(self, task: Task) -> Earlier | None:
        target = task.target
        # results have the names of originals, so this is no mere question of replacing
        if not task.overwrite and recognise(target, exact=False) in ("empty", "foreign"):
            raise OutputError(
                f"{target}: exists and is no result of this program; choose another output folder, or add --overwrite, "
                "which moves it aside"
            )
        record = None if task.is_image else find_record(target, [task.source])
        if record and (record.has_source([task.source]) or record.is_of_partial_copy([task.source])):
            return Earlier(target, "skipped") if task.overwrite else None  # its job compares the settings
        return Earlier(target, "failed", "exists, but its record is missing or damaged", will_be_kept(target))


def to_json(settings: dict[str, Any]) -> dict[str, Any]:
    """Return the values of options in JSON's types, without the folders of paths."""
    values = json.loads(json.dumps(settings, default=str))
    return {name: hide_folders(value) if isinstance(value, str) else value for name, value in values.items()}


def name_model(asked: str, used: str) -> str:
    """Return a model as records store it, with the network that it stood for."""
    name = "standard" if asked.startswith("auto") else Path(asked).name
    return name if name == used else f"{name}, {used}"


def suggest_for_photo(item: RestoreItem) -> tuple[tuple[str, str], ...]:
    return tuple(suggest_look_options([read_frame(item.source)]))


def list_notes(item: RestoreItem, planned: Outcome, record: ResultRecord, of_job: Sequence[str]) -> list[str]:
    """Return what a result lacks, without the routine remarks."""
    notes = [*item.notes, *planned.notes, *(list_losses(planned.plan) if planned.plan else ()), *of_job]
    if record.faults:
        notes.append(f"the source is damaged: {record.faults}")
    return list(dict.fromkeys(note for note in notes if not isinstance(note, Remark)))
