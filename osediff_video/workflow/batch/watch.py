"""Watch a folder for files that arrive, and hand each on when it is complete."""

import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from image_core.errors import MediaError, OutputError
from osediff_video.job.companions.finding import ANY_VIDEOS, DEEPEST_FOLDER, TIMED, find_companions
from osediff_video.workflow.batch.walk import Found, walk

POLL_S = 1.0
PARTIAL = (".part", ".partial", ".filepart", ".crdownload", ".download", ".opdownload", ".tmp", ".temp", ".!qb", ".!ut")

Stamp = tuple[int, int]


def check_watched(folder: Path, output: Path) -> None:
    """Refuse folders that cannot be watched or written to. Raises MediaError or OutputError."""
    if not folder.is_dir():
        raise MediaError(f"{folder}: no such folder to watch")
    if output.exists() and not output.is_dir():
        raise OutputError(f"{output}: exists and is not a folder; choose another folder for results")
    if output.resolve() == folder.resolve():
        raise OutputError(f"{output}: is the watched folder, where results would be upscaled again; choose another")
    if not output.is_dir() and not output.absolute().parent.is_dir():
        raise OutputError(f"{output.absolute().parent}: no such folder; create it first")


def complete_files(
    folder: Path,
    settle_s: float,
    *,
    output: Path | None = None,
    once: bool = False,
    sleep: Callable[[float], None] = time.sleep,
) -> Iterator[Path]:
    """Yield the videos and images below a folder, each when it is complete, and again when it was replaced.

    A video also comes again when one of its subtitle or audio files arrives later.

    settle_s: seconds for which size and time of change must stay as they are.
    output: folder of results, which are not upscaled again.
    once: end when all that is there was handed on, last what is empty or cannot be read, so that its job fails.
    sleep: what waits between two looks.
    """
    handed: dict[Path, Stamp] = {}
    settling: dict[Path, tuple[Stamp, float]] = {}
    while True:
        found = list(walk(folder, output, enters_discs=True))
        companions = {one.path for one in found if one.path.suffix.lower() in TIMED and not is_watched(one)}
        complete = []
        earlier = list(handed)  # what arrives together is handed on once
        for path in (*companions, *select_watched(found)):
            stamp, now = stamp_of(path), time.monotonic()
            if stamp is None or handed.get(path) == stamp:
                settling.pop(path, None)
                continue
            since = settling.get(path)
            if since is None or since[0] != stamp:
                settling[path] = (stamp, now)
            elif now - since[1] >= settle_s and not is_written_to(path):
                handed[path] = stamp
                del settling[path]
                if path in companions:
                    complete.append(path)
                else:
                    yield path
        yield from list_owners(set(complete), earlier)
        if once and not settling:
            yield from (one.path for one in walk(folder, output, enters_discs=True) if is_unreadable(one))
            return
        sleep(min(POLL_S, settle_s))


def select_watched(found: Iterable[Found]) -> list[Path]:
    """Return the videos and images. What cannot be read is passed over: a share may be away a while."""
    return sorted(one.path for one in found if is_watched(one))


def list_owners(companions: set[Path], handed: Iterable[Path]) -> list[Path]:
    """Return those of the files that one of the companions follows."""
    folders = {folder for companion in companions for folder in companion.parents[: DEEPEST_FOLDER + 2]}
    videos = (path for path in handed if path.suffix.lower() in ANY_VIDEOS and path.parent in folders)
    return [video for video in videos if not companions.isdisjoint(find_companions(video, video))]


def is_watched(found: Found) -> bool:
    """Return whether a file is a video or an image. Content alone is not enough: `a.mp4.part` is still on its way."""
    suffix = found.path.suffix.lower()
    if found.kind == "image":
        return suffix not in PARTIAL
    return found.kind == "video" and suffix in ANY_VIDEOS


def is_unreadable(found: Found) -> bool:
    is_empty = is_watched(found) and stamp_of(found.path) is None and not is_written_to(found.path)
    return is_empty or found.kind == "failed"


def stamp_of(path: Path) -> Stamp | None:
    """Return size and time of change of a file; None for an empty one, and for what is no file."""
    try:
        status = path.stat()
    except OSError:
        return None
    return (status.st_size, status.st_mtime_ns) if path.is_file() and status.st_size else None


def is_written_to(path: Path) -> bool:
    """Return whether a program has the file open for writing, where the system tells: Linux, on its own disks."""
    try:
        import fcntl
        import signal

        with path.open("rb") as file:
            fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # the usual signal of a broken lease ends a program
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_UNLCK)
    except BlockingIOError:  # no lease on what others write to
        return True
    except ImportError, AttributeError, OSError:
        return False
    return False
