"""Extrapolate the time and the size of a job from frames that were really upscaled and encoded.

The sample of a preview is a short job. That of a running job is its finished segments, and its time left is
`Progress.eta_s`. Before any frame exists, there is the rough estimate: `planning/rough_size.py` and
`workflow/batch/rough_time.py`.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from statistics import fmean

from image_core.upscalers.interface import Upscaler
from osediff_video.media.bitrates import audio_bytes_per_s, read_frame_sizes
from osediff_video.media.writing.room import available_bytes, count_sequence_peak, peak_bytes, shortage
from osediff_video.media.writing.segment import Segment
from osediff_video.planning.plan import VideoPlan
from osediff_video.run.processes.layout import estimate_speedup

ENOUGH_SHARE, ENOUGH_SEGMENTS = 0.1, 15
"""A tenth of the video, or a minute: the first seconds of a film are titles, which compress to almost nothing."""


@dataclass(frozen=True)
class EncodedSample:
    """Hold the number and the size of some encoded frames.

    keyframe_bytes: what the keyframe that begins a segment takes beyond another frame. Whole segments have the
    same share of keyframes as the job, and so need not give it.
    """

    frames: int
    bytes: int
    keyframe_bytes: float = 0


def measure_file(path: Path) -> EncodedSample:
    """Return the frames of a short result as a sample. Raises MediaError."""
    sizes = read_frame_sizes(path)
    return EncodedSample(len(sizes), sum(sizes), sizes[0] - fmean(sizes[1:] or sizes))


def measure_segments(segments: Sequence[Segment]) -> EncodedSample:
    """Return finished segments as a sample."""
    return EncodedSample(sum(len(segment.order) for segment in segments), sum(segment.bytes for segment in segments))


def extrapolate_frames(plan: VideoPlan, sample: EncodedSample, total: int) -> float:
    """Return the bytes of `total` frames that are encoded as the sample is."""
    segment_frames = plan.output_frames(plan.segment_frames) or 1
    scale = total / sample.frames
    # a short sample has a larger share of keyframes than the job
    surplus = scale * math.ceil(sample.frames / segment_frames) - math.ceil(total / segment_frames)
    return scale * sample.bytes - surplus * sample.keyframe_bytes


def extrapolate_seconds(plan: VideoPlan, model: Upscaler, sample_s: float, sampled: int, frames: int) -> float:
    """Return the seconds of so many source frames, if `sampled` of them took `sample_s`."""
    speedup = estimate_speedup(plan, model, frames) / estimate_speedup(plan, model, sampled)
    return sample_s * frames / sampled / speedup


@dataclass
class SizeForecast:
    """Estimate the size of one job's result. warn: called once if the disk will not hold the job."""

    plan: VideoPlan
    warn: Callable[[str], None] = lambda _: None
    checked_segments: int = 0
    has_warned: bool = False

    @cached_property
    def audio_bytes_per_frame(self) -> float:
        """Return what the audio adds to each frame; the source is read when this is first needed."""
        return audio_bytes_per_s(self.plan.path, self.plan.streams) / self.plan.encoder.rate

    def video_bytes(self, sample: EncodedSample, total: int) -> int:
        """Return the size of a video of `total` frames, with its audio. Raises MediaError."""
        encoder = self.plan.encoder
        if encoder.bitrate:
            video = float(total / encoder.rate * encoder.bitrate / 8)
        else:
            video = extrapolate_frames(self.plan, sample, total)
        return round(video + total * self.audio_bytes_per_frame)

    def whole_bytes(self, segments: Sequence[Segment], total: int | None) -> int | None:
        """Return the size of a running job's `total` frames; None while too few are encoded, and for a GIF."""
        if not total or not (self.plan.is_video or self.plan.is_sequence):
            return None
        sample = measure_segments(segments)
        if len(segments) < ENOUGH_SEGMENTS and sample.frames < total * ENOUGH_SHARE:
            return self.video_bytes(sample, total) if self.plan.encoder.bitrate else None
        stored = extrapolate_frames(self.plan, sample, total)
        if self.plan.is_sequence:
            self.watch_room(len(segments), count_sequence_peak(self.plan.target, total, stored / total))
            return round(stored)
        self.watch_room(len(segments), peak_bytes(self.plan.encoder, total, stored, total * self.audio_bytes_per_frame))
        return self.video_bytes(sample, total)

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
