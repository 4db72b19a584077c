"""Estimate how long a large model will take here, from how fast this machine multiplies.

Said before the work, not after it.
"""

import time
from collections.abc import Callable
from functools import cache

import torch
from torch import nn

UNET_GMAC, ENCODER_GMAC, DECODER_GMAC = 1533, 2130, 4796
"""Of one call of Stable Diffusion's UNet and of its autoencoder, for each million pixels of the output (at 512 px)."""

TINY_DECODER_GMAC = 270
"""Of AutoencoderTiny as published."""

WIDTH, SIDE, ROUNDS = 128, 128, 3

Replace = Callable[[nn.Module], None]
"""Puts an engine's layers in the place of a module's."""


@cache  # a program may load many models
def cpu_minutes_per_megapixel(
    dtype: str, autoencoder_dtype: str, tiny_decoder: bool, engine: Replace | None = None
) -> float:
    """Return about how many minutes a million output pixels take on this CPU. engine: of the autoencoder."""
    speed = cache(layer_gmac_per_second)
    autoencoder = ENCODER_GMAC + (TINY_DECODER_GMAC if tiny_decoder else DECODER_GMAC)
    return (UNET_GMAC / speed(dtype, None) + autoencoder / speed(autoencoder_dtype, engine)) / 60


@torch.inference_mode()
def layer_gmac_per_second(dtype: str, engine: Replace | None) -> float:
    """Time a convolution with its normalization and activation, which beside the kernel are no small part."""
    layers = nn.Sequential(nn.GroupNorm(32, WIDTH), nn.SiLU(), nn.Conv2d(WIDTH, WIDTH, 3, padding=1, device="meta"))
    layers.to_empty(device="cpu").requires_grad_(False).to(getattr(torch, dtype), memory_format=torch.channels_last)  # type: ignore[call-overload]
    for parameter in layers.parameters():
        parameter.zero_()
    if engine:
        engine(layers)
    image = torch.zeros(1, WIDTH, SIDE, SIDE, dtype=getattr(torch, dtype)).to(memory_format=torch.channels_last)
    best = float("inf")
    for _ in range(1 + ROUNDS):  # the first prepares
        started = time.perf_counter()
        layers(image).sum().item()
        best = min(best, time.perf_counter() - started)
    return WIDTH * WIDTH * 9 * SIDE * SIDE / best / 1e9
