"""Estimate the damage of a single image.

The estimator for video tells noise from texture by the next frame, and without one misses coarse grain and ringing.
These weights for the same network learned from photographs (train/small_networks/photo_estimator.py).
"""

from functools import cache
from pathlib import Path

import numpy as np

from image_core.images import ImageArray
from image_core.networks.compact.doubler import Floats
from image_core.networks.compact.estimator import WEIGHTS, DamageEstimator, image_planes
from image_core.networks.compact.patches import GRID, cut_patches
from image_core.networks.compact.weights import read_arrays, with_biases
from image_core.options.controls import Controls, round_controls

WEIGHTS_FILE = Path(__file__).with_suffix(".safetensors")

NOISE_PER_HALOS = 0.4
"""Sharpened fur and brickwork pass for noise. This much of it is discounted for each unit of halos."""

LEAST_ALIGNMENT = 0.6
LEAST_SLOPE = 8
STRIPED = 0.6, 0.75
"""Slats pass for ringing, and `denoise` would erase them. Over this share of stripes, noise stops counting."""


def estimate_image_damage(image: ImageArray, part: ImageArray | None = None) -> Controls | None:
    """Return the damage of an RGB image, or None if it is too small or too flat to tell. part: is tried first."""
    if part is not None and (found := estimate_image_damage(part)):
        return found
    patches = cut_patches(*image_planes(image), None, GRID)
    if patches is None:
        return None
    found = Controls(*load_estimator().amounts(patches).clip(0).tolist())
    noise = (found.denoise - NOISE_PER_HALOS * found.dehalo) * np.interp(measure_stripes(patches), STRIPED, (1, 0))
    return round_controls(found._replace(denoise=float(noise)))


def measure_stripes(patches: Floats) -> float:
    """Return the share of the patches' blocks whose fine contrast runs in one direction, as noise never does."""
    a, b, c, d = np.moveaxis(16 * patches[..., 4:8], -1, 0)
    slopes = (b + d - a - c) + 1j * (c + d - a - b)
    blocks = slopes.reshape(len(patches), 6, 4, 6, 4)
    aligned = np.abs(np.square(blocks).mean((2, 4)))
    energy = np.square(np.abs(blocks)).mean((2, 4))
    return float(np.mean(aligned > LEAST_ALIGNMENT * energy + LEAST_SLOPE**2))


@cache
def load_estimator() -> DamageEstimator:
    return DamageEstimator(read_arrays(WEIGHTS_FILE, with_biases(WEIGHTS)))
