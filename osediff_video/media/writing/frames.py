"""Export finished segments as an image sequence, on all cores."""

import shutil
from collections.abc import Generator, Sequence
from contextlib import closing
from pathlib import Path
from typing import cast

import av
from av.video.frame import VideoFrame

from image_core.device.free_memory import free_ram
from image_core.device.processor import default_threads
from image_core.errors import OutputError
from osediff_video.files.suffixes import frame_name
from osediff_video.images.encode import encode
from osediff_video.images.image_file import ImageFile, pixels_of, wrap_frame, write_image
from osediff_video.images.sampling import Sampling
from osediff_video.media.color import rgb_layout
from osediff_video.media.container import open_container, reason
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.reencode import PassProgress
from osediff_video.media.writing.segment import Segment
from osediff_video.prefetch import parallel_map
from osediff_video.types import ImageArray, Plane

COPIES_PER_THREAD = 8
"""Of an uncompressed frame, between its decoder and its file."""
RAM_SHARE = 0.5


def export_folder(
    folder: Path,
    segments: list[Segment],
    plan: EncoderPlan,
    target: Path,
    kept: Sequence[str],
    sampling: Sampling,
    progress: PassProgress,
) -> None:
    """Write the frames into the new folder `target`; each is on the disk when it is reported.

    kept: their names, by timestamp; without any they are numbered from 1. sampling: of the source.
    Raises OutputError or MediaError.
    """
    shutil.rmtree(target, ignore_errors=True)
    with closing(write_frames(folder, segments, plan, target, kept, sampling)) as written:
        for number in written:
            progress(1, number)


def write_frames(
    folder: Path, segments: list[Segment], plan: EncoderPlan, target: Path, kept: Sequence[str], sampling: Sampling
) -> Generator[int]:
    """Yield the number of each frame once it is written. Raises as `export_folder`."""

    def write(numbered: tuple[int, tuple[VideoFrame, int]]) -> int:
        number, (frame, pts) = numbered
        path = target / (kept[pts] if kept else frame_name(plan.frames, number))
        write_image(path, convert_stored(frame, plan, path.suffix, sampling))
        return number

    threads = count_threads(plan)
    try:
        target.mkdir(exist_ok=True)  # a file server may keep its own files in it
        with closing(stored_frames(folder, segments, threads)) as frames:
            yield from parallel_map(enumerate(frames, 1), write, threads)
    except (OSError, av.FFmpegError, OutputError) as error:
        shutil.rmtree(target, ignore_errors=True)  # the next run writes them again, and a full disk gets its room back
        cause = error.__cause__ if isinstance(error.__cause__, OSError) else error
        raise OutputError(
            f"{folder}: writing the frames failed ({reason(cause)}); run the same command again to resume"
        ) from error


def stored_frames(folder: Path, segments: list[Segment], threads: int = 1) -> Generator[tuple[VideoFrame, int]]:
    """Yield every frame of lossless segments with its exact pts. Raises OSError, FFmpegError or OseDiffError."""
    for segment in segments:
        with open_container(segment.file(folder)) as container:
            stream = container.streams.video[0]
            stream.codec_context.thread_type = "AUTO"
            stream.codec_context.thread_count = threads
            try:
                yield from zip(container.decode(stream), sorted(segment.order), strict=True)
            except ValueError as error:  # Matroska skips what it cannot read
                raise OutputError(f"{segment.file(folder).name} cannot be read whole") from error


def convert_stored(frame: VideoFrame, plan: EncoderPlan, suffix: str, sampling: Sampling) -> ImageFile:
    """Return a frame of a segment as an image of this suffix holds it; what is lost is noted in the plan."""
    pixels = frame.to_ndarray(format=choose_layout(plan))
    alpha = cast(Plane, pixels[..., 3]) if plan.alpha else None
    image = wrap_frame(cast(ImageArray, pixels[..., :3]), alpha, plan.color, sampling)
    return image.fitted(suffix, plan.background)[0]


def measure_image(frame: VideoFrame, plan: EncoderPlan, sampling: Sampling) -> int:
    """Return the size of the file that a frame of a segment becomes."""
    suffix = Path(plan.frames).suffix
    image = convert_stored(frame, plan, suffix, sampling)
    return len(encode(pixels_of(image), suffix, image.icc, image.exif, image.metadata, image.sampling))


def choose_layout(plan: EncoderPlan) -> str:
    """Return the packed RGB format that holds all of the stored frames."""
    return rgb_layout("16" in plan.pix_fmt, plan.alpha)


def count_raw_bytes(plan: EncoderPlan) -> int:
    """Return the size of an uncompressed frame."""
    return plan.width * plan.height * av.VideoFormat(choose_layout(plan)).bits_per_pixel // 8


def count_threads(plan: EncoderPlan) -> int:
    """Return a thread for each core, as far as the free memory holds their frames."""
    fitting = int(RAM_SHARE * free_ram() / (COPIES_PER_THREAD * count_raw_bytes(plan)))
    return max(1, min(default_threads(), fitting))
