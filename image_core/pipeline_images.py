"""Convert between PIL images, arrays and tensors, as diffusers lays them out, and the upscalers' RGB arrays."""

from collections.abc import Sequence
from typing import Any, Literal, get_args

import numpy as np
import torch
from numpy.typing import NDArray
from PIL import Image
from torch import Tensor

from image_core.images import ImageArray, peak, to_eight_bit

OutputType = Literal["pil", "np", "pt", "latent"]

RANGE_TOLERANCE = 1e-3
"""By which rounding may have taken floats outside 0 to 1."""


def convert_inputs(image: Any) -> list[ImageArray]:
    """Return an image, a batch or a list as RGB arrays. Raises TypeError or ValueError."""
    if isinstance(image, list | tuple):
        if not image:
            raise ValueError("image: the list is empty")
        return [array for item in image for array in convert_inputs(item)]
    if isinstance(image, Image.Image):
        image = read_pil(image)
    elif isinstance(image, Tensor):
        check_layout(image.shape, -3, "a tensor (3, H, W) or (B, 3, H, W)")
        tensor = image.float() if image.is_floating_point() else image  # NumPy has no bfloat16
        image = tensor.detach().movedim(-3, -1).cpu().numpy()
    elif not isinstance(image, np.ndarray):
        raise TypeError(f"image: expected a PIL image, an array, a tensor or a list, got {type(image).__name__}")
    check_layout(image.shape, -1, "an array (H, W, 3) or (B, H, W, 3)")
    return list(np.ascontiguousarray(convert_samples(image)).reshape(-1, *image.shape[-3:]))


def read_pil(image: Image.Image) -> NDArray[Any]:
    if not image.mode.startswith(("I", "F")):
        return np.asarray(image.convert("RGBA"))[..., :3]
    grey = np.asarray(image, np.uint16 if image.mode.startswith("I;16") else None)  # `convert` would clip at 255
    return np.dstack(3 * [grey])


def check_layout(shape: Sequence[int], channel_axis: int, expected: str) -> None:
    if len(shape) not in (3, 4) or shape[channel_axis] != 3 or 0 in shape:
        raise ValueError(f"image: expected {expected}, got the shape {tuple(shape)}")


def convert_samples(values: NDArray[Any]) -> NDArray[Any]:
    """Return floats as 16-bit integers, and unsigned integers as they are. Raises ValueError."""
    if values.dtype in (np.uint8, np.uint16):
        return values
    if values.dtype.kind != "f":
        raise ValueError(f"image: expected uint8, uint16 or floats from 0 to 1, got {values.dtype}")
    if not np.isfinite(values).all():
        raise ValueError("image: holds NaN or infinity")
    if values.min() < -RANGE_TOLERANCE or values.max() > 1 + RANGE_TOLERANCE:
        found = f"{values.min():.4g} to {values.max():.4g}"
        raise ValueError(f"image: expected floats from 0 to 1, got {found}; rescale or clamp them")
    return np.rint(values.astype(np.float32).clip(0, 1) * 65535).astype(np.uint16)


def check_output_type(output_type: str, images: Sequence[ImageArray]) -> None:
    if output_type not in get_args(OutputType):
        raise ValueError(f"output_type must be one of {', '.join(get_args(OutputType))}, got {output_type!r}")
    if output_type != "pil" and len({image.shape for image in images}) > 1:
        raise ValueError(f"output_type {output_type!r} needs images of one size; use 'pil', or one call for each size")


def convert_outputs(images: Sequence[ImageArray], output_type: OutputType, device: torch.device) -> Any:
    if output_type == "pil":
        return [Image.fromarray(to_eight_bit(image)) for image in images]
    batch = np.stack([image.astype(np.float32) / peak(image) for image in images])
    if output_type == "np":
        return batch
    return torch.from_numpy(batch).permute(0, 3, 1, 2).contiguous().to(device)
