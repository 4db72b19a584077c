"""Run the one-step generator: upsample, encode, one UNet call, decode, colour fix."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import cast

import torch
from torch import Tensor

from image_core.backends.bicubic import upsample
from image_core.backends.kernel.conversion import quantize_with_kernel
from image_core.color import ColorStats, fix_colors
from image_core.device.memory import Planner, Size, Workload
from image_core.device.precision import Check, check_result
from image_core.device.tiling import Inputs, run_tiled
from image_core.generator import Generator
from image_core.images import (
    LATENT_PX,
    MIN_IMAGE_PX,
    AnyValues,
    ImageArray,
    crop,
    dequantize,
    factor_between,
    pad_to_multiple,
    tensor_to_values,
    values_to_tensor,
    white_of,
)
from image_core.local_strength.degradation import strength_map
from image_core.local_strength.spared import left_of_model, with_less_of_model
from image_core.options import UpscaleOptions
from image_core.prompts.embedding import Prompts
from image_core.prompts.prompter import Prompter, negative_embedding
from image_core.upscalers.interface import Batch, LoadSpec, Prediction, Upscaler
from image_core.upscalers.tensors import Sources, on_device, predictions_of, with_tensors

DECODING_BEGINS = 0.43
"""Share of the multiplications of Stable Diffusion that lie before its decoder, at 512 px."""

Span = tuple[float, float] | None
"""Where a part of the work begins and ends in `Upscaler.progress`; None is not reported."""


class OneStepUpscaler(Upscaler):
    """Upscale with an autoencoder and one step of a UNet.

    embedding: of the default prompt, (1, L, D), on the generator's device. negative: the same, for guidance.
    prompter: chooses an embedding for each image. prompts: embeds the prompts of other options.
    color_fix: what "auto" stands for. generative: the model invents texture.
    """

    has_latent = True
    spec: LoadSpec | None = None

    def __init__(
        self,
        generator: Generator,
        embedding: Tensor,
        options: UpscaleOptions,
        *,
        bytes_per_pixel: int,
        color_fix: str = "none",
        identity: str = "",
        generative: bool = False,
        prompter: Prompter | None = None,
        prompts: Prompts | None = None,
        negative: Tensor | None = None,
        report: Callable[[str], None] = lambda _: None,
    ) -> None:
        super().__init__(options, Planner(embedding.device, bytes_per_pixel), "", identity, report)
        self.generator, self.embedding, self.default_color_fix = generator, embedding, color_fix
        self.prompter, self.prompts, self.negative = prompter, prompts, negative
        self.generative, self.protects_detail = generative, not generative

    @staticmethod
    def of(upscaler: Upscaler, feature: str) -> "OneStepUpscaler":
        """Return the one-step model that an upscaler stands for. Raises CheckpointError naming the feature."""
        return cast(OneStepUpscaler, upscaler.require_latent(feature).on_tensors())

    def with_options(self, options: UpscaleOptions) -> "OneStepUpscaler":
        """Return the same model with other options; another prompt replaces the tagger. Raises CheckpointError."""
        assert options.lora_scale == self.options.lora_scale, "adapters are part of the shared weights"
        other = cast(OneStepUpscaler, super().with_options(options))
        if self.prompts is not None:
            other.negative = negative_embedding(self.prompts, options)
            if options.prompt != self.options.prompt:
                other.embedding, other.prompter = self.prompts(options.prompt), None
        return other

    @property
    def networks(self) -> Sequence[tuple[str, object]]:
        return ("autoencoder", self.generator.autoencoder), ("UNet", self.generator.unet)

    @property
    def can_skip_unet(self) -> bool:  # type: ignore[override]
        """Return whether the autoencoder alone restores too: its decoder sees the image."""
        return self.generator.autoencoder.decoder_sees_image

    def start_image(self, image: ImageArray, size: Size) -> ImageArray:  # noqa: ARG002
        """Return what is upsampled to `size` for a request without a start of its own."""
        return image

    def start_of(self, images: Sources, upsampled: Tensor) -> Tensor:  # noqa: ARG002
        """Return the generator's input. upsampled: bicubic or the requests' starts, (B, 3, H, W) in [-1, 1]."""
        return upsampled

    def share_at(self, factor: float) -> float:  # noqa: ARG002
        """Return how much of what the generator changes in its input is kept at an upscale factor."""
        return 1.0

    def protection(self, batch: Batch, images: Sources, upsampled: Tensor) -> tuple[Tensor | None, Tensor]:
        """Return the mask, and the reference that it and the colour fix take the result back to."""
        return self.mask_for(images, batch.size), upsampled

    @torch.inference_mode()
    def forward(self, batch: Batch) -> list[Prediction]:
        images, size, workload = batch.images, batch.size, batch.workload
        starts = [self.start_image(one.image, size) if one.start is None else one.start for one in batch.requests]
        embeddings = [request.embedding for request in batch.requests if request.embedding is not None]
        sources = on_device(starts, self.device)
        upsampled = upsample(sources, size)
        originals = sources if starts[0] is images[0] else on_device(images, self.device)
        start = self.start_of(originals, upsampled)
        padded = self.padded(start)
        embedding = torch.cat(embeddings) if embeddings else self.embedding_for(upsampled)
        strength = strength_map(images, size, self.options)
        mask, reference = self.protection(batch, originals, upsampled)
        share, request = self.share_at(factor_between(images[0].shape, size)), batch.requests[0]
        if not request.decode:
            latent = self.clean_latent(padded, embedding, workload, strength)
            rounded = quantize_with_kernel(start, batch.white)
            predictions = [replace(one, share=share) for one in predictions_of(rounded, sources)]
            return with_tensors(predictions, latent=latent, mask=mask, reference=reference)
        if request.keep_latent:
            latent = self.clean_latent(padded, embedding, workload, strength)
            result = self.decoded(latent, padded, workload)
        else:
            result = self.generated(padded, embedding, workload, strength)
        result = self.finished(result, padded, size, mask, batch.color_stats, batch.check, reference, share)
        rounded = quantize_with_kernel(result, batch.white)
        predictions = predictions_of(rounded, sources)
        if not request.keep_latent:
            return predictions
        reencoded = self.latent_of(self.padded(dequantize(rounded)), workload)
        return with_tensors(predictions, latent=latent, mask=mask, reencoded=reencoded)

    def revise(
        self, prediction: Prediction, target: AnyValues, guide: AnyValues, color_stats: ColorStats | None = None
    ) -> AnyValues:
        """Decode a prediction's latent, moved by the difference between the latents of `target` and of its image.

        target, guide (the upsampled input): (H, W, 3) in the code values of the prediction, as is the result.
        Raises OutOfMemoryError.
        """
        white, stats = white_of(prediction.image), None if color_stats is None else [color_stats]
        height, width = prediction.image.shape[:2]

        @torch.inference_mode()
        def call(workload: Workload) -> Tensor:
            assert prediction.latent is not None and prediction.reencoded is not None
            padded = self.padded(values_to_tensor(guide, white))
            moved = self.latent_of(self.padded(values_to_tensor(target, white)), workload)
            latent = prediction.latent + moved - prediction.reencoded
            result = self.finished(
                self.decoded(latent, padded, workload), padded, (height, width), prediction.mask, stats
            )
            return tensor_to_values(result, white)

        result = self.scheduler.run(call, (height, width))
        return result if isinstance(prediction.image, Tensor) else result.cpu().numpy()

    def generated(
        self,
        image: Tensor,
        embedding: Tensor,
        workload: Workload,
        strength: Tensor | None = None,
        noise: Tensor | None = None,
    ) -> Tensor:
        """Encode, denoise and decode. Takes what `clean_latent` does, and returns like `image`."""
        return self.decoded(self.clean_latent(image, embedding, workload, strength, noise), image, workload)

    def clean_latent(
        self,
        image: Tensor,
        embedding: Tensor,
        workload: Workload,
        strength: Tensor | None = None,
        noise: Tensor | None = None,
    ) -> Tensor:
        """Encode and denoise an upsampled, padded image, (B, 3, H, W) in [-1, 1]. Returns (B, C, H/8, W/8), float32.

        embedding: (B or 1, L, D). strength: of the UNet at each position, (B, 1, H/8, W/8) in [0, 1]; None is 1.
        noise: standard normal, of the result's shape, to sample the encoder's posterior instead of taking its mode.
        """
        span = (0.0, DECODING_BEGINS)
        function = partial(self.restored, self.generator_for(workload, image, span), embedding)
        return self.tiled(function, [(image, LATENT_PX), *planes_of(image, strength, noise)], 1, workload, span)

    def restored(
        self, generator: Generator, embedding: Tensor, image: Tensor, strength: Tensor | None, noise: Tensor | None
    ) -> Tensor:
        """Do as `clean_latent` for one tile."""
        latent = generator.encode(image) if noise is None else generator.encode_draw(image, noise)
        if not self.options.runs_unet:
            return generator.as_clean(latent)
        clean = self.denoised(latent, embedding)
        return clean if strength is None else torch.lerp(generator.as_clean(latent), clean, strength)

    def denoised(self, latent: Tensor, embedding: Tensor) -> Tensor:
        if self.negative is None:
            return self.generator.denoise(latent, embedding)
        return self.generator.denoise_guided(latent, embedding, self.negative, self.options.guidance)

    def latent_of(self, image: Tensor, workload: Workload) -> Tensor:
        """Return the clean latent, in float32, of a padded image that needs no restoration."""
        return self.tiled(self.generator_for(workload, image).encode_clean, [(image, LATENT_PX)], 1, workload)

    def decoded(self, latent: Tensor, image: Tensor, workload: Workload) -> Tensor:
        """Decode a clean latent, (B, C, h, w). image: the upsampled input, (B, 3, 8h, 8w), as is the result."""
        inputs, span = [(latent, 1), (image, LATENT_PX)], (DECODING_BEGINS, 1.0)
        return self.tiled(self.generator_for(workload, image, span).decode, inputs, LATENT_PX, workload, span).float()

    def generator_for(self, workload: Workload, image: Tensor, span: Span = None) -> Generator:  # noqa: ARG002
        """Return the generator that `tiled` calls on the parts of a padded image."""
        return self.generator

    def tiled(
        self, function: Callable[..., Tensor], inputs: Inputs, output_px: int, workload: Workload, span: Span = None
    ) -> Tensor:
        """Apply `function` in the workload's tiles; see `run_tiled`."""
        if workload.tile_px is None or workload.in_strips:
            result = function(*(tensor for tensor, _ in inputs))
            self.report_share(span, 1.0)
            return result
        tile, overlap = workload.tile_px // LATENT_PX, self.options.tile_overlap_px // LATENT_PX
        return run_tiled(function, inputs, output_px, tile, overlap, partial(self.report_share, span), even=True)

    def report_share(self, span: Span, share: float) -> None:
        if span:
            self.progress(span[0] + (span[1] - span[0]) * share)

    def padded(self, image: Tensor) -> Tensor:
        """Move an image to the model's device and pad it to sides that it can take."""
        return pad_to_multiple(image, LATENT_PX, MIN_IMAGE_PX).to(self.device)

    def finished(
        self,
        decoded: Tensor,
        padded: Tensor,
        size: Size,
        mask: Tensor | None,
        color_stats: Sequence[ColorStats] | None = None,
        check: Check = check_result,
        reference: Tensor | None = None,
        share: float = 1.0,
    ) -> Tensor:
        """Crop a decoded image to the output size and apply the colour fix.

        padded: the generator's input. reference: the upsampled input, if that differs; for the mask and the colour fix.
        share: see `share_at`.
        """
        result = crop(decoded, *size)
        check(result)  # one NaN would spread in the colour fix, and end as black
        if share < 1:
            result = torch.lerp(crop(padded, *size), result, share)
        reference = crop(padded, *size) if reference is None else reference.to(result.device)
        if mask is not None:
            result = with_less_of_model(result, reference, mask)
        return fix_colors(result, reference, self.color_fix, color_stats, self.options.keep_tones)

    def embedding_for(self, image: Tensor) -> Tensor:
        """Return the embedding, (B or 1, L, D), for upsampled images, (B, 3, H, W) in [-1, 1]."""
        return self.prompter(image) if self.prompter else self.embedding

    def mask_for(self, images: Sources, size: Size) -> Tensor | None:
        """Return the weight of the model's result, which is low on small text and small faces."""
        return left_of_model(images, size) if self.protects_detail else None


def planes_of(image: Tensor, *planes: Tensor | None) -> Inputs:
    """Return planes of the latent's size as inputs of `run_tiled`, on the device of an image."""
    return [(None if plane is None else plane.to(image.device), 1) for plane in planes]
