"""Find companions by their names: subtitles, audio, XMP, Takeout's JSON, and the files of cameras."""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from image_core.errors import OutputError
from osediff_video.files.suffixes import IMAGES, UNREADABLE_IMAGES, VIDEOS, is_media, is_photo
from osediff_video.files.target import fold_name
from osediff_video.job.companions.languages import find_language_ending, is_language
from osediff_video.job.result_store import find_record
from osediff_video.sources.kinds import MORE_VIDEOS

SUBTITLES = (".srt", ".ass", ".ssa", ".vtt", ".sub", ".idx", ".sbv", ".smi", ".sup", ".mks", ".scc", ".ttml")
AUDIO = (
    ".mka", ".ac3", ".eac3", ".dts", ".thd", ".aac", ".m4a", ".mp2", ".mp3", ".flac", ".wav", ".opus", ".ogg", ".wma",
    ".aif", ".aiff",
)  # fmt: skip
TIMED = (*SUBTITLES, *AUDIO)
ANY_VIDEOS = (*VIDEOS, *MORE_VIDEOS, ".mod")
SUBTITLE_FOLDERS = "subs", "subtitles"
EXTRA = re.compile(
    r"(?:(?:^|[-._ ])(?:trailer|sample)|-(?:scene|clip|interview|behindthescenes|deleted(?:scene)?|featurette|short"
    r"|extra|other))$",
    re.IGNORECASE,
)
"""Ends the name of a film's extra, by the rules of Jellyfin."""

EXCERPT = re.compile(r"(?:\b|_)(sample|trailer)(?:\b|_)")

TAKEOUT = ".supplemental-metadata"
TAKEOUT_LETTERS = 46
"""Google Takeout cuts the name of a sidecar here, and then adds the number of a duplicate and .json."""

DUPLICATE = re.compile(r"(.*?)(\(\d+\))?", re.DOTALL)
EDITED = re.compile(r"-(edited|bearbeitet|modifié|editado|ha editado|modificato|bewerkt|edytowane|編集済み)$", re.I)
"""Takeout's edited copies share the sidecar of their original."""

OF_CAMERAS = ".thm", "m01.xml"
"""Endings of the files in which cameras keep a video's date."""

APPLE_EDITS = ".aae"


def get_stem(path: Path) -> str:
    """Return what the names of companions begin with. The name of a folder of frames may have dots."""
    return path.stem if is_media(path) or path.is_file() else path.name


def find_companions(source: Path, target: Path) -> dict[Path, str]:
    """Return each companion of a source, and its name beside the target."""
    found = find_beside(source, target)
    if not is_photo(target):
        found |= find_by_language(source.parent, source, target)
        found |= find_in_subs(source, target)
    return found


def find_beside(source: Path, target: Path) -> dict[Path, str]:
    """Do as `find_companions` in the source's own folder."""
    stem = get_stem(target)
    wanted = [(source.name, target.name, ".xmp"), (get_stem(source), stem, ".xmp")]
    found: dict[Path, str] = {}
    if not is_photo(target):
        wanted += [(get_stem(source), stem, ending) for ending in OF_CAMERAS]
        found |= find_timed(source.parent, source, target)
    for old, new, ending in wanted:
        if path := find_named(source.parent, old + ending):
            found[path] = new + path.name[-len(ending) :]
    for name, ending in list_takeout_names(source):
        if path := find_named(source.parent, name):
            is_renamed = source.name != target.name  # else importers know how Takeout shortens and numbers names
            return found | {path: target.name + ending if is_renamed else path.name}
    return found


def find_timed(folder: Path, source: Path, target: Path) -> Iterator[tuple[Path, str]]:
    """Yield the subtitles and audio files in a folder that are named after a source, and after no other video more."""
    rivals = [base for video in list_rivals(source, ANY_VIDEOS) for base in (video.name, video.stem)]
    if source.name != target.name:  # a result takes no file from its source, unless that has its full name
        rivals = [*(base for base in rivals if base != target.stem), target.name]
    for path in list_alike(folder, source.name):
        fits = {old: measure_fit(path.name, old) for old in (source.name, get_stem(source))}
        old = max(fits, key=fits.__getitem__)
        is_best = fits[old] >= max([1, *(measure_fit(path.name, base) for base in rivals)])
        if is_best and path.suffix.lower() in TIMED and path.is_file():
            new = target.name if old != get_stem(source) else get_stem(target)
            yield path, ".".join([new, *path.name.split(".")[old.count(".") + 1 :]])


def find_by_language(folder: Path, source: Path, target: Path) -> Iterator[tuple[Path, str]]:
    """Do as `find_timed` for files whose language follows no dot, as in Film_de.srt and Film (English).srt."""
    stem = fold_name(get_stem(source))
    for path in list_alike(folder, stem, is_prefix=True):
        ending = find_language_ending(path.name, stem)
        if ending and path.suffix.lower() in TIMED and path.is_file():
            videos = (*list_rivals(source.with_name(path.name), ANY_VIDEOS), target)
            rivals = (video.stem for video in videos if len(fold_name(video.stem)) > len(stem))
            if not any(measure_fit(path.name, rival) for rival in rivals):
                yield path, get_stem(target) + ending


def find_in_subs(source: Path, target: Path) -> Iterator[tuple[Path, str]]:
    """Yield the subtitles of a video in Subs/, Subs/NAME/ and Subs/LANGUAGE/, and their names beside the target."""
    stem = get_stem(target)
    for subs in (path for name in SUBTITLE_FOLDERS for path in list_alike(source.parent, name) if path.is_dir()):
        named = dict([*find_timed(subs, source, target), *find_by_language(subs, source, target)])
        yield from named.items()
        for folder in sorted(subs.glob("[!.]*/")):
            if fold_name(folder.name) == fold_name(source.stem):
                yield from ((path, f"{stem}.{path.name}") for path in list_subtitles(folder))
            elif is_language(folder.name):
                for path, name in find_timed(folder, source, target):
                    yield path, f"{stem}.{folder.name}{name.removeprefix(stem)}"
        for path in list_subtitles(subs) if is_only_film(source, target) else ():
            is_episode = named and name_series(path.stem) == name_series(source.stem)
            if path not in named and not is_episode:
                yield path, f"{stem}.{path.name}"


def list_subtitles(folder: Path) -> list[Path]:
    return [path for path in sorted(folder.glob("[!.]*")) if path.suffix.lower() in SUBTITLES]


def name_series(stem: str) -> str:
    """Return what the names of a series share: all before the first number."""
    return re.split(r"\d", fold_name(stem))[0]


def is_only_film(source: Path, target: Path) -> bool:
    """Return whether the other videos in a folder are only results, samples and extras."""
    videos = (path for path in source.parent.glob("[!.]*") if path.suffix.lower() in ANY_VIDEOS)
    others = (path for path in videos if path.name not in (source.name, target.name))
    return all(is_extra(path, source) or find_record(path) for path in others)


def is_extra(video: Path, film: Path) -> bool:
    """Return whether a name marks an extra. A word that the film's name has too is part of a title."""
    marks = set(EXCERPT.findall(video.stem.lower())).difference(EXCERPT.findall(film.stem.lower()))
    return bool(marks or EXTRA.search(video.stem))


def list_sharing(path: Path, target: Path) -> list[Path]:
    """Return the other videos and photographs that a file beside a result is named after as much."""
    kinds = ANY_VIDEOS if path.suffix.lower() in TIMED else (*ANY_VIDEOS, *IMAGES, *UNREADABLE_IMAGES)
    own = max(1, measure_fit(path.name, target.name), measure_fit(path.name, get_stem(target)))
    rivals = (rival for rival in list_rivals(path, kinds) if fold_name(rival.name) != fold_name(target.name))
    return [one for one in rivals if max(measure_fit(path.name, one.name), measure_fit(path.name, one.stem)) >= own]


def is_beside_result(stem: Path) -> bool:
    """Return whether a result's name begins with this one and a dot."""
    return any(measure_fit(path.name, stem.name) and find_record(path) for path in list_alike(stem.parent, stem.name))


def check_apple_edits(source: Path, strict: bool) -> list[str]:
    """Return a note on edits that are valid for the original alone. strict: raise OutputError instead."""
    edits = find_named(source.parent, source.stem + APPLE_EDITS)
    if edits is None:
        return []
    note = f"the edits of Apple Photos in {edits.name} are left out; export the edited version to keep them"
    if strict:
        raise OutputError(f"{source}: with --strict nothing may be lost, but {note}")
    return [note]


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
    return list(dict.fromkeys([*names, (f"{source.stem}.json", ".json")]))  # the stems are mostly equal


def measure_fit(name: str, base: str) -> int:
    """Return how well a name continues another with a dot: 0 if not, more for a longer one and in its letter case."""
    return 2 * len(fold_name(base)) + name.startswith(base) if fold_name(name).startswith(f"{fold_name(base)}.") else 0


def find_named(folder: Path, name: str) -> Path | None:
    """Return the file of this name, in any letter case; that with the same stem first."""
    found = [path for path in list_alike(folder, name) if fold_name(path.name) == fold_name(name) and path.is_file()]
    return min(found, key=lambda path: not name.startswith(path.stem), default=None)


def list_rivals(path: Path, suffixes: tuple[str, ...]) -> list[Path]:
    return [one for one in list_alike(path.parent, path.name) if one.suffix.lower() in suffixes and one != path]


def list_alike(folder: Path, name: str, is_prefix: bool = False) -> list[Path]:
    """Return the entries of a folder that have this name up to its first dot. is_prefix: or that begin with that."""
    key = fold_name(name).partition(".")[0]
    with suppress(OSError):  # it may be entered, but not listed
        index = index_names(folder.absolute(), folder.stat().st_mtime_ns)
        keys = [other for other in index if other.startswith(key)] if is_prefix else [key]
        return sorted(folder / found for other in keys for found in index.get(other, ()))
    return []


@lru_cache(8)  # a folder of thousands of photographs is listed once
def index_names(folder: Path, modified_ns: int) -> dict[str, list[str]]:  # noqa: ARG001 - part of the key
    index: dict[str, list[str]] = {}
    for name in os.listdir(folder):  # noqa: PTH208
        index.setdefault(fold_name(name).partition(".")[0], []).append(name)
    return index
