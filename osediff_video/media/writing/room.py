"""Estimate the disk space that a job needs at its peak, and refuse a disk that cannot hold it."""

import shutil
from contextlib import suppress
from pathlib import Path

from image_core.errors import OutputError
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.encoder_check import TWO_PASSES
from osediff_video.suffixes import job_folder

LEAST_BYTES_PER_PIXEL = 0.005
"""What even a still scene takes once encoded."""
INTERMEDIATE_BYTES_PER_PIXEL = 0.02
"""What the segments of a job with a bitrate take for clean video; grain takes more."""
STATISTICS_BYTES_PER_PIXEL = 0.004
"""Of a first pass: two bytes for each macroblock of a reference frame."""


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


def available_bytes(target: Path) -> int:
    """Return the free space beside `target`, plus what its unfinished work holds already."""
    held = 0
    with suppress(OSError):
        held = sum(path.stat().st_size for path in job_folder(target).rglob("*") if path.is_file())
    return shutil.disk_usage(target.absolute().parent).free + held


def shortage(needed: float, available: int) -> str:
    """Return the words for a disk that is too small."""
    return f"{needed / 1e9:.1f} GB are needed there for the work and the result, {available / 1e9:.1f} GB are available"


def check_room(encoder: EncoderPlan, frames: int, target: Path) -> list[str]:
    """Return a warning if the job probably does not fit on the disk. Raises OutputError if it cannot."""
    pixels, available = frames * encoder.width * encoder.height, available_bytes(target)
    if (least := peak_bytes(encoder, frames, pixels * LEAST_BYTES_PER_PIXEL)) > available:
        raise OutputError(f"{target}: at least {shortage(least, available)}; make room or choose another disk")
    if encoder.bitrate and (likely := peak_bytes(encoder, frames, pixels * INTERMEDIATE_BYTES_PER_PIXEL)) > available:
        return [f"the disk of {target} is probably too small: about {shortage(likely, available)}"]
    return []
