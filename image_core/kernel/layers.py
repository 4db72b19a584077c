"""Put the kernel in the place of torch's layers, one for one: convolutions and linear layers.

What a model computes around them stays torch's, so that batches, prompts, tiles and odd sizes need no second way.
"""

import threading

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn

from image_core.kernel.binding import ALL_TO_PRODUCTS, CHANNELS, allocate_aligned
from image_core.kernel.library import Library, new_image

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
        self.library, self.packed = library, self.pack_weights(layer.weight.detach().numpy(), library)
        self.bias = torch.zeros(layer.out_channels) if layer.bias is None else layer.bias.detach().clone()

    def pack_weights(self, weights: NDArray[np.float32], library: Library) -> NDArray[np.float32]:
        return library.pack_weights(weights)

    def get_weights(self) -> NDArray[np.float32]:
        return self.packed

    def forward(self, image: Tensor) -> Tensor:
        output, weights = new_image(len(image), len(self.bias), *image.shape[2:]), torch.from_numpy(self.get_weights())
        work = self.library.convolve if len(weights) > 1 else self.library.project
        work(pixel_by_pixel(image), weights, self.bias, output)
        return output


class LeanConvolution(Convolution):
    """Give the same bits, but transform the 3x3 weights when they are used.

    Transformed, they take seven times the memory: too much to keep for a wide layer, whose call is long anyway.
    """

    def pack_weights(self, weights: NDArray[np.float32], library: Library) -> NDArray[np.float32]:
        return library.packed(weights).reshape(9, -1)

    def get_weights(self) -> NDArray[np.float32]:
        count, kept = self.packed.shape[1], _TRANSFORMED
        if kept.of is not self.packed:
            kept.of = None
            if kept.weights.shape[1] != count:
                kept.weights = allocate_aligned(len(ALL_TO_PRODUCTS) * count).reshape(-1, count)
            for first in range(0, count, CACHED_WEIGHTS):
                part = slice(first, first + CACHED_WEIGHTS)
                kept.weights[:, part] = ALL_TO_PRODUCTS @ self.packed[:, part]
            kept.of = self.packed
        return kept.weights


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


def pixel_by_pixel(image: Tensor) -> Tensor:
    """Return an image with all channels of a pixel beside each other in memory."""
    return image.contiguous(memory_format=torch.channels_last)
