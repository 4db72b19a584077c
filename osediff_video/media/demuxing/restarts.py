"""Find from a few samples whether the clock of an MPEG stream starts again, as it does in joined recordings."""

import io
from contextlib import suppress
from functools import lru_cache
from itertools import pairwise
from pathlib import Path

import av

from image_core.storage.reading import open_input
from osediff_video.media.demuxing.timeline import BACK_S
from osediff_video.types import VideoInfo

SAMPLE_BYTES = 1 << 20

SHARES = (0, 1 / 256, 1 / 64, *(number / 16 for number in range(1, 17)))
"""Places in the file. They are denser at the start, since a short first part hides behind the times of the second."""


def has_restarts(info: VideoInfo) -> bool:
    """Return whether one time stands for several places in a file, so that a seek may land in any. Raises OSError."""
    if info.container not in ("mpeg", "mpegts") or not info.path.is_file():
        return False
    return do_times_fall(info.path, info.container, info.path.stat().st_mtime_ns)


@lru_cache(8)  # a job opens its source several times
def do_times_fall(path: Path, container_format: str, changed_ns: int) -> bool:  # noqa: ARG001 - a key
    size = path.stat().st_size
    count = min(SAMPLE_BYTES, size // 16)
    samples = []
    with open_input(path) as file:
        for share in SHARES:
            file.seek(round(share * (size - count)))
            samples.append(read_first_times(file.read(count), container_format))
    streams = {stream for sample in samples for stream in sample}
    series = ([sample[stream] for sample in samples if stream in sample] for stream in streams)
    return any(later < earlier - BACK_S for times in series for earlier, later in pairwise(times))


def read_first_times(data: bytes, container_format: str) -> dict[int, float]:
    """Return the first time of each stream in a part of a file, by its ID."""
    times: dict[int, float] = {}
    options = {"skip_frame": "all", "analyzeduration": "1", "skip_estimate_duration_from_pts": "1"}
    with suppress(av.FFmpegError), av.open(io.BytesIO(data), format=container_format, options=options) as container:
        for stream in container.streams:
            if stream.start_time is not None and stream.time_base and stream.type in ("video", "audio"):
                times[stream.id] = float(stream.start_time * stream.time_base)
    return times
