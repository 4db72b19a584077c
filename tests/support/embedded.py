"""The embedded models with their real weights, and what their images are held against."""

from collections.abc import Callable

import cv2
import torch

from image_core.images import ImageArray, resize_bicubic
from image_core.models.catalogue import find_model
from image_core.options import UpscaleOptions
from image_core.upscalers.load import load_bundle

SCALE = 4
MODELS = ["lite", "lite-faithful"]
"""Those for x4; tests/video/test_lite_x2.py has the others."""


def embedded(name: str) -> Callable[[ImageArray], ImageArray]:
    """A model by name, in float32 on the CPU."""
    upscaler = load_bundle(find_model(name), UpscaleOptions(), device=torch.device("cpu"), dtype=torch.float32)
    return lambda low: upscaler([low])[0]


def plain(low):
    return resize_bicubic(low, low.shape[0] * SCALE, low.shape[1] * SCALE)


def small(image):
    return cv2.resize(image, None, fx=1 / SCALE, fy=1 / SCALE, interpolation=cv2.INTER_AREA)
