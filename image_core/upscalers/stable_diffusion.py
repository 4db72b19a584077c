"""Run a model with the VAE of Stable Diffusion, whose tone depends on all that it sees at once.

An image that is too large goes through the VAE in strips and through the UNet whole, which changes nothing but
rounding. Where not even that fits, tiles go through the whole model one by one, and each gets the tones of its input.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, cast

import torch
from torch import Tensor

from image_core.autoencoder import clamped
from image_core.color import ColorStats, low_frequencies
from image_core.device.memory import Workload
from image_core.device.strip_planner import StripPlanner
from image_core.device.strips import (
    FeatureMap,
    Step,
    Strips,
    at_once,
    decoder_steps,
    encoder_steps,
    run_steps,
    tiny_decoder_steps,
)
from image_core.generator import Generator, KLAutoencoder, dtype_of
from image_core.images import LATENT_PX, AnyValues, tensor_to_values, white_of
from image_core.upscalers.interface import Batch, Prediction
from image_core.upscalers.one_step import DECODING_BEGINS, OneStepUpscaler, Span, planes_of

STEPS_AFTER_BLEND = 3
"""Of the decoder, all at full size: in the VAE two residual blocks and the last layers, a tenth of the work."""


class StripAutoencoder(KLAutoencoder):
    """Compute with the weights of another autoencoder, in strips."""

    def __init__(self, like: KLAutoencoder, layout: Strips) -> None:
        super().__init__(like.vae, like.latent_scale, like.tiny_decoder)
        self.layout = layout

    def posterior(self, image: Tensor) -> Any:
        from diffusers.models.autoencoders.vae import DiagonalGaussianDistribution  # lite must not import diffusers

        moments = self.computed(encoder_steps(self.vae.encoder), image)
        return DiagonalGaussianDistribution(moments if self.vae.quant_conv is None else self.vae.quant_conv(moments))

    def decode(self, latent: Tensor, image: Tensor) -> Tensor:  # noqa: ARG002
        return clamped(self.computed(self.decoding, latent))

    @property
    def decoding(self) -> list[Step]:
        if self.tiny_decoder is not None:
            return tiny_decoder_steps(self.tiny_decoder)
        first = self.vae.post_quant_conv or torch.nn.Identity()
        return [at_once(lambda latent: first(latent / self.latent_scale)), *decoder_steps(self.vae.decoder)]

    def features(self, steps: list[Step], values: Tensor) -> FeatureMap:
        strips = (strip.to(dtype_of(self)) for strip in values.split(self.layout.rows, 2))
        return run_steps(steps, FeatureMap.of(strips, self.layout))

    def computed(self, steps: list[Step], values: Tensor) -> Tensor:
        return self.features(steps, values).whole().to(self.layout.device)


class StableDiffusionUpscaler(OneStepUpscaler):
    """Upscale with `sd21`. Without `Request.decode`, a prediction's latent is a feature map of the decoder."""

    blends_latent = True
    planner: StripPlanner

    def __init__(self, *arguments: Any, **settings: Any) -> None:
        super().__init__(*arguments, **settings)
        self.planner = StripPlanner(self.device, self.planner.bytes_per_pixel, dtype_of(self.generator.unet).itemsize)

    def in_strips(self, workload: Workload, image: Tensor, span: Span = None) -> StripAutoencoder:
        """Return the autoencoder for a padded image, (B, C, H, W)."""
        layout = self.planner.strips(workload, (image.shape[2], image.shape[3]), partial(self.report_share, span))
        return StripAutoencoder(cast(KLAutoencoder, self.generator.autoencoder), layout)

    def generator_for(self, workload: Workload, image: Tensor, span: Span = None) -> Generator:
        own = self.generator
        if not workload.in_strips:
            return own
        return Generator(self.in_strips(workload, image, span), own.unet, own.alpha_bar, own.timestep)

    def generated(
        self,
        image: Tensor,
        embedding: Tensor,
        workload: Workload,
        strength: Tensor | None = None,
        noise: Tensor | None = None,
    ) -> Tensor:
        if not is_tiled(workload):
            return super().generated(image, embedding, workload, strength, noise)

        def one_pass(tile: Tensor, *planes: Tensor | None) -> Tensor:  # blended latents would mix unlike statistics
            return self.decoded_tile(self.restored(self.generator, embedding, tile, *planes), tile)

        inputs = [(image, LATENT_PX), *planes_of(image, strength, noise)]
        return self.tiled(one_pass, inputs, LATENT_PX, workload, (0.0, 1.0))

    def decoded(self, latent: Tensor, image: Tensor, workload: Workload) -> Tensor:
        if not is_tiled(workload):
            return super().decoded(latent, image, workload)
        inputs = [(latent, 1), (image, LATENT_PX)]
        return self.tiled(self.decoded_tile, inputs, LATENT_PX, workload, (DECODING_BEGINS, 1.0))

    def decoded_tile(self, latent: Tensor, tile: Tensor) -> Tensor:
        """Decode, and take the low frequencies from the input, on which all tiles agree."""
        result = self.generator.decode(latent, tile).float()
        return result + low_frequencies(tile - result)

    @torch.inference_mode()
    def forward(self, batch: Batch) -> list[Prediction]:
        if batch.requests[0].decode:
            return super().forward(batch)
        if is_tiled(batch.workload):
            if "no features" not in self.planner.reported:
                self.planner.reported.add("no features")
                self.report("note: tiles have no common feature map, so --temporal latent blends as pixel does")
            requests = [replace(request, decode=True, keep_latent=False) for request in batch.requests]
            return super().forward(replace(batch, requests=requests))
        return [self.with_features(prediction, batch) for prediction in super().forward(batch)]

    def with_features(self, prediction: Prediction, batch: Batch) -> Prediction:
        """Decode a prediction's latent up to where the blend takes place."""
        assert prediction.latent is not None and prediction.reference is not None
        autoencoder = self.in_strips(batch.workload, prediction.reference, (DECODING_BEGINS, 1.0))
        features = autoencoder.features(autoencoder.decoding[:-STEPS_AFTER_BLEND], prediction.latent)
        batch.check(torch.cat([mean for _, mean, _ in features.moments], 2))
        stored = features.whole()
        # several of these are held at once: by the queue, the blend and its warm-up
        return replace(prediction, latent=stored.cpu() if batch.workload.in_strips else stored)

    def decode_features(
        self, prediction: Prediction, color_stats: ColorStats | None, mix: Callable[[Tensor], Tensor] = lambda x: x
    ) -> tuple[AnyValues, Tensor]:
        """Finish a prediction that was made without `decode`. mix: changes its features, (1, C, H, W), padded.

        Returns the image, (H, W, 3) in its code values, and the mixed features.
        Raises OutOfMemoryError or NotFiniteError.
        """
        image, stats = prediction.image, None if color_stats is None else [color_stats]
        size = image.shape[0], image.shape[1]

        @torch.inference_mode()
        def call(workload: Workload) -> tuple[Tensor, Tensor]:
            assert prediction.latent is not None and prediction.reference is not None
            features = mix(prediction.latent)
            autoencoder = self.in_strips(workload, features)
            result = clamped(autoencoder.computed(autoencoder.decoding[-STEPS_AFTER_BLEND:], features)).float()
            result = self.finished(result, prediction.reference.to(self.device), size, prediction.mask, stats)
            return tensor_to_values(result, white_of(image)), features

        values, features = self.scheduler.submit(call, size).result()  # `run` would make the workers wait
        return values if isinstance(image, Tensor) else values.cpu().numpy(), features


def is_tiled(workload: Workload) -> bool:
    """Return whether an image takes several tiles; None stands for one that a single tile holds."""
    return workload.in_strips is False
