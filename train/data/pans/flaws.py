"""Degrade a pan with the steps of train/data/damage.py, in amounts from which the restoration controls follow."""

import math
from typing import NamedTuple

import numpy as np
from numpy.random import Generator

from image_core.networks.compact.photo_estimator import estimate_image_damage
from image_core.options.controls import CALIBRATIONS, Controls, chosen_controls
from image_core.options.upscale import UpscaleOptions
from train.data.damage import Image8, Recording, Speckle, jpeg, resized, to_levels
from train.data.degrade import Image
from train.data.encoders import Clip, encoder_options, transcode
from train.data.kernels import Lens

SCALE = 4

MILD = 0.12
LEVELS = {MILD: 0.2, 0.5: 0.45, 1.0: 0.35}
"""How strong all flaws of a sample may be, with the probability."""

SOFT_LENS_SHARE = 0.2
"""Of stills: blurred, and otherwise nearly clean."""

ESTIMATED_SHARE = 0.7
"""Of stills, whose controls are those of `auto`."""

LEAST_BLUR_PX = 0.5
CODECS = {"libx264": 0.6, "mpeg4": 0.2, "mpeg2video": 0.2}
RESAMPLERS = ("bicubic", "area", "bilinear", "lanczos")


class Flaws(NamedTuple):
    """Hold the amounts of one sample.

    blur_px: the lens's sigma, in pixels of the ground truth. noise: in code values. halo: of an unsharp mask.
    compression: from 0 to 1. zoom: the size at which it was recorded, relative to the source's.
    """

    level: float
    blur_px: float
    noise: float
    halo: float
    compression: float
    zoom: float


def draw_flaws(is_video: bool, rng: Generator) -> Flaws:
    def sometimes(chance: float, amount: float) -> float:
        return amount if rng.random() < chance else 0.0

    level = float(rng.choice(list(LEVELS), p=list(LEVELS.values())))
    blur_px = sometimes(0.75, level * rng.uniform(0.8, 5.5))
    if not is_video and rng.random() < SOFT_LENS_SHARE:
        level = 0.2
        blur_px = rng.uniform(1.5, 4.5)
    return Flaws(
        level=level,
        blur_px=blur_px,
        noise=sometimes(0.65, 14 * level * rng.random() ** 2),
        halo=sometimes(0.25, level**0.5 * rng.uniform(0.2, 1.3)),
        compression=sometimes(0.9 if is_video else 0.7, level**0.6 * rng.random()),
        zoom=2 ** sometimes(0.3, rng.uniform(-0.8 * level, 0.6)),
    )


def draw_lens(sigma_px: float, rng: Generator) -> Lens | None:
    if sigma_px <= LEAST_BLUR_PX:
        return None
    sigmas = sigma_px, sigma_px * rng.choice([1, rng.uniform(0.45, 1)])
    beta = rng.choice([1, 1, rng.uniform(0.65, 2)])
    return Lens(2 * int(3 * sigma_px + 1) + 1, "generalised anisotropic", sigmas, rng.uniform(0, math.pi), beta)


def record_views(views: list[Image], flaws: Flaws, is_video: bool, rng: Generator) -> Clip:
    """Return the source, (T, S / 4, S / 4, 3), of square views that the lens has blurred."""
    side = len(views[0]) // SCALE
    recorded = (round(side * flaws.zoom),) * 2
    noise = flaws.noise / 255
    speckle = Speckle(noise, noise * rng.choice([0, 0.6 * rng.random()]), rng.choice([0, rng.uniform(0.4, 0.9)]), 1)
    halo = flaws.halo, rng.uniform(0.7, 1.6)
    recording = Recording(None, str(rng.choice(RESAMPLERS)), recorded, recorded, halo, speckle if noise else None)
    clip = np.stack([to_levels(recording.record(view, rng)) for view in views])
    if flaws.compression:
        is_encoded = rng.random() < (0.9 if is_video else 0.15)
        clip = encode(clip, flaws.compression, rng) if is_encoded else save_jpeg(clip, 97 - 70 * flaws.compression, rng)
    clip = resized(clip, (side, side))
    if flaws.zoom != 1 and rng.random() < 0.6:
        clip = save_jpeg(clip, 96 - 45 * flaws.level * rng.random(), rng)
    return clip


def encode(clip: Clip, compression: float, rng: Generator) -> Clip:
    codec = str(rng.choice(list(CODECS), p=list(CODECS.values())))
    if codec != "libx264":
        return transcode(clip, codec, encoder_options(codec, int(2 + 11 * compression**1.5)))
    options = encoder_options(codec, int(17 + 19 * compression))
    options["qp"] = options.pop("crf")  # a rate factor means little in a few frames
    return transcode(clip, codec, options)


def save_jpeg(clip: Clip, quality: float, rng: Generator) -> Clip:
    return np.stack([jpeg(frame, (quality, quality), rng) for frame in clip])


def choose_controls(flaws: Flaws, frame: Image8, is_video: bool, rng: Generator) -> Controls:
    """Return roughly the controls that a job would choose. All zero selects the network for clean sources."""
    if not is_video and rng.random() < ESTIMATED_SHARE and (found := estimate_image_damage(frame)):
        return chosen_controls(UpscaleOptions(SCALE), found, is_image=True, video=CALIBRATIONS["x4"])
    if rng.random() < (0.8 if flaws.level == MILD else 0.12):
        return Controls(0, 0, 0, 0)
    upscaling_px = 0.7 * math.sqrt(max(0, flaws.zoom**-2 - 1))
    source_blur_px = math.hypot(flaws.blur_px / SCALE, upscaling_px)
    amounts = Controls(
        denoise=(flaws.noise * (1 - 0.6 * flaws.compression) / 16) ** 0.7,
        deblur=source_blur_px / 1.7 * rng.uniform(0.4, 1.6) * (1 if is_video else 0.7),
        dehalo=0.4 * flaws.halo - 0.1,
        deblock=0.9 * flaws.compression - 0.1,
    )
    misjudged = np.array(amounts) + rng.normal(0, 0.07, len(amounts))
    return Controls(*misjudged.clip([0.05, 0, 0, 0], [1, 0.45, 1, 1]).tolist())
