"""Fine-tune a bundled model as a whole, on the RGB picture that inference makes of a source."""

from collections.abc import Mapping

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.bundle import Bundle
from image_core.errors import RecipeError
from image_core.generator import Generator
from image_core.kinds import CASCADE, COMPACT
from image_core.models.catalogue import find_model
from image_core.models.load_generator import load_generator
from image_core.networks.compact.network import CompactNetwork
from image_core.networks.compact.rgb import compose_rgb, convert_to_yuv
from image_core.networks.compact.step import warp
from image_core.networks.compact.weights import RESTORATION, CompactWeights, read_weights
from image_core.options.controls import Controls
from image_core.step import Conditioning
from train.batch import Batch
from train.losses.pixel import log_power
from train.losses.smooth import with_true_smooth_areas
from train.networks.former_shape import fit_generator
from train.networks.on_kernel import on_kernel
from train.settings.recipe import Recipe
from train.stages.cascade import set_generator_rates
from train.stages.compact import Unrolled, scored_frames
from train.validation import SHOWN, Validation

CASCADE_SCALE = 4

GENERATOR_RATE = 0.3
"""Of the learning rate, for a cascade's generator."""

CHROMA_GAIN = 4
"""Lets the one number that weighs the source's chroma cross its range within a short run."""

OVERSHOOT_WEIGHT = 0.2
"""Of an error beyond black or white where the ground truth is there too. Clipping removes it, as on line art."""

LEAST_PEAK = 1 / 256
"""Errors count relative to the brightest pixel of a batch, since 16-bit images may use little of their range."""

PLAIN_PX = 32
PLAIN_RIM_PX = 12
"""The side of a plain source, and the rim that its edges disturb."""

PATTERN_WEIGHT = 1.0
FAINT_PATTERN = 0.2
"""Below so many code values a pattern's gradient fades, so that it does not hide that of the picture."""

LPIPS_CONTRAST = 3.0
"""Below it, LPIPS would ask for the grain of a sky, and get a hatch."""


class TunedModel(nn.Module):
    """Compute what a pinned bundle does: the compact network, bicubic to the output size, and a cascade's generator."""

    def __init__(self, weights: CompactWeights, generator: Generator | None, device: torch.device) -> None:
        super().__init__()
        self.chroma_logit = nn.Parameter(torch.zeros(()))
        self.generator = generator
        network = CompactNetwork(weights.shape)
        network.load_state_dict({key: torch.tensor(value) for key, value in weights.arrays.items()})
        self.recurrence = Unrolled(network, device)
        self.recurrence.controls = None  # they are folded into the weights
        self.to(device)

    @property
    def source_chroma(self) -> Tensor:
        return torch.sigmoid(CHROMA_GAIN * self.chroma_logit)

    def forward(self, low: Tensor, size: tuple[int, int], warmup: int = 0) -> Tensor:
        """Return (B, T - warmup, 3, H, W) in [-1, 1], unclipped, for the sources of `TuningSamples`."""
        _, planes = convert_to_yuv(low[:, :, :3].flatten(0, 1) / 2 + 0.5)
        motion = low[:, :, 3:, ::2, ::2].flatten(0, 1)
        packed = torch.cat([F.pixel_unshuffle(planes[:, :1], 2), F.avg_pool2d(planes[:, 1:], 2), motion], 1)
        luma, chroma = self.recurrence(packed.unflatten(0, low.shape[:2]), warmup)
        source = planes.unflatten(0, low.shape[:2])[:, warmup:-1].flatten(0, 1)
        image = 2 * compose_rgb(luma.flatten(0, 1), chroma.flatten(0, 1), source, self.source_chroma) - 1
        if image.shape[2:] != size:
            image = F.interpolate(clip_values(image), size, mode="bicubic", antialias=True)
        if self.generator is not None:
            image = self.add_detail(self.generator, clip_values(image).contiguous(memory_format=torch.channels_last))
        return image.unflatten(0, (len(low), -1))

    @staticmethod
    def add_detail(generator: Generator, start: Tensor) -> Tensor:
        conditioning = Conditioning(start.new_zeros(1, 1, 1), start.new_ones(1, 1, 1, 1))
        latent = generator.restore_latent(generator.encode(start), conditioning)
        return generator.autoencoder.decode_unclamped(latent, start)  # type: ignore[attr-defined]


class TuningStage:
    """Minimize the logarithm of each sample's squared error, so that every sample counts by its decibels."""

    def __init__(
        self, recipe: Recipe, device: torch.device, lpips: nn.Module | None, stored: Mapping[str, Tensor] | None = None
    ) -> None:
        model = load_start(recipe, device, stored)
        if model.generator is not None:
            set_generator_rates(model.generator, GENERATOR_RATE)
            if device.type == "cpu":
                on_kernel(model.generator)
        self.modules: dict[str, nn.Module] = {"model": model}
        self.learning_rates = {"model": recipe.loop.learning_rate}
        self.weights = recipe.loss
        self.lpips = lpips

    def losses(self, turn: str, batch: Batch) -> dict[str, Tensor]:
        low = batch.low.unflatten(0, (-1, batch.frames))
        first, end = scored_frames(batch.step, batch.frames - 1, self.weights.frames)
        truth = batch.high.unflatten(0, (len(low), -1))[:, first:end]
        image = self.modules[turn](low[:, : end + 1], truth.shape[-2:], first)
        is_clipped = (truth.abs() >= 1) & (image * truth > 1)
        peak = (truth.amax() / 2 + 0.5).clamp(min=LEAST_PEAK)
        error = (image - truth) * torch.where(is_clipped, OVERSHOOT_WEIGHT, 1) * (127.5 / peak)
        losses = {"pixel": log_power(error)}
        if self.weights.warp:  # flicker: how the error changes along the optical flow
            flow = low[:, first + 1 : end, 3:5, ::2, ::2].flatten(0, 1)
            before = warp(error[:, :-1].flatten(0, 1), flow).unflatten(0, (len(low), -1))
            losses["warp"] = self.weights.warp * log_power(error[:, 1:] - before)
        chosen = batch.step % len(low)
        losses["pattern"] = PATTERN_WEIGHT * self.measure_pattern(turn, low[chosen, : end + 1], image.shape[-1], first)
        if self.lpips is not None:  # it costs more than the network, so it sees one sample
            target = truth[chosen, -1:]
            start = F.interpolate(low[chosen, end - 1 : end, :3], target.shape[-2:])
            shown = with_true_smooth_areas(image[chosen, -1:], target, start, LPIPS_CONTRAST)
            losses["lpips"] = self.weights.lpips * self.lpips(shown, target).mean()
        return losses

    def measure_pattern(self, turn: str, low: Tensor, result_px: int, warmup: int) -> Tensor:
        """Return the pattern that the model draws on a plain frame in one of a sample's colours, in 8-bit code values.

        A network on a coarser grid draws one as soon as its weights move, and the squared error hardly sees it.
        """
        scale = result_px // low.shape[-1]
        pixel = low[:, :, :1, :1].clone()
        pixel[:, :3] = low[0, :3, :4, :4].mean((1, 2), keepdim=True)
        pixel[:, 3:5] = 0  # no motion
        plain = pixel.expand(-1, -1, PLAIN_PX, PLAIN_PX)
        image = self.modules[turn](plain[None], (scale * PLAIN_PX, scale * PLAIN_PX), warmup)[0, -1]
        rim = scale * PLAIN_RIM_PX
        power = (127.5 * image[:, rim:-rim, rim:-rim]).var((1, 2)).mean()
        return (power + FAINT_PATTERN**2).sqrt() - FAINT_PATTERN

    @torch.no_grad()
    def restore(self, low: Tensor, high: Tensor, device: torch.device) -> Tensor:
        return self.modules["model"](low[None].to(device), high.shape[-2:])[0].clamp(-1, 1).cpu()

    def scores(self, validation: Validation) -> dict[str, float]:
        """Return the mean PSNR of RGB."""
        errors = [F.mse_loss(self.restore(*pair, validation.device), pair[1]) / 4 for pair in validation.pairs]
        return {"held_out/psnr": float(-10 * (torch.stack(errors) + 1e-10).log10().mean())}

    def samples(self, validation: Validation) -> list[list[Tensor]]:
        rows = []
        for low, high in validation.pairs[:SHOWN]:
            plain = F.interpolate(low[-2:-1, :3], high.shape[-2:], mode="bicubic")
            rows.append([plain[0], self.restore(low, high, validation.device)[-1], high[-1]])
        return rows


def clip_values(image: Tensor) -> Tensor:
    """Clip to [-1, 1] as inference does, but let the gradient pass."""
    return image + (image.clamp(-1, 1) - image).detach()


def find_tunable(name: str) -> Bundle:
    """Return a model that the recipe `finetune` takes. Raises RecipeError for one of another kind."""
    bundle = find_model(name)
    if bundle.config.kind not in (COMPACT, CASCADE):
        raise RecipeError(f"{name}: cannot be fine-tuned; expected lite, lite-x2, a variant of them, or sd21")
    return bundle


def check_scale(bundle: Bundle, scale: int) -> None:
    if bundle.config.kind == CASCADE and scale != CASCADE_SCALE:
        raise RecipeError(f"{bundle.config.name} is a model for x{CASCADE_SCALE}; for x{scale} fine-tune lite-x2")


def load_start(recipe: Recipe, device: torch.device, stored: Mapping[str, Tensor] | None = None) -> TunedModel:
    """Load `start.generator`: its restoration network at `start.controls`, or without them its other network.

    stored: the weights of a run, which the caller will load. A cascade's generator gets their shape.
    """
    bundle = find_tunable(recipe.start.generator)
    weights = read_weights(bundle)
    if recipe.start.controls:
        if bundle.restoration is None:
            raise RecipeError(f"start.controls: {bundle.config.name} has no restoration network; remove them")
        weights = read_weights(bundle.restoration, RESTORATION).folded(Controls(**recipe.start.controls))
    generator = None
    if bundle.config.kind == CASCADE:
        generator = load_generator(bundle).requires_grad_(True)
        generator = fit_generator(generator, stored) if stored else generator
    model = TunedModel(weights, generator, device)
    if bundle.config.pinned:
        model.chroma_logit.data.fill_(torch.tensor(bundle.config.source_chroma).logit(0.01) / CHROMA_GAIN)
    return model
