"""Estimate the file size of a whole job from a short sample of it.

A sample alone misleads: its key frame weighs too much, and other scenes are easier or harder to compress. A quick trial
encode of the source at a small size, of the sample and of segments all over the video, tells by how much.
"""

from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from statistics import fmean

from image_core.errors import MediaError
from image_core.reporting.activity import announce, doing
from osediff_video.media.bitrates import audio_bytes_per_s, trial_bytes_per_frame
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.options.video import VideoOptions
from osediff_video.planning.plan import VideoPlan
from osediff_video.run.video import Result
from osediff_video.sources.open import open_source

MOST_TRIALS = 6
ESTIMATING = "estimating the file size"


def weigh_whole(plan: VideoPlan, encoder: EncoderPlan, whole: VideoOptions, frames: int) -> float:
    """Return how many times larger a frame of the whole will be than one of the sample.

    plan: of the sample. encoder, whole: of the whole job, and its options; frames: its length in source frames.
    """
    if encoder.bitrate:
        return 1.0
    length_s = min(frames, plan.segment_frames) / plan.info.frame_rate
    parts = [replace(whole, start_s=start_s, end_s=start_s + length_s) for start_s in starts(plan, whole, frames)]
    trials: list[float] = []
    with doing(ESTIMATING):
        of_sample = trial(plan.path, plan.options, plan.encoder)
        for part in parts:
            announce(f"{ESTIMATING} ({(len(trials) + 1) / (len(parts) + 1):.0%})")
            trials.append(trial(plan.path, part, encoder))
    return fmean(filter(None, trials)) / of_sample if of_sample and any(trials) else 1.0


def whole_bytes(plan: VideoPlan, sample: Result, frames: int, weight: float) -> int:
    """Return the expected size of the whole output. Raises MediaError.

    plan, sample: of the sample. frames: of the source in the whole. weight: from `weigh_whole`.
    """
    target = sample.target
    sampled = max(1, round(sample.frames * plan.info.frame_rate / plan.encoder.rate / plan.options.slowdown))
    size = sum(file.stat().st_size for file in (target.iterdir() if target.is_dir() else [target])) / sampled
    audio = min(size, audio_bytes_per_s(plan.path, plan.streams) / plan.info.frame_rate)
    if plan.encoder.bitrate:
        return round(frames * (plan.encoder.bitrate / 8 / plan.info.frame_rate + audio))
    return round(frames * ((size - audio) * weight + audio))


def starts(plan: VideoPlan, whole: VideoOptions, frames: int) -> list[Fraction]:
    """Return the times at which segments begin that are spread evenly over the whole."""
    count = max(1, min(MOST_TRIALS, round(frames / plan.segment_frames)))
    firsts = (max(0, (frames * (2 * number + 1) // count - plan.segment_frames) // 2) for number in range(count))
    return [(whole.start_s or 0) + first / plan.info.frame_rate for first in firsts]


def trial(source: Path, part: VideoOptions, encoder: EncoderPlan) -> float:
    """Return the bytes per frame of a trial encode of a part of the source; 0 where it cannot be read."""
    with suppress(MediaError):
        return trial_bytes_per_frame(open_source(source, replace(part, deinterlace="off"))[0].frames(), encoder)
    return 0.0
