"""Define SeedVR2's causal video autoencoder: 4n + 1 frames become n + 1 latent frames of an eighth of the size.

Features are (frames, channels, height, width), so that norms and attention see one frame at a time. A clip passes in
slices: its first frame alone, then one latent frame at a time. The attribute names are those of the published weights.
"""

from collections.abc import Iterator, Sequence
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.device.attention import attend

FRAMES_PER_LATENT = 4
LATENT_CHANNELS = 16
LATENT_SCALE = 0.9152
GROUPS = 32

History = dict[nn.Module, Tensor] | None
"""The last input frames of each convolution, which precede the next slice.

It is empty at the start of a clip, and None for a still, which has no next slice.
"""


class CausalConv(nn.Conv3d):
    """Convolve each frame with the two before it, as a sum of 2D convolutions, which every device computes well."""

    def __init__(self, inputs: int, outputs: int, frames: int = 3, stride: tuple[int, int] = (1, 1)) -> None:
        in_time, in_space = stride
        super().__init__(inputs, outputs, (frames, 3, 3), (in_time, in_space, in_space))

    def forward(self, features: Tensor, history: History) -> Tensor:  # type: ignore[override]
        length = self.kernel_size[0]
        step = self.stride[0]
        if length == 1:
            return self.convolve(features, self.weight[:, :, 0], self.bias)
        if history is None or self not in history:  # the first frame also stands for the two before it
            if history is not None:
                history[self] = features.expand(length - step, -1, -1, -1)
            return self.convolve(features, self.weight.sum(2), self.bias)
        padded = torch.cat([history.pop(self), features])
        history[self] = padded[step - length :].clone()
        span = len(padded) - length + 1
        result = self.convolve(padded[:span:step], self.weight[:, :, 0], self.bias)
        for offset in range(1, length):
            result += self.convolve(padded[offset : offset + span : step], self.weight[:, :, offset])
        return result

    def convolve(self, frames: Tensor, weight: Tensor, bias: Tensor | None = None) -> Tensor:
        weight = weight.contiguous()  # MPS has returned garbage for a slice (pytorch/pytorch#192212)
        if self.stride[1] == 1:
            return F.conv2d(frames, weight, bias, padding=1)
        return F.conv2d(F.pad(frames, (0, 1, 0, 1)), weight, bias, stride=2)


class PointwiseConv(nn.Conv3d):
    def __init__(self, inputs: int, outputs: int) -> None:
        super().__init__(inputs, outputs, 1)

    def forward(self, features: Tensor) -> Tensor:
        return F.conv2d(features, self.weight[:, :, 0], self.bias)


def build_norm(width: int) -> nn.GroupNorm:
    return nn.GroupNorm(GROUPS, width, eps=1e-6)


class Resnet(nn.Module):
    def __init__(self, inputs: int, outputs: int) -> None:
        super().__init__()
        self.norm1 = build_norm(inputs)
        self.conv1 = CausalConv(inputs, outputs)
        self.norm2 = build_norm(outputs)
        self.conv2 = CausalConv(outputs, outputs)
        self.conv_shortcut = nn.Identity() if inputs == outputs else PointwiseConv(inputs, outputs)

    def forward(self, features: Tensor, history: History) -> Tensor:
        change = self.conv1(F.silu(self.norm1(features), inplace=True), history)
        change = self.conv2(F.silu(self.norm2(change), inplace=True), history)
        return change.add_(self.conv_shortcut(features))


class FrameAttention(nn.Module):
    """Add single-head attention within each frame."""

    def __init__(self, width: int) -> None:
        super().__init__()
        self.group_norm = build_norm(width)
        self.to_q = nn.Linear(width, width)
        self.to_k = nn.Linear(width, width)
        self.to_v = nn.Linear(width, width)
        self.to_out = nn.Sequential(nn.Linear(width, width))

    def forward(self, features: Tensor) -> Tensor:
        tokens = self.group_norm(features).flatten(2).transpose(1, 2)[:, None]
        attended = self.to_out(attend(self.to_q(tokens), self.to_k(tokens), self.to_v(tokens)))
        return features + attended[:, 0].transpose(1, 2).reshape(features.shape)


class MidBlock(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.resnets = nn.ModuleList([Resnet(width, width), Resnet(width, width)])
        self.attentions = nn.ModuleList([FrameAttention(width)])

    def forward(self, features: Tensor, history: History) -> Tensor:
        first, second = self.resnets
        return second(self.attentions[0](first(features, history)), history)


class Downsampler(nn.Module):
    def __init__(self, width: int, in_time: bool) -> None:
        super().__init__()
        self.conv = CausalConv(width, width, 3, (2, 2)) if in_time else CausalConv(width, width, 1, (1, 2))

    def forward(self, features: Tensor, history: History) -> Tensor:
        return self.conv(features, history)


class Upsampler(nn.Module):
    def __init__(self, width: int, in_time: bool) -> None:
        super().__init__()
        self.factor = 2 if in_time else 1
        self.upscale_conv = PointwiseConv(width, 4 * self.factor * width)
        self.conv = CausalConv(width, width)

    def forward(self, features: Tensor, history: History) -> Tensor:
        _, channels, height, width = features.shape
        features = self.upscale_conv(features).unflatten(1, (2, 2, self.factor, channels))
        features = torch.einsum("tabdcyx->tdcyaxb", features).reshape(-1, channels, 2 * height, 2 * width)
        if history is None or self.conv not in history:  # the first latent frame stands for one frame only
            features = features[:1]
        return self.conv(features, history)


class Level(nn.Module):
    """Hold the resnets of one size, and the sampler that follows them, if any."""

    def __init__(self, inputs: int, outputs: int, depth: int, **samplers: nn.Module) -> None:
        super().__init__()
        self.resnets = nn.ModuleList(Resnet(outputs if number else inputs, outputs) for number in range(depth))
        for name, sampler in samplers.items():
            self.add_module(name, nn.ModuleList([sampler]))

    def forward(self, features: Tensor, history: History) -> Tensor:
        layers: Any
        for layers in self.children():
            for layer in layers:
                features = layer(features, history)
        return features


class Encoder(nn.Module):
    def __init__(self, widths: Sequence[int]) -> None:
        super().__init__()
        first, second, third, last = widths
        self.conv_in = CausalConv(3, first)
        self.down_blocks = nn.ModuleList([
            Level(first, first, 2, downsamplers=Downsampler(first, in_time=False)),
            Level(first, second, 2, downsamplers=Downsampler(second, in_time=True)),
            Level(second, third, 2, downsamplers=Downsampler(third, in_time=True)),
            Level(third, last, 2),
        ])  # fmt: skip
        self.mid_block = MidBlock(last)
        self.conv_norm_out = build_norm(last)
        self.conv_out = CausalConv(last, 2 * LATENT_CHANNELS)

    def forward(self, features: Tensor, history: History) -> Tensor:
        for layer in (self.conv_in, *self.down_blocks, self.mid_block):
            features = layer(features, history)
        return self.conv_out(F.silu(self.conv_norm_out(features), inplace=True), history)

    def encode_slices(self, frames: Tensor) -> Iterator[Tensor]:
        """Yield the means and log-variances of each latent frame, for 4n + 1 frames from -1 to 1."""
        history: History = {} if len(frames) > 1 else None
        for part in frames.split([1] + [FRAMES_PER_LATENT] * (len(frames) // FRAMES_PER_LATENT)):
            yield self(part.to(self.conv_in.weight), history)


class Decoder(nn.Module):
    def __init__(self, widths: Sequence[int]) -> None:
        super().__init__()
        last, third, second, first = widths
        self.conv_in = CausalConv(LATENT_CHANNELS, first)
        self.mid_block = MidBlock(first)
        self.up_blocks = nn.ModuleList([
            Level(first, first, 3, upsamplers=Upsampler(first, in_time=True)),
            Level(first, second, 3, upsamplers=Upsampler(second, in_time=True)),
            Level(second, third, 3, upsamplers=Upsampler(third, in_time=False)),
            Level(third, last, 3),
        ])  # fmt: skip
        self.conv_norm_out = build_norm(last)
        self.conv_out = CausalConv(last, 3)

    def forward(self, features: Tensor, history: History) -> Tensor:
        for layer in (self.conv_in, self.mid_block, *self.up_blocks[:2]):
            features = layer(features, history)
        return torch.cat([self.finish_frame(frame, history) for frame in features.split(1)])

    def finish_frame(self, features: Tensor, history: History) -> Tensor:
        """Run the large levels, which keep the number of frames. One frame at a time takes a third less memory."""
        for layer in self.up_blocks[2:]:
            features = layer(features, history)
        return self.conv_out(F.silu(self.conv_norm_out(features), inplace=True), history)

    def decode_slices(self, latents: Tensor) -> Iterator[Tensor]:
        """Yield the frames of each latent frame, not clamped. The latents are not scaled by `LATENT_SCALE`."""
        history: History = {} if len(latents) > 1 else None
        for part in latents.split(1):
            yield self(part.to(self.conv_in.weight), history)


class Autoencoder(nn.Module):
    """widths: of the four levels, from the finest to the coarsest."""

    def __init__(self, widths: Sequence[int]) -> None:
        super().__init__()
        self.widths = widths
        self.encoder = Encoder(widths)
        self.decoder = Decoder(widths)
