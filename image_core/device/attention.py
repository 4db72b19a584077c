"""Compute attention in bounded memory on every device: fused where that is safe, else over chunks of queries.

For heads as wide as a VAE's, MPS has no fused kernel and holds all scores, and has returned wrong values beyond 2^32 of
them (pytorch/pytorch#179592). ROCm's fused kernel has corrupted such heads (pytorch/pytorch#189849).
"""

import torch
from torch import Tensor
from torch.nn import functional as F

CHUNK_SCORES = 1 << 25
"""How many scores are computed at once: 128 MiB, and as much again for their softmax."""


def attend(query: Tensor, key: Tensor, value: Tensor) -> Tensor:
    """Return softmax(query key^T / sqrt(width)) value, in the query's precision. All are (B, heads, tokens, width)."""
    if not has_fused_attention(query.device.type):
        return attend_in_chunks(query, key, value)
    # with another stride, torch falls back to holding all scores
    inputs = (one if one.stride(-1) == 1 else one.contiguous() for one in (query, key, value))
    return F.scaled_dot_product_attention(*inputs)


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
