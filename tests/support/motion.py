"""Pictures whose motion is known at any time."""

from functools import cache

import cv2
import numpy as np


@cache
def scene(seed):
    draw = np.random.default_rng(seed)
    layers = [cv2.resize(draw.normal(0, 1, (side, side)), (512, 512), interpolation=2) for side in (16, 48, 128)]
    tint = cv2.resize(draw.normal(0, 10, (12, 12, 3)), (512, 512), interpolation=2)
    return (120 + 22 * sum(layers)[..., None] + tint).clip(10, 245).astype(np.uint8)


def pan(shift, size=(48, 64), seed=0):
    return scene(seed)[: size[0], shift : shift + size[1]].copy()


def error(first, second):
    return float(np.abs(first.astype(float) - second).mean())
