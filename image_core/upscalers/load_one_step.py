"""Load a one-step model: its network on an engine, its prompts, and for a cascade the compact network before it."""

from dataclasses import replace
from functools import cache, partial
from typing import Any

from image_core.bundle import Bundle
from image_core.bundle.reuse import verify_once
from image_core.device.workers import Workers
from image_core.engines.interface import LoadSpec, open_engine
from image_core.engines.kernel import KernelGenerator
from image_core.engines.tuned import read_tuned
from image_core.errors import CheckpointError
from image_core.kinds import CASCADE
from image_core.models.identity import weights_digest
from image_core.upscalers.cascade import Cascade
from image_core.upscalers.compact import CompactUpscaler
from image_core.upscalers.interface import Upscaler
from image_core.upscalers.one_step import OneStepUpscaler

BYTES_PER_PIXEL = {"lite": 600, "kl": 7000, "tiny": 5300}
"""Peak memory for each output pixel in float32, by the decoder, estimated with room to spare."""


def load(spec: LoadSpec) -> Upscaler:
    """Load a bundle with a one-step generator. Raises CheckpointError, or ModelNotFoundError where torch is missing."""
    if spec.bundle.config.kind != CASCADE:
        return load_one_step(spec)
    model = load_one_step(replace(spec, options=replace(spec.options, strength=1.0)))
    compact = CompactUpscaler(
        spec if spec.dtype == "float16" else replace(spec, dtype="float32")
    )  # bfloat16 is too coarse
    model.kernel = compact.kernel if spec.int16 else model.kernel
    return Cascade(compact, model, spec.options)


def load_module(bundle: Bundle, device: Any, dtype: Any) -> Any:
    """Return the generator of a verified bundle as plain torch modules, which gradients pass through."""
    from image_core.models.load_generator import load_generator
    from image_core.models.tiny_decoder import use_tiny_decoder

    generator = load_generator(bundle, device, dtype, light=True, verify=False)
    if bundle.tiny_decoder:
        use_tiny_decoder(generator, bundle.tiny_decoder)
    return generator


def load_one_step(spec: LoadSpec) -> OneStepUpscaler:
    bundle, options, kind = spec.bundle, spec.options, spec.bundle.kind
    if spec.module is None:
        verify_once(bundle)
    workers = Workers(spec.device.partition(":")[0])
    engine = open_engine(spec, workers.threads_of_call)
    # the text encoder is released before the generator takes its memory
    text = load_prompts(spec) if kind.is_large else {}
    network = engine.load_generator()
    text = text or ({"embedding": None} if isinstance(network, KernelGenerator) else load_prompts(spec))
    decoder = "tiny" if bundle.chosen_tiny_decoder(options.tiny_decoder) else kind.autoencoder
    upscaler = OneStepUpscaler(
        network,
        options=options,
        bytes_per_pixel=BYTES_PER_PIXEL[decoder] // (1 if spec.dtype == "float32" else 2),
        color_fix=bundle.config.color_fix,
        identity=spec.identity(weights_digest(bundle)),
        generative=kind.is_large,
        report=spec.report,
        **text,
    )
    upscaler.name, upscaler.spec, upscaler.workers = bundle.config.name, spec, workers
    upscaler.has_user_code = False
    if bundle.config.pinned:  # on the material that it has learned, bicubic is no safer
        upscaler.protects_detail = False
    upscaler.adopt_engine(engine)
    if isinstance(network, KernelGenerator):
        upscaler.load_for_torch = cache(partial(load_one_step, replace(spec, engine="torch")))
    else:
        check_prompt_width(upscaler, spec)
    if not kind.is_large and (tuned := read_tuned()):
        upscaler.planner.most_workers = tuned.workers
    return upscaler


def load_prompts(spec: LoadSpec) -> dict[str, Any]:
    """Return the arguments of `OneStepUpscaler` that concern text. Raises CheckpointError."""
    import torch

    from image_core.prompts.embedding import Prompts
    from image_core.prompts.prompter import load_prompter, negative_embedding

    options = spec.options
    prompts = Prompts(spec.bundle, torch.device(spec.device), getattr(torch, spec.dtype), spec.report)
    prompter = load_prompter(prompts, options)
    # beside a tagger the default prompt only stands for the shape of all embeddings
    embedding = prompts(None if prompter else "" if options.prompt_mode == "none" else options.prompt)
    negative = negative_embedding(prompts, options)
    if prompter is None:
        prompts.release()
    return {"embedding": embedding, "negative": negative, "prompter": prompter, "prompts": prompts}


def check_prompt_width(upscaler: OneStepUpscaler, spec: LoadSpec) -> None:
    width = upscaler.generator.unet.config.cross_attention_dim
    for embedding in (upscaler.text, upscaler.negative):
        if embedding is not None and embedding.shape[-1] != width:
            raise CheckpointError(
                f"{spec.bundle.path}: its prompts are {embedding.shape[-1]} wide, its UNet reads {width}"
            )
