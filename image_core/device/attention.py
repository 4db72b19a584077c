"""Compute attention in bounded memory on every device: fused where that is safe, else over chunks of queries.

For heads as wide as a VAE's, MPS has no fused kernel and holds all scores, and has returned wrong values beyond 2^32 of
them (pytorch/pytorch#179592). ROCm's fused kernel has corrupted such heads (pytorch/pytorch#189849).
"""

from typing import TYPE_CHECKING

import torch
from torch import Tensor, nn
from torch.nn import functional as F

if TYPE_CHECKING:
    from diffusers.models.attention_processor import Attention

CHUNK_SCORES = 1 << 25
"""How many scores are computed at once: 128 MiB, and as much again for their softmax."""


def attend(query: Tensor, key: Tensor, value: Tensor) -> Tensor:
    """Return softmax(query key^T / sqrt(width)) value, in the query's precision. All are (B, heads, tokens, width)."""
    if not has_fused_attention(query.device.type):
        return attend_in_chunks(query, key, value)
    # with another stride, torch falls back to holding all scores
    query, key, value = (one if one.stride(-1) == 1 else one.contiguous() for one in (query, key, value))
    return F.scaled_dot_product_attention(query, key, value)


def has_fused_attention(device_type: str) -> bool:
    """Return whether torch's attention is economical and reliable at any width: on the CPU and on NVIDIA's GPUs."""
    return device_type == "cpu" or (device_type == "cuda" and torch.version.hip is None)


def attend_in_chunks(query: Tensor, key: Tensor, value: Tensor) -> Tensor:
    """Do as `attend` by matrix products. They are in float32, as a fused kernel's sums are: scores overflow float16."""
    rows = max(1, CHUNK_SCORES // key.shape[:-1].numel())
    keys = (key.float() * query.shape[-1] ** -0.5).mT
    values = value.float()
    chunks = [((chunk.float() @ keys).softmax(-1) @ values).to(query.dtype) for chunk in query.split(rows, -2)]
    return torch.cat(chunks, -2)


def count_attention_bytes(device_type: str, tokens: int, width: int) -> int:
    """Return the memory that `attend` takes for one head, beyond its inputs and its result."""
    if has_fused_attention(device_type):
        return 0
    return torch.float32.itemsize * (2 * min(tokens**2, CHUNK_SCORES) + 3 * tokens * width)


def bound_attention(network: nn.Module) -> None:
    """Let the middle blocks of a diffusers VAE, or of its decoder, compute their attention with `attend`."""
    for module in network.modules():
        if hasattr(module, "set_processor"):
            module.set_processor(MiddleAttention())  # type: ignore[operator]


class MiddleAttention:
    """Stand in for diffusers' own attention processor in the middle block of a VAE."""

    def __call__(
        self,
        attn: "Attention",
        hidden_states: Tensor,
        encoder_hidden_states: Tensor | None = None,
        attention_mask: Tensor | None = None,
        temb: Tensor | None = None,
    ) -> Tensor:
        """Add a feature map's attention to itself, (B, C, h, w)."""
        assert encoder_hidden_states is None and attention_mask is None and temb is None
        tokens = attn.group_norm(hidden_states.flatten(2)).mT
        projections = (layer(tokens) for layer in (attn.to_q, attn.to_k, attn.to_v))
        result = attend(*(one.unflatten(-1, (attn.heads, -1)).transpose(1, 2) for one in projections))
        change = attn.to_out[0](result.transpose(1, 2).flatten(2)).mT.reshape(hidden_states.shape)
        return (change + hidden_states) / attn.rescale_output_factor
