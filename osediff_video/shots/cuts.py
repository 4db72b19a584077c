"""Mark scene changes in a stream of frames, as detected or as listed."""

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

from image_core.errors import MediaError
from image_core.storage.text import read_text
from osediff_video.options.parsing import parse_time
from osediff_video.shots.edits import MOST_REACH, Edit, find_edits
from osediff_video.types import Frame, VideoInfo

SETTLED = MOST_REACH + 2
"""Frames after which detection no longer depends on where decoding began."""


def mark_cuts(frames: Iterable[Frame], rate: Fraction = Fraction(25), lookahead: int | None = None) -> Iterator[Frame]:
    """Yield the frames with `cut` set on those that begin a scene; runs a few frames behind its input."""
    for frame, edit in find_edits(frames, rate, lookahead):
        yield replace(frame, cut=edit is Edit.CUT)


def mark_listed_cuts(frames: Iterable[Frame], times: list[Fraction], info: VideoInfo) -> Iterator[Frame]:
    """Yield the frames, `cut` set on the first at or after each of `times`: sorted, seconds from the first frame."""
    last: Fraction | None = None
    for frame in frames:
        now = info.since_start(frame.pts)
        yield replace(frame, cut=last is None or bisect_right(times, now) > bisect_right(times, last))
        last = now


def read_cut_list(path: Path) -> list[Fraction]:
    """Read times, one per line, in seconds or h:mm:ss. Raises MediaError for a file that is no such list."""
    times: list[Fraction] = []
    try:
        for number, line in enumerate(read_text(path).split("\n"), 1):
            if line.strip() and not line.lstrip().startswith("#"):
                try:
                    times.append(parse_time(line))
                except ValueError as error:
                    raise ValueError(f"line {number}: {error}") from error
    except FileNotFoundError as error:
        raise MediaError(f"{path}: no such file; expected a list of scene changes, one per line") from error
    except (OSError, ValueError) as error:
        raise MediaError(f"{path}: not a list of scene changes, one per line ({error})") from error
    if not times:
        raise MediaError(f"{path}: lists no scene changes; write one time per line, or use --cuts off")
    return sorted(times)
