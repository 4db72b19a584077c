"""Write the networks of the embedded model as ncnn reads them, in memory: each function mirrors a module's `forward`.

A network is a text with a line for each layer, and the weights in the order of the lines. What the numbers of a layer
mean: https://github.com/Tencent/ncnn/blob/master/docs/developer-guide/operators.md
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple, cast

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.architecture import read_defaults
from image_core.autoencoder import LATENT_PX, LiteAutoencoder, ResidualBlock
from image_core.compact.network import CoarseLevel, CompactNetwork
from image_core.generator import EmbeddedUNet
from image_core.unets.conv import ConvUNet

PLAIN_BLOCKS = {"DownBlock2D", "UpBlock2D"}
SHAPE = {
    "down_block_types", "up_block_types", "sample_size", "in_channels", "out_channels", "block_out_channels",
    "layers_per_block", "norm_num_groups", "norm_eps", "cross_attention_dim", "attention_head_dim",
}  # fmt: skip

FORMAT = 7767517
"""What such a text begins with."""

FLOAT32 = bytes(4)
"""Says of the weights that follow how they are stored. Biases are always so, and go without."""


class Layer(NamedTuple):
    """Hold a line of the text. settings: by their number. inputs, output: names of what is computed."""

    kind: str
    inputs: Sequence[str]
    output: str
    settings: Mapping[int, object]


def is_plain_unet(unet: Any) -> bool:
    """Return whether a UNet is one of diffusers as the recipes build it, with attention in the middle block alone."""
    if isinstance(unet, EmbeddedUNet):
        return False
    changed = {name for name, value in read_defaults(type(unet)).items() if unet.config.get(name, value) != value}
    return changed <= SHAPE and {*unet.config.down_block_types, *unet.config.up_block_types} == PLAIN_BLOCKS


class GraphWriter:
    """Write one network. Its inputs are called in0, in1 and so on; what its last layer gives is the result."""

    def __init__(self) -> None:
        self.layers: list[Layer] = []
        self.weights: list[bytes] = []

    def layer(self, kind: str, *inputs: str, settings: Mapping[int, object] | None = None, name: str = "") -> str:
        """Add a layer, and return the name of what it gives."""
        self.layers.append(Layer(kind, inputs, name or f"x{len(self.layers)}", settings or {}))
        return self.layers[-1].output

    def stored(self, *parts: Tensor | bytes) -> None:
        """Add weights of the layer that comes next."""
        for part in parts:
            self.weights.append(
                part if isinstance(part, bytes) else part.detach().float().contiguous().numpy().tobytes()
            )

    def text(self) -> str:
        """Return the lines. What several layers read has to be handed out by one of its own, a copy for each."""
        readers = Counter(name for layer in self.layers for name in layer.inputs)
        copies = {
            name: iter([f"{name}_{number}" for number in range(count)]) for name, count in readers.items() if count > 1
        }
        lines, outputs = [], 0
        for layer in self.layers:
            inputs = [next(copies[name]) if name in copies else name for name in layer.inputs]
            settings = [f"{key}={value}" for key, value in layer.settings.items()]
            words = [layer.kind, layer.output, len(inputs), 1, *inputs, layer.output, *settings]
            lines.append(" ".join(map(str, words)))
            outputs += 1
            if (count := readers[layer.output]) > 1:
                names = [f"{layer.output}_{number}" for number in range(count)]
                lines.append(" ".join(["Split", f"{layer.output}_s", "1", str(count), layer.output, *names]))
                outputs += count
        return "\n".join([str(FORMAT), f"{len(lines)} {outputs}", *lines, ""])

    # ---- layers
    def given(self, number: int) -> str:
        return self.layer("Input", name=f"in{number}")

    def conv(self, x: str, layer: nn.Module, shift: Tensor | None = None) -> str:
        """Convolve an image. shift: added to the bias."""
        assert isinstance(layer, nn.Conv2d) and layer.bias is not None
        self.stored(FLOAT32, layer.weight, layer.bias if shift is None else layer.bias + shift)
        (side, _), (stride, _), (padding, _) = layer.kernel_size, layer.stride, cast(tuple[int, int], layer.padding)
        settings = {0: layer.out_channels, 1: side, 3: stride, 4: padding, 5: 1, 6: layer.weight.numel()}
        return self.layer("Convolution", x, settings=settings)

    def linear(self, x: str, weight: Tensor, bias: Tensor) -> str:
        self.stored(FLOAT32, weight, bias)
        return self.layer("InnerProduct", x, settings={0: len(weight), 1: 1, 2: weight.numel()})

    def group_norm(self, x: str, layer: nn.GroupNorm) -> str:
        self.stored(layer.weight, layer.bias)
        return self.layer("GroupNorm", x, settings={0: layer.num_groups, 1: layer.num_channels, 2: f"{layer.eps:e}"})

    def layer_norm(self, x: str, layer: nn.LayerNorm) -> str:
        self.stored(layer.weight, layer.bias)
        return self.layer("LayerNorm", x, settings={0: layer.weight.numel(), 1: f"{layer.eps:e}"})

    def silu(self, x: str) -> str:
        return self.layer("Swish", x)

    def add(self, one: str, other: str) -> str:
        return self.layer("BinaryOp", one, other, settings={0: 0})

    def times(self, one: str, other: str | float) -> str:
        if isinstance(other, str):
            return self.layer("BinaryOp", one, other, settings={0: 2})
        return self.layer("BinaryOp", one, settings={0: 2, 1: 1, 2: f"{other:e}"})

    def to_blocks(self, x: str, side: int) -> str:
        return self.layer("Reorg", x, settings={0: side})

    def from_blocks(self, x: str, side: int) -> str:
        return self.layer("PixelShuffle", x, settings={0: side})

    # ---- autoencoder
    def blocks(self, x: str, blocks: Sequence[nn.Module]) -> str:
        for block in blocks:
            assert isinstance(block, ResidualBlock)
            x = self.add(self.conv(self.silu(self.conv(x, block.conv1)), block.conv2), x)
        return x

    def compact(self, network: CompactNetwork) -> None:
        first, *body, last = network
        self.conv(self.compact_layers(self.conv(self.given(0), first), body), last)

    def compact_layers(self, x: str, layers: Iterable[nn.Module]) -> str:
        for layer in layers:
            if isinstance(layer, CoarseLevel):
                coarse = self.compact_layers(self.conv(self.to_blocks(x, 2), layer.down), layer.layers)
                x = self.add(self.from_blocks(self.conv(coarse, layer.up), 2), x)
            else:
                x = self.add(self.silu(self.conv(x, layer.get_submodule("conv"))), x)
        return x

    def encoder(self, module: LiteAutoencoder) -> None:
        """Write `LiteAutoencoder.encode`."""
        blocks = self.to_blocks(self.given(0), LATENT_PX)
        first, *inner, last = module.encoder
        features = self.conv(self.blocks(self.conv(blocks, first), inner), last)
        self.add(self.conv(blocks, module.projection), features)

    def decoder(self, module: LiteAutoencoder) -> None:
        """Write `LiteAutoencoder.decode_unclamped`."""
        latent, image = self.given(0), self.given(1)
        features = self.from_blocks(self.conv(latent, module.from_latent), module.growth)
        seen = self.conv(self.to_blocks(image, module.config.skip_px), module.from_image)
        features = self.blocks(self.add(features, seen), list(module.decoder))
        detail = self.from_blocks(self.conv(features, module.to_patch), module.config.skip_px)
        self.add(self.times(detail, 0.1), image)

    # ---- UNet
    def unet(self, unet: Any, timestep: int) -> None:
        """Write a UNet that `is_plain_unet` for one timestep, whose embedding becomes part of the biases."""
        latent, text = self.given(0), self.given(1)
        waves = unet.time_proj(torch.tensor([timestep]))
        time = F.silu(unet.time_embedding(waves))
        skips = [self.conv(latent, unet.conv_in)]
        for down in unet.down_blocks:
            for layer in down.resnets:
                skips.append(self.residual_layer(skips[-1], layer, time))
            for halving in down.downsamplers or ():
                skips.append(self.conv(skips[-1], halving.conv))
        first, last = unet.mid_block.resnets
        x = self.transformer(self.residual_layer(skips[-1], first, time), unet.mid_block.attentions[0], text)
        x = self.residual_layer(x, last, time)
        for up in unet.up_blocks:
            for layer in up.resnets:
                x = self.residual_layer(self.layer("Concat", x, skips.pop()), layer, time)
            for smoothing in up.upsamplers or ():
                x = self.conv(self.enlarged_like(x, skips[-1]), smoothing.conv)
        self.conv(self.silu(self.group_norm(x, unet.conv_norm_out)), unet.conv_out)

    def conv_unet(self, unet: ConvUNet) -> None:
        """Write `ConvUNet.forward`."""
        latent, _ = self.given(0), self.given(1)
        self.conv(self.from_level(unet, 0, self.conv(latent, unet.conv_in)), unet.conv_out)

    def from_level(self, unet: ConvUNet, level: int, x: str) -> str:
        x = self.blocks(x, [unet.down[level]])
        if level < len(unet.halve):
            coarse = self.conv(self.from_level(unet, level + 1, self.conv(x, unet.halve[level])), unet.narrow[level])
            x = self.add(x, self.enlarged_like(coarse, x))
        return self.blocks(x, [unet.up[level]])

    def enlarged_like(self, x: str, like: str) -> str:
        return self.layer("Interp", x, like, settings={0: 1, 9: '"1w,1h"'})

    def residual_layer(self, x: str, layer: Any, time: Tensor) -> str:
        shift = layer.time_emb_proj(time)[0]
        features = self.conv(self.silu(self.group_norm(x, layer.norm1)), layer.conv1, shift)
        features = self.conv(self.silu(self.group_norm(features, layer.norm2)), layer.conv2)
        return self.add(features, x if layer.conv_shortcut is None else self.conv(x, layer.conv_shortcut))

    def transformer(self, x: str, module: Any, text: str) -> str:
        grid = self.conv(self.group_norm(x, module.norm), module.proj_in)
        columns = self.layer("Reshape", grid, settings={0: -1, 1: module.proj_in.out_channels})
        tokens = self.block(self.layer("Permute", columns, settings={0: 1}), module.transformer_blocks[0], text)
        columns = self.layer("Permute", tokens, settings={0: 1})
        back = self.layer("Reshape", columns, grid, settings={0: 0, 1: 0, 2: 0, 6: '"1w,1h,1c"'})
        return self.add(self.conv(back, module.proj_out), x)

    def block(self, x: str, module: Any, text: str) -> str:
        normal = self.layer_norm(x, module.norm1)
        x = self.add(self.attention(normal, normal, module.attn1), x)
        x = self.add(self.attention(self.layer_norm(x, module.norm2), text, module.attn2), x)
        gate, _, last = module.ff.net
        normal = self.layer_norm(x, module.norm3)
        (value, gating), (own, other) = gate.proj.weight.chunk(2), gate.proj.bias.chunk(2)
        gates = self.layer("GELU", self.linear(normal, gating, other))
        return self.add(self.linear(self.times(self.linear(normal, value, own), gates), last.weight, last.bias), x)

    def attention(self, x: str, source: str, module: Any) -> str:
        width, source_width = len(module.to_q.weight), module.to_k.in_features
        for layer in (module.to_q, module.to_k, module.to_v):
            self.stored(FLOAT32, layer.weight, torch.zeros(width))
        out = module.to_out[0]
        self.stored(FLOAT32, out.weight, out.bias)
        settings = {0: width, 1: module.heads, 2: width * width, 3: source_width, 4: source_width}
        return self.layer("MultiHeadAttention", x, source, settings=settings)
