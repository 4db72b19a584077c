"""Tell before the work whether a disk can hold a result."""

import shutil
import sys
from contextlib import suppress
from pathlib import Path

import psutil
from humanize import naturalsize

from image_core.errors import OutputError
from image_core.upscalers.interface import Upscaler
from osediff_video.files.target import find_existing
from osediff_video.media.writing.room import (
    LEAST_BYTES_PER_PIXEL,
    available_bytes,
    count_sequence_peak,
    describe_shortage,
)
from osediff_video.planning.plan import VideoPlan
from osediff_video.planning.rough_size import estimate_sequence, estimate_video_bytes

FAT = ("vfat", "msdos", "msdosfs", "fat", "fat16", "fat32")
FAT_LIMIT = (1 << 32) - 1
LEAST_FREE_BYTES = 16 << 20
SIZE_MARGIN = 2  # noise and motion make a file larger than estimated
NOISE_BYTES = 1.2  # the most that a byte of pure noise takes when it is compressed


def measure_free_bytes(folder: Path) -> int:
    return shutil.disk_usage(find_existing(folder)).free


def check_disk(folder: Path) -> None:
    """Raise OutputError for a full disk."""
    if measure_free_bytes(folder) < LEAST_FREE_BYTES:
        raise OutputError(f"{folder}: the disk is full; make room, then run the same command again")


def find_size_limit(folder: Path) -> tuple[int, str] | None:
    """Return the size of the largest file that can be written to a folder, and a message with {} for it."""
    limits = []
    place = find_existing(folder).resolve()
    with suppress(OSError, psutil.Error):
        mounts = [one for one in psutil.disk_partitions(all=True) if place.is_relative_to(one.mountpoint)]
        # a later mount hides an earlier one at the same place
        if mounts and max(reversed(mounts), key=lambda one: len(one.mountpoint)).fstype.lower() in FAT:
            limits.append((FAT_LIMIT, "FAT32 holds no file above {}; choose another disk, or format this one as exFAT"))
    if sys.platform != "win32":
        import resource

        if (limit := resource.getrlimit(resource.RLIMIT_FSIZE)[0]) != resource.RLIM_INFINITY:
            limits.append((limit, "ulimit -f allows no file above {}; raise it"))
    return min(limits, default=None)


def check_file_size(plan: VideoPlan) -> list[str]:
    """Return a warning if a video may be too large for its file system. Raises OutputError if it surely is."""
    found = find_size_limit(plan.target.parent) if plan.is_video else None
    if found is None:
        return []
    limit, cause = found
    expected = estimate_video_bytes(plan)
    frames = plan.output_frames(plan.info.frame_count_estimate) or 0
    least = expected if plan.encoder.bitrate else frames * plan.width * plan.height * LEAST_BYTES_PER_PIXEL
    problem = f"{plan.target}: about {naturalsize(expected)} are expected, and {cause.format(naturalsize(limit))}"
    if least > limit:
        raise OutputError(problem)
    return [problem] if expected * (1 if plan.encoder.bitrate else SIZE_MARGIN) > limit else []


def warn_of_room(plan: VideoPlan, model: Upscaler | None = None) -> str | None:
    """Return a warning if an image sequence will probably not fit on its disk. Raises as `estimate_sequence`."""
    total = plan.output_frames(plan.info.frame_count_estimate)
    if not (plan.is_sequence and total):
        return None
    from osediff_video.media.writing.frame_files import count_raw_bytes

    available = available_bytes(plan.target)
    most = NOISE_BYTES * count_raw_bytes(plan.encoder)
    if count_sequence_peak(plan.target, total, most) <= available:  # no frame needs to be read
        return None
    space = estimate_sequence(plan, model)
    return describe_shortage(plan.target, space.peak_bytes, available) if space else None
