"""Read the weights and the prompt of a one-step model, and put it on its backend."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial

import torch

from image_core.backends.tuned import read_tuned
from image_core.backends.vulkan.gpus import find_gpu, free_vram
from image_core.bundle import verify_bundle
from image_core.compact.upscaler import CompactUpscaler
from image_core.errors import CheckpointError
from image_core.models.engines import run_by
from image_core.models.identity import weights_digest
from image_core.models.load_generator import load_generator
from image_core.models.tiny_decoder import identify_tiny, use_tiny_decoder
from image_core.prompts.embedding import Prompts
from image_core.prompts.prompter import load_prompter, negative_embedding
from image_core.upscalers.cascade import CascadeUpscaler
from image_core.upscalers.interface import LoadSpec
from image_core.upscalers.one_step import OneStepUpscaler
from image_core.upscalers.restoring_cascade import RestoringCascade
from image_core.upscalers.stable_diffusion import StableDiffusionUpscaler

BYTES_PER_PIXEL = {"lite": 600, "kl": 7000, "tiny": 5300}
"""Peak memory for each output pixel in float32, by the decoder, estimated with room to spare."""


def load(spec: LoadSpec, light: bool = True) -> OneStepUpscaler:
    """Read weights and prompt. light: with the light UNet, where the bundle has one. Raises CheckpointError."""
    bundle, options, report, device = spec.bundle, spec.options, spec.report, torch.device(spec.device)
    name, kind, dtype = bundle.config.name, bundle.kind, getattr(torch, spec.dtype)
    if options.fast and kind.is_large:
        raise CheckpointError(
            f"{bundle.path}: the model {name} restores in its UNet alone, without which --fast "
            "runs; leave it out, or use --model lite"
        )
    if options.tiny_decoder is not None and not kind.is_large:
        raise CheckpointError(f"{bundle.path}: {name} has a small decoder of its own; leave out --tiny-decoder")
    verify_bundle(bundle)
    stored = dtype if spec.engine == "torch" else torch.float32  # the other engines take that, and round by themselves
    prompts = Prompts(bundle, device, stored, report)
    prompter = load_prompter(prompts, options)
    # beside a tagger the default prompt only stands for the shape of all embeddings
    text = prompts(None if prompter else "" if options.prompt_mode == "none" else options.prompt)
    negative = negative_embedding(prompts, options)
    if prompter is None:
        prompts.release()
    other = stored if spec.autoencoder_dtype == spec.dtype else getattr(torch, spec.autoencoder_dtype)
    generator = load_generator(bundle, device, stored, options.lora_scale, light, other, verify=False)
    for embedding in (text, negative):
        if embedding is not None and embedding.shape[-1] != (width := generator.unet.config.cross_attention_dim):
            raise CheckpointError(f"{bundle.path}: its prompts are {embedding.shape[-1]} wide, its UNet reads {width}")
    identity = spec.identity(weights_digest(bundle))
    if folder := bundle.chosen_tiny_decoder(options.tiny_decoder):
        use_tiny_decoder(generator, folder)
        identity += f" {identify_tiny(folder)}"
        report(f"decoder: the AutoencoderTiny in {folder}")
    generator, kernel = run_by(spec.engine, generator, report)
    if options.compile:
        from image_core.backends.compiled import compile_networks

        compile_networks(generator, report)
    build: Callable[..., OneStepUpscaler] = StableDiffusionUpscaler if kind.is_large else OneStepUpscaler
    if bundle.is_cascade:  # the compact network computes in code values, which need float32
        own = replace(spec, dtype="float32")
        if bundle.restoration:
            compact = CompactUpscaler(own)
            build, kernel = partial(RestoringCascade, compact), compact.kernel if spec.int16 else kernel
        else:
            build = partial(CascadeUpscaler, CompactUpscaler(own).doubler)
    upscaler = build(
        generator,
        text,
        options,
        bytes_per_pixel=BYTES_PER_PIXEL["tiny" if folder else kind.autoencoder] * dtype.itemsize // 4,
        color_fix=bundle.config.color_fix,
        identity=identity,
        generative=kind.is_large,
        prompter=prompter,
        prompts=prompts,
        negative=negative,
        report=report,
    )
    upscaler.kernel, upscaler.spec = kernel, spec
    if spec.engine == "vulkan" and (gpu := find_gpu()):
        upscaler.planner.most_bytes = free_vram(gpu)
    if not kind.is_large and (tuned := read_tuned(options.fast)) is not None:
        upscaler.planner.most_workers = tuned.workers
    return upscaler
