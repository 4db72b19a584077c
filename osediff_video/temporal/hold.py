"""Pull a model's result towards the multi-frame upscale, where that has high confidence."""

from dataclasses import replace

import torch
from torch import Tensor

from image_core.images import AnyImage, white_of
from osediff_video.temporal.fusion import towards
from osediff_video.temporal.luma import luma_of, with_change
from osediff_video.temporal.model_input import Predicted
from osediff_video.temporal.on_device import rounded
from osediff_video.temporal.planes import as_array, as_planes, resized


def held_to_known(step: Predicted) -> Predicted:
    """Apply the hold to a prediction. One that is not decoded yet is left to the latent blend."""
    if step.known is None or not step.prediction.is_decoded:
        return step
    with torch.inference_mode():
        made = luma_there(step.prediction.image)
        known, held = (plane.to(made.device) for plane in step.known)  # a device short of memory keeps no prediction
        image = with_detail(step.prediction.image, towards(known, held, made))
    return replace(step, known=None, prediction=replace(step.prediction, image=image))


def luma_there(image: AnyImage) -> Tensor:
    """Return the luma of an image where that is, (1, 1, H, W) from 0 to 255; in integer code values, as OpenCV's."""
    if not isinstance(image, Tensor):
        return as_planes(luma_of(image))
    red, green, blue = image.float()[None, None].unbind(-1)
    return (0.299 * red + 0.587 * green + 0.114 * blue).round() * (255 / white_of(image))


def with_detail(plain: AnyImage, detail: Tensor | None) -> AnyImage:
    """Return an image with more in its luma. detail: (1, 1, H, W) of any size, in 8-bit code values."""
    if detail is None:
        return plain
    detail = resized(detail, plain.shape[:2])
    if not isinstance(plain, Tensor):
        return with_change(plain, as_array(detail))
    return rounded(plain.float() + detail[0, 0, ..., None] * (white_of(plain) / 255), plain)
