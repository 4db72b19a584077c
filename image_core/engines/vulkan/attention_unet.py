"""Write the small UNet of diffusers for ncnn, as the recipes with attention train it."""

from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.engines.vulkan.graph import FLOAT32, GraphWriter
from image_core.generator import EmbeddedUNet
from image_core.networks.architecture import read_defaults

PLAIN_BLOCKS = {"DownBlock2D", "UpBlock2D"}
SHAPE = {
    "down_block_types", "up_block_types", "sample_size", "in_channels", "out_channels", "block_out_channels",
    "layers_per_block", "norm_num_groups", "norm_eps", "cross_attention_dim", "attention_head_dim",
}  # fmt: skip


def is_plain_unet(unet: Any) -> bool:
    """Return whether a UNet is one of diffusers as the recipes build it, with attention in the middle block alone."""
    if isinstance(unet, EmbeddedUNet):
        return False
    changed = {name for name, value in read_defaults(type(unet)).items() if unet.config.get(name, value) != value}
    return changed <= SHAPE and {*unet.config.down_block_types, *unet.config.up_block_types} == PLAIN_BLOCKS


class UNetWriter(GraphWriter):
    """Write frozen torch modules. Each method mirrors a module's `forward`."""

    def apply(self, x: str, layer: Any, shift: Tensor | None = None) -> str:
        """Convolve an image. shift: added to the bias."""
        bias = layer.bias if shift is None else layer.bias + shift
        return self.conv(x, layer.weight.numpy(), bias.numpy(), layer.stride[0])

    def linear(self, x: str, weight: Tensor, bias: Tensor) -> str:
        self.stored(FLOAT32, weight, bias)
        return self.layer("InnerProduct", x, settings={0: len(weight), 1: 1, 2: weight.numel()})

    def group_norm(self, x: str, layer: nn.GroupNorm) -> str:
        self.stored(layer.weight, layer.bias)
        return self.layer("GroupNorm", x, settings={0: layer.num_groups, 1: layer.num_channels, 2: f"{layer.eps:e}"})

    def layer_norm(self, x: str, layer: nn.LayerNorm) -> str:
        self.stored(layer.weight, layer.bias)
        return self.layer("LayerNorm", x, settings={0: layer.weight.numel(), 1: f"{layer.eps:e}"})

    def unet(self, unet: Any, timestep: int) -> None:
        """Write a UNet that `is_plain_unet` for one timestep, whose embedding becomes part of the biases."""
        latent, text = self.given(0), self.given(1)
        waves = unet.time_proj(torch.tensor([timestep]))
        time = F.silu(unet.time_embedding(waves))
        skips = [self.apply(latent, unet.conv_in)]
        for down in unet.down_blocks:
            for layer in down.resnets:
                skips.append(self.residual_layer(skips[-1], layer, time))
            for halving in down.downsamplers or ():
                skips.append(self.apply(skips[-1], halving.conv))
        first, last = unet.mid_block.resnets
        x = self.transformer(self.residual_layer(skips[-1], first, time), unet.mid_block.attentions[0], text)
        x = self.residual_layer(x, last, time)
        for up in unet.up_blocks:
            for layer in up.resnets:
                x = self.residual_layer(self.layer("Concat", x, skips.pop()), layer, time)
            for smoothing in up.upsamplers or ():
                x = self.apply(self.resize_like(x, skips[-1]), smoothing.conv)
        self.apply(self.silu(self.group_norm(x, unet.conv_norm_out)), unet.conv_out)

    def residual_layer(self, x: str, layer: Any, time: Tensor) -> str:
        shift = layer.time_emb_proj(time)[0]
        features = self.apply(self.silu(self.group_norm(x, layer.norm1)), layer.conv1, shift)
        features = self.apply(self.silu(self.group_norm(features, layer.norm2)), layer.conv2)
        return self.add(features, x if layer.conv_shortcut is None else self.apply(x, layer.conv_shortcut))

    def transformer(self, x: str, module: Any, text: str) -> str:
        grid = self.apply(self.group_norm(x, module.norm), module.proj_in)
        columns = self.layer("Reshape", grid, settings={0: -1, 1: module.proj_in.out_channels})
        tokens = self.block(self.layer("Permute", columns, settings={0: 1}), module.transformer_blocks[0], text)
        columns = self.layer("Permute", tokens, settings={0: 1})
        back = self.layer("Reshape", columns, grid, settings={0: 0, 1: 0, 2: 0, 6: '"1w,1h,1c"'})
        return self.add(self.apply(back, module.proj_out), x)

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
