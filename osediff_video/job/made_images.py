"""Remember which images were made, so that a command resumes, and an edit is recognised."""

import hashlib
import json
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

import platformdirs

from image_core.storage.files import sha256
from osediff_video.job.attributes import attach_record, read_attached
from osediff_video.job.identity import stamp_of

BUCKET_DIGITS = 2  # of a hash: each of 256 journals stays short

ANY_SETTINGS = "any"
"""Stands among the settings of a result whose hash may have been computed by other rules."""


def find_made_image(source: Path, target: Path) -> set[str] | None:
    """Return the settings with which the target was made of this source; None if it is no known result."""
    content = sha256(target)
    entries = [facts for facts in read_entries(content) if facts]
    if not entries and "source" in (attached := read_attached(target, content)):
        entries = [[attached["source"], attached["settings"]]]
    if entries:
        source_hash = sha256(source)
        return {entry[-1] for entry in entries if entry[:1] == [source_hash]}
    facts = read_former_journal(target.parent).get(target.name)
    if not facts or facts[0] != stamp_of([target]):
        return None
    return {*facts[2:], ANY_SETTINGS} if facts[1:2] == [stamp_of([source])] else set()


def is_made_image(target: Path) -> bool:
    """Return whether a file is an unchanged result, whatever its source. Raises OSError."""
    content = sha256(target)
    facts = read_former_journal(target.parent).get(target.name)
    return bool(read_entries(content) or read_attached(target, content) or (facts and facts[0] == stamp_of([target])))


def had_image(target: Path) -> bool:
    """Return whether a result was once written to this path."""
    return bool(read_entries(hash_path(target)) or read_former_journal(target.parent).get(target.name))


def record_image(
    target: Path, written: Path, source: Path | None = None, settings: str = "", content: str = ""
) -> None:
    """Remember a result by its content, by its path, and in itself for where the state folder is missing.

    source, settings: without them it never counts as finished. content: the hash of `written`, if it is known.
    """
    with suppress(OSError):
        record = {"content": content or sha256(written)}
        if source is not None:
            record |= {"source": sha256(source), "settings": settings}
        attach_record(written, record)
        for key, *facts in (list(record.values()), [hash_path(target)]):
            journal = locate_journal(key[:BUCKET_DIGITS])
            journal.parent.mkdir(parents=True, exist_ok=True)
            with journal.open("a", encoding="utf-8") as lines:
                lines.write("\n" + json.dumps([key, *facts]))  # a line that was cut off stays on its own


def read_entries(key: str) -> list[list[str]]:
    return [facts for name, *facts in read_journal(locate_journal(key[:BUCKET_DIGITS])) if name == key]


@lru_cache(8)  # no longer written to
def read_former_journal(folder: Path) -> dict[str, list[str]]:
    """Return what releases up to 0.8.0 recorded by name: the stamps of the result and its source, and the settings."""
    return {name: facts for name, *facts in read_journal(locate_journal(hash_path(folder)))}


def read_journal(path: Path) -> Iterator[list[str]]:
    with suppress(OSError):
        for line in path.read_text(encoding="utf-8", errors="replace").splitlines():
            with suppress(ValueError):
                if isinstance(entry := json.loads(line), list) and entry:
                    yield entry


def hash_path(path: Path) -> str:
    return hashlib.sha256(str(path.absolute()).encode(errors="surrogateescape")).hexdigest()


def locate_journal(name: str) -> Path:
    return platformdirs.user_state_path("osediff", appauthor=False) / "images" / f"{name}.jsonl"
