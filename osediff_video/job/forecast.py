"""Predict the size of the output file from the finished segments of a running job."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

from osediff_video.media.bitrates import audio_bytes_per_s
from osediff_video.media.writing.segment import Segment
from osediff_video.plan import VideoPlan

ENOUGH_SHARE, ENOUGH_SEGMENTS = 0.1, 15
"""A tenth of the video, or a minute: the first seconds of a film are titles, which compress to almost nothing."""


@dataclass
class SizeForecast:
    """Estimate the file size of one job."""

    plan: VideoPlan

    @cached_property
    def audio_bytes_per_frame(self) -> float:
        """Return what copied audio adds to each frame; the source is read when this is first needed."""
        return audio_bytes_per_s(self.plan.path, self.plan.streams) / self.plan.info.frame_rate

    def whole_bytes(self, segments: Sequence[Segment], total: int | None) -> int | None:
        """Return the expected size of `total` frames; None while too few are encoded, and for images or a GIF."""
        if total and self.plan.encoder.bitrate:
            return round(
                total * (self.plan.encoder.bitrate / 8 / self.plan.info.frame_rate + self.audio_bytes_per_frame)
            )
        frames = sum(len(segment.order) for segment in segments)
        if not total or not self.plan.is_video or (frames < total * ENOUGH_SHARE and len(segments) < ENOUGH_SEGMENTS):
            return None
        return round(total * (sum(segment.bytes for segment in segments) / frames + self.audio_bytes_per_frame))
