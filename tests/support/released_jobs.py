"""Rewrite a job of this version as a release would have stored it, for cases of which no recording exists."""

import json
from pathlib import Path

from image_core.storage.sealed import read_sealed, write_sealed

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
