"""Write text subtitles that are not UTF-8 to files beside the result, with their bytes unchanged.

A conversion to another subtitle format needs the text, and no container says which code page it is in.
"""

import io
import itertools
import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import av

from image_core.errors import OutputError
from image_core.storage.files import replacing
from osediff_video.files.privacy import make_private
from osediff_video.media.container import KEEP_BYTES
from osediff_video.media.cut import Cut
from osediff_video.media.stream_plan import StreamPlan
from osediff_video.media.streams import OtherStreams
from osediff_video.types import Jump

MUXERS = {"ass": "ass", "ssa": "ass", "webvtt": "webvtt"}
"""FFmpeg's muxer for each codec that is not written as SubRip."""

SUFFIXES = {"ass": ".ass", "webvtt": ".vtt", "srt": ".srt"}

LANGUAGE = re.compile(r"[A-Za-z]{2,3}(-[A-Za-z0-9]{2,8})?")
"""A language tag that is safe in a file name."""


@dataclass(frozen=True)
class SubtitleFile:
    """Hold one subtitle stream as the content of a file. ending: of its name, such as ".rus.srt"."""

    plan: StreamPlan
    ending: str
    data: bytes


def extract_subtitles(source: Path, plan: StreamPlan, cut: Cut, jumps: Sequence[Jump]) -> SubtitleFile | None:
    """Return a subtitle stream with the times of the result; None if the cut has no lines of it.

    Raises MediaError, or what PyAV raises.
    """
    muxer = MUXERS.get(plan.codec, "srt")
    action = "unpack" if plan.codec == "mov_text" else "copy"
    cut = replace(cut, start_s=cut.shift_s)  # a line before zero would make the muxer delay all lines
    written = io.BytesIO()
    with (
        av.open(written, "w", format=muxer, metadata_errors=KEEP_BYTES) as output,
        OtherStreams(source, [replace(plan, action=action, to=muxer)], output, cut, jumps) as others,
    ):
        others.mux_until(None)
        language = others.container.streams[plan.index].metadata.get("language", "")
    if not written.getvalue():  # PyAV writes the header with the first packet
        return None
    label = f".{language}" if LANGUAGE.fullmatch(language) else ""
    return SubtitleFile(plan, label + SUFFIXES[muxer], written.getvalue())


def write_subtitle_files(files: Sequence[SubtitleFile], source: Path, target: Path, is_private: bool) -> list[str]:
    """Write the files beside `target`, and return a note on each. Raises OutputError."""
    notes = []
    for file in files:
        try:
            path = write_subtitle_file(file, source, target, is_private)
        except OSError as error:
            raise OutputError(
                f"{target}: its subtitles cannot be written beside it ({error.strerror}); all finished frames are "
                "kept: make room or choose another container and run again"
            ) from error
        notes.append(
            f"{file.plan.name} is not UTF-8, so it cannot become {file.plan.to}: its text is written unchanged to "
            f"{path.name} instead; choose its encoding in the player"
        )
    return notes


def write_subtitle_file(file: SubtitleFile, source: Path, target: Path, is_private: bool) -> Path:
    """Write a file under the first free name, unless an earlier run has written it. Raises OSError."""
    for ending in number_endings(file.ending):
        path = target.with_name(target.stem + ending)
        if path.is_file() and path.read_bytes() == file.data:
            return path
        # subtitle files beside the source may be copied to the same name later
        is_reserved = os.path.lexists(source.with_name(source.stem + ending))
        if not (is_reserved or os.path.lexists(path)):
            break
    with replacing(path) as part:
        if is_private:
            make_private(part)
        part.write_bytes(file.data)
    return path


def number_endings(ending: str) -> Iterator[str]:
    """Yield ".rus.srt", ".2.rus.srt" and so on. Players expect the language right before the suffix."""
    yield ending
    for number in itertools.count(2):
        yield f".{number}{ending}"
