"""Compute the embedded model with the kernel, as its modules do with torch, in fewer passes over memory."""

from collections.abc import Callable, Iterable
from functools import partial

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.autoencoder import LATENT_PX, LiteAutoencoder, ResidualBlock
from image_core.backends.kernel.binding import CHANNELS
from image_core.backends.kernel.layers import Convolution, Normalization, fits, pixel_by_pixel
from image_core.backends.kernel.library import Library, new_image
from image_core.unets.small import ResidualLayer


def is_covered(autoencoder: LiteAutoencoder) -> bool:
    """Return whether the kernel computes all of its layers. The channels of the image's blocks are padded for it."""
    padded = autoencoder.from_image, autoencoder.to_patch
    layers = (layer for layer in autoencoder.modules() if isinstance(layer, nn.Conv2d) and layer not in padded)
    return all(map(fits, layers)) and autoencoder.config.decoder_width % CHANNELS == 0


class KernelAutoencoder(nn.Module):
    """Encode and decode as the `LiteAutoencoder` that it is made of."""

    decoder_sees_image = encodes_noisy = True

    def __init__(self, like: LiteAutoencoder, library: Library) -> None:
        super().__init__()
        self.library, self.skip_px, self.growth = library, like.config.skip_px, like.growth
        first, *blocks, last = like.encoder

        def convolution(layer: nn.Module, blocks_in: int = 1, blocks_out: int = 1, factor: float = 1) -> Convolution:
            assert isinstance(layer, nn.Conv2d)
            return Convolution(by_pixel(layer, blocks_in, blocks_out, factor), library)

        self.projection, self.first = convolution(like.projection, LATENT_PX), convolution(first, LATENT_PX)
        self.encoder = KernelSequence(blocks, library)
        self.last = convolution(last)
        self.from_latent = convolution(like.from_latent, blocks_out=self.growth)
        self.from_image = convolution(like.from_image, self.skip_px)
        self.decoder = KernelSequence(like.decoder, library)
        self.to_patch = convolution(like.to_patch, blocks_out=self.skip_px, factor=0.1)

    def encode(self, image: Tensor) -> Tensor:
        """Encode an image as `LiteAutoencoder.encode` does."""
        blocks = to_blocks(image, LATENT_PX, self.library)
        return self.last(self.encoder(self.first(blocks)), into=self.projection(blocks))

    def decode(self, latent: Tensor, image: Tensor) -> Tensor:
        """Decode a latent as `LiteAutoencoder.decode` does."""
        features = from_blocks(self.from_latent(latent), self.growth, self.library)
        blocks = to_blocks(image, self.skip_px, self.library)
        features = self.decoder(self.from_image(blocks, into=features))
        return self.library.clamp(from_blocks(self.to_patch(features, into=blocks), self.skip_px, self.library, 3))


class KernelSequence(nn.Module):
    """Do as a sequence of convolutions, `ResidualBlock`s and activations; a SiLU goes with the convolution before."""

    def __init__(self, like: Iterable[nn.Module], library: Library) -> None:
        super().__init__()
        self.steps: list[Callable[[Tensor], Tensor]] = []
        for layer in like:
            if isinstance(layer, nn.SiLU) and self.steps and isinstance(self.steps[-1], Convolution):
                self.steps[-1] = partial(self.steps[-1], silu=True)
            elif isinstance(layer, ResidualBlock):
                self.steps.append(KernelBlock(layer, library))
            elif isinstance(layer, nn.Conv2d) and fits(layer):
                self.steps.append(Convolution(layer, library))
            else:
                self.steps.append(layer)

    def forward(self, x: Tensor) -> Tensor:
        for step in self.steps:
            x = step(pixel_by_pixel(x))
        return x


class KernelBlock(nn.Module):
    """Do as a `ResidualBlock`; the result takes the place of the input."""

    def __init__(self, block: ResidualBlock, library: Library) -> None:
        super().__init__()
        self.conv1, self.conv2 = Convolution(block.conv1, library), Convolution(block.conv2, library)

    def forward(self, x: Tensor) -> Tensor:
        x = pixel_by_pixel(x)
        return self.conv2(self.conv1(x, silu=True), into=x)


class KernelLayer(nn.Module):
    """Do as a `ResidualLayer`."""

    def __init__(self, layer: ResidualLayer, library: Library) -> None:
        super().__init__()
        self.norm1, self.norm2 = Normalization(layer.norm1, library), Normalization(layer.norm2, library)
        self.conv1, self.conv2 = Convolution(layer.conv1, library), Convolution(layer.conv2, library)
        self.time_emb_proj = layer.time_emb_proj
        self.conv_shortcut = None if layer.conv_shortcut is None else Convolution(layer.conv_shortcut, library)

    def forward(self, x: Tensor, time: Tensor) -> Tensor:
        features = self.conv1(self.norm1(x), shift=self.time_emb_proj(F.silu(time)))
        # a copy where nothing is computed: the way up needs the input again
        beside = pixel_by_pixel(x).clone() if self.conv_shortcut is None else self.conv_shortcut(x)
        return self.conv2(self.norm2(features), into=beside)


def by_pixel(layer: nn.Conv2d, blocks_in: int, blocks_out: int, factor: float) -> nn.Conv2d:
    """Return a convolution whose channels stand as in `to_blocks`, not as torch's `pixel_unshuffle` has them.

    blocks_in, blocks_out: the side of a block that its inputs or outputs hold. factor: of its results.
    """
    weights, bias = layer.weight.detach() * factor, layer.bias.detach() * factor  # type: ignore[union-attr]
    order_in, order_out = (
        torch.arange(channels).view(-1, side**2).T.flatten()
        for channels, side in ((layer.in_channels, blocks_in), (layer.out_channels, blocks_out))
    )
    more_in, more_out = -layer.in_channels % CHANNELS, -layer.out_channels % CHANNELS
    weights = F.pad(weights[order_out][:, order_in], (0, 0, 0, 0, 0, more_in, 0, more_out))
    result = nn.Conv2d(weights.shape[1], len(weights), layer.kernel_size, padding=layer.padding)  # type: ignore[arg-type]
    result.weight.data, result.bias.data = weights, F.pad(bias[order_out], (0, more_out))  # type: ignore[union-attr]
    return result


def to_blocks(image: Tensor, side: int, library: Library) -> Tensor:
    """Turn blocks of side x side pixels into one pixel each, which has the channels of one after another.

    Channels of zeros follow, up to a number that the kernel takes.
    """
    batch, channels, height, width = image.shape
    used = channels * side**2
    result = new_image(batch, used + -used % CHANNELS, height // side, width // side)
    if result.shape[1] == used:
        return library.regroup(pixel_by_pixel(image), result, side, into_blocks=True)
    pixels, blocks = rows_of_blocks(pixel_by_pixel(image), result.zero_(), side)
    blocks[...] = pixels
    return result


def from_blocks(image: Tensor, side: int, library: Library, channels: int | None = None) -> Tensor:
    """Undo `to_blocks`. channels: of the result, where `image` may be padded."""
    batch, stored, height, width = image.shape
    result = new_image(batch, channels or stored // side**2, height * side, width * side)
    if result.numel() == image.numel():
        return library.regroup(image, result, side, into_blocks=False)
    pixels, blocks = rows_of_blocks(result, image, side)
    pixels[...] = blocks
    return result


def rows_of_blocks(image: Tensor, blocks: Tensor, side: int) -> tuple[NDArray[np.void], NDArray[np.void]]:
    """Return views of both, (B, h, w, side), whose items are whole rows of a block: those copy fastest."""
    (batch, _, rows, _), run = blocks.shape, side * image.shape[1]
    pixels, cells = (one.permute(0, 2, 3, 1).numpy() for one in (image, blocks[:, : side * run]))
    row = np.dtype((np.void, run * pixels.itemsize))
    return pixels.reshape(batch, rows, side, -1).view(row).swapaxes(2, 3), cells.view(row)
