"""Predict the size of the output file and the disk space of a running job from its finished segments."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property

from osediff_video.media.bitrates import audio_bytes_per_s
from osediff_video.media.writing.room import available_bytes, peak_bytes, shortage
from osediff_video.media.writing.segment import Segment
from osediff_video.plan import VideoPlan

ENOUGH_SHARE, ENOUGH_SEGMENTS = 0.1, 15
"""A tenth of the video, or a minute: the first seconds of a film are titles, which compress to almost nothing."""


@dataclass
class SizeForecast:
    """Estimate the file size of one job. warn: called once if the disk will not hold the job."""

    plan: VideoPlan
    warn: Callable[[str], None] = lambda _: None
    checked_segments: int = 0
    has_warned: bool = False

    @cached_property
    def audio_bytes_per_frame(self) -> float:
        """Return what copied audio adds to each frame; the source is read when this is first needed."""
        return audio_bytes_per_s(self.plan.path, self.plan.streams) / self.plan.encoder.rate

    def whole_bytes(self, segments: Sequence[Segment], total: int | None) -> int | None:
        """Return the expected size of `total` frames; None while too few are encoded, and for images or a GIF."""
        if not total or not self.plan.is_video:
            return None
        frames, audio = sum(len(segment.order) for segment in segments), total * self.audio_bytes_per_frame
        video = None
        if frames >= total * ENOUGH_SHARE or len(segments) >= ENOUGH_SEGMENTS:
            video = total * sum(segment.bytes for segment in segments) / frames
            self.watch_room(len(segments), peak_bytes(self.plan.encoder, total, video, audio))
        if self.plan.encoder.bitrate:
            video = float(total * self.plan.encoder.bitrate / 8 / self.plan.encoder.rate)
        return None if video is None else round(video + audio)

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
