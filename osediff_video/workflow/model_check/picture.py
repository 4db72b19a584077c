"""Provide the test picture and a degraded copy of it.

`coffee.jpg` is a crop of Rachel Michetti's photograph (CC0), from the sample data of scikit-image. It is 512 pixels
wide because the large models were trained at that size.
"""

import io
from pathlib import Path

import numpy as np
from PIL import Image

from image_core.images import ImageArray, resize_bicubic, scaled_size

FILE = Path(__file__).with_name("coffee.jpg")
JPEG_QUALITY = 15


def read_original() -> ImageArray:
    with Image.open(FILE) as image:
        return np.array(image)


def degrade_image(original: ImageArray, scale: float) -> ImageArray:
    """Return the input for a model of this scale: the image downscaled, or for an x1 model compressed."""
    if scale > 1:
        return resize_bicubic(original, *scaled_size(original.shape[0], original.shape[1], 1 / scale))
    compressed = io.BytesIO()
    Image.fromarray(original).save(compressed, "JPEG", quality=JPEG_QUALITY)
    return np.array(Image.open(compressed))
