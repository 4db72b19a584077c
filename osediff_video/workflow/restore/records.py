"""Read and move the records in an output folder of `restore`, with the pictures of the report."""

import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from osediff_video.job.result_record import Restored, ResultRecord
from osediff_video.job.result_store import RECORD, REPORT_FOLDER, locate_part, read_restore_record, store_in_output
from osediff_video.options.model_labels import label_model
from osediff_video.workflow.batch.restore_item import RestoreItem

BEFORE = "before.jpg"
AFTER = "after.jpg"
FULL_BEFORE = "before-full.jpg"
FULL_AFTER = "after-full.png"  # only where a browser cannot show the result itself
CLIP = "clip.mp4"
PICTURES = AFTER, BEFORE, FULL_BEFORE, FULL_AFTER, CLIP


def get_restored(record: ResultRecord) -> Restored:
    """Return the part that every record in an output folder has."""
    assert record.restored is not None
    return record.restored


def label_used_model(restored: Restored) -> str:
    """Return the model as people see it; "standard" may have stood for another."""
    asked, _, used = restored.model.partition(", ")
    return label_model(used if used and asked == "standard" else asked)


def recall_choice(item: RestoreItem, record: ResultRecord) -> RestoreItem:
    """Return an item with what was found in its source and chosen for its result."""
    restored = get_restored(record)
    return replace(
        item,
        summary=restored.summary,
        findings=tuple(restored.findings),
        model=restored.model_name,
        preset=restored.preset,
        settings=restored.settings,
    )


def recall_notes(item: RestoreItem, record: ResultRecord) -> RestoreItem:
    """Return an item with what is known only once its result is made."""
    restored = get_restored(record)
    suggestions = tuple((option, reason) for option, reason in restored.suggestions)
    return replace(item, suggestions=suggestions, notes=tuple(restored.notes), duration_s=restored.duration_s)


def move_record(output: Path, record: ResultRecord, target: Path) -> ResultRecord:
    """Let a record follow its result to a new name, and return it. Raises OSError."""
    restored = get_restored(record)
    former = output / restored.target
    moved = replace(record, restored=replace(restored, target=target.relative_to(output).as_posix()))
    remove_pictures(output, target)
    store_in_output(moved, target)
    for part in PICTURES:
        with suppress(FileNotFoundError):
            locate_part(output, former, part).replace(locate_part(output, target, part))
    locate_part(output, former, RECORD).unlink(missing_ok=True)
    return moved


def remove_pictures(output: Path, target: Path) -> None:
    """Remove the pictures of a result that is replaced. Raises OSError."""
    for part in PICTURES:
        locate_part(output, target, part).unlink(missing_ok=True)


def find_in_output(output: Path, target: Path) -> ResultRecord | None:
    """Return the record of a result that exists, edited or not."""
    return read_restore_record(locate_part(output, target, RECORD)) if os.path.exists(target) else None  # noqa: PTH110 - never raises


def find_output(result: Path) -> Path | None:
    """Return the output folder that has a record of a file."""
    return next((folder for folder in result.parents if find_in_output(folder, result)), None)


def read_records(output: Path) -> Iterator[ResultRecord]:
    """Yield all records, also of results that are gone."""
    return filter(None, map(read_restore_record, (output / REPORT_FOLDER).glob(f"*-{RECORD}")))
