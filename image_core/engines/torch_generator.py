"""Run a one-step `Generator` with torch, in tiles where memory is short."""

from collections.abc import Callable, Sequence
from functools import partial

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.device.tiling import Inputs, run_tiled
from image_core.device.transfer import download_images, upload, upload_images
from image_core.engines.interface import Networks, Previous, Step
from image_core.generator import Generator
from image_core.images import LATENT_PX, Values, pad_to_latent

DECODING_BEGINS = 0.43
"""Share of the multiplications of Stable Diffusion that lie before its decoder, at 512 px."""

Span = tuple[float, float] | None
"""Where a part of the work begins and ends in `Step.progress`; None is not reported."""

ENCODING, DECODING = (0.0, DECODING_BEGINS), (DECODING_BEGINS, 1.0)


class TorchGenerator:
    """Implement `StepNetwork`. Images are (B, 3, H, W) in [-1, 1] here, and clean latents (B, C, H/8, W/8)."""

    def __init__(self, generator: Generator, device: torch.device) -> None:
        self.generator, self.device, self.sees_image = generator, device, generator.autoencoder.decoder_sees_image
        self.networks: Networks = ("autoencoder", generator.autoencoder), ("UNet", generator.unet)

    @torch.inference_mode()
    def generate(self, step: Step) -> Sequence[Values]:
        image = upload_images(step.starts, self.device)
        return download_images(self.decode(self.predict_clean(image, step), image, step))

    @torch.inference_mode()
    def predict_latents(self, step: Step) -> Sequence[Tensor] | None:
        return self.predict_clean(upload_images(step.starts, self.device), step).split(1)

    @torch.inference_mode()
    def decode_latent(self, latent: Tensor, step: Step, previous: Previous | None) -> tuple[Values, Tensor | None]:
        """Mix in the latent of the warped previous result: warping a latent blurs, as a position is 8 pixels wide.

        The idea is that of Upscale-A-Video, https://arxiv.org/abs/2312.06640, section 3.3.
        """
        if previous is not None:
            image = upload_images([pad_to_latent(previous.image)], self.device)
            carried = self.run_tiled(self.select_generator(step, image).encode_clean, [(image, LATENT_PX)], 1, step)
            weight = F.avg_pool2d(upload([pad_to_latent(previous.confidence)[None]], self.device), LATENT_PX)
            latent = torch.lerp(latent, carried, previous.strength * weight)
        return download_images(self.decode(latent, upload_images(step.starts, self.device), step))[0], None

    def predict_clean(self, image: Tensor, step: Step) -> Tensor:
        """Encode and denoise, to float32."""
        function = partial(self.denoise_tile, self.select_generator(step, image, ENCODING), step)
        return self.run_tiled(function, self.gather_inputs(image, step), 1, step, ENCODING)

    def gather_inputs(self, image: Tensor, step: Step) -> Inputs:
        strength = None if step.strengths is None else upload(step.strengths, self.device)[:, None]
        return [(image, LATENT_PX), (strength, 1), (None if step.noise is None else step.noise.to(self.device), 1)]

    def denoise_tile(
        self, generator: Generator, step: Step, image: Tensor, strength: Tensor | None, noise: Tensor | None
    ) -> Tensor:
        latent = generator.encode(image) if noise is None else generator.encode_draw(image, noise)
        if not step.options.runs_unet:
            return generator.as_clean(latent)
        clean = self.denoise_latent(step, latent)
        return clean if strength is None else torch.lerp(generator.as_clean(latent), clean, strength)

    def denoise_latent(self, step: Step, latent: Tensor) -> Tensor:
        assert step.embedding is not None
        if step.negative is None:
            return self.generator.denoise(latent, step.embedding)
        return self.generator.denoise_guided(latent, step.embedding, step.negative, step.options.guidance)

    def decode(self, latent: Tensor, image: Tensor, step: Step) -> Tensor:
        decode, inputs = self.select_generator(step, image, DECODING).decode, [(latent, 1), (image, LATENT_PX)]
        return self.run_tiled(decode, inputs, LATENT_PX, step, DECODING).float()

    def select_generator(self, step: Step, image: Tensor, span: Span = None) -> Generator:  # noqa: ARG002
        """Return the generator for the parts of an image."""
        return self.generator

    def run_tiled(
        self, function: Callable[..., Tensor], inputs: Inputs, output_px: int, step: Step, span: Span = None
    ) -> Tensor:
        """Apply `function` in the workload's tiles."""
        workload, progress = step.workload, partial(report_share, step, span)
        if workload.tile_px is None or workload.in_strips:
            result = function(*(tensor for tensor, _ in inputs))
            progress(1.0)
            return result
        tile, overlap = workload.tile_px // LATENT_PX, step.options.tile_overlap_px // LATENT_PX
        return run_tiled(function, inputs, output_px, tile, overlap, progress, even=True)


def report_share(step: Step, span: Span, share: float) -> None:
    if span:
        step.progress(span[0] + (span[1] - span[0]) * share)
