"""Run an RGB network with a fixed scale of its own: tile, resize to the output, apply strength and colour fix."""

from collections.abc import Callable

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.backends.bicubic import upsample
from image_core.backends.kernel.conversion import quantize_with_kernel
from image_core.color import fix_colors
from image_core.device.memory import SMALLEST_TILE_PX
from image_core.device.tiling import even_tile, run_tiled
from image_core.images import LATENT_PX, crop, dequantize, to_tensor
from image_core.local_strength.degradation import strength_map
from image_core.upscalers.interface import Batch, Prediction, Upscaler
from image_core.upscalers.tensors import on_device, predictions_of

Network = Callable[[Tensor], Tensor]


def upscale_directly(upscaler: Upscaler, batch: Batch, network: Network, scale: int) -> list[Prediction]:
    """Implement `forward`. network: from (1, 3, H, W) in [0, 1] to the same, `scale` times as large, in float32."""
    return upscale_signed(upscaler, batch, signed(network), scale)


def signed(network: Network) -> Network:
    """Return a network of images in [0, 1] as one of images in [-1, 1]."""
    return lambda image: network(image / 2 + 0.5) * 2 - 1


@torch.inference_mode()
def upscale_signed(upscaler: Upscaler, batch: Batch, network: Network, scale: int) -> list[Prediction]:
    """Do as `upscale_directly` with a network of images in [-1, 1]."""
    options, size, fix = upscaler.options, batch.size, upscaler.color_fix
    sources = on_device(batch.images, upscaler.device)
    small = dequantize(sources) if isinstance(sources, Tensor) else to_tensor(sources)
    overlap = max(1, options.tile_overlap_px // scale)
    largest = max(2 * overlap, (batch.workload.tile_px or SMALLEST_TILE_PX) // scale)
    tile = max(even_tile(small.shape[-2:], largest, overlap), 2 * overlap)
    tiled = [run_tiled(network, [(image, 1)], scale, tile, overlap, upscaler.progress) for image in small.split(1)]
    result = torch.cat(tiled) if len(tiled) > 1 else tiled[0]
    if result.shape[-2:] != size:
        result = F.interpolate(result, size, mode="bicubic", antialias=True).clamp(-1, 1)
    strength = strength_map(batch.images, size, options)
    reference = result if strength is None and fix == "none" and not options.keep_tones else upsample(sources, size)
    if strength is not None:
        weights = F.interpolate(strength.to(result.device), scale_factor=LATENT_PX, mode="bilinear")
        result = torch.lerp(reference, result, crop(weights, *size))
    batch.check(result)
    result = fix_colors(result, reference, fix, batch.color_stats, options.keep_tones)
    return predictions_of(quantize_with_kernel(result, batch.white), sources)
