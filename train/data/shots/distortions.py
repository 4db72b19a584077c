"""Give the frames of a sample, (T, H, W, 3), faults that real footage has after restoration."""

import cv2
import numpy as np
from numpy.random import Generator

from train.data.shots.footage import Frames

WOBBLE_PX, WOBBLE_SIGMA_PX = (0.4, 1.3), (2.5, 7.0)
"""Ranges of the displacement's standard deviation, and of the blur that makes it from white noise."""


def defocused(frames: Frames, sigma_px: float) -> Frames:
    return np.stack([cv2.GaussianBlur(frame, (0, 0), sigma_px) for frame in frames])


def wobbled(frames: Frames, rng: Generator) -> Frames:
    """Warp every frame by the same smooth random field, which bends straight edges as a codec's blocks do."""
    size, sigma_px = frames.shape[1:3], float(np.exp(rng.uniform(*np.log(WOBBLE_SIGMA_PX))))
    noise = cv2.GaussianBlur(rng.standard_normal((*size, 2), np.float32), (0, 0), sigma_px)
    shift = noise * np.float32(rng.uniform(*WOBBLE_PX) / noise.std())
    x, y = np.indices(size, np.float32)[::-1] + shift.transpose(2, 0, 1)
    return np.stack([cv2.remap(frame, x, y, cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT) for frame in frames])
