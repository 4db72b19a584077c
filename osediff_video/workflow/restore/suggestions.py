"""Suggest a crop, a frame rate and a model for a video. Each suggestion is the words of an option, and the reason."""

import math
from collections.abc import Sequence

from image_core.images import ImageArray
from image_core.models.catalogue import usable_names
from osediff_video.types import VideoInfo
from osediff_video.workflow.inspect.cartoon import is_cartoon
from osediff_video.workflow.inspect.film.samples import Sample
from osediff_video.workflow.inspect.torn_lines import count_torn_lines
from osediff_video.workflow.restore.settings import MODEL_FLAG

Suggestions = list[tuple[str, str]]

CARTOON_MODEL = "realesr-animevideo"

SPARE_LINES = 2
CROP_STEP = 4  # keeps the chroma of each field whole

LOW_RATES = 5, 15.5
"""In fps. Below are slide shows. A phone's nominal 15 fps may average a little more."""
SMOOTH_RATE = 24
MOST_FACTOR = 4


def suggest_crop(info: VideoInfo, stills: Sequence[ImageArray]) -> Suggestions:
    if not (torn_lines := count_torn_lines(stills)):
        return []
    kept = (info.height - torn_lines - SPARE_LINES) // CROP_STEP * CROP_STEP
    return [(f"--crop {info.width}x{kept}+0+0", "the bottom lines are torn, as on a tape")]


def suggest_interpolation(info: VideoInfo) -> Suggestions:
    lowest, highest = LOW_RATES
    if not lowest <= info.frame_rate <= highest or info.frame_count_estimate == 1:
        return []
    factor = min(math.ceil(SMOOTH_RATE / round(info.frame_rate)), MOST_FACTOR)
    return [(f"--interpolate {factor}x", "the frame rate is low, so motion may stutter")]


def suggest_model(samples: Sequence[Sample]) -> Suggestions:
    frames = [sample.frames[len(sample.frames) // 2] for sample in samples]
    return [(f"{MODEL_FLAG} {CARTOON_MODEL}", "it looks like a cartoon")] if is_cartoon(frames) else []


def list_downloads(option: str) -> list[tuple[str, ...]]:
    """Return the commands that must run before a suggested option works."""
    flag, _, model = option.partition(" ")
    is_missing = flag == MODEL_FLAG and model not in usable_names()
    return [("osediff-video", "models", "pull", model)] if is_missing else []
