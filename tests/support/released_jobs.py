"""Rewrite a job of this version as a release would have stored it, for cases of which no recording exists."""

import json
import os
from contextlib import suppress
from pathlib import Path

from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video.job.result_store import ATTRIBUTE, find_record, locate_by_content, locate_by_path, locate_state
from osediff_video.migrations.results import hash_path
from osediff_video.sources.identity import stamp_of

RELEASES = Path(__file__).parents[1] / "releases"


def read_recorded(release):
    return json.loads((RELEASES / release / "out.mkv.osediff" / "manifest.json").read_text())


def as_of_release(manifest, release):
    """Return the settings and the list of defaults of a manifest, with only the names that a release had."""
    recorded = read_recorded(release)["settings"]
    settings = {name: manifest["settings"].get(name, value) for name, value in recorded.items()}
    usual = [name for name in manifest["usual"] if name in recorded or name.startswith("option ")]
    if settings["deinterlace"] == "auto":
        settings["deinterlace"] = recorded["deinterlace"]
        usual.remove("deinterlace")
    return {"settings": settings, "computation": manifest["computation"], "usual": usual}


def rewrite_job(folder, release):
    """Give the record in a job's folder the form of a release from 0.2.0 on."""
    values = read_sealed(folder / "manifest.json")
    stored = as_of_release(values, release) | {"format": read_recorded(release)["format"], "source": values["source"]}
    usual = stored.pop("usual")
    if stored["format"] > 3:
        stored |= {"program": release, "usual": ", ".join(usual)}
    write_sealed(folder / "manifest.json", stored)


def read_files(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir() if path.name != "lock"}


def forget_result(target):
    """Remove the records of a result that are not in an output folder of `restore`, and return the one that it had."""
    record = find_record(target)
    locate_by_path(target).unlink()
    locate_by_content(record.result).unlink()
    with suppress(OSError, AttributeError):
        os.removexattr(target, ATTRIBUTE)
    return record


def record_as_released(target, change_settings=None):
    """Store the record of a video as releases did. change_settings: of its manifest; None stores a hash instead."""
    record = forget_result(target)
    source = {"stamp": record.source.stamp, "sha256": record.source.sha256}
    values = {"stamp": stamp_of([target]), "frames": record.frames, "source": source}
    if change_settings is None:
        values["settings"] = "0" * 64
    else:
        values["manifest"] = record.settings | {"settings": change_settings(record.settings["settings"])}
    file = locate_state() / "finished" / f"{hash_path(target)}.json"
    file.parent.mkdir(exist_ok=True)
    write_sealed(file, values)
