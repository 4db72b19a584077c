"""Write the files that finished segments hold into the folder of an image sequence."""

import os
import shutil
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing
from itertools import chain
from pathlib import Path
from typing import cast

import av
from av.video.frame import VideoFrame

from image_core.errors import OutputError
from image_core.storage.reading import open_input
from osediff_video.files.suffixes import frame_name
from osediff_video.media.container import open_container, reason
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.frame_files import choose_layout, count_threads, encode_file
from osediff_video.media.writing.reencode import PassProgress
from osediff_video.media.writing.segment import Segment
from osediff_video.prefetch import parallel_map
from osediff_video.types import Frame, ImageArray, Plane


def export_folder(
    folder: Path, segments: list[Segment], plan: EncoderPlan, target: Path, kept: Sequence[str], progress: PassProgress
) -> None:
    """Write the frames into the new folder `target`; each is on the disk when it is reported.

    kept: their names, by timestamp; without any they are numbered from 1. Raises OutputError or MediaError.
    """
    shutil.rmtree(target, ignore_errors=True)
    with closing(write_frames(folder, segments, plan, target, kept)) as written:
        for number in written:
            progress(1, number)


def write_frames(
    folder: Path, segments: list[Segment], plan: EncoderPlan, target: Path, kept: Sequence[str]
) -> Generator[int]:
    """Yield the number of each frame once it is written. Raises as `export_folder`."""

    def write(numbered: tuple[int, tuple[bytes, int]]) -> int:
        number, (data, pts) = numbered
        write_file(target / (kept[pts] if kept else frame_name(plan.frames, number)), data)
        return number

    try:
        target.mkdir(exist_ok=True)  # a file server may keep its own files in it
        files = chain.from_iterable(read_files(folder, segment, plan) for segment in segments)
        yield from parallel_map(enumerate(files, 1), write, count_threads(plan))
    except (OSError, av.FFmpegError, OutputError) as error:
        shutil.rmtree(target, ignore_errors=True)  # the next run writes them again, and a full disk gets its room back
        cause = error.__cause__ if isinstance(error.__cause__, OSError) else error
        raise OutputError(
            f"{folder}: writing the frames failed ({reason(cause)}); run the same command again to resume"
        ) from error


def write_file(path: Path, data: bytes) -> None:
    with path.open("xb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())  # on macOS, one `sync_folder` then flushes the drive's cache


def read_files(folder: Path, segment: Segment, plan: EncoderPlan) -> Iterator[tuple[bytes, int]]:
    """Yield each file of a segment with its pts. Raises OSError, FFmpegError or OseDiffError."""
    if not segment.file_bytes:  # releases up to 0.13.0 stored FFV1
        for frame, pts in stored_frames(folder, [segment]):
            pixels = frame.to_ndarray(format=choose_layout(plan))
            alpha = cast(Plane, pixels[..., 3]) if plan.alpha else None
            yield encode_file(Frame(cast(ImageArray, pixels[..., :3]), alpha=alpha), plan), pts
        return
    with open_input(segment.file(folder)) as file:
        for size, pts in zip(segment.file_bytes, segment.order, strict=True):
            if len(data := file.read(size)) < size:
                raise OutputError(f"{segment.file(folder).name} cannot be read whole")
            yield data, pts


def stored_frames(folder: Path, segments: list[Segment]) -> Generator[tuple[VideoFrame, int]]:
    """Yield every frame of lossless segments with its exact pts. Raises OSError, FFmpegError or OseDiffError."""
    for segment in segments:
        with open_container(segment.file(folder)) as container:
            stream = container.streams.video[0]
            stream.codec_context.thread_count = 1
            try:
                yield from zip(container.decode(stream), sorted(segment.order), strict=True)
            except ValueError as error:  # Matroska skips what it cannot read
                raise OutputError(f"{segment.file(folder).name} cannot be read whole") from error
