"""A stand-in for a generative model: it knows the true scene, and adds texture that is new in every frame."""

import zlib
from functools import cache

import cv2
import numpy as np

from image_core.device.memory import Planner
from image_core.images import with_depth
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.interface import Prediction, Upscaler

HEIGHT, WIDTH = 192, 256


def draw_texture(seed, shape, sigma, deviation):
    noise = cv2.GaussianBlur(np.random.default_rng(seed).standard_normal(shape, np.float32), (0, 0), sigma)
    return noise * (deviation / noise.std())


@cache
def draw_scene(seed=0):
    """Return coloured texture of several sizes with some hard edges, wider than a frame."""
    shape = HEIGHT + 64, WIDTH + 256
    scene = 120 + draw_texture(seed, (*shape, 3), 12, 15)
    for sigma in (2, 6):
        scene += draw_texture(seed + sigma, shape, sigma, 2 * sigma + 2)[..., None]
    draw = np.random.default_rng(seed)
    for x, y in draw.integers(0, shape[::-1], (14, 2)).tolist():
        scene[y : y + 30, x : x + 22] += draw.choice([-45, 45])
    return scene


def film_scene(count, step=2, seed=0):
    """Return the true frames of a pan by whole pixels."""
    scene = draw_scene(seed)
    return [scene[32 : 32 + HEIGHT, step * n : step * n + WIDTH].copy() for n in range(count)]


class Inventor(Upscaler):
    """Upscale its `sources`, which are the reduced truths with noise. Equal truths make equal sources."""

    generative = True
    uses_torch = False

    def __init__(self, truths, scale=4, noise=0.7, **options):
        super().__init__(UpscaleOptions(scale, **options), Planner("cpu", 1), "inventor", "inventor")
        self.calls, self.sources, self.results = [], [], []
        for truth in truths:
            seed = zlib.crc32(truth.tobytes())
            small = cv2.resize(truth, None, fx=1 / scale, fy=1 / scale, interpolation=cv2.INTER_AREA)
            self.sources.append(to_bytes(small + np.random.default_rng(seed).normal(0, noise, small.shape)))
            luma = draw_texture(seed, truth.shape[:2], 1, 6)[..., None]
            self.results.append(to_bytes(truth + luma + draw_texture(seed + 1, truth.shape, 2, 3)))

    def forward(self, batch):
        images = [with_depth(request.image, np.uint8) for request in batch.requests]
        found = [int(np.argmin([cv2.norm(image, source) for source in self.sources])) for image in images]
        self.calls.extend(found)
        return [Prediction(with_depth(self.results[index], np.uint16)) for index in found]


def to_bytes(image):
    return image.round().clip(0, 255).astype(np.uint8)
