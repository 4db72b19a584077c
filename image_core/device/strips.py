"""Run the VAE of Stable Diffusion layer by layer over horizontal strips: the result of the whole image in less memory.

Separate tiles differ in tone, since each group normalization and the attention see only their own tile. Here a layer
finishes all strips before the next begins, so the statistics are the image's. Only one feature map is held, and what a
GPU has no room for waits in main memory. The middle block, at an eighth of the size, runs whole.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import torch
from torch import Tensor, nn

from image_core.device.strip_store import Store, StripQueue

Layer = Callable[[Tensor], Tensor]

TINY_BLOCK_ROWS = 3
"""How far a block of the tiny decoder looks: three 3x3 convolutions."""


@dataclass(frozen=True)
class Strips:
    """Say how feature maps are cut. rows: of a strip, at every size of map; even.

    device: computes. store: decides where strips wait. progress: called with the share of the steps that is done.
    """

    rows: int
    device: torch.device
    store: Store = field(default_factory=Store)
    progress: Callable[[float], None] = lambda _: None


class FeatureMap:
    """Hold (B, C, H, W) as strips from top to bottom, with the statistics of each. Reading it frees the strips."""

    def __init__(self, layout: Strips) -> None:
        self.layout = layout
        self.parts = StripQueue(layout.store)
        self.moments: list[tuple[int, Tensor, Tensor]] = []

    @staticmethod
    def of(parts: Iterable[Tensor], layout: Strips) -> FeatureMap:
        features = FeatureMap(layout)
        for part in parts:
            features.append(part)
        return features

    def append(self, part: Tensor) -> None:
        """Add rows at the bottom; they are cut or joined to strips of the layout's height."""
        for strip in part.split(self.layout.rows, 2):
            strip = strip.to(self.layout.device)
            mean = strip.mean((2, 3), keepdim=True, dtype=torch.float32)
            self.moments.append((strip.shape[2], mean, (strip - mean).square_().mean((2, 3), keepdim=True)))
            if self.parts and self.parts[-1].shape[2] < self.layout.rows:
                strip = torch.cat([self.parts.pop(-1).to(strip.device), strip], 2)
            self.parts.append(strip)

    def windows(self, reach: int) -> Iterator[tuple[Tensor, slice]]:
        """Yield each strip with up to `reach` rows of its neighbours, and where its own rows are in that."""
        above: list[Tensor] = []
        while self.parts:
            strip = self.parts.pop(0).to(self.layout.device)
            below = [self.parts[0][:, :, :reach].to(strip.device)] if self.parts else []
            top = reach if above else 0
            window = torch.cat([*above, strip, *below], 2)
            yield window.contiguous(memory_format=torch.channels_last), slice(top, top + strip.shape[2])
            above = [strip[:, :, -reach:].clone()]

    def through(self, layer: Layer, reach: int = 1) -> Iterator[Tensor]:
        """Yield the strips of a layer's result. It may resize, and looks at most `reach` rows up and down."""
        for window, own in self.windows(reach):
            result = layer(window)
            start, stop = (row * result.shape[2] // window.shape[2] for row in (own.start, own.stop))
            yield result[:, :, start:stop]

    def whole(self, device: torch.device | str | None = None) -> Tensor:
        """Return the map as one tensor, by default on the device that computes."""
        strips = [self.parts.pop(0).to(device or self.layout.device) for _ in range(len(self.parts))]
        return torch.cat(strips, 2).contiguous(memory_format=torch.channels_last)

    def normalization(self, norm: nn.GroupNorm) -> Layer:
        """Return `norm` as a layer for strips, with the statistics of the whole map."""
        height = sum(rows for rows, _, _ in self.moments)

        def of_groups(values: Iterable[Tensor]) -> Tensor:
            parts = [value * (rows / height) for value, (rows, _, _) in zip(values, self.moments, strict=True)]
            groups = torch.stack(parts).sum(0).unflatten(1, (norm.num_groups, -1))
            return groups.mean(2, keepdim=True).expand_as(groups).flatten(1, 2)

        mean = of_groups(own for _, own, _ in self.moments)
        variance = of_groups(spread + (own - mean).square() for _, own, spread in self.moments)
        factor = norm.weight[:, None, None] * (variance + norm.eps).rsqrt()
        offset = norm.bias[:, None, None] - mean * factor
        return lambda strip: torch.addcmul(offset, strip, factor).to(strip.dtype)


Step = Callable[[FeatureMap], FeatureMap]


def run_steps(steps: Sequence[Step], features: FeatureMap) -> FeatureMap:
    for done, step in enumerate(steps, 1):
        features = step(features)
        features.layout.progress(done / len(steps))
    return features


def encoder_steps(encoder: Any) -> list[Step]:
    """Return the `Encoder` of diffusers as steps."""
    steps = [local(encoder.conv_in)]
    for block in encoder.down_blocks:
        steps += [partial(residual, resnet) for resnet in block.resnets]
        steps += [local(halve, reach=2) for halve in block.downsamplers or ()]  # even, for the phase of the stride
    return [*steps, at_once(encoder.mid_block), partial(last_layers, encoder)]


def decoder_steps(decoder: Any) -> list[Step]:
    """Return the `Decoder` of diffusers as steps."""
    steps = [at_once(lambda latent: decoder.mid_block(decoder.conv_in(latent)))]
    for block in decoder.up_blocks:
        steps += [partial(residual, resnet) for resnet in block.resnets]
        steps += [local(double) for double in block.upsamplers or ()]
    return [*steps, partial(last_layers, decoder)]


def tiny_decoder_steps(decoder: Any) -> list[Step]:
    """Return the `DecoderTiny` of diffusers as steps."""
    layers = [local(layer, TINY_BLOCK_ROWS if list(layer.children()) else 1) for layer in decoder.layers]
    return [at_once(lambda latent: torch.tanh(latent / 3) * 3), *layers, at_once(lambda image: image * 2 - 1)]


def local(layer: Layer, reach: int = 1) -> Step:
    return lambda features: FeatureMap.of(features.through(layer, reach), features.layout)


def at_once(layer: Layer) -> Step:
    return lambda features: FeatureMap.of([layer(features.whole())], features.layout)


def last_layers(network: Any, features: FeatureMap) -> FeatureMap:
    norm = features.normalization(network.conv_norm_out)
    return local(lambda strip: network.conv_out(network.conv_act(norm(strip))))(features)


def residual(block: Any, features: FeatureMap) -> FeatureMap:
    """Do as a `ResnetBlock2D`. The shortcut is taken first, so that a wide input is freed while it is read."""
    layout, norm = features.layout, features.normalization(block.norm1)
    inner, shortcuts = FeatureMap(layout), StripQueue(layout.store)
    for window, own in features.windows(1):
        inner.append(block.conv1(block.nonlinearity(norm(window)))[:, :, own])
        shortcut = window if block.conv_shortcut is None else block.conv_shortcut(window)
        shortcuts.append(shortcut[:, :, own])
    norm = inner.normalization(block.norm2)
    changes = inner.through(lambda strip: block.conv2(block.nonlinearity(norm(strip))))
    return FeatureMap.of((change + shortcuts.pop(0).to(change.device) for change in changes), layout)
