"""Run the one-step generator: upsample, encode, one UNet call, decode, colour fix."""

import copy
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import cast

import torch
from torch import Tensor

from image_core.backends.bicubic import upsample
from image_core.backends.kernel.conversion import quantize_with_kernel
from image_core.backends.tuned import read_tuned
from image_core.backends.vulkan.gpus import find_gpu, free_vram
from image_core.bundle import verify_bundle
from image_core.color import ColorStats, fix_colors
from image_core.device.memory import Planner, Size, Workload
from image_core.device.precision import Check, check_result
from image_core.errors import CheckpointError
from image_core.generator import Generator
from image_core.images import (
    LATENT_PX,
    AnyValues,
    crop,
    dequantize,
    pad_to_multiple,
    peak,
    tensor_to_values,
    values_to_tensor,
    white_of,
)
from image_core.local_strength.degradation import MIN_IMAGE_PX, strength_map
from image_core.local_strength.spared import left_of_model, with_less_of_model
from image_core.models.engines import run_by
from image_core.models.identity import weights_digest
from image_core.models.load import build_generator
from image_core.models.tiny_decoder import identify_tiny, use_tiny_decoder
from image_core.options import UpscaleOptions
from image_core.prompts.embedding import Prompts
from image_core.prompts.prompter import Prompter, load_prompter, negative_embedding
from image_core.upscaler import Batch, Prediction, Upscaler
from image_core.upscalers.load import LoadSpec
from image_core.upscalers.network_pass import NetworkPass
from image_core.upscalers.tensors import Sources, on_device, predictions_of

# Peak memory for each output pixel in float32, estimated with room to spare; half precision needs half
BYTES_PER_PIXEL = {"lite": 600, "kl": 7000, "tiny": 5300}
"""By the autoencoder; tiny: with a tiny decoder, beside which the VAE's encoder takes most."""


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
        return cast(OneStepUpscaler, upscaler.require_latent(feature))

    def with_options(self, options: UpscaleOptions) -> "OneStepUpscaler":
        """Return the same model with other options; another prompt replaces the tagger. Raises CheckpointError."""
        assert options.lora_scale == self.options.lora_scale, "adapters are part of the shared weights"
        other = copy.copy(self)
        other.options = options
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

    @torch.inference_mode()
    def forward(self, batch: Batch) -> list[Prediction]:
        images, size, network = batch.images, batch.size, self.network(batch.workload)
        starts = [request.start for request in batch.requests if request.start is not None]
        embeddings = [request.embedding for request in batch.requests if request.embedding is not None]
        sources = on_device(starts or images, self.device)
        upsampled = upsample(sources, size)
        padded = self.padded(upsampled)
        embedding = torch.cat(embeddings) if embeddings else self.embedding_for(upsampled)
        latent = network.clean_latent(padded, embedding, strength_map(images, size, self.options))
        mask = self.mask_for(on_device(images, self.device) if starts else sources, size)
        result = self.decode(latent, padded, size, batch.workload, mask, batch.color_stats, batch.check)
        rounded = quantize_with_kernel(result, peak(images[0]))
        predictions = predictions_of(rounded, sources)
        if not batch.requests[0].keep_latent:
            return predictions
        reencoded = network.latent_of(self.padded(dequantize(rounded)))
        masks = [None] * len(images) if mask is None else mask.split(1)
        parts = zip(predictions, latent.split(1), reencoded.split(1), masks, strict=True)
        return [replace(one, latent=own, reencoded=again, mask=weight) for one, own, again, weight in parts]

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
            moved = self.network(workload).latent_of(self.padded(values_to_tensor(target, white)))
            latent = prediction.latent + moved - prediction.reencoded
            result = self.decode(latent, padded, (height, width), workload, prediction.mask, stats)
            return tensor_to_values(result, white)

        result = self.scheduler.run(call, (height, width))
        return result if isinstance(prediction.image, Tensor) else result.cpu().numpy()

    def network(self, workload: Workload | None = None) -> NetworkPass:
        """Return what runs the network under a workload; None is as the options say."""
        return NetworkPass(self.generator, self.options, self.negative, workload, self.progress)

    def padded(self, image: Tensor) -> Tensor:
        """Move an image to the model's device and pad it to sides that it can take."""
        return pad_to_multiple(image, LATENT_PX, MIN_IMAGE_PX).to(self.device)

    def decode(
        self,
        latent: Tensor,
        padded: Tensor,
        size: Size,
        workload: Workload,
        mask: Tensor | None,
        color_stats: Sequence[ColorStats] | None = None,
        check: Check = check_result,
    ) -> Tensor:
        """Decode, crop to the output size and apply the colour fix. padded: the upsampled input."""
        result = crop(self.network(workload).decoded(latent, padded), *size)
        check(result)  # one NaN would spread in the colour fix, and end as black
        reference = crop(padded, *size)
        result = result if mask is None else with_less_of_model(result, reference, mask)
        return fix_colors(result, reference, self.color_fix, color_stats, self.options.keep_tones)

    def embedding_for(self, image: Tensor) -> Tensor:
        """Return the embedding, (B or 1, L, D), for upsampled images, (B, 3, H, W) in [-1, 1]."""
        return self.prompter(image) if self.prompter else self.embedding

    def mask_for(self, images: Sources, size: Size) -> Tensor | None:
        """Return the weight of the model's result, which is low on small text and small faces."""
        return left_of_model(images, size) if self.protects_detail else None


def load(spec: LoadSpec, light: bool = True) -> OneStepUpscaler:
    """Read weights and prompt. light: with the light UNet, where the bundle has one. Raises CheckpointError."""
    bundle, options, report, device = spec.bundle, spec.options, spec.report, torch.device(spec.device)
    name, kind, dtype = bundle.config.name, bundle.config.autoencoder, getattr(torch, spec.dtype)
    if options.fast and kind != "lite":
        raise CheckpointError(
            f"{bundle.path}: the model {name} restores in its UNet alone, without which --fast "
            "runs; leave it out, or use --model lite"
        )
    if options.tiny_decoder is not None and kind != "kl":
        raise CheckpointError(f"{bundle.path}: {name} has a small decoder of its own; leave out --tiny-decoder")
    verify_bundle(bundle)
    stored = dtype if spec.engine == "torch" else torch.float32  # the other engines take that, and round by themselves
    prompter = load_prompter(bundle, options, device, stored, report)
    # with a fixed prompt its embedding; else one that stands for the shape of all
    text = prompter.embedding(None if prompter.tagger else prompter.fixed)
    negative = negative_embedding(prompter.prompts, options)
    if prompter.tagger is None:
        prompter.prompts.release()
    other = stored if spec.autoencoder_dtype == spec.dtype else getattr(torch, spec.autoencoder_dtype)
    generator = build_generator(bundle, device, stored, options.lora_scale, other, light)
    for embedding in (text, negative):
        if embedding is not None and embedding.shape[-1] != (width := generator.unet.config.cross_attention_dim):
            raise CheckpointError(f"{bundle.path}: its prompts are {embedding.shape[-1]} wide, its UNet reads {width}")
    identity = spec.identity(weights_digest(bundle, ranges=spec.engine == "openvino-int8"))
    if folder := bundle.chosen_tiny_decoder(options.tiny_decoder):
        use_tiny_decoder(generator, folder)
        identity += f" {identify_tiny(folder)}"
        report(f"decoder: the AutoencoderTiny in {folder}")
        kind = "tiny"
    generator, kernel, version = run_by(spec.engine, generator, bundle, dtype, report)
    if options.compile:
        from image_core.backends.compiled import compile_networks

        compile_networks(generator, report)
    upscaler = OneStepUpscaler(
        generator,
        text,
        options,
        bytes_per_pixel=BYTES_PER_PIXEL[kind] * dtype.itemsize // 4,
        color_fix=bundle.config.color_fix,
        identity=identity + version,
        generative=bundle.config.autoencoder == "kl",
        prompter=prompter if prompter.tagger else None,
        prompts=prompter.prompts,
        negative=negative,
        report=report,
    )
    upscaler.kernel, upscaler.name, upscaler.spec = kernel, name, spec
    if spec.engine == "vulkan" and (gpu := find_gpu()):
        upscaler.planner.most_bytes = free_vram(gpu)
    if kind == "lite" and (tuned := read_tuned(options.fast)) is not None:
        upscaler.planner.most_workers = tuned.workers
    return upscaler
