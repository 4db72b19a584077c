"""Measure bitrates for estimates of the file size: of copied audio, and of frames in a trial encode."""

import io
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

import av
import cv2

from osediff_video.media.container import open_container
from osediff_video.media.stream_plan import StreamPlan
from osediff_video.media.writing.encoder import Encoder, EncoderPlan, add_video
from osediff_video.types import Frame

MEASURED_S = 10
TRIAL_PX = 320


def audio_bytes_per_s(path: Path, streams: Sequence[StreamPlan]) -> float:
    """Return the data rate of the audio streams that are copied, from the start of the file. Raises MediaError."""
    copied = [stream.index for stream in streams if stream.kind == "audio" and stream.action == "copy"]
    if not copied:
        return 0.0
    size, duration_s = 0, 0.0
    with open_container(path) as container:
        try:
            for packet in container.demux([container.streams[index] for index in copied]):
                size += packet.size
                duration_s += float((packet.duration or 0) * packet.time_base) / len(copied)
                if duration_s > MEASURED_S:
                    break
            else:  # all of it was read, and may be shorter than the video
                duration_s = max(duration_s, (container.duration or 0) / av.time_base)
        except av.FFmpegError:
            pass  # the job reports damage; what was read so far is enough for an estimate
    return size / duration_s if duration_s else 0.0


def trial_bytes_per_frame(frames: Iterable[Frame], plan: EncoderPlan) -> float:
    """Encode frames at a small size and return their mean size; 0 for no frames. Raises MediaError."""
    factor = min(1.0, TRIAL_PX / max(plan.width, plan.height))
    width, height = (max(64, round(side * factor / 16) * 16) for side in (plan.width, plan.height))
    small = replace(plan, width=width, height=height, time_base=1 / plan.rate, alpha=False)
    size = count = 0
    with av.open(io.BytesIO(), "w", format="matroska") as container:
        encoder = Encoder(add_video(container, small), small)
        for count, frame in enumerate(frames, 1):
            image = cv2.resize(frame.image, (width, height), interpolation=cv2.INTER_AREA)
            size += sum(packet.size for packet in encoder.encode(Frame(image, count, 1)))
        size += sum(packet.size for packet in encoder.flush()) if count else 0
    return size / max(1, count)
