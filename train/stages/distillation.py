"""Add variational score distillation (VSD) to a stage."""

from dataclasses import dataclass

from torch import Tensor

from train.batch import Batch
from train.losses import vsd
from train.settings.losses import VsdConfig


@dataclass(frozen=True)
class Distillation:
    """Draw the noise and the timesteps of both VSD losses. alpha_bars: (timesteps,), on the latents' device."""

    config: VsdConfig
    alpha_bars: Tensor

    def generator_loss(self, score: vsd.NoisePredictor, latent: Tensor, batch: Batch, negative: Tensor) -> Tensor:
        """Return the loss of clean latents, (B, C, h, w). negative: the embedding to guide away from, (1, L, D)."""
        return vsd.generator_loss(
            score,
            latent,
            noise=batch.normal("vsd/noise", latent.shape[1:]),
            timesteps=batch.integers("vsd/t", self.config.low, self.config.high),
            alpha_bars=self.alpha_bars,
            embedding=batch.embedding,
            negative=negative.expand(len(latent), -1, -1),
            guidance=self.config.guidance,
        )

    def critic_losses(self, score: vsd.NoisePredictor, batch: Batch) -> dict[str, Tensor]:
        """Return the loss on `batch.made_latent`."""
        loss = vsd.critic_loss(
            score,
            batch.made_latent,
            noise=batch.normal("critic/noise", batch.made_latent.shape[1:]),
            timesteps=batch.integers("critic/t", 0, len(self.alpha_bars)),
            alpha_bars=self.alpha_bars,
            embedding=batch.embedding,
        )
        return {"critic": loss}
