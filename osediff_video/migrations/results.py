"""Convert the records of results that releases up to 0.11.0 stored to the values of a `ResultRecord`.

They had three forms: a file for each video, journals of images, and the records of `restore`.
"""

import hashlib
import json
import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from image_core.storage.sealed import read_sealed
from osediff_video.files.suffixes import is_photo
from osediff_video.options.quoting import hide_folders
from osediff_video.sources.identity import compute_signature, hash_files

DAMAGED = "the source is damaged: "
"""How `restore` began the note that was its only record of damage."""


def migrate_user_records(target: Path, state: Path, attached: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield the records that a file may have. attached: its extended attribute. Raises MediaError or OSError."""
    if is_photo(target):
        yield from list_image_records(target, state / "images", attached)
    videos = [attached]
    if (state / "finished").is_dir():
        keys = hash_path(target), compute_signature([target])
        videos += [read_sealed(state / "finished" / f"{key}.json") or {} for key in keys]
    for values in (values for values in videos if "frames" in values and "result" not in values):
        yield {
            "source": values["source"] | {"signature": values.get("signature", "")},
            "result": {"stamp": values.get("stamp", ""), "signature": values.get("content", ""), "modified_ns": None},
            "settings": values.get("manifest", ""),
            "has_unknown_settings": "manifest" not in values,  # 0.2.0 stored a hash
            "frames": values["frames"],
        }


def list_image_records(target: Path, journals: Path, attached: dict[str, Any]) -> Iterator[dict[str, Any]]:
    entries = []
    if "content" in attached and "frames" not in attached:
        entries.append([attached["content"], attached.get("source", ""), attached.get("settings", "")])
    if journals.is_dir():
        for key in (hash_files([target]), hash_path(target)):  # an entry by path only tells an edited result
            entries += [[*entry, "", ""] for entry in read_journal(journals / f"{key[:2]}.jsonl", key)]
    for result, source, settings, *_ in entries:
        yield {"source": {"sha256": source}, "result": {"sha256": result}, "settings": settings}
    # up to 0.8.0, a journal for each folder had stamps, and a hash of the settings by changing rules
    for entry in read_journal(journals / f"{hash_path(target.parent)}.jsonl", target.name):
        _, result, source, settings, *_ = [*entry, "", "", ""]
        stamps = {"source": {"stamp": source}, "result": {"stamp": result}}
        yield stamps | {"settings": settings, "has_unknown_settings": True}


def read_journal(path: Path, key: str) -> list[list[str]]:
    """Return the entries with a key, the latest first."""
    entries = []
    with suppress(OSError):
        start = json.dumps([key])[:-1]
        for line in path.read_text(encoding="utf-8", errors="replace").splitlines():
            if line.startswith(start):
                with suppress(ValueError):  # it was cut off
                    entries.append(json.loads(line))
    return entries[::-1]


def hash_path(path: Path) -> str:
    return hashlib.sha256(os.fsencode(path.absolute())).hexdigest()


def migrate_restore_record(file: Path) -> dict[str, Any] | None:
    """Return a record of `restore`; None if it is missing or damaged. 0.8.0 wrote no hash of the result."""
    with suppress(OSError, ValueError, TypeError, KeyError, AttributeError, OverflowError, RecursionError):
        old = json.loads(file.read_bytes())
        size, seconds, sample = old["source_stamp"].split()
        source = {"size": int(size), "modified_ns": int(seconds) * 10**9, "sample": sample}
        source |= {"signature": old.get("source_signature", ""), "sha256": old.get("source_hash", "")}
        result = {"size": int(old["bytes"]), "modified_ns": None, "sha256": old.get("result_hash", "")}
        if not result["sha256"]:
            result["modified_ns"] = source["modified_ns"]  # a result gets the date of its source
        notes = [str(note) for note in old["notes"]]
        model = str(old.get("model", ""))
        summary = str(old["summary"])
        restored = {
            "target": Path(old["target"]).as_posix(),
            "source_path": str(old.get("source_path", "")),
            "fingerprint": old["fingerprint"],
            "options": extract_options(old.get("redo", [])),
            "corrections": dict(old.get("followed", ())),
            "model": model,
            "model_name": model.partition(", ")[0],
            "preset": None,
            "settings": {},
            "summary": summary,
            "findings": summary.split(", ")[:1],
            "suggestions": [[str(option), str(reason)] for option, reason in old["suggestions"]],
            "notes": notes,
            "duration_s": float(old["duration_s"]),
        }
        values = {"source": source, "source_name": str(old.get("source_name", "")), "result": result}
        return values | {"faults": recover_faults(notes), "restored": restored}
    return None


def extract_options(command: list[str]) -> list[str] | None:
    """Return the options of a stored `restore SOURCE -o OUTPUT [--root ROOT] OPTIONS --overwrite`."""
    if not command:
        return None
    first = 7 if command[5:6] == ["--root"] else 5
    return [hide_folders(word) for word in command[first:-1]]


def recover_faults(notes: list[str]) -> dict[str, Any]:
    """Return the damage that a note reports. How much video was lost is not known."""
    damage = next((note.removeprefix(DAMAGED) for note in notes if note.startswith(DAMAGED)), "")
    damage, _, cut_short = damage.partition("the video ends early: ")
    corrupt = re.search(r"data is missing or corrupt at (\d+\.\d+)", damage)
    return {
        "cut_short": cut_short or None,
        "corrupt_s": [float(corrupt[1])] if corrupt else [],
        "concealed": sum(map(int, re.findall(r"(\d+) damaged frame", damage))),
    }
