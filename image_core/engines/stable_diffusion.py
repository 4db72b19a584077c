"""Run a model with the VAE of Stable Diffusion, whose tone depends on all that it sees at once.

An image that is too large goes through the VAE in strips, which changes nothing but rounding.
Where not even that fits, tiles go through the whole model one by one, and each gets the tones of its input.
"""

import copy
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, cast

import torch
from torch import Tensor, nn

from image_core.arrays.color import extract_low_frequencies
from image_core.autoencoder import clamped
from image_core.device.memory import Workload
from image_core.device.strip_planner import StripPlanner
from image_core.device.strips import (
    FeatureMap,
    Strips,
    at_once,
    decoder_steps,
    encoder_steps,
    run_steps,
    tiny_decoder_steps,
)
from image_core.device.strips import Step as Layer
from image_core.device.transfer import upload_images
from image_core.engines.compiled import Compilation, compile_networks
from image_core.engines.feature_blend import mix_features
from image_core.engines.interface import Previous, Step
from image_core.engines.runner import DECODING, Span
from image_core.engines.torch_generator import TorchGenerator, report_share
from image_core.engines.unet_tiles import predict_noise_in_tiles
from image_core.generator import Generator, KLAutoencoder, dtype_of
from image_core.images import LATENT_PX, Values, check_finite
from image_core.networks.normalization import use_fast_norms
from image_core.step import Transform

STEPS_AFTER_BLEND = 3
"""Of the decoder, all at full size: in the VAE two residual blocks and the last layers, a tenth of the work."""


class InStrips(nn.Module):
    """Stand in for an `AutoencoderKL` or a tiny decoder of diffusers, and compute it in strips."""

    def __init__(self, whole: Any, layout: Strips) -> None:
        super().__init__()
        self.whole = whole
        self.layout = layout

    def __getattr__(self, name: str) -> Any:
        whole = super().__getattr__("whole")
        return whole if name == "whole" else getattr(whole, name)

    def encode(self, image: Tensor, return_dict: bool = True) -> Any:
        from diffusers.models.autoencoders.vae import DiagonalGaussianDistribution  # lite must not import diffusers
        from diffusers.models.modeling_outputs import AutoencoderKLOutput

        moments = self.compute(encoder_steps(self.whole.encoder), image)
        posterior = DiagonalGaussianDistribution((self.whole.quant_conv or nn.Identity())(moments))
        return AutoencoderKLOutput(posterior) if return_dict else (posterior,)

    def decode(self, latent: Tensor, return_dict: bool = True) -> Any:
        from diffusers.models.autoencoders.vae import DecoderOutput

        image = self.compute(list_vae_decoding(self.whole), latent)
        return DecoderOutput(image) if return_dict else (image,)

    def forward(self, latent: Tensor) -> Tensor:
        return self.compute(tiny_decoder_steps(self.whole), latent)

    def compute_features(self, steps: list[Layer], values: Tensor) -> FeatureMap:
        strips = (strip.to(dtype_of(self)) for strip in values.split(self.layout.rows, 2))
        return run_steps(steps, FeatureMap.of(strips, self.layout))

    def compute(self, steps: list[Layer], values: Tensor) -> Tensor:
        return self.compute_features(steps, values).whole()


def list_vae_decoding(vae: Any, latent_scale: float = 1.0) -> list[Layer]:
    first = vae.post_quant_conv or nn.Identity()
    return [at_once(lambda latent: first(latent / latent_scale)), *decoder_steps(vae.decoder)]


def list_decoding(autoencoder: KLAutoencoder) -> list[Layer]:
    if autoencoder.tiny_decoder is not None:
        return tiny_decoder_steps(autoencoder.tiny_decoder)
    return list_vae_decoding(autoencoder.vae, autoencoder.latent_scale)


def split_into_strips(autoencoder: KLAutoencoder, layout: Strips) -> KLAutoencoder:
    """Return an autoencoder of the same class, with the same weights, whose networks compute in strips."""
    split = copy_module(autoencoder)
    split.vae = InStrips(autoencoder.vae, layout)
    if autoencoder.tiny_decoder is not None:
        split.tiny_decoder = InStrips(autoencoder.tiny_decoder, layout)
    for name in ("encode", "decode"):  # --compile has bound these to the whole image
        vars(split).pop(name, None)
    return split


def copy_module(module: nn.Module) -> Any:
    """Return a shallow copy whose children can be replaced."""
    other = copy.copy(module)
    other._modules = dict(module._modules)
    return other


class StableDiffusionGenerator(TorchGenerator):
    """Run a generator with this VAE. In place of the latent blend, its feature blend mixes the decoder's last features.

    Coarser features, and the latent itself, are blurred by the warp.
    """

    planner: StripPlanner
    compilation: Compilation | None = None

    def tune_for_cuda(self, report: Callable[[str], None]) -> None:
        """Use faster norms, and replay the UNet as a graph. From now on, each step says whether it is compiled."""
        self.compilation = Compilation(report, is_wanted=False)
        is_folded = not any(getattr(block, "time_emb_proj", None) for block in self.generator.unet.modules())
        use_fast_norms(self.generator if is_folded else cast(nn.Module, self.generator.autoencoder))
        compile_networks(self.generator, self.compilation, replays_unet=is_folded)

    def create_planner(self, bytes_per_pixel: int) -> StripPlanner:
        """Return the planner that its model must use."""
        self.planner = StripPlanner(self.device, bytes_per_pixel, dtype_of(self.generator.unet).itemsize)
        return self.planner

    def split_autoencoder(self, step: Step, image: Tensor, span: Span = None) -> KLAutoencoder:
        """Return the autoencoder in strips for a padded image, (B, C, H, W)."""
        size = image.shape[2], image.shape[3]
        layout = self.planner.strips(step.workload, size, partial(report_share, step, span), step.report)
        return split_into_strips(cast(KLAutoencoder, self.generator.autoencoder), layout)

    def select_generator(self, step: Step, image: Tensor, span: Span = None) -> Generator:
        if self.compilation:
            self.compilation.is_wanted = bool(step.options.compile)
        if not step.workload.in_strips:
            return self.generator
        split = copy_module(self.generator)
        split.autoencoder = self.split_autoencoder(step, image, span)
        return split

    @property
    def blends_features(self) -> bool:
        """Return False for a subclass with its own `decode`, which the feature blend would bypass."""
        decoders = type(self.generator).decode, type(self.generator.autoencoder).decode
        return decoders == (Generator.decode, KLAutoencoder.decode)

    @torch.inference_mode()
    def generate(self, step: Step) -> Sequence[Values]:
        if not is_tiled(step.workload):
            return super().generate(step)

        def run_tile(tile: Tensor, *planes: Tensor | None) -> Tensor:  # blended latents would mix unlike statistics
            return self.decode_tile(self.restore_tile(self.generator, step, tile, *planes), tile)

        inputs = self.gather_inputs(upload_images(step.starts, self.device), step)
        return self.download(self.run_tiled(run_tile, inputs, LATENT_PX, step, (0.0, 1.0)), step)

    def tile_unet(self, denoise: Transform, latent: Tensor) -> Tensor:
        # the clean latent is linear in the noise, so blending either is the same
        return predict_noise_in_tiles(denoise, latent.float())

    def decode(self, latent: Tensor, image: Tensor, step: Step) -> Tensor:
        if not is_tiled(step.workload):
            return super().decode(latent, image, step)
        return self.run_tiled(self.decode_tile, [(latent, 1), (image, LATENT_PX)], LATENT_PX, step, DECODING)

    def decode_tile(self, latent: Tensor, tile: Tensor) -> Tensor:
        """Decode, and take the low frequencies from the input, on which all tiles agree."""
        result = self.generator.decode(latent, tile).float()
        lows = [extract_low_frequencies(plane) for plane in (tile - result).flatten(0, 1)]
        return result + torch.stack(lows).unflatten(0, result.shape[:2])

    @torch.inference_mode()
    def predict_latents(self, step: Step) -> Sequence[Tensor] | None:
        if is_tiled(step.workload):
            return None
        if not self.blends_features:
            return super().predict_latents(step)
        image, found = upload_images(step.starts, self.device), []
        autoencoder = self.split_autoencoder(step, image, DECODING)
        for index, latent in enumerate(self.predict_clean(image, step).split(1)):
            features = autoencoder.vae.compute_features(list_decoding(autoencoder)[:-STEPS_AFTER_BLEND], latent)
            check_finite(torch.cat([mean for _, mean, _ in features.moments], 2).float().cpu().numpy(), index)
            # several of these are held at once: by the queue, the blend and its warm-up
            found.append(features.whole("cpu" if step.workload.in_strips else None))
        return found

    @torch.inference_mode()
    def decode_latent(self, step: Step, latent: Tensor, previous: Previous | None) -> tuple[Values, Tensor]:
        if not self.blends_features:
            return super().decode_latent(step, latent, previous)
        if previous is not None and previous.features is not None:
            latent = mix_features(latent, previous, self.device)
        autoencoder = self.split_autoencoder(step, latent)
        result = clamped(autoencoder.vae.compute(list_decoding(autoencoder)[-STEPS_AFTER_BLEND:], latent)).float()
        return self.download(result, step)[0], latent


def is_tiled(workload: Workload) -> bool:
    """Return whether an image takes several tiles; None stands for one that a single tile holds."""
    return workload.in_strips is False
