"""Judge what a model is shown by what it makes of it, beside what it makes of the plain enlargement."""

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.local_strength.degradation import luma_of, smooth
from image_core.local_strength.spared import left_of_model, with_less_of_model
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.one_step import OneStepUpscaler
from osediff_video.temporal.fusion import Estimate, towards
from train.losses.shift_tolerant import load_shift_tolerant
from train.small_networks.shot_pool import Moment

EDGE_PX, UNSEEN_PX = 4, 20
"""Margins of a part that do not count: for its pixels, and for the distance, which is dear."""

HARMLESS = 10.0
"""A mean square error in levels that nobody sees: shots that are nearly right do not outweigh the others."""

WORSE, AIMED_AT = torch.tensor([[1.5], [20.0]]), torch.tensor([[0.02], [0.012]])
"""How much more each of the two errors counts until it is by so much below that of the model alone: no shot pays for
others."""

FINEST = 1.0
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
        upscaler = OneStepUpscaler.of(load_upscaler(model, device="cpu", precision="fp32", engine="torch"), "training")
        self.generator, self.embedding = upscaler.generator.requires_grad_(False), upscaler.embedding.clone()
        self.distance, self.looks = load_shift_tolerant("alex").to(memory_format=torch.channels_last), looks

    def __call__(self, estimate: Estimate, moment: Moment) -> Tensor:
        """Return the loss of what the model is shown of an estimate, and of how far it is held to that."""
        assert estimate.shown is not None and estimate.held is not None
        height, width = moment.plain.shape[2:]
        left = left_of_model(moment.source.permute(0, 2, 3, 1).byte(), (height, width))
        left = torch.ones_like(moment.plain) if left is None else left
        alone, made = (self.made(start, left) for start in (moment.enlarged, moment.enlarged + estimate.shown))
        fused = made + towards(estimate.luma, estimate.held, made)
        more = self.errors(fused, moment.truth) - self.errors(alone, moment.truth)
        pixels, looks = torch.tensor([[1], [self.looks]]) * more + WORSE * (more + AIMED_AT).relu()
        looks = looks * left.mean((1, 2, 3)) ** 2  # print is there to be read
        return (pixels + looks + FINEST * finest_error(fused, moment.truth)).mean()

    def made(self, start: Tensor, left: Tensor) -> Tensor:
        """Return the luma of the model's image, in levels as `start` is, (B, 3, H, W). left: see `left_of_model`."""
        image = (start / 127.5 - 1).clamp(-1, 1)
        return (luma_of(with_less_of_model(self.generator(image, self.embedding), image, left)) + 1) * 127.5

    def errors(self, luma: Tensor, truth: Tensor) -> Tensor:
        """Return `pixel_error` and the distance, (2, B)."""
        greys = (inner(plane / 127.5 - 1, UNSEEN_PX).expand(-1, 3, -1, -1) for plane in (luma, truth))
        return torch.stack([pixel_error(luma, truth), self.distance(*greys)])
