"""Apply VSD to images, in the latent space of a prior. A cascade needs this: no loss shapes its own latent space."""

import copy
from dataclasses import replace

import torch
from torch import Tensor, nn

from train.batch import Batch
from train.losses.balance import balanced
from train.losses.vsd import Score
from train.networks.prior import Prior
from train.schedule import alpha_bars
from train.settings.losses import VsdConfig
from train.stages.distillation import Distillation


class ImageDistillation:
    """Hold the prior, and the critic as `score`. The methods take `score` as the training loop has wrapped it."""

    def __init__(self, config: VsdConfig, prior: Prior, device: torch.device) -> None:
        self.config, self.prior = config, prior.to(device, memory_format=torch.channels_last)  # type: ignore[call-overload]
        self.score = Score(prior.unet, config.critic, config.shared).to(device)
        self.distillation = Distillation(replace(config, guidance=1), alpha_bars().to(device))  # it reads no prompt

    def generator_losses(
        self, score: nn.Module, batch: Batch, image: Tensor, pixel_loss: Tensor, output: Tensor
    ) -> dict[str, Tensor]:
        """Return the loss on one image of each item, and keep their latents for the critic's turn.

        `vsd.weight` is a share of the gradient of `pixel_loss` at `output`, from which `image` was computed.
        """
        latent = self.prior.latent(image)
        batch.made_latent, batch.embedding = latent.detach(), self.prior.no_words(len(latent), latent)
        if batch.step < self.config.from_step:
            return {}
        loss = self.distillation.generator_loss(score, latent, one_frame(batch), batch.embedding[:1])
        return {"vsd": balanced(100 * loss, pixel_loss, output, self.config.weight)}

    def critic_losses(self, score: nn.Module, batch: Batch) -> dict[str, Tensor]:
        return self.distillation.critic_losses(score, one_frame(batch))


def one_frame(batch: Batch) -> Batch:
    """Return a batch that draws random numbers for one frame of each item."""
    single = copy.copy(batch)
    single.frames = 1
    return single
