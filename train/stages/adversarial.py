"""Train the one-step generator of a cascade against discriminators, on batches from the ring.

No line here waits for the device, and the latent blend is in the loop.
"""

from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.autoencoder import LiteAutoencoder
from image_core.generator import Generator
from image_core.networks.perceptual import Perceptual
from train.batch import Batch
from train.losses.adversary import Adversary, measure_confusion, measure_doubt
from train.losses.mesh import measure_mesh
from train.losses.target import sharpen_truth
from train.losses.unit_features import compare_features, extract_features, list_feature_widths
from train.networks.bfloat16 import disable_autocast
from train.networks.crops import cut_squares
from train.settings.recipe import Recipe
from train.stages.generator import frozen
from train.state import ADVERSARY
from train.validation import Validation

ADVERSARY_RATE = 3e-4

BLENDED_SHARE = 0.08
LEAST_BLEND = 0.5
MOST_BLEND = 0.85
"""How many samples have the latent blend, and its strength."""

LOW_BAND_PX = 4
"""The error of means over so many pixels counts again: LPIPS would change tones that the start has right."""

RIM_PX = 16
"""Left out of `loss.warp`: near its border a crop lacks context."""

SHIFT_PX = 16
"""The stride of VGG16's last level."""


class Judged(NamedTuple):
    """Hold what the generator's turn leaves for the adversary's: the ground truth, followed by the results."""

    images: Tensor
    starts: Tensor
    features: list[Tensor]


class BlendingGenerator(nn.Module):
    """Compute one frame as inference does, without the clamp."""

    def __init__(self, generator: Generator) -> None:
        super().__init__()
        self.generator = generator

    def forward(self, start: Tensor, previous: Tensor | None = None, blend: Tensor | None = None) -> Tensor:
        """Return the result for a start, (B, 3, H, W). previous: warped onto this frame. blend: (B, 1, 1, 1)."""
        generator = self.generator
        assert isinstance(generator.autoencoder, LiteAutoencoder)
        latent = generator.denoise(generator.encode(start), start.new_zeros(1, 1, 1))
        if previous is not None:
            latent = generator.blend_latent(latent, start, previous, confidence=1.0, weight=blend)
        return generator.autoencoder.decode_unclamped(latent, start)


class AdversarialStage:
    """Take turns: "generator", then, if a weight asks for it, "adversary"."""

    def __init__(self, recipe: Recipe, generator: Generator, device: torch.device, lpips: Perceptual | None) -> None:
        self.weights = recipe.loss
        self.sharpen = recipe.data.shots.sharpen
        self.network = BlendingGenerator(generator)
        self.lpips = lpips
        self.modules: dict[str, nn.Module] = {"generator": self.network}
        self.learning_rates = {"generator": recipe.loop.learning_rate}
        self.adversary: Adversary | None = None
        self.judged: Judged
        if lpips is not None and (self.weights.adversarial or self.weights.feature_adversarial):
            self.adversary = self.modules[ADVERSARY] = Adversary(list_feature_widths(lpips))
            self.learning_rates[ADVERSARY] = ADVERSARY_RATE
        for module in (self.network, self.adversary, lpips):
            if module is not None:
                module.to(device, memory_format=torch.channels_last)  # type: ignore[call-overload]

    def losses(self, turn: str, batch: Batch) -> dict[str, Tensor]:
        if turn == ADVERSARY:
            on_pixels, on_features = self.modules[turn](*self.judged)
            return {"pixels": measure_confusion(on_pixels), "features": measure_confusion(on_features)}
        previous = self.restore_previous(batch)
        image = self.modules[turn](batch.low, previous, draw_blend(batch))
        with disable_autocast(image):
            target, flatness = sharpen_truth(batch.high, self.sharpen)
        weights = self.weights
        error = image - batch.high
        losses = {"pixel": weights.pixel_weight * (error.abs().mean() + F.avg_pool2d(error, LOW_BAND_PX).abs().mean())}
        if weights.flat:
            losses["flat"] = weights.flat * (flatness * (image - target).abs()).mean()
        if weights.mesh:
            losses["mesh"] = weights.mesh * measure_mesh(image - batch.low)
        if weights.warp:
            losses["warp"] = weights.warp * (image - previous)[..., RIM_PX:-RIM_PX, RIM_PX:-RIM_PX].abs().mean()
        if self.lpips is not None:
            shifted = (crop_shifted(images, batch.step) for images in (image, target, batch.low))
            losses |= self.compute_perceptual_losses(self.lpips, *shifted)
        return losses

    @torch.no_grad()
    def restore_previous(self, batch: Batch) -> Tensor:
        """Return the result for the previous frame, moved onto this one."""
        result = self.network(batch.previous_start)
        torch.clear_autocast_cache()  # it now holds copies of the weights that pass no gradient
        return cut_squares(result, batch.previous_corners, batch.low.shape[-1]).clamp(-1, 1)

    def compute_perceptual_losses(
        self, lpips: Perceptual, image: Tensor, target: Tensor, start: Tensor
    ) -> dict[str, Tensor]:
        real = extract_features(lpips, target)
        fake = extract_features(lpips, image)
        losses = {"lpips": self.weights.lpips * compare_features(lpips, fake, real)}
        if self.adversary is None:
            return losses
        with frozen(self.adversary):  # the bare module: no wrapper may wait for its gradients
            verdicts = self.adversary(image, start, fake)
        with torch.no_grad():
            features = [torch.cat(pair) for pair in zip(real, fake, strict=True)]
            self.judged = Judged(torch.cat([target, image]), torch.cat([start, start]), features)
        losses["adversarial"] = self.weights.adversarial * measure_doubt(verdicts.pixels)
        losses["feature_adversarial"] = self.weights.feature_adversarial * measure_doubt(verdicts.features)
        return losses

    def restore(self, start: Tensor, _prompt: str) -> Tensor:
        return self.network(start).clamp(-1, 1)

    def scores(self, validation: Validation) -> dict[str, float]:
        return validation.scores(self.restore)

    def samples(self, validation: Validation) -> list[list[Tensor]]:
        return validation.shown(self.restore)


def draw_blend(batch: Batch) -> Tensor:
    """Return the strength of the latent blend for each sample, (B, 1, 1, 1); 0 for most."""
    chance, strength = batch.draws.uniform("blend", 2).unbind(1)
    return ((chance < BLENDED_SHARE) * (LEAST_BLEND + (MOST_BLEND - LEAST_BLEND) * strength)).view(-1, 1, 1, 1)


def crop_shifted(images: Tensor, step: int) -> Tensor:
    """Crop at another offset in each step, or the generator prints a mesh that fits the strides of what judges it."""
    top, left = divmod(step % SHIFT_PX**2, SHIFT_PX)
    top = (top + left) % SHIFT_PX  # so that both change in every step
    side = images.shape[-1] - SHIFT_PX
    return images[..., top : top + side, left : left + side]
