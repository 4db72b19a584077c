"""Turn what the user names into single jobs: a source and where its result goes."""

import os
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

import click

from cli.jobs.typed import names_folder
from cli.jobs.wildcards import matching
from cli.printing import say
from image_core.errors import MediaError
from osediff_video.files.disc_images import disc_advice, refuse_disc
from osediff_video.files.suffixes import (
    CONTAINERS,
    FRAME_NAMES,
    PIPE,
    ending,
    is_image,
    is_media,
    is_pattern,
    is_photo,
    split_pattern,
)
from osediff_video.files.target import create_folder, default_target, find_result_stem, result_name
from osediff_video.options.video import VideoOptions
from osediff_video.sources.kinds import kind_of, left_out, list_visible, without_litter
from osediff_video.sources.names import resolved_label
from osediff_video.workflow.batch.naming import separate_targets
from osediff_video.workflow.batch.walk import Found, walk

FOR_PHOTOS = "for photographs, use osediff-video image or osediff-video restore"


def jobs(
    named: tuple[Path, ...],
    output: Path | None,
    scale: str,
    options: VideoOptions | None = None,
    container: str | None = None,
) -> list[tuple[Path, Path]]:
    """Return (source, target) for every video below what was named. Raises UsageError.

    A folder is a sequence if it holds images, otherwise a tree of videos and sequences that is mirrored under the
    output. scale: what the names of results say of their size. options: they decide what "auto" is.
    container: such as "mp4", for the results that the output does not name.
    """
    sources = without_litter([path for name in named for path in expanded(name)])
    trees = {path for path in sources if is_video_folder(path, output)}
    several = len(sources) > 1 or bool(trees)
    if several and output is not None and is_pattern(output):
        raise click.UsageError(f"several sources need a folder as output, got the pattern {output}")
    if several and output is not None and output.suffix.lower() in CONTAINERS and not names_folder(output):
        raise click.UsageError(f"several sources need a folder as output, got {output}; --format sets their type")
    pairs = []
    for source in sources:
        if source in trees:
            root = output or source.resolve().with_name(f"{source.resolve().name}_{scale}")
            inner = sources_below(source, root)
            names = {path: result_name(path, resolved_label(path, scale, options)) for path in inner}
            pairs += [(path, root / path.relative_to(source).parent / name) for path, name in names.items()]
        else:
            pairs.append((source, video_target(source, output, scale, several, options)))
    for source, _ in pairs:
        note_album(source)
    if container:
        pairs = [(source, apply_container(source, target, output, container)) for source, target in pairs]
    return without_results(told_apart(pairs, "sources"))


def note_album(source: Path) -> None:
    """Name the commands for photographs where a folder of them is about to be read as a video."""
    if not source.is_dir():
        return

    from osediff_video.sources.albums import is_album

    if os.access(source, os.R_OK) and is_album(source):  # the job reports a folder that cannot be read
        say(f"warning: {source}: looks like an album, but is read as the frames of one video; {FOR_PHOTOS}")


def apply_container(source: Path, target: Path, output: Path | None, container: str) -> Path:
    """Return the target as a file of this type. Raises UsageError where the output names another."""
    suffix = f".{container}"
    if output is not None and target == output / FRAME_NAMES:
        target = output
    if target != output:
        is_sequence = source.is_dir() or is_pattern(source)
        return target.with_name(target.name + suffix) if is_sequence else target.with_suffix(suffix)
    if target == PIPE:
        raise click.UsageError("--format is for files; for standard output, use --pipe-format")
    if names_folder(target):
        return target / (split_pattern(source)[0].resolve().name + suffix)
    if target.suffix.lower() != suffix:
        raise click.UsageError(f"--format {container} contradicts --output {target}; a folder needs a / at its end")
    return target


def without_results(pairs: list[tuple[Path, Path]]) -> list[tuple[Path, Path]]:
    """Return the pairs but for sources that are results of others, which *.mp4 and folders hold on the second day."""
    makers = {target.absolute(): source for source, target in pairs}
    stems = {target.with_suffix("") for target in makers if target.name}
    by_stem = {(source.parent, source.stem): source for source, _ in pairs}

    def is_result(source: Path) -> bool:
        beginnings = ((source.parent, source.stem[:end]) for end, letter in enumerate(source.stem) if letter == "_")
        if any(is_earlier_result(source, by_stem[key]) for key in beginnings if key in by_stem):
            return True
        # one that would be written over itself is refused later, by its name
        return makers.get(source.absolute(), source) != source or find_result_stem(source.absolute()) in stems

    results = {source for source, _ in pairs if is_result(source)}
    if left := [source.name for source, _ in pairs if source in results]:
        say(f"note: left out, as results of others: {', '.join(left[:5])}{', ...' * (len(left) > 5)}")
    return [(source, target) for source, target in pairs if source not in results]


def is_earlier_result(path: Path, source: Path) -> bool:
    from osediff_video.job.result_store import is_made_of

    with suppress(OSError, MediaError):  # its own job reports that
        return path.is_file() and is_made_of(path, source)
    return False


def told_apart(pairs: list[tuple[Path, Path]], what: str) -> list[tuple[Path, Path]]:
    """Return the pairs with the ending of the source in the names of results that would be the same.

    Raises UsageError where that does not help.
    """
    named = separate_targets(pairs)
    target, count = Counter(target for _, target in named).most_common(1)[0]
    if count > 1:
        raise click.UsageError(f"two {what} would both be written to {target}; use different names or folders")
    return named


def in_folder(output: Path | None, usual: Path) -> Path:
    """Return where one result goes: `output`, or its usual name in it where that is a folder, or the usual place."""
    if output is None or not names_folder(output):
        return output or usual
    create_folder(output)
    return output / usual.name


def creates_folders(pairs: list[tuple[Path, Path]], named: tuple[Path, ...], output: Path | None) -> bool:
    """Return whether missing folders are created: for several results, and for an output that names a folder."""
    is_mirrored = any(source not in named for source, _ in pairs)
    is_asked = output is not None and names_folder(output) and any(source.exists() for source, _ in pairs)
    return is_mirrored or is_asked or (len(named) > 1 and output is not None)


def expanded(name: Path) -> Iterator[Path]:
    """Yield the path itself, or what a pattern matches that the shell left alone."""
    if any(mark in str(name) for mark in "*?[") and not name.exists() and not is_pattern(name):
        matches = matching(str(name))
        if not matches:
            raise click.UsageError(f"{name}: no such file, and nothing matches it as a pattern")
        yield from matches
    else:
        yield name


def holds_images(folder: Path, output: Path | None = None) -> bool:
    """Return whether a folder is a sequence of frames: it holds images and no video, or nothing at all.

    output: if it names a video, neither that nor other videos made of the folder count.
    """
    paths = list_visible(folder)
    if not any(map(is_image, paths)):
        return not paths
    videos = (path for path in paths if kind_of(path) == "video")
    if output is None or not ending(output):
        return not any(videos)

    from osediff_video.job.result_store import is_made_of

    return all(video.resolve() == output.resolve() or is_made_of(video, folder) for video in videos)


def is_video_folder(source: Path, output: Path | None) -> bool:
    """Return whether a source stands for the videos and sequences below it. output: as in `holds_images`."""
    return source.is_dir() and not holds_images(source, output)


def sources_below(folder: Path, root: Path) -> list[Path]:
    """Return every video and every folder of frames below `folder`, then what cannot be read; say what is left out.

    root: of the results, which are no sources. Raises UsageError where there is nothing to do.
    """
    by_folder: dict[Path, list[Found]] = {}
    discs: list[Path] = []
    failed: list[Path] = []  # their jobs say why, and fail
    for one in walk(folder, root):
        if one.kind == "disc":
            discs.append(one.path)
        elif one.kind == "failed":
            failed.append(one.path)
        elif one.kind != "skipped":
            by_folder.setdefault(one.path.parent, []).append(one)
    found: list[Path] = []
    others: list[Path] = []
    for inner, files in by_folder.items():
        videos = [one.path for one in files if one.kind == "video"]
        if not videos and any(is_image(one.path) for one in files):
            found.append(inner)
            others += [one.path for one in files if one.kind == "unreadable"]
        else:
            found += videos
            others += [one.path for one in files if one.kind != "video"]
    for disc in discs[: None if found else -1]:
        say(f"note: left out: {disc}: {disc_advice(disc)}")
    if discs and not found:
        refuse_disc(discs[-1])
    note = left_out(without_companions(others, found))
    if not (found or failed):
        raise click.UsageError(f"{folder}: holds neither images nor videos{note and f', but {note}'}")
    if note:
        say(f"note: {folder}: {len(found)} to make; left out: {note}")
    if any(map(is_photo, others)):
        say(f"hint: {FOR_PHOTOS}")
    return sorted(found) + failed


def without_companions(paths: Iterable[Path], sources: list[Path]) -> set[Path]:
    """Return the files that follow none of the sources."""
    from osediff_video.job.companions.finding import find_companions

    return set(paths).difference(*(find_companions(source, source) for source in sources))


def video_target(
    source: Path, output: Path | None, scale: str, several: bool, options: VideoOptions | None = None
) -> Path:
    """Return where the result of `source` goes: `output` itself, a file of its name inside it, or beside the source."""
    if source == PIPE:
        if output is None:
            raise click.UsageError("reading from a pipe needs --output")
        return output
    scale = resolved_label(source, scale, options)
    if output is None:
        return default_target(source, scale)
    if output == PIPE:
        return output
    if several or (names_folder(output) and not source.is_dir() and not is_pattern(source)):
        return output / result_name(source, scale)
    is_video_name = bool(ending(output)) and not output.is_dir()  # even with a slash
    if names_folder(output) and is_media(output) and not is_video_name:  # only frames' names show that it is no file
        return output / FRAME_NAMES
    return output
