"""Provide the test picture and a degraded copy of it.

`coffee.jpg` is a crop of Rachel Michetti's photograph (CC0), from the sample data of scikit-image. It is 512 pixels
wide because the large models were trained at that size.
"""

import io
from pathlib import Path
from typing import cast

import numpy as np
from PIL import Image

from image_core.images import ImageArray, resize_bicubic, scaled_size

FILE = Path(__file__).with_name("coffee.jpg")
JPEG_QUALITY = 15
PAN_PX = 4


def read_original() -> ImageArray:
    with Image.open(FILE) as image:
        return np.array(image)


def pan_image(image: ImageArray, count: int) -> list[ImageArray]:
    """Return frames in which the image moves to the left, so that a frame in the wrong place fails."""
    wide = cast(ImageArray, np.pad(image, ((0, 0), (0, PAN_PX * count), (0, 0)), "reflect"))
    return [wide[:, left : left + image.shape[1]].copy() for left in range(0, PAN_PX * count, PAN_PX)]


def degrade_image(original: ImageArray, scale: float) -> ImageArray:
    """Return the input for a model of this scale: the image downscaled, or for an x1 model compressed."""
    if scale > 1:
        return resize_bicubic(original, *scaled_size(original.shape[0], original.shape[1], 1 / scale))
    compressed = io.BytesIO()
    Image.fromarray(original).save(compressed, "JPEG", quality=JPEG_QUALITY)
    return np.array(Image.open(compressed))
