"""Take little of a model's result where it says less than the plain enlargement: on small print and small faces."""

from collections.abc import Sequence

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.images import LEAST_SCALE, ImageArray, dequantize, strips, to_tensor
from image_core.local_strength.settings import LEFT_ON_FACES, LEFT_ON_PRINT
from image_core.local_strength.small_faces import small_faces
from image_core.local_strength.small_print import small_print


def left_of_model(images: Sequence[ImageArray] | Tensor, size: tuple[int, int]) -> Tensor | None:
    """Return how much of the model's result each place gets, (B, 1, H/4, W/4), or None for all of it everywhere.

    images: as they came, arrays, or a stack of them where the model is. size: of the result.
    """
    image = dequantize(images) if isinstance(images, Tensor) else to_tensor(images)
    if min(size[0] / image.shape[-2], size[1] / image.shape[-1]) < LEAST_SCALE:
        return None
    found = torch.maximum((1 - LEFT_ON_PRINT) * small_print(image), (1 - LEFT_ON_FACES) * small_faces(image))
    if image.device.type == "cpu" and not found.any():
        return None
    return 1 - found


def with_less_of_model(result: Tensor, plain: Tensor, left: Tensor) -> Tensor:
    """Take a model's result back towards what it started from, (B, 3, H, W); may overwrite it. left: as above."""
    (height, width), plain, back = result.shape[2:], plain.to(result), 1 - left.to(result)
    if result.device.type != "cpu" or result.requires_grad:
        return torch.lerp(result, plain, F.interpolate(back, (height, width), mode="bilinear"))
    wide = F.interpolate(back, (back.shape[2], width), mode="bilinear")
    for columns in strips(width, height):
        if (part := wide[..., columns]).any():  # most of an image has neither
            shares = F.interpolate(part, (height, part.shape[3]), mode="bilinear")
            if touched := shares.amax((0, 1, 3)).nonzero().flatten().tolist():
                rows = slice(touched[0], touched[-1] + 1)
                result[:, :, rows, columns].lerp_(plain[:, :, rows, columns], shares[:, :, rows])
    return result
