"""Estimate the size of a result roughly, without running the chain. Its time is in `workflow/batch/rough_time.py`.

Videos and images are estimated from constants. Lossless frames differ tenfold by content, so an image sequence
is estimated by compressing a few resized source frames.
"""

import math
from dataclasses import dataclass
from pathlib import Path
from statistics import fmean

import numpy as np

from image_core.errors import MediaError
from image_core.images import get_white, resize_bicubic
from image_core.storage.reading import suppress_damage
from image_core.upscalers.interface import Size, Upscaler
from osediff_video.files.suffixes import PIPE
from osediff_video.media.writing.room import count_sequence_peak
from osediff_video.planning.plan import VideoPlan
from osediff_video.sources.background import read_places
from osediff_video.types import Frame

VIDEO_BYTES = 0.02  # for each output pixel at the next CRF
USUAL_CRF = 18
AUDIO_BYTES_PER_S = 24_000
INTRA_CODECS = ("ffv1", "prores_ks", "png", "qtrle")
INTRA_BYTES = 0.5  # also of an image sequence and a GIF
LOSSY_BYTES = 0.2
LOSSLESS_BYTES = 1.0

LEAST_PLACES = 3
MOST_PLACES = 12
MOST_PIXELS = 1e7  # of all resized frames, unless the least number of places has more
DETAIL_NOISE = 0.5  # in 8-bit code values: takes about as much space as the detail that a model adds
GENERATED_NOISE = 2.0  # a cautious guess for a generative or an unknown model
PEAK_MARGIN = 1.25


@dataclass(frozen=True)
class SequenceSpace:
    """Hold the expected bytes of all frames, and the most that the job takes with its segments, with a margin."""

    bytes: int
    peak_bytes: int


def estimate_image_bytes(size: Size, target: Path) -> int:
    is_lossy = target.suffix.lower() in (".jpg", ".jpeg", ".webp", ".avif")
    return round(math.prod(size) * (LOSSY_BYTES if is_lossy else LOSSLESS_BYTES))


def estimate_video_bytes(plan: VideoPlan) -> int:
    frames = plan.output_frames(plan.info.frame_count_estimate) or 0
    duration_s = float(frames / plan.encoder.rate)
    audio = duration_s * AUDIO_BYTES_PER_S * sum(stream.kind == "audio" for stream in plan.streams)
    if plan.encoder.bitrate:
        return round(duration_s * plan.encoder.bitrate / 8 + audio)
    pixels = frames * plan.width * plan.height
    if not plan.is_video or plan.encoder.codec in INTRA_CODECS:
        return round(pixels * INTRA_BYTES + audio)
    crf = float(dict(plan.encoder.options).get("crf", USUAL_CRF)) if "26" in plan.encoder.codec else USUAL_CRF
    return round(pixels * VIDEO_BYTES * 2 ** ((USUAL_CRF - crf) / 6) + audio)


def estimate_sequence(plan: VideoPlan, model: Upscaler | None) -> SequenceSpace | None:
    """Return the space of an image sequence; None if the source has no known length or cannot be sampled.

    model: as `choose_job_model` returns it; None where other processes run it. Raises OseDiffError or OSError.
    """
    from osediff_video.media.writing.frame_files import encode_file

    total = plan.output_frames(plan.info.frame_count_estimate)
    if not total or plan.path == PIPE:
        return None
    affordable = int(MOST_PIXELS / (plan.height * plan.width))
    places = max(LEAST_PLACES, min(MOST_PLACES, total, affordable))
    noise = choose_noise(plan, model)
    sizes = []
    with suppress_damage(MediaError):  # the job reports it when it gets there
        for frame in read_places(plan.source, places):
            sizes.append(len(encode_file(imitate_result(plan, frame, noise), plan.encoder)))
    if not sizes:
        return None
    written = fmean(sizes)
    peak = count_sequence_peak(plan.target, total, PEAK_MARGIN * written)
    return SequenceSpace(round(total * written), round(peak))


def choose_noise(plan: VideoPlan, model: Upscaler | None) -> float:
    """Return the deviation of the noise that stands in for the model's detail and for `--grain`."""
    from osediff_video.stages.grain import AUTO_AMOUNTS

    detail = GENERATED_NOISE if model is None or model.generative else DETAIL_NOISE
    grain = plan.options.grain
    if grain == "auto" or (grain is None and model and model.grain):
        grain = max(AUTO_AMOUNTS)
    return math.hypot(detail, grain or 0)


def imitate_result(plan: VideoPlan, frame: Frame, noise: float) -> Frame:
    """Return a source frame at the size of the result, with luma noise of a deviation in 8-bit code values."""
    size = plan.height, plan.width
    resized = resize_bicubic(frame.values, *size)
    noisy = resized + np.random.default_rng(0).standard_normal((*size, 1), np.float32) * (noise / 255)
    alpha = None if frame.alpha is None else resize_bicubic(frame.alpha, *size)
    white = get_white(frame.image)
    image = np.rint(noisy.clip(0, 1) * white).astype(frame.image.dtype)
    return Frame(image, 0, 1, alpha)
