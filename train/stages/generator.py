"""Train the generator on its target images and on what a diffusion model holds for likely.

OSEDiff, https://arxiv.org/abs/2406.08177: data loss and latent VSD for the generator, then the critic on what it made.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.autoencoder import LATENT_PX
from train.batch import Batch
from train.losses.balance import balanced
from train.losses.discriminator import PatchDiscriminator, feature_matching, hinge_discriminator, hinge_generator
from train.losses.pixel import charbonnier
from train.losses.vsd import Score
from train.networks.captions import CaptionEncoder
from train.networks.lite import BlockLatent
from train.networks.restorer import Restorer
from train.settings.losses import LossConfig
from train.settings.recipe import Recipe
from train.stages.additional_losses import compute_image_losses
from train.stages.distillation import Distillation
from train.validation import Validation


@dataclass
class Parts:
    """Hold what the losses of the recipe need; None where it does not ask for it. All on one device.

    alpha_bars: (1000,). latent: the target's latent, for the latent loss.
    """

    restorer: Restorer
    captions: CaptionEncoder
    alpha_bars: Tensor
    score: Score | None = None
    discriminator: PatchDiscriminator | None = None
    lpips: nn.Module | None = None
    latent: BlockLatent | None = None


class GeneratorStage:
    """Take turns: "generator", then "critic" (with VSD), then "discriminator" (with an adversarial loss)."""

    def __init__(self, recipe: Recipe, parts: Parts) -> None:
        self.recipe, self.parts = recipe, parts
        learnt = {"generator": parts.restorer, "critic": parts.score, "discriminator": parts.discriminator}
        self.modules: dict[str, nn.Module] = {name: module for name, module in learnt.items() if module is not None}
        rates = {"critic": recipe.vsd.critic_learning_rate}
        self.learning_rates = {name: rates.get(name, recipe.loop.learning_rate) for name in self.modules}
        self.draw_latent = recipe.model == "sd21" and recipe.sd21.draw_latent
        self.distillation = Distillation(recipe.vsd, parts.alpha_bars)

    def losses(self, turn: str, batch: Batch) -> dict[str, Tensor]:
        if turn == "generator":
            return self.generator_losses(batch)
        return self.critic_losses(batch) if turn == "critic" else self.discriminator_losses(batch)

    def generator_losses(self, batch: Batch) -> dict[str, Tensor]:
        parts = self.parts
        batch.embedding = parts.captions(batch.captions).repeat_interleave(batch.frames, 0)
        height, width = (side // 8 for side in batch.low.shape[-2:])
        noise = batch.normal("posterior", (parts.restorer.latent_channels, height, width)) if self.draw_latent else None
        clean, image = self.modules["generator"](batch.low, batch.embedding, noise)
        clean, image = clean.float(), image.float()
        batch.made_latent, batch.made_image = clean.detach(), image.detach()

        losses = self.compute_paper_losses(clean, image, batch)
        return losses | self.compute_additional_losses(clean, image, batch, losses["pixel"])

    def compute_paper_losses(self, clean: Tensor, image: Tensor, batch: Batch) -> dict[str, Tensor]:
        """Return the terms of the paper's loss, MSE + lambda1 LPIPS + lambda2 VSD. The loop adds them up.

        clean: the generator's latent, (B, C, h, w). image: its decoding, (B, 3, H, W) in [-1, 1].
        """
        lambda1 = self.recipe.loss.lpips
        lambda2 = self.recipe.vsd.weight
        pixel = self.recipe.loss.pixel_weight * pixel_loss(self.recipe.loss, image, batch.high)  # MSE by default
        losses = {"pixel": pixel}
        if lambda1:
            losses["lpips"] = self._weighted(self.lpips_loss(image, batch), pixel, image, lambda1)
        if lambda2 and batch.step >= self.recipe.vsd.from_step:
            losses["vsd"] = self._weighted(self.vsd_loss(clean, batch), pixel, clean, lambda2)
        return losses

    def compute_additional_losses(self, clean: Tensor, image: Tensor, batch: Batch, pixel: Tensor) -> dict[str, Tensor]:
        """Return the terms that are not in the paper. All are off by default."""
        losses = compute_image_losses(self.recipe.loss, image, batch)
        if self.parts.latent is not None:
            losses["latent"] = self.recipe.loss.latent * F.l1_loss(clean, self.parts.latent(batch.high))
        if self.parts.discriminator is not None:
            losses |= self.adversarial_losses(image, batch, pixel)
        return losses

    def lpips_loss(self, image: Tensor, batch: Batch) -> Tensor:
        assert self.parts.lpips is not None
        images, side_px = [image, batch.high], self.recipe.loss.lpips_px
        if not side_px and self.recipe.model == "lite":  # whose blocks would learn the pattern of the strides
            side_px = image.shape[-1] - LATENT_PX
        if side_px:
            images = crop_parts(batch, "lpips", side_px, *images)
        return self.parts.lpips(*images).mean()

    def vsd_loss(self, clean: Tensor, batch: Batch) -> Tensor:
        negative = self.parts.captions([self.recipe.vsd.negative_prompt])
        return self.distillation.generator_loss(self.modules["critic"], clean, batch, negative)

    def critic_losses(self, batch: Batch) -> dict[str, Tensor]:
        return self.distillation.critic_losses(self.modules["critic"], batch)

    def adversarial_losses(self, image: Tensor, batch: Batch, pixel: Tensor) -> dict[str, Tensor]:
        config, discriminator = self.recipe.loss, self.parts.discriminator
        assert discriminator is not None
        high, result = self.crop_pair("adversarial", batch, image)
        # the bare module, and frozen: this turn moves the generator alone, and no wrapper may wait for gradients
        with frozen(discriminator):
            with torch.no_grad():
                _, real = discriminator(high)
            verdict, fake = discriminator(result)
        losses = {}
        if config.adversarial:
            losses["adversarial"] = self._weighted(hinge_generator(verdict), pixel, image, config.adversarial)
        if config.feature_matching:
            matching = feature_matching(real, fake)
            losses["features"] = self._weighted(matching, pixel, image, config.feature_matching)
        return losses

    def discriminator_losses(self, batch: Batch) -> dict[str, Tensor]:
        # one call for both: a wrapper expects one forward for each backward
        images = torch.cat(self.crop_pair("discriminator", batch, batch.made_image))
        real, fake = self.modules["discriminator"](images)[0].float().chunk(2)
        return {"discriminator": hinge_discriminator(real, fake)}

    def crop_pair(self, name: str, batch: Batch, image: Tensor) -> list[Tensor]:
        """Return what the discriminator sees of the good images and of `image`, (B, 3, H, W) each."""
        return crop_parts(batch, name, image.shape[-1] - LATENT_PX, batch.high, image)

    def _weighted(self, loss: Tensor, pixel: Tensor, at: Tensor, weight: float) -> Tensor:
        """Return the loss times its weight, or so that its gradient at `at` is that share of the pixel loss's."""
        return balanced(loss, pixel, at, weight) if self.recipe.loss.balance else weight * loss

    def image(self, low: Tensor, prompt: str = "") -> Tensor:
        """Restore one batch of images.

        low: (B, 3, H, W) in [-1, 1]. Returns the like, clamped; from the bare generator.
        """
        embedding = self.parts.captions([prompt])
        return self.parts.restorer(low, embedding)[1].float().clamp(-1, 1)

    def scores(self, validation: Validation) -> dict[str, float]:
        return validation.scores(self.image)

    def samples(self, validation: Validation) -> list[list[Tensor]]:
        return validation.shown(self.image)


@contextmanager
def frozen(module: nn.Module) -> Iterator[None]:
    """Keep gradients from the weights of `module`, whatever is computed with it inside."""
    module.requires_grad_(False)
    try:
        yield
    finally:
        module.requires_grad_(True)


def crop_parts(batch: Batch, name: str, side_px: int, *images: Tensor) -> list[Tensor]:
    """Cut the same part of each image, (B, 3, side_px, side_px), for every item another.

    Strided layers leave a pattern of their stride in the gradient. Were it always in the same place, the generator,
    which makes blocks of 8 x 8 pixels, would learn to print it.
    """
    space = batch.high.shape[-1] - side_px
    offsets = (batch.draws.list_integers(f"{name}/{axis}", 0, max(1, space)) for axis in ("y", "x"))
    downs, rights = ([offset for offset in axis for _ in range(batch.frames)] for axis in offsets)
    return [
        torch.stack([p[:, y : y + side_px, x : x + side_px] for p, y, x in zip(image, downs, rights, strict=True)])
        for image in images
    ]


def pixel_loss(config: LossConfig, image: Tensor, target: Tensor) -> Tensor:
    return F.mse_loss(image, target) if config.pixel == "mse" else charbonnier(image, target)
