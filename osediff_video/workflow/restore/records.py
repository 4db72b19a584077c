"""Keep the pictures and words of each result for the report, so that it covers earlier runs too."""

import hashlib
import json
import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from PIL import Image

from image_core.errors import OseDiffError
from osediff_video.media.probe import probe
from osediff_video.options import VideoOptions
from osediff_video.workflow.probe import read_frame
from osediff_video.workflow.restore.item import RestoreItem

FOLDER = ".report"  # hidden, so that a TV's slide show leaves it out
PICTURE_SIZE = 1120, 840


class Record(NamedTuple):
    """Describe one result as its `RestoreItem` does. target: relative to the output folder."""

    target: str
    summary: str
    suggestions: tuple[tuple[str, str], ...]
    notes: tuple[str, ...]


def locate_part(output: Path, target: Path, part: str) -> Path:
    """Return the path of a result's record.json, before.jpg or after.jpg."""
    key = hashlib.sha256(os.fsencode(target.relative_to(output).as_posix())).hexdigest()[:16]
    return output / FOLDER / f"{key}-{part}"


def has_record(output: Path, target: Path) -> bool:
    return locate_part(output, target, "record.json").is_file()


def write_record(output: Path, item: RestoreItem, target: Path, options: VideoOptions) -> None:
    """Store the words, and the same moment of the source and the result. Raises OSError."""
    (output / FOLDER).mkdir(exist_ok=True)
    with suppress(OseDiffError):  # a damaged source may not be readable there; its result still counts
        result_s = (probe(target).duration_s or 0) / 3 if item.kind == "video" else 0
        source_s = float(result_s / options.slowdown + (options.start_s or 0))
        write_picture(item.source, source_s, locate_part(output, target, "before.jpg"))
        write_picture(target, result_s, locate_part(output, target, "after.jpg"))
    record = Record(target.relative_to(output).as_posix(), item.summary, item.suggestions, item.notes)
    locate_part(output, target, "record.json").write_text(json.dumps(record._asdict()), encoding="utf-8")


def write_picture(source: Path, at_s: float, path: Path) -> None:
    image = Image.fromarray(read_frame(source, at_s))
    image.thumbnail(PICTURE_SIZE, Image.Resampling.LANCZOS)
    image.save(path, quality=90)


def read_records(output: Path) -> Iterator[Record]:
    """Yield the records whose results are still there."""
    for path in (output / FOLDER).glob("*-record.json"):
        with suppress(OSError, ValueError, TypeError):  # cut off by a full disk
            record = Record(**json.loads(path.read_text(encoding="utf-8")))
            if (output / record.target).is_file():
                yield record
