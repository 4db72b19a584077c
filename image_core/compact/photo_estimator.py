"""Estimate the damage of a single image.

The estimator for video tells noise from texture by the next frame, and without one misses coarse grain and ringing.
These weights for the same network learned from photographs (train/small_networks/photo_estimator.py).
"""

from functools import cache
from pathlib import Path

from image_core.compact.estimator import GRID, WEIGHTS, DamageEstimator, cut_patches, image_planes
from image_core.compact.weights import read_arrays, with_biases
from image_core.controls import Controls, round_controls
from image_core.images import ImageArray

WEIGHTS_FILE = Path(__file__).with_suffix(".safetensors")

NOISE_PER_HALOS = 0.4
"""Sharpened fur and brickwork pass for noise. This much of it is discounted for each unit of halos."""


def estimate_image_damage(image: ImageArray) -> Controls | None:
    """Return the damage of an RGB image, or None if it is too small or too flat to tell."""
    patches = cut_patches(*image_planes(image), None, GRID)
    if patches is None:
        return None
    found = Controls(*load_estimator().amounts(patches).clip(0).tolist())
    return round_controls(found._replace(denoise=found.denoise - NOISE_PER_HALOS * found.dehalo))


@cache
def load_estimator() -> DamageEstimator:
    return DamageEstimator(read_arrays(WEIGHTS_FILE, with_biases(WEIGHTS)))
