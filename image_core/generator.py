"""Run the OSEDiff generator: encode the upsampled image, one UNet call, decode. Knows nothing of files, tiles or time.

OSEDiff, https://arxiv.org/abs/2406.08177. These are its networks in torch; image_core/step.py has the equations.
"""

from typing import TYPE_CHECKING, Any, Protocol, runtime_checkable

import torch
from torch import Tensor, nn

from image_core.autoencoder import clamped
from image_core.step import EPSILON, OneStep
from image_core.unets.conv import ConvUNet
from image_core.unets.light import LightUNet

if TYPE_CHECKING:
    from diffusers import AutoencoderKL, UNet2DConditionModel

EmbeddedUNet = LightUNet | ConvUNet
"""The UNets that are not diffusers' own."""


class Autoencoder(Protocol):
    """Encode images to latents of an eighth of their size and back.

    decoder_sees_image: the decoder looks at the upsampled image too. encodes_noisy: its latents are scaled as if noise
    were to be removed, by sqrt(alpha_bar).
    """

    decoder_sees_image: bool
    encodes_noisy: bool

    def encode(self, image: Tensor) -> Tensor: ...

    def decode(self, latent: Tensor, image: Tensor) -> Tensor: ...


@runtime_checkable
class Unsure(Protocol):
    """Encode images with an encoder that gives a distribution."""

    def encode_draw(self, image: Tensor, noise: Tensor) -> Tensor: ...


class KLAutoencoder(nn.Module):
    """Wrap the VAE of Stable Diffusion.

    latent_scale: brings its latents to about unit variance, 0.18215. tiny_decoder: decodes those in place of the VAE's.
    """

    decoder_sees_image = encodes_noisy = False

    def __init__(self, vae: "AutoencoderKL", latent_scale: float, tiny_decoder: nn.Module | None = None) -> None:
        super().__init__()
        self.vae, self.latent_scale, self.tiny_decoder = vae, latent_scale, tiny_decoder

    def encode(self, image: Tensor) -> Tensor:
        """Encode an image to its latent.

        image: (B, 3, H, W) in [-1, 1], H and W multiples of 8. Returns (B, 4, H/8, W/8).
        """
        # mode(), not sample(): fresh noise on every frame would flicker
        return self.posterior(image).mode() * self.latent_scale

    def posterior(self, image: Tensor) -> Any:
        """Return the encoder's distribution, a `DiagonalGaussianDistribution` of diffusers."""
        return self.vae.encode(image).latent_dist

    def encode_draw(self, image: Tensor, noise: Tensor) -> Tensor:
        """Encode to the draw from the posterior that standard normal `noise` (B, 4, H/8, W/8) stands for."""
        posterior = self.posterior(image)
        return (posterior.mean + posterior.std * noise) * self.latent_scale

    def decode(self, latent: Tensor, image: Tensor) -> Tensor:  # noqa: ARG002 - this decoder needs the latent alone
        """Decode a latent.

        latent: (B, 4, h, w), clean. Returns (B, 3, 8h, 8w) in [-1, 1].
        """
        if self.tiny_decoder is not None:
            return clamped(self.tiny_decoder(latent))
        return clamped(self.vae.decode(latent / self.latent_scale).sample)


class Generator(OneStep, nn.Module):
    """Super-resolve images with one UNet call.

    timestep, alpha_bar: where on the noise schedule the input is taken to be. prediction: see `OneStep`.
    """

    def __init__(
        self,
        autoencoder: Autoencoder,
        unet: "UNet2DConditionModel | EmbeddedUNet",
        alpha_bar: float,
        timestep: int = 999,
        prediction: str = EPSILON,
    ) -> None:
        super().__init__()
        self.autoencoder, self.unet = autoencoder, unet
        self.alpha_bar, self.timestep = alpha_bar, timestep
        self.prediction = prediction

    @property
    def encodes_noisy(self) -> bool:
        return self.autoencoder.encodes_noisy

    def forward(self, image: Tensor, embedding: Tensor) -> Tensor:
        """Restore an upsampled image.

        image: (B, 3, H, W) in [-1, 1], H and W multiples of 8. embedding: (B or 1, L, D). Returns like image.
        """
        return self.decode(self.denoise(self.encode(image), embedding), image)

    def encode(self, image: Tensor) -> Tensor:
        """Encode an upsampled image.

        image: (B, 3, H, W) in [-1, 1]. Returns the latent of the input, (B, C, H/8, W/8).
        """
        return self.autoencoder.encode(image.to(dtype_of(self.autoencoder)))

    def encode_draw(self, image: Tensor, noise: Tensor) -> Tensor:
        """Encode to a draw from the encoder's distribution. noise: standard normal, of the result's shape."""
        assert isinstance(self.autoencoder, Unsure), "a deterministic encoder has nothing to draw from"
        dtype = dtype_of(self.autoencoder)
        return self.autoencoder.encode_draw(image.to(dtype), noise.to(dtype))

    def predict_noise(self, latent: Tensor, embedding: Tensor) -> Tensor:
        """Run the UNet on a latent, (B, C, h, w), with an embedding, (B or 1, L, D). Returns float32, like latent."""
        dtype = dtype_of(self.unet)
        embedding = embedding.to(dtype).expand(len(latent), -1, -1)
        return self.unet(latent.to(dtype), self.timestep, embedding).sample.float()

    def predict_noise_pair(self, latent: Tensor, first: Tensor, second: Tensor) -> tuple[Tensor, ...]:
        embeddings = torch.cat([embedding.expand(len(latent), -1, -1) for embedding in (first, second)])
        return self.predict_noise(torch.cat([latent, latent]), embeddings).chunk(2)

    def decode(self, latent: Tensor, image: Tensor) -> Tensor:
        """Decode a clean latent.

        latent: (B, C, h, w), clean. image: the upsampled input, (B, 3, 8h, 8w). Returns like image, in [-1, 1].
        """
        return self.autoencoder.decode(latent.to(dtype_of(self.autoencoder)), image)

    def set_precision(self, dtype: torch.dtype) -> None:
        """Cast the weights, except those whose rounding the step would amplify."""
        set_precision(self, dtype)


def dtype_of(network: object) -> torch.dtype:
    """Return the precision that a network computes in; float32 where it has no weights."""
    parameter = next(network.parameters(), None) if isinstance(network, nn.Module) else None
    return torch.float32 if parameter is None else parameter.dtype


class Float32Output(nn.Module):
    """Run the last layer of a half-precision UNet in float32, since the one step amplifies its rounding error."""

    def __init__(self, layer: nn.Module) -> None:
        super().__init__()
        self.layer = layer.float()

    def forward(self, features: Tensor) -> Tensor:
        return self.layer(features.float())


def keep_output_float32(unet: "UNet2DConditionModel | ConvUNet") -> None:
    """Make `unet.conv_out` compute and return float32 whatever the rest runs in."""
    layer = unet.conv_out
    unet.conv_out = layer.float() if isinstance(layer, Float32Output) else Float32Output(layer)


def set_precision(generator: Generator, dtype: torch.dtype, autoencoder_dtype: torch.dtype | None = None) -> Generator:
    """Cast the weights to `dtype`, but for the last layer of the UNet. Returns the same generator.

    A light UNet stays in float32, which costs next to nothing there.
    autoencoder_dtype: that of the autoencoder, where it is another.
    """
    is_light = isinstance(generator.unet, LightUNet)
    part = generator.autoencoder if is_light else generator
    if isinstance(part, nn.Module):
        part.to(dtype)  # not by the UNet's own `to`, which warns of what it does not need
    if autoencoder_dtype is not None and isinstance(generator.autoencoder, nn.Module):
        generator.autoencoder.to(autoencoder_dtype)
    if dtype != torch.float32 and not is_light:
        keep_output_float32(generator.unet)
    return generator
