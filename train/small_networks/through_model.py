"""Judge what a model is shown by what it makes of it, beside what it makes of the plain enlargement."""

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.models.by_name import load_upscaler
from image_core.places.degradation import luma_of, smooth
from image_core.places.small_print import left_on_print
from train.losses.shift_tolerant import load_shift_tolerant
from train.small_networks.shot_pool import Moment

EDGE_PX, UNSEEN_PX = 4, 20
"""Margins of a part that do not count: for its pixels, and for the distance, which is dear."""

HARMLESS = 10.0
"""A mean square error in levels that nobody sees: shots that are nearly right do not outweigh the others."""

WORSE, AIMED_AT = 2.0, 0.02
"""How much more an error counts until it is by so much below that of the plain enlargement: no shot pays for others."""

FINEST = 3.0
"""Weight of `finest_error`. Without it a hatch appears beside contours, which the distance takes for texture."""


def pixel_error(luma: Tensor, truth: Tensor) -> Tensor:
    """Return the logarithm of the mean square error, (B,), of lumas in levels, (B, 1, H, W)."""
    return (inner(luma - truth, EDGE_PX).square().mean((1, 2, 3)) + HARMLESS).log()


def finest_error(luma: Tensor, truth: Tensor) -> Tensor:
    """Return the same of the finest detail, place by place: a pattern on plain ground counts, however faint."""
    wrong = luma - truth
    for _ in range(2):
        wrong = wrong - smooth(wrong, 1)
    return (F.avg_pool2d(inner(wrong, EDGE_PX).square(), 4) + 0.5).log().mean((1, 2, 3))


def inner(planes: Tensor, margin_px: int) -> Tensor:
    return planes[..., margin_px:-margin_px, margin_px:-margin_px]


class ThroughModel:
    """Hold a model, which stays as it is. looks: weight of the distance that AlexNet sees, beside `pixel_error`.

    Raises CheckpointError where that network is not installed.
    """

    def __init__(self, model: str, looks: float) -> None:
        upscaler = load_upscaler(model, device="cpu", precision="fp32", engine="torch")
        self.generator, self.embedding = upscaler.generator.requires_grad_(False), upscaler.embedding.clone()
        self.distance, self.looks = load_shift_tolerant("alex").to(memory_format=torch.channels_last), looks

    def __call__(self, shown: Tensor, moment: Moment) -> Tensor:
        """Return the loss of what is added to the plain enlargement, (B, 1, H, W) in levels."""
        more = self.errors(moment.enlarged + shown, moment) - self.errors(moment.enlarged, moment)
        of_model = (more + WORSE * (more + AIMED_AT).relu()).sum(0)
        return (of_model + FINEST * finest_error(moment.plain + shown, moment.truth)).mean()

    def errors(self, start: Tensor, moment: Moment) -> Tensor:
        """Return both errors, (2, B), of the model's image. start: (B, 3, H, W) in levels."""
        model, image = self.generator, (start / 127.5 - 1).clamp(-1, 1)
        result = model.decode(model.denoise(model.encode(image), self.embedding), image)
        left = left_on_print(moment.source.permute(0, 2, 3, 1).byte(), (image.shape[2], image.shape[3]))
        luma = luma_of(result if left is None else torch.lerp(image, result, left))
        greys = (inner(plane, UNSEEN_PX).expand(-1, 3, -1, -1) for plane in (luma, moment.truth / 127.5 - 1))
        return torch.stack([pixel_error((luma + 1) * 127.5, moment.truth), self.looks * self.distance(*greys)])
