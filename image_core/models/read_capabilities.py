"""Read a model's capabilities from its kind, its description and its prefilters, without its weights."""

from dataclasses import replace

from image_core.bundle import Bundle
from image_core.kinds import CASCADE, COMMUNITY, COMPACT, ONE_STEP, ONNX, PULLED
from image_core.models.catalogue import NO_MODEL
from image_core.models.prefilters import NO_PREFILTERS, Prefilters
from image_core.options.capabilities import Capabilities


def read_capabilities(bundle: Bundle, prefilters: Prefilters = NO_PREFILTERS) -> Capabilities:
    config = bundle.config
    kind = bundle.kind
    if bundle is NO_MODEL:
        return Capabilities(name=config.name, has_detail=False)
    is_compact = config.kind == COMPACT
    model = Capabilities(
        name=config.name,
        has_latent=kind.is_diffusion,
        has_detail=not is_compact or prefilters.restorer is not None,
        has_first_stage=is_compact or bundle.config.kind == CASCADE or prefilters.restorer is not None,
        is_cascade=bundle.config.kind == CASCADE and prefilters.restorer is None,
        has_x1_prefilter=prefilters.x1 is not None,
        reads_clips=kind.reads_clips,
        generative=kind.is_large,
        has_fidelity=kind.has_fidelity,
        max_strength=kind.strength_limit,
        controls=(prefilters.restorer or bundle).config.controls,
        removes_grid=config.kind in (COMMUNITY, PULLED, ONNX),
        uses_prefilter=not prefilters.is_redundant,
    )
    if kind.module != ONE_STEP:  # a user's own loader may find these elsewhere
        return model
    return replace(
        model,
        prompts=None if bundle.holds("text_encoder/config.json") else config.prompts,
        has_tagger=bundle.has_tagger,
        has_adapters=any(name.startswith("lora.") for name in config.files),
        restores_without_unet=not kind.is_large,
        takes_tiny_decoder=kind.is_large,
    )
