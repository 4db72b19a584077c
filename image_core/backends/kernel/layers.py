"""Put the kernel in the place of torch's layers, one for one: convolutions, and normalization by groups.

What a model computes around them stays torch's, so that batches, prompts, tiles and odd sizes need no second way.
"""

import threading

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn

from image_core.backends.kernel.binding import ALL_TO_PRODUCTS, CHANNELS, aligned
from image_core.backends.kernel.library import Library, new_image

CACHED_WEIGHTS = 256
"""Transformed at once: they stay in the cache, and are too few for NumPy to start threads."""


class _Transformed(threading.local):
    """Hold the weights of a thread's last `LeanConvolution`, which the next strip of an image needs again."""

    of: NDArray[np.float32] | None = None
    weights = np.empty((0, 0), np.float32)


_TRANSFORMED = _Transformed()


def fits(layer: nn.Module) -> bool:
    """Return whether the kernel computes what a layer does."""
    if isinstance(layer, nn.Linear):
        return layer.weight.dtype == torch.float32 and not (
            layer.in_features % CHANNELS or layer.out_features % CHANNELS
        )
    if not isinstance(layer, nn.Conv2d) or layer.weight.dtype != torch.float32 or layer.padding_mode != "zeros":
        return False
    side = layer.kernel_size[0]
    plain = (layer.kernel_size, layer.stride, layer.padding, layer.dilation, layer.groups) == (
        (side, side),
        (1, 1),
        (side // 2, side // 2),
        (1, 1),
        1,
    )
    return plain and side in (1, 3) and not (layer.in_channels % CHANNELS or layer.out_channels % CHANNELS)


class Convolution(nn.Module):
    """Convolve as the layer that it is made of, of 3x3 or 1x1 pixels."""

    def __init__(self, layer: nn.Conv2d, library: Library) -> None:
        super().__init__()
        self.library, self.outputs = library, layer.out_channels
        weights = torch.from_numpy(library.prepared(layer.weight.detach().numpy()))
        bias = torch.zeros(self.outputs) if layer.bias is None else layer.bias.detach()
        self.weights, self.bias = weights, bias[None].clone()

    def forward(
        self, image: Tensor, silu: bool = False, shift: Tensor | None = None, into: Tensor | None = None
    ) -> Tensor:
        """Convolve an image. shift: added to the bias, (B, outputs). into: an image that the result is added to."""
        batch, _, height, width = image.shape
        output = new_image(batch, self.outputs, height, width) if into is None else into
        bias = self.bias if shift is None else self.bias + shift
        work = self.library.convolve if len(self.weights) > 1 else self.library.project
        work(pixel_by_pixel(image), self.weights, bias, silu, into, output)
        return output


class LeanConvolution(nn.Module):
    """Convolve as `Convolution` does, bit for bit, but transform the 3x3 weights when they are used.

    Transformed, they take seven times the memory: too much to keep for a wide layer, whose call is long anyway.
    """

    def __init__(self, layer: nn.Conv2d, library: Library) -> None:
        super().__init__()
        self.library, self.outputs = library, layer.out_channels
        self.packed = library.packed(layer.weight.detach().numpy()).reshape(9, -1)
        self.bias = torch.zeros(1, self.outputs) if layer.bias is None else layer.bias.detach()[None].clone()

    def forward(self, image: Tensor) -> Tensor:
        output = new_image(len(image), self.outputs, *image.shape[2:])
        self.library.convolve(pixel_by_pixel(image), self.transformed(), self.bias, False, None, output)
        return output

    def transformed(self) -> Tensor:
        count, room = self.packed.shape[1], _TRANSFORMED
        if room.of is not self.packed:
            room.of = None
            if room.weights.shape[1] != count:
                room.weights = aligned(len(ALL_TO_PRODUCTS) * count).reshape(-1, count)
            for first in range(0, count, CACHED_WEIGHTS):
                part = slice(first, first + CACHED_WEIGHTS)
                room.weights[:, part] = ALL_TO_PRODUCTS @ self.packed[:, part]
            room.of = self.packed
        return torch.from_numpy(room.weights)


class Projection(nn.Module):
    """Multiply tokens, (..., C), as the linear layer that it is made of."""

    def __init__(self, layer: nn.Linear, library: Library) -> None:
        super().__init__()
        like = nn.Conv2d(layer.in_features, layer.out_features, 1, bias=layer.bias is not None, device="meta")
        like.weight, like.bias = nn.Parameter(layer.weight[:, :, None, None]), layer.bias
        self.convolution = Convolution(like, library)

    def forward(self, tokens: Tensor) -> Tensor:
        pixels = tokens.reshape(1, -1, 1, tokens.shape[-1]).permute(0, 3, 1, 2)
        return self.convolution(pixels).permute(0, 2, 3, 1).view(*tokens.shape[:-1], -1)


class Normalization(nn.Module):
    """Normalize by groups of channels as the layer that it is made of, and apply SiLU."""

    def __init__(self, layer: nn.GroupNorm, library: Library) -> None:
        super().__init__()
        self.library, self.groups, self.eps = library, layer.num_groups, layer.eps
        self.weights, self.bias = layer.weight.detach().float(), layer.bias.detach().float()

    def forward(self, image: Tensor) -> Tensor:
        return self.library.normalize(pixel_by_pixel(image), self.groups, self.eps, self.weights, self.bias)


def pixel_by_pixel(image: Tensor) -> Tensor:
    """Return an image with all channels of a pixel beside each other in memory."""
    return image.contiguous(memory_format=torch.channels_last)
