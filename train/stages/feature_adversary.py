"""Add adversarial and feature matching losses on frozen features to a stage."""

import torch
from torch import Tensor, nn

from train.losses.balance import balanced
from train.losses.discriminator import feature_matching
from train.losses.projected import FrozenFeatures, Heads, normalized, preference
from train.networks.on_kernel import on_kernel
from train.settings.losses import LossConfig

DISCRIMINATOR_RATE = 1e-3


class FeatureAdversary:
    """Hold the frozen trunk and, with `loss.adversarial`, the heads that learn. Raises CheckpointError."""

    def __init__(self, weights: LossConfig, device: torch.device) -> None:
        self.weights, self.features = weights, FrozenFeatures().to(device)
        if device.type == "cpu":
            on_kernel(self.features)
        self.heads = Heads().to(device) if weights.adversarial else None
        self.judged: list[list[Tensor]] = []

    def generator_losses(self, image: Tensor, target: Tensor, pixel_loss: Tensor, output: Tensor) -> dict[str, Tensor]:
        """Compare grey images, and keep their features for the discriminator's turn.

        Each weight is a share of the gradient of `pixel_loss` at `output`, from which `image` was computed.
        """
        real, fake = normalized(self.features(target), self.features(image))
        self.judged, losses = [real, [level.detach() for level in fake]], {}
        if self.weights.feature_matching:
            losses["feature_matching"] = feature_matching(real[1:], fake[1:])
        if self.heads is not None:
            with torch.no_grad():
                verdicts = self.heads(real)
            losses["adversarial"] = preference(self.heads(fake), verdicts)
        return {
            name: balanced(100 * loss, pixel_loss, output, getattr(self.weights, name)) for name, loss in losses.items()
        }

    def discriminator_losses(self, heads: nn.Module) -> dict[str, Tensor]:
        """Return the loss on the last features. heads: `self.heads` as the training loop has wrapped them."""
        verdicts = heads([torch.cat(pair) for pair in zip(*self.judged, strict=True)])
        return {"discriminator": preference(*zip(*(level.chunk(2) for level in verdicts), strict=True))}
