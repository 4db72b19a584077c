"""Define SeedVR2's one step. OSEDiff starts at the input's latent; this starts at noise, and reads that latent."""

from collections.abc import Callable

import torch
from torch import Tensor

from image_core.step import RESIDUAL, OneStep


class SeedVR2Step(OneStep):
    """Restore a clip's latent, (frames, 16, h, w), with one call of the transformer.

    On a straight path from the result to the noise, the velocity is their difference: a residual to subtract.
    """

    prediction = RESIDUAL

    def __init__(self, transformer: Callable[[Tensor, Tensor], Tensor], noise: Tensor) -> None:
        self.predict_noise = transformer
        self.noise = noise

    def denoise(self, latent: Tensor, embedding: Tensor) -> Tensor:
        inputs = torch.cat([self.noise, latent, torch.ones_like(latent[:, :1])], 1)
        return self.remove_noise(self.noise, self.predict_noise(inputs, embedding))
