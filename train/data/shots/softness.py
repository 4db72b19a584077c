"""Teach a cascade to leave soft things soft. Given a sharp ground truth for a soft start, it turns faces into posters.

Frames are (T, H, W, 3) with even sides, and blurs are a Gaussian's sigma in their pixels.
"""

import cv2
import numpy as np

from image_core.images import resize_bicubic
from train.data.shots.footage import Frames, blurred

BLURS_PX = (1.5, 1.8, 2.2, 2.7, 3.3, 4.0)

USUAL_BLUR_PX = 1.9
"""What the start of a sharp, ordinarily compressed source lacks at x4. The generator is asked to remove all of that."""

KEPT_SHARE = 0.65
"""Of any further blur: it stays in the ground truth."""

HALVING_VARIANCE = 0.7
"""The blur of halving an image and doubling it again, squared."""


def reachable(start: Frames, high: Frames) -> Frames:
    """Return the ground truth, blurred if the start is softer than usual."""
    variance = fit_blur(start, high) ** 2 - USUAL_BLUR_PX**2
    return blurred(high, KEPT_SHARE * variance**0.5) if variance > 0 else high


def fit_blur(start: Frames, high: Frames) -> float:
    """Return the blur that brings the slopes of the last ground truth closest to those of its start."""
    soft, sharp = (frames[-1, ..., 1].astype(np.float32) for frames in (start, high))
    return min(BLURS_PX, key=lambda sigma: np.abs(np.diff(cv2.GaussianBlur(sharp, (0, 0), sigma) - soft)).mean())


def defocus_pair(start: Frames, high: Frames, sigma: float) -> tuple[Frames, Frames]:
    """Blur both alike, by at least 1.

    The start is upsampled again from half its size. Otherwise the blur would erase the traces of that upsampling, and
    the generator would learn to sharpen whatever has them, as all real starts do.
    """
    height, width = start.shape[1:3]
    halves = (
        cv2.resize(frame, (width // 2, height // 2), interpolation=cv2.INTER_AREA)
        for frame in blurred(start, (sigma**2 - HALVING_VARIANCE) ** 0.5)
    )
    return np.stack([resize_bicubic(half, height, width) for half in halves]), blurred(high, sigma)
