"""Choose the videos of a library, name their versions by the rules of Jellyfin, and let other programs go first."""

import os
import re
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

import psutil

from image_core.errors import MediaError, OseDiffError
from osediff_video.files.suffixes import is_video
from osediff_video.files.target import result_name
from osediff_video.job.companions.finding import EXTRA
from osediff_video.job.ending import is_made
from osediff_video.job.folder import job_folder
from osediff_video.job.result_store import find_record
from osediff_video.media.probe import probe
from osediff_video.options.parsing import parse_size
from osediff_video.options.video import VideoOptions
from osediff_video.planning.output_format import output_size
from osediff_video.sources.aspect import with_aspect
from osediff_video.sources.corrections import rotated_info
from osediff_video.sources.cropping import choose_window, cropped_info
from osediff_video.types import VideoInfo
from osediff_video.workflow.batch.task import Task

SIZE_LABEL = re.compile(r" - \d{2,4}[pi]$")
NICE = 15

PART = re.compile(r"(?:[ _.-]+|(?<=[])}]))[(\[]?(?:cd|dvd|part|pt|dis[ck])[ _.-]*(?:\d+|[a-d])[)\]]?$", re.IGNORECASE)


def look(source: Path, only_below: str | None) -> tuple[VideoInfo | None, str | None]:
    """Return the facts of a video of a library, and why it is not made, None where it is. Raises MediaError.

    Of a folder of frames, and of what this program made, nothing is read. only_below: a size such as 720p; what does
    not lie inside it, lying or standing, is large enough.
    """
    if not source.is_file():
        return None, None
    if is_made(source):
        return None, "made by osediff-video before"
    info = probe(source)
    if only_below is not None:
        short, long = sorted(parse_size(only_below, 9, 16))
        if min(info.height, info.width) >= short or max(info.height, info.width) >= long:
            return info, f"not below {only_below}"
    return info, None


def version_name(source: Path, info: VideoInfo, scale: float, size: str | None, is_taken: bool = False) -> str:
    """Return the name by which media servers group a result with its source: "Film (1999) - 1080p.mkv".

    is_taken: another source's result has this name; "Film (1999) - 1080p (avi).mkv" says of which it is. Raises
    OutputError.
    """
    height, width = output_size(info.height, info.width, scale, size, info.sample_aspect_ratio)
    lines = max(min(height, width), round(max(height, width) * 9 / 16))  # wide films have fewer lines than their name
    title, mark = split_mark(source)
    base = SIZE_LABEL.sub("", title)
    which = f" ({source.name.removeprefix(base).strip(' -.')})" if is_taken else ""
    return f"{base} - {lines}p{which}{mark}{Path(result_name(source, 'x')).suffix}"


def version_in(
    folder: Path, source: Path, info: VideoInfo, scale: float, options: VideoOptions, is_taken: bool = False
) -> Path:
    """Return the path of `version_name` in a folder; work begun when a preset went by its scale keeps that name."""
    with suppress(MediaError):  # the job itself tells of it
        info = with_aspect(rotated_info(info, options.rotate), options.aspect)
        info = cropped_info(info, choose_window(info, options.crop))
    former = folder / version_name(source, info, scale, options.size, is_taken)
    if find_record(former) or job_folder(former).is_dir():
        return former
    return folder / version_name(source, info, scale, options.effective_size, is_taken)


def name_version(task: Task, folder: Path | None, only_below: str | None, is_taken: Callable[[Path], bool]) -> Task:
    """Return a task as a version for media servers, or with the reason to skip it.

    folder: of the version; None keeps the target. is_taken: whether a name belongs to another source.
    """
    with suppress(OseDiffError):  # the job itself tells of it
        info, reason = look(task.source, only_below)
        if reason or info is None or folder is None:
            return replace(task, skip=reason or "")
        name = partial(version_in, folder, task.source, info, task.options.scale, task.video)
        target = name().with_suffix(task.target.suffix)
        if is_taken(target):
            target = name(is_taken=True).with_suffix(task.target.suffix)
        if target.exists() and not is_made(target):  # an original, which --overwrite is not meant for
            return replace(task, skip="there in that size")
        return replace(task, target=target)
    return task


def stay_behind_others() -> None:
    """Let other programs go first at the processor and the disk, as far as the system has an order."""
    process = psutil.Process()
    with suppress(psutil.Error, OSError):
        if os.name == "nt":
            process.nice(psutil.IDLE_PRIORITY_CLASS)
        elif sys.platform == "linux":
            for thread in process.threads():  # each has a priority of its own; later ones take that of their maker
                os.setpriority(os.PRIO_PROCESS, thread.id, NICE)
        else:  # elsewhere the ids of threads are no process ids
            os.setpriority(os.PRIO_PROCESS, 0, NICE)
    with suppress(psutil.Error, OSError, AttributeError):  # macOS has none for disks
        process.ionice(psutil.IOPRIO_VERYLOW if os.name == "nt" else psutil.IOPRIO_CLASS_IDLE)


def split_mark(video: Path) -> tuple[str, str]:
    """Split the name of a video into its title and a mark such as "-trailer" or " cd1", which counts only when last."""
    folder, stem = video.absolute().parent.name, video.stem
    after = len(folder) if stem.lower().startswith(folder.lower()) else 0  # "Part 2" may belong to the film's title
    found = EXTRA.search(stem, after) or PART.search(stem, after)
    if found is None:
        return stem, ""
    return stem[: found.start()] or stem, found[0] if found[0][0] in " _.-" else f"-{found[0]}"


def groups_versions(folder: Path) -> bool:
    """Return whether the videos of a folder are grouped: all names but those of extras begin with the folder's."""
    names = [path.stem.lower() for path in folder.iterdir() if is_video(path) and not path.name.startswith(".")]
    return all(name.startswith(folder.absolute().name.lower()) for name in names if not EXTRA.search(name))
