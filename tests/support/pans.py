"""Synthetic camera motion over smooth random textures."""

import itertools
from fractions import Fraction

import cv2
import numpy as np

from osediff_video.types import Frame
from tests.support.media_files import write_video


def scene(seed, height=96, width=128):
    """A smooth random texture, larger than a frame."""
    noise = np.random.default_rng(seed).random((height + 64, width + 64, 3)).astype(np.float32)
    smooth = cv2.GaussianBlur(noise, (0, 0), 2.5)
    smooth = (smooth - smooth.min()) / (smooth.max() - smooth.min())
    return smooth * (0.3 + 0.5 * np.random.default_rng(seed + 100).random(3, np.float32))


def view(texture, x, y, height=96, width=128):
    """The texture moved by a part of a pixel, uint8."""
    matrix = np.array([[1, 0, -x - 16], [0, 1, -y - 16]], np.float32)
    return np.rint(cv2.warpAffine(texture, matrix, (width, height), flags=cv2.INTER_CUBIC) * 255).astype(np.uint8)


def pan(seed, count, noise=0.0, step=(1.3, 0.4)):
    texture, draw = scene(seed), np.random.default_rng(seed)
    clean = [view(texture, step[0] * n, step[1] * n) for n in range(count)]
    noisy = [np.clip(image + draw.normal(0, noise, image.shape), 0, 255).round().astype(np.uint8) for image in clean]
    return clean, noisy if noise else clean


def frames(images):
    return [Frame(image, n) for n, image in enumerate(images)]


def spread(images, clean):
    """How much the error against a clean image changes from frame to frame."""
    errors = [image.astype(float) - truth for image, truth in zip(images, clean, strict=True)]
    return float(np.mean([np.abs(b - a).mean() for a, b in itertools.pairwise(errors)]))


def lossless_video(path, images):
    """The images as a video, bit for bit."""
    times = [40 * n for n in range(len(images))]
    base = Fraction(1, 1000)
    size = images[0].shape[:2]
    return write_video(path, times, time_base=base, codec="ffv1", pix_fmt="bgr0", images=images, tags=None, size=size)
