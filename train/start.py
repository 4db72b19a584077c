"""Build the generator of a run, and the prior, from what the recipe says they start from."""

import copy
from dataclasses import replace
from pathlib import Path

import torch
from torch import nn

from image_core.autoencoder import LATENT_PX, LiteAutoencoder
from image_core.errors import RecipeError
from image_core.generator import Generator, KLAutoencoder
from image_core.kinds import CASCADE, LITE
from image_core.lora import RANK, adaptable, add_lora, vae_targets
from image_core.models.catalogue import find_model
from image_core.models.importers.adapters import list_unet_layers
from image_core.models.importers.base import check_base, load_unet, load_vae
from image_core.models.importers.osediff_layout import read_official
from image_core.models.load_generator import load_generator
from image_core.unets.conv import ConvUNet
from train.networks.adapters import UNET_PREFIX, VAE_PREFIX, adapters_below, set_adapters
from train.networks.lite import BlockLatent, build_generator, build_unet, start_from_blocks, start_from_input
from train.networks.prior import Prior
from train.networks.restorer import Restorer
from train.settings.model import LiteShape, Sd21Config
from train.settings.read import build
from train.settings.recipe import Recipe
from train.state import averaged, find_checkpoint, load_partial, read_run, with_starts

BLOCK = 3 * LATENT_PX**2


def build_sd21(config: Sd21Config, start: str = "", rank: int = RANK) -> Restorer:
    """Build the full model: LoRA on VAE encoder and UNet, conv_in whole, the decoder frozen; 4.44 M parameters learn.

    start: weights in the published layout (osediff.pkl), or an earlier run; else A is Gaussian and B zero.
    rank: of new adapters; those of `start` keep their own.
    Raises CheckpointError for a base or weights that are missing, damaged, foreign, or for a base that predicts v.
    """
    base = Path(config.base)
    facts = check_base(base)
    unet, vae = load_unet(base), load_vae(base)
    for part in (unet, vae):
        part.requires_grad_(False).train()  # no dropout in either; checkpointing works in training mode alone
    unet.conv_in.requires_grad_(True)
    published = read_official(Path(start), unet, vae) if start.endswith(".pkl") else None
    unet_rank = vae_rank = rank
    if published:
        unet.conv_in.load_state_dict(published.conv_in)
        unet_rank = published.unet.rank
        vae_rank = published.vae.rank
    elif start:
        trained = averaged(read_run(Path(start)))
        unet_rank = adapters_below(trained, UNET_PREFIX).rank
        vae_rank = adapters_below(trained, VAE_PREFIX).rank
    add_lora(unet, list_unet_layers(unet), rank=unet_rank)
    add_lora(vae, vae_targets(vae), rank=vae_rank)
    if config.gradient_checkpointing:
        unet.enable_gradient_checkpointing()
        vae.enable_gradient_checkpointing()
    restorer = Restorer(Generator(KLAutoencoder(vae, facts.latent_scale), unet, facts.alpha_bar, facts.timestep))
    if published:
        set_adapters(unet, published.unet)
        set_adapters(vae, published.vae)
    elif start:
        _start_from_run(restorer, Path(start))
    return restorer


def build_lite(recipe: Recipe, latent: BlockLatent, prior: Prior | None, is_resumed: bool = False) -> Restorer:
    """Build the embedded model: all of it learns, in the stage "autoencoder" all but the UNet.

    It starts as what passes the block latent through; with the UNet of the prior, its last layer at zero; or as
    `recipe.start.generator`, a bundle or an earlier run. Raises RecipeError when that has another shape.
    With `lora.freeze_base` the prior keeps its last layer, and adapters learn.
    is_resumed: a checkpoint will replace all weights, so the start is not read.
    """
    generator = build_generator(recipe.lite)
    start_from_blocks(generator, latent)
    if prior is not None:
        generator.unet = copy.deepcopy(prior.unet).requires_grad_(True)
        if not recipe.lora.freeze_base:
            nn.init.zeros_(generator.unet.conv_out.weight)
            nn.init.zeros_(generator.unet.conv_out.bias)
    restorer = Restorer(generator, use_unet=recipe.stage != "autoencoder")
    if not is_resumed:
        _load_start(restorer, recipe.start.generator)
    generator.unet.requires_grad_(restorer.use_unet)
    if recipe.lora.freeze_base:
        _adapt_lite(generator, recipe.lora.rank)
    return restorer.to(memory_format=torch.channels_last)


def build_cascade(recipe: Recipe, is_resumed: bool = False) -> Generator:
    """Build a cascade's generator, which returns its input or is `recipe.start.generator`. See `build_lite`."""
    generator = build_generator(recipe.lite, cascade=True)
    start_from_input(generator)
    restorer = Restorer(generator)
    if not is_resumed:
        _load_start(restorer, recipe.start.generator)
    return restorer.to(memory_format=torch.channels_last).generator


def _adapt_lite(generator: Generator, rank: int) -> None:
    """Freeze the generator but for the UNet's first layer, and put LoRA on the encoder and the UNet, as for sd21."""
    autoencoder = generator.autoencoder
    assert isinstance(autoencoder, LiteAutoencoder)
    generator.requires_grad_(False)
    generator.unet.get_submodule("conv_in").requires_grad_(True)
    encoder_layers = [name for name in adaptable(autoencoder) if name.startswith(("encoder.", "projection"))]
    add_lora(autoencoder, encoder_layers, rank=rank)
    add_lora(generator.unet, list_unet_layers(generator.unet), rank=rank)


def is_run(start: str) -> bool:
    return any(Path(start).glob("step-*.pt")) or Path(start).suffix == ".pt"


def with_start_shape(recipe: Recipe, run: Path) -> Recipe:
    """Give a recipe that names no shape, or a cascade that starts from a bundle, that of its checkpoint or its start.

    So a recipe that fine-tunes a bundled model, and its unfinished run, outlive a change of that model's shape.
    """
    start = with_starts(recipe, run.parent).start.generator
    if recipe.model not in ("lite", "cascade") or not start:
        return recipe
    is_unshaped = recipe.lite == LiteShape(timestep=recipe.lite.timestep)
    earlier_run = Path(start) if is_run(start) else None
    if not is_unshaped and (recipe.model == "lite" or earlier_run):
        return recipe
    if source := find_checkpoint(run) or earlier_run:
        shape = build(LiteShape, read_run(source)["recipe"]["lite"], f"{source}: lite")
        return replace(recipe, lite=replace(shape, timestep=recipe.lite.timestep))
    bundle = find_model(start)
    generator = load_generator(bundle) if bundle.config.kind in (LITE, CASCADE) else None
    if generator is None or not isinstance(generator.unet, ConvUNet):
        return recipe
    assert isinstance(generator.autoencoder, LiteAutoencoder)
    sizes = vars(generator.autoencoder.config)
    shape = replace(recipe.lite, **sizes, widths=generator.unet.config.widths)
    return replace(recipe, lite=replace(shape, attention=False) if recipe.model == "lite" else shape)


def _load_start(restorer: Restorer, start: str) -> None:
    if not start:
        return
    if is_run(start):
        _start_from_run(restorer, Path(start))
    else:
        _start_from_bundle(restorer, start)


def _start_from_run(restorer: Restorer, run: Path) -> None:
    content = read_run(run)
    if "generator" not in content["modules"]:
        raise RecipeError(f"{run}: a run of the stage {content['recipe']['stage']!r}, which trains no generator")
    if content["recipe"]["lora"]["freeze_base"]:
        raise RecipeError(f"{run}: holds unmerged adapters; export it, and start from the bundle")
    load_partial(restorer, averaged(content), str(run))


def _start_from_bundle(restorer: Restorer, name: str) -> None:
    bundle = find_model(name)
    if bundle.config.kind not in (LITE, CASCADE) or bundle.config.timestep != restorer.generator.timestep:
        actual = f"a {bundle.config.kind!r} model at t = {bundle.config.timestep}"
        raise RecipeError(f"{name}: {actual}; the recipe trains a 'lite' one at {restorer.generator.timestep}")
    source = load_generator(bundle).state_dict()
    load_partial(restorer, {f"generator.{key}": tensor for key, tensor in source.items()}, name)


def load_prior(path: Path) -> Prior:
    """Load the averaged prior of a run folder or checkpoint, frozen. Raises RecipeError."""
    content = read_run(path)
    if (stage := content["recipe"]["stage"]) != "prior":
        raise RecipeError(f"{path}: a run of the stage {stage!r}; start.prior needs one of the stage 'prior'")
    shape = build(LiteShape, content["recipe"]["lite"], f"{path}: lite")
    channels = shape.latent_channels
    prior = Prior(build_unet(shape), BlockLatent(torch.zeros(channels, BLOCK), torch.zeros(BLOCK)))
    load_partial(prior, averaged(content), str(path))
    return prior.requires_grad_(False)
