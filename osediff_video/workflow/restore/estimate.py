"""Estimate time and disk space without a trial of each file. `benchmarks.restore_plan` compares them with a run."""

import math
import time
from pathlib import Path

import numpy as np

from image_core.device.processor import default_threads
from image_core.images import factor_between, scaled_size
from image_core.upscalers.interface import Upscaler
from osediff_video.processes.layout import SERIAL, estimate_speedup
from osediff_video.workflow.restore.choice import Choice

TRIAL_PX = 192
START_S = 2.0
OUTPUT_S = 0.1e-6  # for each output pixel on one core: resizing and encoding
STEP_S = 0.5e-6  # for each source pixel on one core: optical flow, and again for each repair
VIDEO_BYTES = 0.02  # for each output pixel at the next CRF
USUAL_CRF = 18
AUDIO_BYTES_PER_S = 24_000
LOSSY_BYTES = 0.2
LOSSLESS_BYTES = 1.0


class Estimator:
    """Predict times from one small trial of each model on this machine."""

    def __init__(self) -> None:
        self.pixel_s: dict[str, float] = {}

    def estimate_seconds(self, choice: Choice, upscaler: Upscaler) -> float:
        factor = factor_between(choice.source_size, choice.size)
        model = upscaler.for_factor(factor)
        if model.name not in self.pixel_s:
            self.pixel_s[model.name] = time_model(model, factor)
        source_pixels = math.prod(choice.source_size)
        model_s = source_pixels * self.pixel_s[model.name]
        output_s = math.prod(choice.size) * OUTPUT_S
        if choice.plan is None:
            return model_s + output_s
        other_s = (choice.plan.output_frames(choice.frames) or 0) * output_s
        other_s += choice.frames * source_pixels * STEP_S * (1 + len(choice.steps))
        alone_s = choice.frames * model_s + other_s * (SERIAL + (1 - SERIAL) / default_threads())
        return START_S + alone_s / estimate_speedup(choice.plan, model, max(1, choice.frames))


def time_model(model: Upscaler, factor: float) -> float:
    """Return the seconds that a model takes for each source pixel of a noisy image."""
    image = np.random.default_rng(0).integers(100, 130, (TRIAL_PX, TRIAL_PX, 3), np.uint8)
    size = scaled_size(TRIAL_PX, TRIAL_PX, factor)
    model([image], size)  # the first call prepares the network
    started = time.monotonic()
    model([image], size)
    return (time.monotonic() - started) / TRIAL_PX**2


def estimate_bytes(choice: Choice, target: Path) -> int:
    pixels = math.prod(choice.size)
    plan = choice.plan
    if plan is None:
        is_lossy = target.suffix.lower() in (".jpg", ".jpeg", ".webp", ".avif")
        return round(pixels * (LOSSY_BYTES if is_lossy else LOSSLESS_BYTES))
    duration_s = float((plan.info.duration_s or 0) * plan.options.slowdown)
    audio = duration_s * AUDIO_BYTES_PER_S * sum(stream.kind == "audio" for stream in plan.streams)
    if plan.encoder.bitrate:
        return round(duration_s * plan.encoder.bitrate / 8 + audio)
    crf = float(choice.settings.encoding.options_for(plan.encoder.codec).get("crf", USUAL_CRF))
    frames = plan.output_frames(choice.frames) or 0
    return round(frames * pixels * VIDEO_BYTES * 2 ** ((USUAL_CRF - crf) / 6) + audio)
