"""Find companions by their names: subtitles, audio, XMP, Takeout's JSON, and the files of cameras."""

import re
from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path

from image_core.errors import OutputError
from osediff_video.files.folder_index import FolderIndex, index_folder
from osediff_video.files.suffixes import IMAGES, UNREADABLE_IMAGES, VIDEOS, is_media, is_photo
from osediff_video.files.target import fold_name
from osediff_video.job.companions.languages import (
    SEPARATORS,
    find_language_ending,
    is_language,
    is_language_tag,
    list_words,
    split_label,
)
from osediff_video.job.result_store import find_record
from osediff_video.sources.kinds import MORE_VIDEOS

SUBTITLES = (".srt", ".ass", ".ssa", ".vtt", ".sub", ".idx", ".sbv", ".smi", ".sami", ".sup", ".mks", ".scc", ".ttml")
AUDIO = (
    ".mka", ".ac3", ".eac3", ".dts", ".thd", ".aac", ".m4a", ".mp2", ".mp3", ".flac", ".wav", ".opus", ".ogg", ".wma",
    ".aif", ".aiff",
)  # fmt: skip
TIMED = (*SUBTITLES, *AUDIO)
ANY_VIDEOS = (*VIDEOS, *MORE_VIDEOS, ".mod")
TRACK_FOLDERS = "subs", "sub", "subtitles", "subtitle", "audio", "audios", "sound", "sounds", "dubs", "dub"
DEEPEST_FOLDER = 3  # as in Subs/Team/Signs/
MOST_TEAMS = 50  # more subfolders are those of videos that were renamed or removed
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
    beside = index_folder(source.parent)
    found = find_beside(beside, source, target)
    if not is_photo(target):
        found |= find_by_language(beside, beside, source, target)
        for folder in list_track_folders(beside):
            found |= find_below(folder, beside, source, target)
    return found


def find_beside(beside: FolderIndex, source: Path, target: Path) -> dict[Path, str]:
    """Do as `find_companions` in the source's own folder."""
    stem = get_stem(target)
    wanted = [(source.name, target.name, ".xmp"), (get_stem(source), stem, ".xmp")]
    found: dict[Path, str] = {}
    if not is_photo(target):
        wanted += [(get_stem(source), stem, ending) for ending in OF_CAMERAS]
        found |= find_timed(beside, beside, source, target)
    for old, new, ending in wanted:
        if path := find_named(beside, old + ending):
            found[path] = new + path.name[-len(ending) :]
    for name, ending in list_takeout_names(source):
        if path := find_named(beside, name):
            is_renamed = source.name != target.name  # else importers know how Takeout shortens and numbers names
            return found | {path: target.name + ending if is_renamed else path.name}
    return found


def find_timed(folder: FolderIndex, beside: FolderIndex, source: Path, target: Path) -> Iterator[tuple[Path, str]]:
    """Yield the subtitles and audio files in a folder that are named after a source, and after no other video more.

    beside: the source's folder.
    """
    stem = get_stem(source)
    for path in filter(is_timed, folder.list_beginning(f"{stem}.")):
        others = (video for video in list_videos_of(path, beside) if video != source)
        rivals = [base for video in others for base in (video.name, video.stem)]
        if source.name != target.name:  # a result takes no file from its source, unless that has its full name
            rivals = [*(base for base in rivals if base != target.stem), target.name]
        fits = {old: measure_fit(path.name, old) for old in (source.name, stem)}
        old = max(fits, key=fits.__getitem__)
        if all(fits[old] >= measure_fit(path.name, base) for base in rivals):
            new = target.name if old != stem else get_stem(target)
            yield path, ".".join([new, *path.name.split(".")[old.count(".") + 1 :]])


def find_by_language(
    folder: FolderIndex, beside: FolderIndex, source: Path, target: Path
) -> Iterator[tuple[Path, str]]:
    """Do as `find_timed` for files whose language follows no dot, as in Film_de.srt and Film (English).srt."""
    stem = fold_name(get_stem(source))
    for path in (path for mark in SEPARATORS for path in folder.list_beginning(stem + mark)):
        if (ending := find_language_ending(path.name, stem)) and is_timed(path):
            videos = (*list_videos_of(path, beside), target)
            rivals = (video.stem for video in videos if len(fold_name(video.stem)) > len(stem))
            if not any(measure_fit(path.name, rival) for rival in rivals):
                yield path, get_stem(target) + ending


def find_below(
    path: Path, beside: FolderIndex, source: Path, target: Path, labels: tuple[str, ...] = ()
) -> Iterator[tuple[Path, str]]:
    """Yield the companions of a video in a folder such as Subs/, and in its subfolders.

    labels: the names of the folders between the source and this one. Those of a language or a team become part of
    the companion's name.
    """
    folder = index_folder(path)
    labels = (*labels, path.name)
    stem = get_stem(target)
    words = [word for label in labels for word in split_label(label) if word.lower() not in TRACK_FOLDERS]
    start = ".".join([stem, *words])
    named = dict([*find_timed(folder, beside, source, target), *find_by_language(folder, beside, source, target)])
    yield from ((file, start + name.removeprefix(stem)) for file, name in named.items())

    loose = [file for own in folder.list_named(source.stem) for file in index_folder(own).visible if is_timed(file)]
    if all(map(is_language, words)) and is_only_film(beside, source, target):
        loose += [file for file in folder.visible if file not in named and is_loose_track(file, source, bool(named))]
    yield from ((file, ".".join([start, *split_label(file.stem)]) + file.suffix) for file in loose)

    if len(labels) < DEEPEST_FOLDER:
        for inner in list_shared_folders(folder, beside):
            yield from find_below(inner, beside, source, target, labels)


@lru_cache(16)
def list_track_folders(beside: FolderIndex) -> list[Path]:
    """Return the subfolders for subtitles or audio, such as Subs/ and RUS Sound/."""

    def is_for_tracks(name: str) -> bool:
        words = set(list_words(name))
        others = words.difference(TRACK_FOLDERS)
        return others != words and all(map(is_language, others))

    return [path for name in filter(is_for_tracks, beside.names) for path in beside.list_named(name) if path.is_dir()]


@lru_cache(256)
def list_shared_folders(folder: FolderIndex, beside: FolderIndex) -> list[Path]:
    """Return the subfolders of a language or a team: those that are named after no video."""
    stems = list_video_stems(beside)
    shared = [path for path in folder.visible if fold_name(path.name) not in stems and path.is_dir()]
    return shared if len(shared) <= MOST_TEAMS else [path for path in shared if is_language_tag(path.name)]


@lru_cache(16)
def list_video_stems(folder: FolderIndex) -> set[str]:
    return {fold_name(video.stem) for video in list_videos(folder)}


@lru_cache(16)
def list_videos(folder: FolderIndex) -> list[Path]:
    return [path for path in folder.visible if path.suffix.lower() in ANY_VIDEOS]


def list_videos_of(path: Path, beside: FolderIndex) -> list[Path]:
    """Return the videos that a file is named after."""
    return [video for video in beside.list_namesakes(path.name) if video.suffix.lower() in ANY_VIDEOS]


def is_timed(path: Path) -> bool:
    return path.suffix.lower() in TIMED and path.is_file()


def is_loose_track(path: Path, film: Path, has_named: bool) -> bool:
    """Return whether a file that is named after no video belongs to a folder's only film.

    has_named: others beside it are named after the film.
    """
    is_episode = has_named and name_series(path.stem) == name_series(film.stem)
    is_track = path.suffix.lower() in SUBTITLES or is_language_tag(path.stem)  # audio may be music
    return is_timed(path) and is_track and not is_episode


def name_series(stem: str) -> str:
    """Return what the names of a series share: all before the first number."""
    return re.split(r"\d", fold_name(stem))[0]


def is_only_film(beside: FolderIndex, source: Path, target: Path) -> bool:
    """Return whether the other videos in a folder are only results, samples and extras."""
    others = (path for path in list_videos(beside) if path.name not in (source.name, target.name))
    return all(is_extra(path, source) or find_record(path) for path in others)


def is_extra(video: Path, film: Path) -> bool:
    """Return whether a name marks an extra. A word that the film's name has too is part of a title."""
    marks = set(EXCERPT.findall(video.stem.lower())).difference(EXCERPT.findall(film.stem.lower()))
    return bool(marks or EXTRA.search(video.stem))


def list_sharing(path: Path, target: Path) -> list[Path]:
    """Return the other videos and photographs that a file beside a result is named after as much."""
    kinds = ANY_VIDEOS if path.suffix.lower() in TIMED else (*ANY_VIDEOS, *IMAGES, *UNREADABLE_IMAGES)
    own = max(1, measure_fit(path.name, target.name), measure_fit(path.name, get_stem(target)))
    namesakes = index_folder(path.parent).list_namesakes(path.name)
    others = (one for one in namesakes if one != path and fold_name(one.name) != fold_name(target.name))
    rivals = (one for one in others if one.suffix.lower() in kinds)
    return [one for one in rivals if max(measure_fit(path.name, one.name), measure_fit(path.name, one.stem)) >= own]


def is_beside_result(stem: Path) -> bool:
    """Return whether a result's name begins with this one and a dot."""
    return any(map(find_record, index_folder(stem.parent).list_beginning(f"{stem.name}.")))


def check_apple_edits(source: Path, strict: bool) -> list[str]:
    """Return a note on edits that are valid for the original alone. strict: raise OutputError instead."""
    edits = find_named(index_folder(source.parent), source.stem + APPLE_EDITS)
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


def find_named(folder: FolderIndex, name: str) -> Path | None:
    """Return the file of this name, in any letter case; that with the same stem first."""
    found = [path for path in folder.list_named(name) if path.is_file()]
    return min(found, key=lambda path: not name.startswith(path.stem), default=None)
