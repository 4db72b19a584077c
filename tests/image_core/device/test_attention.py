"""Attention over chunks of queries equals the fused kernel, and is chosen where that is missing or unsafe."""

import pytest
import torch
from diffusers.models.attention_processor import AttnProcessor2_0
from torch.nn import functional as F

from image_core.device import attention
from image_core.device.attention import attend, attend_in_chunks, has_fused_attention
from image_core.models.importers.base import load_vae


def draw_inputs(queries, keys):
    random = torch.Generator().manual_seed(0)
    return [torch.randn(2, 3, tokens, 16, generator=random) for tokens in (queries, keys, keys)]


@pytest.mark.parametrize("scores", [1, 2000, 1 << 25])
@pytest.mark.parametrize(("queries", "keys"), [(37, 37), (50, 7), (1, 90)])
def test_chunks_equal_the_fused_kernel(monkeypatch, scores, queries, keys):
    monkeypatch.setattr(attention, "CHUNK_SCORES", scores)
    inputs = draw_inputs(queries, keys)
    assert torch.allclose(attend_in_chunks(*inputs), F.scaled_dot_product_attention(*inputs), atol=1e-5)


def test_scores_beyond_the_range_of_half_precision_stay_finite():
    query, key, value = (one.half() for one in draw_inputs(20, 20))
    result = attend_in_chunks(query * 400, key * 400, value)
    expected = F.scaled_dot_product_attention((query * 400).float(), (key * 400).float(), value.float())
    assert result.dtype == torch.float16 and torch.allclose(result.float(), expected, atol=0.01)


@pytest.mark.parametrize(
    ("device", "hip", "is_fused"),
    [("cpu", "7.0", True), ("cuda", None, True), ("cuda", "7.0", False), ("mps", None, False), ("xpu", None, False)],
)
def test_only_the_cpu_and_nvidia_use_the_fused_kernel(monkeypatch, device, hip, is_fused):
    monkeypatch.setattr(torch.version, "hip", hip)
    assert has_fused_attention(device) == is_fused


def test_transposed_inputs_do_not_make_the_cpu_hold_all_scores():
    inputs = [one.mT.contiguous().mT for one in draw_inputs(20, 20)]
    with torch.nn.attention.sdpa_kernel(torch.nn.attention.SDPBackend.FLASH_ATTENTION):
        assert torch.allclose(attend(*inputs), attend_in_chunks(*inputs), atol=1e-5)


@torch.no_grad()
def test_a_vae_computes_as_diffusers_does_fused_and_in_chunks(tiny_base, monkeypatch):
    image = torch.rand(2, 3, 40, 56, generator=torch.Generator().manual_seed(0))
    vae = load_vae(tiny_base)
    fused = vae(image).sample
    chunked_calls = use_chunks(monkeypatch, 500)
    chunked = vae(image).sample
    vae.set_attn_processor(AttnProcessor2_0())
    assert torch.equal(fused, vae(image).sample)
    assert len(chunked_calls) == 2 and torch.allclose(chunked, fused, atol=1e-4)


def use_chunks(monkeypatch, scores):
    """Let the CPU compute as a Mac does. Returns a list that grows with each call."""
    calls = []
    monkeypatch.setattr(attention, "has_fused_attention", lambda _: False)
    monkeypatch.setattr(attention, "CHUNK_SCORES", scores)
    monkeypatch.setattr(attention, "attend_in_chunks", lambda *inputs: calls.append(0) or attend_in_chunks(*inputs))
    return calls
