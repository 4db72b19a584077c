"""Simulate the source of a good clip, where the user has none."""

from dataclasses import replace

import numpy as np
from numpy.random import Generator

from image_core.errors import RecipeError
from image_core.images import get_white, to_eight_bit
from train.data.codec import Coding, degrade_clip
from train.data.damage import MATERIALS, draw_recording, jpeg, through_encoders, to_levels
from train.data.degrade import PRESETS, blur
from train.data.pairs import draw_kind
from train.data.tuning.excerpts import DeepClip
from train.settings.data import DataConfig

DESIGN_SCALE = 4
"""The blur of `MATERIALS` is in pixels of a ground truth that is so many times as large as its source."""

WEB_SHARE = 0.4
WEB_QUALITY = 60, 97
"""Of clean images, this share is saved as JPEG."""


def check_materials(data: DataConfig) -> None:
    for kind in data.mixture.keys() - MATERIALS:
        raise RecipeError(f"data.mixture: unknown degradation {kind!r}; there are {', '.join(MATERIALS)}")


def simulate_source(high: DeepClip, scale: int, data: DataConfig, rng: Generator) -> DeepClip:
    """Return the source of frames, (T, H, W, 3). It keeps 16 bits if it is "clean"; the codecs have 8."""
    kind = draw_kind(data, rng)
    if kind in PRESETS:  # for sd21, whose recipes have the published degradation
        return degrade_clip(to_eight_bit(high), PRESETS[kind], Coding(0), rng)
    least, most = (sigma * scale / DESIGN_SCALE for sigma in MATERIALS[kind].blur)
    material = replace(MATERIALS[kind], blur=(least, most))
    recording = draw_recording(material, (high.shape[2] // scale, high.shape[1] // scale), rng)
    frames = high / np.float32(get_white(high))
    is_deep = high.dtype == np.uint16 and kind == "clean"
    low = np.stack([recording.record(blur(frame, recording.lens), rng, is_deep) for frame in frames])
    if is_deep:
        return np.rint(low.clip(0, 1) * get_white(high)).astype(np.uint16)
    clip = to_levels(low)
    if rng.random() < material.coded:
        return through_encoders(clip, material.again, rng)
    if kind == "clean" and len(clip) == 1:
        material = replace(material, jpeg=WEB_QUALITY, compressed=WEB_SHARE)
    if rng.random() < material.compressed:
        quality = rng.uniform(*material.jpeg)
        return np.stack([jpeg(frame, (quality, quality), rng) for frame in clip])
    return clip
