"""Train the one-step generator of a cascade, with the latent blend in the loop."""

from dataclasses import replace

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.autoencoder import LATENT_PX, LiteAutoencoder
from image_core.generator import Generator
from image_core.networks.compact.rgb import TO_YUV
from image_core.networks.perceptual import Perceptual
from image_core.step import Conditioning
from train.batch import Batch
from train.device import computes_bf16
from train.item_random import ItemRandom
from train.losses.mesh import measure_mesh
from train.losses.pixel import CHROMA_WEIGHT, gain_db, log_magnitude, log_power
from train.losses.steepness import measure_steepness_error
from train.losses.warp import warp_tensor
from train.muon import set_rate
from train.networks.bfloat16 import compute_blocks_in_bfloat16, compute_in_bfloat16, disable_autocast
from train.networks.on_kernel import on_kernel
from train.settings.recipe import Recipe
from train.stages.generator import crop_parts
from train.stages.guards import guard_losses
from train.validation import SHOWN, Validation

BLENDED_PERCENT, MIN_BLEND_PERCENT, MAX_BLEND_PERCENT = 25, 50, 85
"""How many sequences have the latent blend, and its strength. The others are for `--temporal pixel`."""

DEFAULT_BLEND = 0.7

OUTPUT_RATE = 0.25
"""Of the learning rate, for the decoder's last layer: it reads large activations and writes small corrections."""

LATENT_RATE = 0.2
"""Of the learning rate, from the encoder to the decoder's first layer. At more, they learn to switch themselves off."""

FAITHFUL_PERCENT = 10
"""Of samples that skip the UNet and the perceptual loss: so `--strength` goes from faithful to detailed."""

SOLID_PX = 64

SHIFT_RIM_PX = 16
"""Left out of `loss.shift`: near its border a crop lacks context."""


class BlendedGenerator(nn.Module):
    """Compute one frame as inference does, without the clamp."""

    def __init__(self, generator: Generator) -> None:
        super().__init__()
        self.generator = generator

    def forward(self, low: Tensor, previous: Tensor, blend: Tensor, strength: Tensor) -> Tensor:
        """Return the output for a frame, (B, 6, H, W), and the previous output. blend, strength: (B, 1, 1, 1)."""
        with disable_autocast(low):
            return self.compute_frame(low, previous, blend, strength)

    def compute_frame(self, low: Tensor, previous: Tensor, blend: Tensor, strength: Tensor) -> Tensor:
        generator, (start, flow, confidence) = self.generator, low.split([3, 2, 1], 1)
        assert isinstance(generator.autoencoder, LiteAutoencoder)
        start = start.contiguous(memory_format=torch.channels_last)
        latent = generator.restore_latent(generator.encode(start), Conditioning(start.new_zeros(1, 1, 1), strength))
        weight = blend * F.avg_pool2d(confidence, LATENT_PX)
        if len(used := nonzero(weight)):
            warped = warp_tensor(previous[used], flow[used])
            blended = generator.blend_latent(latent[used], start[used], warped, confidence[used], weight[used])
            latent = latent.index_put((used,), blended)
        return generator.autoencoder.decode_unclamped(latent, start)


class CascadeStage:
    """Train on the last frame of each sequence. The earlier ones run without gradients, at a third of the cost."""

    def __init__(self, recipe: Recipe, generator: Generator, device: torch.device, lpips: Perceptual | None) -> None:
        self.network = BlendedGenerator(generator).to(device)
        set_generator_rates(generator)
        if device.type == "cpu":
            on_kernel(self.network)
        if recipe.loop.precision == "bf16" and computes_bf16(str(device)):
            compute_blocks_in_bfloat16(generator)
            if lpips is not None:
                compute_in_bfloat16(lpips.net)
        self.modules: dict[str, nn.Module] = {"generator": self.network}
        self.learning_rates = {"generator": recipe.loop.learning_rate}
        self.weights, self.lpips = recipe.loss, lpips

    def losses(self, turn: str, batch: Batch) -> dict[str, Tensor]:  # noqa: ARG002 - there is one turn
        with disable_autocast(batch.low):
            return self.generator_losses(batch)

    def generator_losses(self, batch: Batch) -> dict[str, Tensor]:
        weights, draws, low = self.weights, batch.draws, batch.low.unflatten(0, (-1, batch.frames))
        true_previous, truth = batch.high.unflatten(0, (-1, 2)).unbind(1)
        percent = draws.integers("blend", MIN_BLEND_PERCENT, MAX_BLEND_PERCENT + 1)
        blend = (percent / 100 * (draws.integers("blended", 0, 100) < BLENDED_PERCENT)).view(-1, 1, 1, 1)
        strength = (draws.integers("faithful", 0, 100) >= FAITHFUL_PERCENT).float().view(-1, 1, 1, 1)
        previous = self.previous_output(low, blend, strength)
        image = self.modules["generator"](low[:, -1], previous, blend, strength)

        error = code_values(image - truth)
        losses = measure_planes(error)
        if weights.gradient:
            slopes = torch.cat([error.diff(dim=axis).flatten(2) for axis in (2, 3)], 2)
            losses["gradient_error"] = weights.gradient * torch.stack([*measure_planes(slopes).values()]).sum()
        if weights.warp:  # flicker: how the error changes along the optical flow
            before = warp_tensor(code_values(previous - true_previous)[:, :1], low[:, -1, 3:5])
            losses["warp"] = weights.warp * log_power(low[:, -1, 5:] * (error[:, :1] - before))
        if weights.solid:
            losses["solid"] = weights.solid * self.solid_error(draws, strength)
        if batch.step < weights.perceptual_from_step:
            return losses
        if weights.mesh:
            losses["mesh"] = weights.mesh * measure_mesh(code_values(image - low[:, -1, :3]))
        last = replace(batch, low=low[:, -1], high=truth, frames=1)
        if weights.shift:
            losses["shift"] = weights.shift * self.measure_shift_error(last, image, previous, blend, strength)
        if weights.steepness:
            losses["steepness"] = weights.steepness * measure_steepness_error(image, truth, last.low[:, :3], strength)
        if self.lpips is not None:
            parts = crop_parts(last, "lpips", weights.lpips_px or image.shape[-1] - LATENT_PX, truth, image)
            used = nonzero(strength)
            distances = self.lpips(*(part[used] for part in parts)) if len(used) else image.new_zeros(0)
            losses["lpips"] = weights.lpips * distances.sum() / len(image)
        return losses | guard_losses(weights, image, truth)

    def measure_shift_error(
        self, batch: Batch, image: Tensor, previous: Tensor, blend: Tensor, strength: Tensor
    ) -> Tensor:
        """Return how much the result changes, in 8-bit code values, when the input moves against the generator's grids.

        Jagged contours and stipple stay with those grids, and would flicker in a pan.
        """
        side = image.shape[-1] - LATENT_PX
        low, previous, image = crop_parts(batch, "shift", side, batch.low, previous, image)
        with torch.no_grad():
            shifted = self.network(low, previous, blend, strength)
        inner = slice(SHIFT_RIM_PX, -SHIFT_RIM_PX)
        return code_values(image - shifted)[..., inner, inner].abs().sum(1).mean()

    def solid_error(self, draws: ItemRandom, strength: Tensor) -> Tensor:
        """Return the error on an image of one colour for every second item, from grey to fully saturated."""
        noise = draws.normal("solid", (5, 1, 1))[::2]
        colours = (0.7 * noise[:, 3:4] + noise[:, 4:].abs() * noise[:, :3]).clamp(-1, 1)
        start = colours.expand(-1, -1, SOLID_PX, SOLID_PX)
        low, used = torch.cat([start, torch.zeros_like(start)], 1), strength[::2]
        return log_power(127.5 * (self.modules["generator"](low, start, torch.zeros_like(used), used) - start))

    @torch.no_grad()
    def previous_output(self, low: Tensor, blend: Tensor, strength: Tensor) -> Tensor:
        """Return the output for the frame before the last of each sequence, (B, T, 6, H, W); zeros without one."""
        output = torch.zeros_like(low[:, 0, :3])
        for time in range(low.shape[1] - 1):
            confidence = low[:, time + 1, 5:]
            if len(used := nonzero(confidence if time == low.shape[1] - 2 else blend * confidence)):
                output[used] = self.network(low[used, time], output[used], blend[used], strength[used]).clamp(-1, 1)
        return output

    @torch.no_grad()
    def restored(self, low: Tensor) -> Tensor:
        """Return the last frame of one sequence, (1, 3, H, W), with the default settings of the latent blend."""
        strength = low.new_ones(1, 1, 1, 1)
        blend = DEFAULT_BLEND * strength
        return self.network(low[-1:], self.previous_output(low[None], blend, strength), blend, strength).clamp(-1, 1)

    @torch.no_grad()
    def scores(self, validation: Validation) -> dict[str, float]:
        """Return the gain in luma PSNR over the compact network, and the LPIPS of the loss relative to its."""
        rows = []
        for low, high in validation.pairs:
            low, truth = low.to(validation.device), high[-1:].to(validation.device)
            images = self.restored(low), low[-1:, :3], truth
            distances = [float(self.lpips(image, truth)) for image in images[:2]] if self.lpips else []
            rows.append([gain_db(*(code_values(image)[:, :1] for image in images)), *distances])
        gain, *distances = torch.tensor(rows).mean(0).tolist()
        return {"held_out/luma_db": gain} | ({"held_out/lpips_ratio": distances[0] / distances[1]} if distances else {})

    def samples(self, validation: Validation) -> list[list[Tensor]]:
        pairs = validation.pairs[:SHOWN]
        return [[low[-1, :3], self.restored(low.to(validation.device))[0].cpu(), high[-1]] for low, high in pairs]


def set_generator_rates(generator: Generator, share: float = 1.0) -> None:
    """Set the learning rates of the weights, as shares of the recipe's."""
    rates = {"from_image": 1.0, "decoder": 1.0, "to_patch": OUTPUT_RATE}
    for name, weight in generator.named_parameters():
        layer = name.split(".")[1]
        set_rate(weight, share * rates.get(layer, LATENT_RATE))


def measure_planes(error: Tensor) -> dict[str, Tensor]:
    """Return the losses of an error in YUV, (B, 3, ...)."""
    return {"luma": log_magnitude(error[:, :1]), "chroma": CHROMA_WEIGHT * log_magnitude(error[:, 1:])}


def nonzero(tensor: Tensor) -> Tensor:
    """Return the numbers of the items that are not all zeros."""
    return tensor.flatten(1).any(1).nonzero()[:, 0]


def code_values(image: Tensor) -> Tensor:
    """Convert RGB in [-1, 1] to YUV in 8-bit code values, without the offsets."""
    return torch.einsum("oc,bchw->bohw", image.new_tensor(TO_YUV) / 2, image)
