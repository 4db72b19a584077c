"""Convert the inputs and outputs of the pipeline, as diffusers lays them out."""

from collections.abc import Sequence
from typing import Any, Literal, get_args

import numpy as np
import torch
from numpy.typing import NDArray
from PIL import Image

from image_core.arrays.layouts import give_images, is_array, take_images
from image_core.arrays.placement import to_host
from image_core.images import ImageArray, to_eight_bit

OutputType = Literal["pil", "np", "pt", "latent"]


def convert_inputs(image: Any) -> list[ImageArray]:
    """Return an image, a batch or a list as RGB arrays. Raises TypeError or ValueError."""
    if isinstance(image, list | tuple):
        if not image:
            raise ValueError("image: the list is empty")
        return [array for item in image for array in convert_inputs(item)]
    if isinstance(image, Image.Image):
        image = read_pil(image)
    elif not is_array(image):
        raise TypeError(f"image: expected a PIL image, an array, a tensor or a list, got {type(image).__name__}")
    return take_images(image, "image")


def read_pil(image: Image.Image) -> NDArray[Any]:
    if not image.mode.startswith(("I", "F")):
        return np.asarray(image.convert("RGBA"))[..., :3]
    grey = np.asarray(image, np.uint16 if image.mode.startswith("I;16") else None)  # `convert` would clip at 255
    return np.dstack(3 * [grey])


def check_generator(generator: object) -> None:
    generators = generator if isinstance(generator, list | tuple) else [generator]
    if not all(isinstance(one, torch.Generator | None) for one in generators):
        raise TypeError(f"generator: expected a torch.Generator or a list of them, got {generator!r:.60}")


def check_output_type(output_type: str, images: Sequence[ImageArray]) -> None:
    if output_type not in get_args(OutputType):
        raise ValueError(f"output_type must be one of {', '.join(get_args(OutputType))}, got {output_type!r}")
    if output_type != "pil" and len({image.shape for image in images}) > 1:
        raise ValueError(f"output_type {output_type!r} needs images of one size; use 'pil', or one call for each size")


def convert_outputs(images: Sequence[ImageArray], output_type: OutputType, device: torch.device) -> Any:
    if output_type == "pil":
        return [Image.fromarray(to_eight_bit(to_host(image))) for image in images]
    if output_type == "np":
        return give_images(images, np.empty((0, 0, 0, 3), np.float32))
    return give_images(images, torch.empty(0, 3, 0, 0, dtype=torch.float32, device=device)).contiguous()
