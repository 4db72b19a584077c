"""Predict the size of the output and the disk space of a running job from its finished segments."""

from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from functools import cached_property
from statistics import fmean

import av

from image_core.errors import OseDiffError
from osediff_video.files.suffixes import job_folder
from osediff_video.media.bitrates import audio_bytes_per_s
from osediff_video.media.writing.frames import measure_image, stored_frames
from osediff_video.media.writing.room import available_bytes, count_sequence_peak, peak_bytes, shortage
from osediff_video.media.writing.segment import Segment
from osediff_video.planning.plan import VideoPlan
from osediff_video.sources.sampling import find_sampling

ENOUGH_SHARE, ENOUGH_SEGMENTS = 0.1, 15
"""A tenth of the video, or a minute: the first seconds of a film are titles, which compress to almost nothing."""


@dataclass
class SizeForecast:
    """Estimate the file size of one job. warn: called once if the disk will not hold the job."""

    plan: VideoPlan
    warn: Callable[[str], None] = lambda _: None
    checked_segments: int = 0
    has_warned: bool = False
    sampled_segments: int = 0
    image_shares: list[float] = field(default_factory=list)  # of a frame as a file, by its size in a segment

    @cached_property
    def audio_bytes_per_frame(self) -> float:
        """Return what copied audio adds to each frame; the source is read when this is first needed."""
        return audio_bytes_per_s(self.plan.path, self.plan.streams) / self.plan.encoder.rate

    def whole_bytes(self, segments: Sequence[Segment], total: int | None) -> int | None:
        """Return the expected size of `total` frames; None while too few are encoded, and for a GIF."""
        if total and self.plan.is_sequence:
            return self.sequence_bytes(segments, total)
        if not total or not self.plan.is_video:
            return None
        audio = total * self.audio_bytes_per_frame
        video = None
        if is_enough(segments, total):
            video = total * count_frame_bytes(segments)
            self.watch_room(len(segments), peak_bytes(self.plan.encoder, total, video, audio))
        if self.plan.encoder.bitrate:
            video = float(total * self.plan.encoder.bitrate / 8 / self.plan.encoder.rate)
        return None if video is None else round(video + audio)

    def sequence_bytes(self, segments: Sequence[Segment], total: int) -> int | None:
        if not is_enough(segments, total):
            return None
        if len(segments) >= 2 * self.sampled_segments:  # ever more rarely, since the job waits for it
            self.sampled_segments = len(segments)
            self.sample_image(segments[-1])
        if not self.image_shares:
            return None
        stored = count_frame_bytes(segments)
        image = stored * fmean(self.image_shares)
        if len(segments) != self.checked_segments:
            self.watch_room(len(segments), count_sequence_peak(self.plan.target, total, stored, image))
        return round(total * image)

    def sample_image(self, segment: Segment) -> None:
        frames = stored_frames(job_folder(self.plan.target), [segment])
        with suppress(OSError, av.FFmpegError, OseDiffError), closing(frames):  # the export reports it
            image = measure_image(next(frames)[0], self.plan.encoder, find_sampling(self.plan.info))
            self.image_shares.append(image / count_frame_bytes([segment]))

    def watch_room(self, segments: int, needed: float) -> None:
        """Compare the expected need with the disk, once for each new segment.

        The job goes on: the estimate may be too high, and a full disk loses no finished segment.
        """
        if self.has_warned or segments == self.checked_segments:
            return
        self.checked_segments = segments
        if needed > (available := available_bytes(self.plan.target)):
            self.has_warned = True
            self.warn(f"note: make room on the disk of {self.plan.target}: about {shortage(needed, available)}")


def is_enough(segments: Sequence[Segment], total: int) -> bool:
    return len(segments) >= ENOUGH_SEGMENTS or sum(len(segment.order) for segment in segments) >= total * ENOUGH_SHARE


def count_frame_bytes(segments: Sequence[Segment]) -> float:
    """Return the mean size of a frame in the segments."""
    return sum(segment.bytes for segment in segments) / sum(len(segment.order) for segment in segments)
