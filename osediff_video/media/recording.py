"""Find the recording time of DV and AVCHD video, which is in the stream, by sampling packets without decoding."""

import itertools
import math
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

import av
from av.container import InputContainer
from av.video.stream import VideoStream

from osediff_video.media.container import UnreadableError, open_container, readable_packets, ticks, video_stream
from osediff_video.metadata.camcorder import Stamp, read_avchd_stamp, read_dv_stamp
from osediff_video.types import VideoInfo

READERS = {"dvvideo": read_dv_stamp, "h264": read_avchd_stamp}
PLACES = 32
PACKETS = {"dvvideo": 5, "h264": 60}
"""How many are read at each place: AVCHD may stamp only its keyframes."""

LOCAL_TIME, MAKE, MODEL = (f"com.apple.quicktime.{name}" for name in ("creationdate", "make", "model"))
CLOCK_SLACK = timedelta(minutes=1)


@dataclass(frozen=True)
class Recording:
    """Hold what a camcorder's stream says about a video.

    tags: for the result. notes: on what is unknown. losses: what no result holds, and why.
    """

    tags: tuple[tuple[str, str], ...] = ()
    notes: tuple[str, ...] = ()
    losses: tuple[tuple[str, str], ...] = ()


NO_RECORDING = Recording()


def find_recording(info: VideoInfo, start_s: float = 0, end_s: float = math.inf) -> Recording:
    """Return what the stream says between two times after its first frame. Raises MediaError."""
    if info.codec not in READERS:
        return NO_RECORDING
    length_s = max(0, min(end_s, info.duration_s or 0) - start_s)
    with open_container(info.path, packets_only=True) as container:
        stamps = sample_stamps(container, info, start_s, length_s)
        has_own_time = "creation_time" in container.metadata
    if not stamps:
        return NO_RECORDING
    # a camera that writes MP4 states the time there too, where its owner may have corrected it
    keeps_own_time = has_own_time and info.codec == "h264" and "mp4" in info.container
    times = [] if keeps_own_time else [stamp.time for stamp in stamps if stamp.time]
    tags = describe_time(times[0]) if times else {}
    location = next((stamp.location for stamp in stamps if stamp.location), None)
    tags |= {"location": location or "", MAKE: stamps[0].make or "", MODEL: stamps[0].model or ""}
    notes = [] if times or has_own_time else ["the camcorder's clock was not set: the result has no recording date"]
    losses = list_other_days(times, length_s)
    if stamps[0].has_settings:
        losses.append(("camcorder's log of exposure and white balance", "only its own stream can hold it"))
    return Recording(tuple((key, value) for key, value in tags.items() if value), tuple(notes), tuple(losses))


def describe_time(time: datetime) -> dict[str, str]:
    """Return the tags of a time. One without a zone is stored as the clock showed it, as cameras do."""
    if time.tzinfo is None:
        return {"creation_time": f"{time:%Y-%m-%dT%H:%M:%S}Z"}
    return {"creation_time": f"{time.astimezone(UTC):%Y-%m-%dT%H:%M:%S}Z", LOCAL_TIME: f"{time:%Y-%m-%dT%H:%M:%S%z}"}


def list_other_days(times: list[datetime], length_s: float) -> list[tuple[str, str]]:
    """Return the loss of a tape with several dates. One take that passes midnight has one date."""
    clock = sorted(time.replace(tzinfo=None) for time in times)
    if not clock or clock[0].date() == clock[-1].date():
        return []
    if clock[-1] - clock[0] < timedelta(seconds=length_s) + CLOCK_SLACK:
        return []
    reason = f"it was recorded from {clock[0].date()} to {clock[-1].date()}, and the result is dated {times[0].date()}"
    return [("date of later scenes", f"{reason}; split it with --start and --end")]


def sample_stamps(container: InputContainer, info: VideoInfo, start_s: float, length_s: float) -> list[Stamp]:
    """Return the stamps of evenly spaced places, from the first frame to the last."""
    stream = video_stream(container, Path())
    span_s = max(0, length_s - 1 / float(info.frame_rate))
    count = min(PLACES, round(span_s * info.frame_rate))
    stamps = []
    for number in range(count + 1):
        at_s = start_s + span_s * number / max(count, 1)
        with suppress(av.FFmpegError, UnreadableError):  # damage is reported by the reader
            if at_s:
                container.seek(round((at_s + info.begins_s) / ticks(stream)), stream=stream)
            stamps += read_stamp(container, stream)
        if not stamps and info.codec == "h264":  # it is no AVCHD, whereas a tape may begin blank
            break
    return stamps


def read_stamp(container: InputContainer, stream: VideoStream) -> list[Stamp]:
    """Return the next stamp with a time, otherwise one without, otherwise nothing."""
    codec = stream.codec_context.name
    found = []
    for packet in itertools.islice(readable_packets(container, [stream]), PACKETS[codec]):
        if stamp := READERS[codec](bytes(packet)):
            found = [stamp]
            if stamp.time:
                break
    return found
