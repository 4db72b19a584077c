"""Estimate the size of a result roughly, from its plan."""

import math
from pathlib import Path

from image_core.upscalers.interface import Size
from osediff_video.planning.plan import VideoPlan

VIDEO_BYTES = 0.02  # for each output pixel at the next CRF
USUAL_CRF = 18
AUDIO_BYTES_PER_S = 24_000
INTRA_CODECS = ("ffv1", "prores_ks", "png", "qtrle")
INTRA_BYTES = 0.5  # also of an image sequence and a GIF
LOSSY_BYTES = 0.2
LOSSLESS_BYTES = 1.0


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
