"""Train the two networks of the demo's base, as Stable Diffusion's were: first the VAE, then the UNet on its latents.

Both learn from `batch.low`, which is a clean drawing or, for some samples, a degraded one.
"""

from pathlib import Path

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.generator import KLAutoencoder
from image_core.models.importers.base import check_base, load_vae, read_alpha_bars
from train.batch import Batch
from train.item_random import ItemRandom
from train.losses.vsd import add_noise
from train.networks.captions import caption_encoder
from train.networks.miniature import build_unet, build_vae
from train.settings.recipe import Recipe
from train.validation import Validation

NEGATIVE_PROMPT = "blurry"
"""The caption of degraded images, which VSD's guidance then steers away from."""

SMOOTHING = 0.1  # errors below it count as in MSE, larger ones as in L1, which keeps edges sharp
LOG_VARIANCE = -5.0
NOISES = 3  # for each latent, since encoding an image costs more than a pass of the UNet


class AutoencoderStage:
    """Reconstruct images from their latents alone."""

    def __init__(self, recipe: Recipe, device: torch.device) -> None:
        self.vae = nn.Module.to(build_vae(), device, memory_format=torch.channels_last)  # type: ignore[call-overload]
        self.modules: dict[str, nn.Module] = {"vae": self.vae}
        self.learning_rates = {"vae": recipe.loop.learning_rate}

    def losses(self, turn: str, batch: Batch) -> dict[str, Tensor]:  # noqa: ARG002 - there is one turn
        posterior = self.vae.encode(batch.low).latent_dist
        noise = batch.normal("posterior", posterior.mean.shape[1:])
        error = self.vae.decode(posterior.mean + posterior.std * noise).sample - batch.low
        return {
            "reconstruction": (error.square() + SMOOTHING**2).sqrt().mean() - SMOOTHING,
            # in place of the KL term, which needs far more steps to bring the latents to unit variance
            "variance": 0.05 * (posterior.mean.square().mean() - 1) ** 2,
            "posterior": 0.01 * (posterior.logvar - LOG_VARIANCE).square().mean(),
        }

    def scores(self, validation: Validation) -> dict[str, float]:
        return self._validate_on_clean(validation).scores(self._reconstruct)

    def samples(self, validation: Validation) -> list[list[Tensor]]:
        return self._validate_on_clean(validation).shown(self._reconstruct)

    def _validate_on_clean(self, validation: Validation) -> Validation:
        return Validation([(high, high) for _, high in validation.pairs], validation.device)

    def _reconstruct(self, image: Tensor, _prompt: str) -> Tensor:
        return self.vae(image).sample.clamp(-1, 1)


class DiffusionStage:
    """Predict the noise in the latents of the base's VAE, given the caption."""

    def __init__(self, recipe: Recipe, device: torch.device) -> None:
        base = Path(recipe.sd21.base)
        self.modules: dict[str, nn.Module] = {"unet": build_unet().to(device)}
        self.learning_rates = {"unet": recipe.loop.learning_rate}
        self.autoencoder = KLAutoencoder(load_vae(base), check_base(base).latent_scale)
        self.autoencoder.to(device, memory_format=torch.channels_last)  # type: ignore[call-overload]
        self.captions = caption_encoder(base, device)
        self.alpha_bars = read_alpha_bars(base).to(device)

    def losses(self, turn: str, batch: Batch) -> dict[str, Tensor]:
        with torch.no_grad():
            clean = self.autoencoder.encode(batch.low).contiguous()
        samples = zip(batch.low, batch.high, batch.captions, strict=True)
        captions = [caption if torch.equal(low, high) else NEGATIVE_PROMPT for low, high, caption in samples]
        noise = torch.cat([batch.normal(f"noise/{draw}", clean.shape[1:]) for draw in range(NOISES)])
        timesteps = torch.cat([batch.integers(f"t/{draw}", 0, len(self.alpha_bars)) for draw in range(NOISES)])
        noisy = add_noise(clean.repeat(NOISES, 1, 1, 1), noise, self.alpha_bars[timesteps])
        prediction = self.modules[turn](noisy, timesteps, self.captions(captions * NOISES)).sample
        return {"noise": F.mse_loss(prediction, noise)}

    @torch.no_grad()
    def scores(self, validation: Validation) -> dict[str, float]:
        """Return the loss on the clean held-out images, with the same noise at every call."""
        errors = []
        for number, ((_, high), prompt) in enumerate(zip(validation.pairs, validation.prompts, strict=True)):
            image = high[None].to(validation.device)
            batch = Batch(image, image, [prompt], 1, ItemRandom(0, [number], validation.device), 0)
            errors.append(float(self.losses("unet", batch)["noise"]))
        return {"held_out/noise": sum(errors) / len(errors)}

    def samples(self, validation: Validation) -> list[list[Tensor]]:  # noqa: ARG002
        return []  # it predicts noise, not images
