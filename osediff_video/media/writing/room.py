"""Estimate the disk space that a job needs at its peak, and refuse a disk that cannot hold it."""

import os
import shutil
import sys
from contextlib import suppress
from pathlib import Path

from humanize import naturalsize

from image_core.errors import OutputError
from osediff_video.files.suffixes import job_folder
from osediff_video.files.target import find_existing
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.encoder_check import TWO_PASSES

LEAST_BYTES_PER_PIXEL = 0.005
"""What even a still scene takes once encoded."""
INTERMEDIATE_BYTES_PER_PIXEL = 0.02
"""What the segments of a job with a bitrate take for clean video; grain takes more."""
STATISTICS_BYTES_PER_PIXEL = 0.004
"""Of a first pass: two bytes for each macroblock of a reference frame."""
USUAL_BLOCK_BYTES = 4096
LARGEST_BLOCK_BYTES = 1 << 18
"""Of exFAT on a large disk. Network and virtual file systems report the size of their transfers, which is larger."""


def peak_bytes(encoder: EncoderPlan, frames: int, segment_bytes: float, audio_bytes: float = 0) -> float:
    """Return the most space that a job takes at one time.

    With a bitrate, two encodes of the whole video lie beside the segments: two attempts with the statistics of the
    first pass, and then the last attempt with the result.
    """
    if encoder.bitrate is None:
        return 2 * segment_bytes + audio_bytes
    pixels = frames * encoder.width * encoder.height
    statistics = pixels * STATISTICS_BYTES_PER_PIXEL if encoder.codec in TWO_PASSES else 0
    return segment_bytes + 2 * frames / encoder.rate * encoder.bitrate / 8 + max(statistics, audio_bytes)


def count_sequence_peak(target: Path, frames: int, image_bytes: float) -> float:
    """Return the space of an image sequence beside its segments, which stay until the last frame is on the disk.

    image_bytes: of one frame, whose file leaves its last block half empty.
    """
    block = find_block_bytes(target.parent)
    return frames * (image_bytes + max(block, image_bytes + block / 2))


def find_block_bytes(folder: Path) -> int:
    """Return the unit in which a disk allocates space."""
    if sys.platform == "win32":
        return USUAL_BLOCK_BYTES
    block = os.statvfs(find_existing(folder)).f_frsize
    return block if 0 < block <= LARGEST_BLOCK_BYTES else USUAL_BLOCK_BYTES


def available_bytes(target: Path) -> int:
    """Return the free space beside `target`, plus what its unfinished work holds already."""
    held = 0
    with suppress(OSError):
        held = sum(path.stat().st_size for path in job_folder(target).rglob("*") if path.is_file())
    return shutil.disk_usage(find_existing(target.parent)).free + held


def shortage(needed: float, available: int) -> str:
    """Return the words for a disk that is too small."""
    return f"{naturalsize(needed)} are needed there for the work and the result, {naturalsize(available)} are available"


def describe_shortage(target: Path, needed: float, available: int) -> str | None:
    """Return a warning if the expected need does not fit."""
    if needed <= available:
        return None
    return f"the disk of {target} is probably too small: about {shortage(needed, available)}"


def check_room(encoder: EncoderPlan, frames: int, target: Path) -> list[str]:
    """Return a warning if the job probably does not fit on the disk. Raises OutputError if it cannot."""
    pixels, available = frames * encoder.width * encoder.height, available_bytes(target)
    if (least := peak_bytes(encoder, frames, pixels * LEAST_BYTES_PER_PIXEL)) > available:
        raise OutputError(f"{target}: at least {shortage(least, available)}; make room or choose another disk")
    likely = peak_bytes(encoder, frames, pixels * INTERMEDIATE_BYTES_PER_PIXEL)
    warning = describe_shortage(target, likely, available) if encoder.bitrate else None
    return [warning] if warning else []
