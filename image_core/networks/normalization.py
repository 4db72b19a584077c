"""Run the group norms and residual blocks of Stable Diffusion with fewer passes over a GPU's memory. Inference only.

torch's group norm on CUDA copies channels-last features to the other layout, and sums each group in one thread block.
"""

from functools import partial
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F


def use_fast_norms(network: nn.Module) -> None:
    """Change the layers of a diffusers network in place."""
    from diffusers.models.resnet import ResnetBlock2D

    for module in network.modules():
        if type(module) is nn.GroupNorm:
            module.__class__ = FastGroupNorm
        elif type(module) is ResnetBlock2D and module.time_emb_proj is None and module.output_scale_factor == 1:
            module.forward = partial(run_block, module)


class FastGroupNorm(nn.GroupNorm):
    def forward(self, features: Tensor, bias: Tensor | None = None) -> Tensor:
        """Normalize (B, C, H, W), as if `bias`, (C,), had been added to it."""
        if features.ndim != 4 or features.requires_grad:
            return super().forward(features if bias is None else features + bias[:, None, None])
        grouped = len(features), self.num_groups, -1
        mean = features.mean((2, 3), dtype=torch.float32)
        norm = torch.linalg.vector_norm(features, dim=(2, 3), dtype=torch.float32)
        variance = norm.square() / features.shape[2:].numel() - mean.square()
        shifted = mean if bias is None else mean + bias
        offset = shifted.view(grouped) - shifted.view(grouped).mean(2, keepdim=True)
        variance = (variance.view(grouped).clamp(min=0) + offset.square()).mean(2, keepdim=True)
        factor = self.weight.view(self.num_groups, -1) * (variance + self.eps).rsqrt()
        shift = self.bias + (factor * (offset - mean.view(grouped))).flatten(1)
        shift, factor = (one.view(len(features), -1, 1, 1) for one in (shift, factor))
        return torch.addcmul(shift, features, factor, out=torch.empty_like(features))  # in float32, rounded once


def run_block(block: Any, features: Tensor, temb: None = None) -> Tensor:  # noqa: ARG001 - diffusers passes it
    """Do as a `ResnetBlock2D` without a timestep. A convolution's bias would take a pass of its own."""
    hidden = F.conv2d(block.nonlinearity(block.norm1(features)), block.conv1.weight, padding=1)
    hidden = block.conv2(block.nonlinearity(block.norm2(hidden, block.conv1.bias)))
    return hidden + (features if block.conv_shortcut is None else block.conv_shortcut(features))
