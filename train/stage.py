"""Define a stage: it holds modules and computes their losses; the loop does the rest."""

from collections.abc import Mapping
from pathlib import Path
from typing import Protocol

import torch
from torch import Tensor, nn

from image_core.errors import RecipeError
from image_core.models.download import alexnet, vgg16
from image_core.models.importers.base import load_unet, read_alpha_bars
from image_core.networks.perceptual import Perceptual, load_lpips, locate_in_torch_cache
from image_core.storage.tensors import read_safetensors
from train.batch import Batch
from train.data.samples import training_images
from train.losses.discriminator import PatchDiscriminator
from train.losses.fast_lpips import accelerated
from train.losses.shift_tolerant import load_shift_tolerant
from train.losses.vsd import Score
from train.networks.captions import caption_encoder, empty_captions
from train.networks.lite import BlockLatent, block_basis, build_unet
from train.networks.prior import Prior
from train.schedule import alpha_bars
from train.settings.losses import LossConfig
from train.settings.recipe import Recipe
from train.stages.cascade import CascadeStage
from train.stages.compact import CompactStage
from train.stages.generator import GeneratorStage, Parts
from train.stages.miniature import AutoencoderStage, DiffusionStage
from train.stages.prior import PriorStage
from train.stages.tuning import TuningStage
from train.start import BLOCK, build_cascade, build_lite, build_sd21, load_prior
from train.state import load_partial
from train.validation import Validation


class Stage(Protocol):
    """Hold what learns, and compute its losses.

    modules: what learns, by turn, in the order of the turns of a step. The loop puts wrapped ones in their place,
    and `losses` calls them through this dictionary alone.
    """

    modules: dict[str, nn.Module]
    learning_rates: dict[str, float]

    def losses(self, turn: str, batch: Batch) -> dict[str, Tensor]:
        """Return scalars whose sum is this turn's loss, or none to skip it. A turn may leave results in `batch`.

        Their names must not depend on the samples: processes average them one by one.
        """

    def scores(self, validation: Validation) -> dict[str, float]:
        """Score the model on held-out images, by names that begin with "held_out/"."""

    def samples(self, validation: Validation) -> list[list[Tensor]]:
        """Return low, result and high of some held-out images, each (3, H, W) in [-1, 1]."""


def build_stage(recipe: Recipe, device: torch.device, stored: Mapping[str, Tensor] | None = None) -> Stage:
    """Build the modules of a recipe on `device`, with all that its losses need.

    stored: the generator's weights in a checkpoint that will be restored. Its start may have been replaced since.
    Raises CheckpointError for unusable weights, RecipeError for unusable images or runs, before any work is done.
    """
    if recipe.model in ("compact", "cascade", "finetune"):
        int16 = recipe.model == "cascade"  # the others spend little of their time in LPIPS
        lpips = accelerated(load_perceptual(recipe.loss), device, int16) if recipe.loss.lpips else None
        if recipe.model == "finetune":
            return TuningStage(recipe, device, lpips, stored)
        if recipe.model == "compact":
            return CompactStage(recipe, device, lpips)
        return CascadeStage(recipe, build_cascade(recipe, is_resumed=bool(stored)), device, lpips)
    if recipe.model == "sd21":
        return GeneratorStage(recipe, _sd21_parts(recipe, device))
    if recipe.model == "miniature":
        return DiffusionStage(recipe, device) if recipe.stage == "prior" else AutoencoderStage(recipe, device)
    if recipe.stage == "prior":
        prior = Prior(build_unet(recipe.lite), block_latent(recipe))
        return PriorStage(prior.to(device, memory_format=torch.channels_last), recipe.loop.learning_rate)  # type: ignore[call-overload]
    return GeneratorStage(recipe, _lite_parts(recipe, device, is_resumed=bool(stored)))


def _sd21_parts(recipe: Recipe, device: torch.device) -> Parts:
    base = Path(recipe.sd21.base)
    parts = Parts(
        restorer=build_sd21(recipe.sd21, recipe.start.generator, recipe.lora.rank).to(device),
        captions=caption_encoder(base, device),
        alpha_bars=read_alpha_bars(base).to(device),
    )
    if device.type == "cpu":  # where the VAE's convolutions are almost twice as fast in this layout
        parts.restorer.generator.autoencoder.to(memory_format=torch.channels_last)  # type: ignore[attr-defined]
    if recipe.vsd.weight:
        if recipe.vsd.high > (timesteps := len(parts.alpha_bars)):
            raise RecipeError(f"vsd.high is {recipe.vsd.high}, but {base} has only {timesteps} timesteps; lower it")
        parts.score = Score(load_unet(base), recipe.vsd.critic, recipe.vsd.shared, recipe.lora.rank).to(device)
        if recipe.sd21.gradient_checkpointing:
            parts.score.unet.train().enable_gradient_checkpointing()
    return _with_judges(parts, recipe, device)


def _lite_parts(recipe: Recipe, device: torch.device, is_resumed: bool) -> Parts:
    prior = load_prior(Path(recipe.start.prior)) if recipe.start.prior else None
    latent = prior.latent if prior else block_latent(recipe)
    if latent.weight.shape[0] != recipe.lite.latent_channels:
        has, expected = latent.weight.shape[0], recipe.lite.latent_channels
        raise RecipeError(f"start.prior has {has} latent channels, lite.latent_channels is {expected}")
    parts = Parts(
        restorer=build_lite(recipe, latent, prior, is_resumed).to(device),
        captions=empty_captions(recipe.lite.prompt_width, device),
        alpha_bars=alpha_bars().to(device),
        latent=latent.to(device) if recipe.loss.latent else None,
    )
    if prior is not None and recipe.vsd.weight:
        parts.score = Score(prior.unet, recipe.vsd.critic, recipe.vsd.shared, recipe.lora.rank).to(
            device,
            memory_format=torch.channels_last,  # type: ignore[call-overload]
        )
    return _with_judges(parts, recipe, device)


def _with_judges(parts: Parts, recipe: Recipe, device: torch.device) -> Parts:
    """Add the networks that look at images."""
    loss = recipe.loss
    if loss.lpips:
        parts.lpips = load_perceptual(loss).to(device, memory_format=torch.channels_last)  # type: ignore[call-overload]
    if loss.adversarial or loss.feature_matching:
        parts.discriminator = PatchDiscriminator().to(device, memory_format=torch.channels_last)  # type: ignore[call-overload]
    return parts


def load_perceptual(loss: LossConfig) -> Perceptual:
    """Load the distance that the recipe names. Raises CheckpointError where its weights are not on this machine."""
    if loss.lpips_network == "st-alex":
        return load_shift_tolerant("alex")
    return load_lpips(loss.lpips_network, find_backbone(loss))


def find_backbone(loss: LossConfig) -> Path | None:
    """Return the ImageNet weights that the recipe names, or pulled ones. None stands for torch's cache."""
    if loss.lpips_backbone:
        return Path(loss.lpips_backbone)
    if loss.lpips_network == "st-alex" or locate_in_torch_cache(loss.lpips_network).is_file():
        return None
    return vgg16.find_vgg16() if loss.lpips_network == "vgg" else alexnet.find_alexnet()


def block_latent(recipe: Recipe) -> BlockLatent:
    """Return the block latent of the recipe's own training images: the same for every stage on the same data.

    Or that of `data.latent`, a file with its state. Raises CheckpointError, RecipeError for one that does not fit.
    """
    channels = recipe.lite.latent_channels
    if not recipe.data.latent:
        return BlockLatent(*block_basis(training_images(recipe.data), channels))
    latent = BlockLatent(torch.zeros(channels, BLOCK), torch.zeros(BLOCK))
    load_partial(latent, read_safetensors(Path(recipe.data.latent)), recipe.data.latent)
    return latent
