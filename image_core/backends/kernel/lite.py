"""Compute the embedded model with the kernel, as its modules do with torch, in fewer passes over memory."""

from collections.abc import Callable, Iterable
from functools import partial

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.autoencoder import LiteAutoencoder, ResidualBlock
from image_core.backends.external import ExternalAutoencoder, ExternalUNet
from image_core.backends.kernel.binding import CHANNELS, Floats
from image_core.backends.kernel.generator import ArrayAutoencoder, ArrayUNet
from image_core.backends.kernel.layers import Convolution, Normalization, fits, pixel_by_pixel
from image_core.backends.kernel.library import Library
from image_core.unets.conv import ConvUNet
from image_core.unets.small import ResidualLayer


def is_covered(autoencoder: LiteAutoencoder) -> bool:
    """Return whether the kernel computes all of its layers. The channels of the image's blocks are padded for it."""
    padded = autoencoder.from_image, autoencoder.to_patch
    layers = (layer for layer in autoencoder.modules() if isinstance(layer, nn.Conv2d) and layer not in padded)
    return all(map(fits, layers)) and autoencoder.config.decoder_width % CHANNELS == 0


def kernel_autoencoder(like: LiteAutoencoder, library: Library) -> ExternalAutoencoder:
    network = ArrayAutoencoder(arrays_of(like), library)
    return ExternalAutoencoder(on_batches(network.encode), on_batches(network.decode))


def kernel_unet(like: ConvUNet, library: Library, timestep: int) -> ExternalUNet:
    denoise = on_batches(ArrayUNet(arrays_of(like), library))
    return ExternalUNet(lambda latent, _: denoise(latent), like.config, timestep)


def arrays_of(module: nn.Module) -> dict[str, Floats]:
    return {key: tensor.numpy() for key, tensor in module.state_dict().items()}


def on_batches(function: Callable[..., Floats]) -> Callable[..., Tensor]:
    """Return a function of arrays, (H, W, C), as one of tensors, (B, C, H, W)."""

    def call(*batches: Tensor) -> Tensor:
        results = list(map(function, *(batch.detach().permute(0, 2, 3, 1).contiguous().numpy() for batch in batches)))
        return torch.from_numpy(np.stack(results) if len(results) > 1 else results[0][None]).permute(0, 3, 1, 2)

    return call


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
