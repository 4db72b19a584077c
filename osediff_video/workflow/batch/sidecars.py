"""Copy the files that describe a photograph or a video to its result: subtitles, XMP, Takeout's JSON, cameras' own."""

import glob
import os
import re
from contextlib import suppress
from functools import lru_cache
from itertools import chain
from pathlib import Path
from typing import NamedTuple

import numpy as np

from image_core.errors import OutputError
from image_core.storage.files import replacing
from osediff_video.files.placing import name_part, remove_leftovers
from osediff_video.files.privacy import match_privacy
from osediff_video.files.target import add_number
from osediff_video.images.geometry import read_geometry
from osediff_video.media.probe import probe
from osediff_video.metadata.xmp import in_any_encoding
from osediff_video.metadata.xmp_geometry import ORIENTATIONS, read_orientation, resize_xmp, set_orientation, turn_xmp
from osediff_video.sources.animation import AnimationSource, is_animation
from osediff_video.types import UPRIGHT, Orientation

TAKEOUT = ".supplemental-metadata"
TAKEOUT_LETTERS = 46
"""Google Takeout cuts the name of a sidecar here, and then adds the number of a duplicate and .json."""

DUPLICATE = re.compile(r"(.*?)(\(\d+\))?", re.DOTALL)
EDITED = re.compile(r"-(edited|bearbeitet|modifié|editado|ha editado|modificato|bewerkt|edytowane|編集済み)$", re.I)
"""Takeout's edited copies share the sidecar of their original."""

OF_CAMERAS = ".thm", "m01.xml"
"""Endings of the files in which cameras keep a video's date."""

SUBTITLES = (".srt", ".ass", ".ssa", ".vtt", ".sub", ".idx", ".sup", ".smi")
APPLE_EDITS = ".aae"
FAT_TICK_S = 2


class Change(NamedTuple):
    """Describe what became of a picture. turn: applied to its pixels. before, after: upright width and height."""

    turn: Orientation
    before: tuple[int, int]
    after: tuple[int, int]


def copy_sidecars(source: Path, target: Path, is_video: bool, overwrite: bool = False) -> None:
    """Copy the sidecars of a source under the name of its result. Raises OSError or OseDiffError.

    overwrite: replace earlier copies, except those that were edited since.
    """
    for sidecar, name in find_sidecars(source, target, is_video).items():
        copy = target.with_name(name)
        if copy.exists() and (not overwrite or copy.samefile(sidecar) or is_newer(copy, sidecar)):
            continue
        data = sidecar.read_bytes()
        if sidecar.suffix.lower() == ".xmp":
            data = adapt_xmp(data, measure_change(source, target, is_video))
        if copy.exists() and copy.read_bytes() != data and (kept := find_moved(target)):  # it may belong to that file
            copy.rename(add_number(copy.with_name(name.replace(target.stem, kept.stem, 1)), os.path.lexists))
        write_copy(copy, data, sidecar, target)


def find_moved(target: Path) -> Path | None:
    """Return the file that was moved aside last to make way for a result."""
    moved = target.parent.glob(f"{glob.escape(target.stem)} (edited)*{target.suffix}")
    return max(moved, key=os.path.getctime, default=None)


def copy_subtitles(source: Path, target: Path) -> None:
    """Copy the subtitles beside a video to the name of its result; what is there already stays. Raises OSError."""
    names = list_candidates(source.parent, source.parent.stat().st_mtime_ns)
    for name in chain.from_iterable(names.values()):
        if name.startswith(f"{source.stem}.") and name.lower().endswith(SUBTITLES):
            copy = target.with_name(target.stem + name.removeprefix(source.stem))
            if not copy.exists() and (path := source.with_name(name)).is_file():
                write_copy(copy, path.read_bytes(), path, target)


def is_newer(copy: Path, original: Path) -> bool:
    return copy.stat().st_mtime > original.stat().st_mtime + FAT_TICK_S


def check_sidecars(source: Path, strict: bool) -> list[str]:
    """Return a note on a sidecar that cannot follow its file. strict: raise OutputError instead."""
    names = list_candidates(source.parent, source.parent.stat().st_mtime_ns)
    edits = find_neighbour(source, source.stem + APPLE_EDITS, names)  # they are valid for the original alone
    if edits is None:
        return []
    note = f"the edits of Apple Photos in {edits.name} are left out; export the edited version to keep them"
    if strict:
        raise OutputError(f"{source}: with --strict nothing may be lost, but {note}")
    return [note]


def find_sidecars(source: Path, target: Path, is_video: bool) -> dict[Path, str]:
    """Return each sidecar of a source, and its name beside the result."""
    wanted = [(source.name, target.name, ".xmp"), (source.stem, target.stem, ".xmp")]
    wanted += [(source.stem, target.stem, ending) for ending in OF_CAMERAS if is_video]
    found: dict[Path, str] = {}
    names = list_candidates(source.parent, source.parent.stat().st_mtime_ns)
    if not names:
        return found
    for old, new, ending in wanted:
        if sidecar := find_neighbour(source, old + ending, names):
            found[sidecar] = new + sidecar.name[-len(ending) :]
    for name, ending in list_takeout_names(source):
        if sidecar := find_neighbour(source, name, names):
            if source.name == target.name:  # importers know how Takeout shortens and numbers its names
                return found | {sidecar: sidecar.name}
            return found | {sidecar: target.name + ending}
    return found


def list_takeout_names(source: Path) -> list[tuple[str, str]]:
    """Return the names that Takeout may have given a file's sidecar, the likeliest first, and their plain endings."""
    numbered = DUPLICATE.fullmatch(source.stem)
    assert numbered is not None
    stems = [(source.stem, ""), (numbered[1], numbered[2] or "")]
    stems += [(EDITED.sub("", stem), number) for stem, number in stems]
    names = []
    for stem, number in stems:
        for label in (TAKEOUT, ""):
            whole = stem + source.suffix + label
            names += [(f"{name}{number}.json", f"{label}.json") for name in (whole, whole[:TAKEOUT_LETTERS])]
        names += [(f"{stem}{source.suffix}{TAKEOUT[:end]}{number}.json", ".json") for end in range(1, len(TAKEOUT))]
    return [*names, (f"{source.stem}.json", ".json")]


def find_neighbour(source: Path, name: str, names: dict[str, list[str]]) -> Path | None:
    """Return the file of this name beside a source, in any letter case. names: from `list_candidates`."""
    spellings = sorted(names.get(name.lower(), ()), key=lambda one: not one.startswith(source.stem))
    return next(filter(Path.is_file, map(source.with_name, spellings)), None)


@lru_cache(8)  # a folder of thousands of photographs is listed once
def list_candidates(folder: Path, modified_ns: int) -> dict[str, list[str]]:  # noqa: ARG001 - part of the key
    """Return the names in a folder that sidecars may have, by their lower case."""
    names: dict[str, list[str]] = {}
    for name in os.listdir(folder):  # noqa: PTH208
        if name.lower().endswith((".xmp", ".json", APPLE_EDITS, *OF_CAMERAS, *SUBTITLES)):
            names.setdefault(name.lower(), []).append(name)
    return names


def measure_change(source: Path, target: Path, is_video: bool) -> Change:
    if not is_video:
        turn, before = read_geometry(source)
        return Change(turn, before, read_geometry(target)[1])
    result = probe(target)
    old = AnimationSource(source).info if is_animation(source) else probe(source)
    is_turned = result.orientation == UPRIGHT  # not with --keep-rotation
    return Change(old.orientation if is_turned else UPRIGHT, (old.width, old.height), (result.width, result.height))


@in_any_encoding
def adapt_xmp(data: bytes, change: Change) -> bytes:
    """Return an XMP sidecar for the upright, upscaled picture."""
    turn, before, after = change
    stated = read_orientation(data)
    xmp = turn_xmp(data, turn, before[::-1] if turn.transpose else before)
    if stated in ORIENTATIONS:
        xmp = set_orientation(xmp, subtract_turn(ORIENTATIONS[stated], turn))
    return resize_xmp(xmp, after, (after[0] / before[0], after[1] / before[1]))


def subtract_turn(stated: Orientation, applied: Orientation) -> int:
    """Return the orientation tag that is left to apply: a rotation that only the sidecar knows stays in it."""
    corners = np.arange(4).reshape(2, 2)
    fitting = (value for value, rest in ORIENTATIONS.items() if np.array_equal(rest(applied(corners)), stated(corners)))
    return next(fitting, 1)


def write_copy(path: Path, data: bytes, original: Path, result: Path) -> None:
    """Write a file whole or not at all, with the date of its original, and as private as the result."""
    remove_leftovers(path)
    with replacing(path, name_part(path)) as part:
        match_privacy(part, result)
        part.write_bytes(data)
        status = original.stat()
        with suppress(OSError):  # some network drives refuse
            os.utime(part, ns=(status.st_atime_ns, status.st_mtime_ns))
