"""Train the compact network on sequences of frames, with backpropagation through time."""

from pathlib import Path

import torch
from torch import Tensor, nn

from image_core.bundle import COMPACT
from image_core.errors import RecipeError
from image_core.models.catalogue import find_model
from image_core.networks.compact.export import read_compact
from image_core.networks.compact.network import CompactNetwork
from image_core.networks.compact.shape import CompactShape
from image_core.networks.compact.step import bicubic, double, warp
from image_core.networks.compact.weights import RESTORATION, CompactWeights, read_weights
from train.batch import Batch
from train.data.shots.samples import unpack_controls, unpack_high, unpack_low, unpack_mask
from train.losses.pixel import CHROMA_WEIGHT, error_on_flat, gain_db, log_magnitude, log_power
from train.networks.compact_training import ControlNetwork, grown
from train.networks.on_kernel import on_kernel
from train.networks.pruning import prune_network
from train.settings.recipe import Recipe
from train.stages.feature_adversary import DISCRIMINATOR_RATE, FeatureAdversary
from train.stages.guards import guard_losses
from train.state import averaged, find_checkpoint, load_partial, read_run
from train.validation import SHOWN, Validation

CHROMA_ERROR_GAIN = 4
"""Two networks differ so little in chroma that the floor of the logarithm would hide it."""


class Unrolled(nn.Module):
    """Run the network over sequences, each frame with the output for the previous one."""

    def __init__(self, network: CompactNetwork, device: torch.device) -> None:
        super().__init__()
        self.controls = ControlNetwork(network.shape).to(device) if network.shape.restoration else None
        self.network = network.to(device, memory_format=torch.channels_last)  # type: ignore[call-overload]
        self.warp = on_kernel(network) if device.type == "cpu" else warp

    def forward(self, low: Tensor, warmup: int = 0) -> tuple[Tensor, Tensor]:
        """Return luma and chroma, (B, T - warmup, C, H, W), for packed frames, (B, T + 1, 9, h, w)."""
        luma, chroma, flow, visible = unpack_low(low)
        if self.controls is not None:
            self.controls.shift(self.network, unpack_controls(low))
        outputs: list[tuple[Tensor, Tensor]] = []

        def neighbours(index: int, source: Tensor, time: int) -> tuple[Tensor | None, Tensor]:
            previous = self.warp(outputs[-1][index], flow[:, time]) if outputs else None
            following = self.warp(source[:, time + 1], -flow[:, time + 1])
            return previous, following.where(visible[:, time + 1], source[:, time])

        for time in range(low.shape[1] - 1):
            with torch.set_grad_enabled(torch.is_grad_enabled() and time >= warmup):
                colours = neighbours(1, chroma, time) if self.network.shape.restoration else None
                planes = luma[:, time], chroma[:, time]
                outputs.append(double(self.network, *planes, *neighbours(0, luma, time), 0, colours))
        lumas, chromas = zip(*outputs[warmup:], strict=True)
        return torch.stack(lumas, 1), torch.stack(chromas, 1)


class CompactStage:
    """Minimize the logarithm of each sequence's squared error, so that every shot counts by its decibels."""

    def __init__(self, recipe: Recipe, device: torch.device, lpips: nn.Module | None) -> None:
        unrolled = start_recurrence(recipe, device)
        self.anchor = start_recurrence(recipe, device).requires_grad_(False) if recipe.loss.anchor else None
        self.teacher = None
        if recipe.loss.distillation:
            self.teacher = load_recurrence(read_teacher(recipe), device).requires_grad_(False)
        self.modules: dict[str, nn.Module] = {"network": unrolled}
        self.learning_rates = {"network": recipe.loop.learning_rate}
        self.weights, self.lpips, self.warp = recipe.loss, lpips, unrolled.warp
        is_judged = recipe.loss.adversarial or recipe.loss.feature_matching
        self.adversary = FeatureAdversary(recipe.loss, device) if is_judged else None
        if self.adversary and self.adversary.heads is not None:
            self.modules["discriminator"] = self.adversary.heads
            self.learning_rates["discriminator"] = DISCRIMINATOR_RATE

    def losses(self, turn: str, batch: Batch) -> dict[str, Tensor]:
        if self.adversary and turn == "discriminator":
            return self.adversary.discriminator_losses(self.modules[turn])
        low, weights = batch.low.unflatten(0, (-1, batch.frames)), self.weights
        first, end = scored_frames(batch.step, batch.frames - 1, weights.frames)
        luma, chroma = self.modules[turn](low[:, : end + 1], first)
        high = batch.high.unflatten(0, (len(low), -1))[:, first:end]
        true_luma, true_chroma = unpack_high(high)
        if self.anchor:  # keeps the look that perceptual losses gave to luma, at a fraction of their cost
            true_luma = true_luma.where(unpack_mask(high), self.anchor(low[:, : end + 1], first)[0])
        error = luma - true_luma
        size = log_magnitude if weights.pixel == "charbonnier" else log_power
        losses = {"luma": size(error), "chroma": CHROMA_WEIGHT * size(chroma - true_chroma)}
        if self.teacher:
            taught_luma, taught_chroma = self.teacher(low[:, : end + 1], first)
            distance = compare_outputs(luma, chroma, taught_luma, taught_chroma)
            losses["distillation"] = weights.distillation * distance
        if weights.outliers:
            losses["outliers"] = weights.outliers * (log_power(error) + CHROMA_WEIGHT * log_power(chroma - true_chroma))
        if weights.gradient:
            slopes = torch.cat([error.diff(dim=axis).flatten(1) for axis in (-2, -1)], 1)
            losses["gradient_error"] = weights.gradient * size(slopes)
        if weights.warp:  # flicker: how the error changes along the optical flow
            before = self.warp(error[:, :-1].flatten(0, 1), unpack_low(low[:, first + 1 : end])[2].flatten(0, 1))
            losses["warp"] = weights.warp * size(error[:, 1:] - before.unflatten(0, (len(low), -1)))
        if weights.flat:
            losses["flat"] = weights.flat * error_on_flat(error.flatten(0, 1), true_luma.flatten(0, 1))
        # the perceptual losses cost more than the network: they see one frame of each sequence
        chosen = torch.arange(len(low)), batch.draws.integers("perceptual frame", 0, luma.shape[1])
        image, target = (as_image(frames[chosen]) for frames in (luma, true_luma))
        if self.adversary:
            made, real = (shift_crop(one, batch.step) for one in (image, target))
            losses |= self.adversary.generator_losses(made, real, torch.stack(list(losses.values())).sum(), luma)
        if self.lpips is not None:
            losses["lpips"] = weights.lpips * self.lpips(image, target).mean()
        return losses | guard_losses(weights, image, target)

    @torch.no_grad()
    def scores(self, validation: Validation) -> dict[str, float]:
        """Return the mean and median gain in PSNR over bicubic, in dB."""
        gains = []
        for low, high in validation.pairs:
            low, high = low.to(validation.device), high.to(validation.device)
            planes = zip(self.modules["network"](low[None]), unpack_low(low[:-1]), unpack_high(high), strict=False)
            gains.append([gain_db(output[0], bicubic(source), truth) for output, source, truth in planes])
        luma, chroma = torch.tensor(gains).T
        scores = {"luma_db": luma.mean(), "median_luma_db": luma.median(), "chroma_db": chroma.mean()}
        return {f"held_out/{name}": float(value) for name, value in scores.items()}

    @torch.no_grad()
    def samples(self, validation: Validation) -> list[list[Tensor]]:
        """Return the luma of the last frame of some shots."""
        rows = []
        for low, high in validation.pairs[:SHOWN]:
            output = self.modules["network"](low[None].to(validation.device))[0][0].cpu()
            lumas = bicubic(unpack_low(low[:-1])[0]), output, unpack_high(high)[0]
            rows.append([as_image(luma)[-1] for luma in lumas])
        return rows


def compare_outputs(luma: Tensor, chroma: Tensor, other_luma: Tensor, other_chroma: Tensor) -> Tensor:
    """Return the distance between two outputs. The term for edge strength keeps a smaller network from blurring."""
    edges = log_magnitude(measure_edges(luma) - measure_edges(other_luma))
    colours = log_power(CHROMA_ERROR_GAIN * (chroma - other_chroma))
    return log_magnitude(luma - other_luma) + colours + edges / 2


def measure_edges(luma: Tensor) -> Tensor:
    corner = luma[..., :-1, :-1]
    return (luma[..., 1:, :-1] - corner).abs() + (luma[..., :-1, 1:] - corner).abs()


def shift_crop(image: Tensor, step: int) -> Tensor:
    """Crop at another offset in each step, or the output gets a pattern that fits the discriminator's strides."""
    top, left, side = step % 8, step // 8 % 8, image.shape[-1] - 8
    return image[..., top : top + side, left : left + side]


def scored_frames(step: int, frames: int, scored: int) -> tuple[int, int]:
    """Return the first frame that the losses see, and the end: in turn a scene's start and two later places.

    Most frames of a video follow many others, in which a faint pattern can build up.
    """
    if not scored:
        return 0, frames
    first = 1 + step // 3 % (frames - scored) if step % 3 else 0
    return first, first + scored


def read_teacher(recipe: Recipe) -> CompactWeights:
    """Return the restoration network that a recipe distils. Raises RecipeError for a model without one."""
    bundle = find_model(recipe.start.generator).restoration
    if bundle is None:
        raise RecipeError(f"loss.distillation: {recipe.start.generator} has no restoration network; lite-x2 has")
    return read_weights(bundle, RESTORATION)


def load_recurrence(weights: CompactWeights, device: torch.device) -> Unrolled:
    unrolled = Unrolled(CompactNetwork(weights.shape), device)
    unrolled.load_state_dict(build_state(weights))
    return unrolled


def build_state(weights: CompactWeights) -> dict[str, Tensor]:
    """Return the weights of a restoration network under their names in `Unrolled`."""
    names = {key: key if key.startswith("controls.") else f"network.{key}" for key in weights.arrays}
    return {names[key]: torch.tensor(value) for key, value in weights.arrays.items()}


def start_recurrence(recipe: Recipe, device: torch.device) -> Unrolled:
    if recipe.loss.distillation:
        return load_recurrence(prune_network(read_teacher(recipe), recipe.compact), device)
    unrolled = Unrolled(CompactNetwork(recipe.compact), device)
    if start := recipe.start.generator:
        load_partial(unrolled, start_weights(start, recipe.compact), start, "compact")
    return unrolled


def start_weights(name: str, shape: CompactShape) -> dict[str, Tensor]:
    """Return the weights of a training run or a model. Raises RecipeError for a model of another kind.

    A restoration network goes on from the model's own if that has its shape, else it grows from the other network.
    """
    if find_checkpoint(Path(name)) or Path(name).suffix == ".pt":
        return averaged(read_run(Path(name)))
    bundle = find_model(name)
    if bundle.config.autoencoder != COMPACT:
        raise RecipeError(f"start.generator: {name} is not a compact model, such as lite-x2")
    if shape.restoration and RESTORATION in bundle.config.networks:
        stored = read_weights(bundle, RESTORATION)
        if stored.shape == shape:
            return build_state(stored)
    network = read_compact(bundle)
    network = grown(network, shape) if shape.restoration else network
    return {f"network.{key}": value for key, value in network.state_dict().items()}


def as_image(luma: Tensor) -> Tensor:
    """Return luma of limited range as grey RGB in [-1, 1]."""
    return ((luma - 125.5) / 109.5).expand(-1, 3, -1, -1)
