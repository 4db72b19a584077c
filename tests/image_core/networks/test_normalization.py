"""The norms and blocks for a GPU compute what diffusers' own do."""

import copy

import pytest
import torch
from diffusers.models.resnet import ResnetBlock2D

from image_core.networks.normalization import FastGroupNorm, use_fast_norms


@pytest.mark.parametrize("outputs", [16, 24])
@torch.no_grad()
def test_a_block_gives_the_same_result(outputs):
    torch.manual_seed(0)
    block = ResnetBlock2D(in_channels=16, out_channels=outputs, temb_channels=None, groups=4).eval()
    for parameter in block.parameters():
        parameter.add_(torch.randn_like(parameter) / 10)
    features = torch.randn(2, 16, 9, 7) + 3 * torch.randn(2, 16, 1, 1)
    fast = copy.deepcopy(block)
    use_fast_norms(fast)
    assert "forward" in vars(fast)
    torch.testing.assert_close(fast(features, None), block(features, None), atol=1e-4, rtol=0)


@pytest.mark.parametrize(("mean", "deviation"), [(0, 1), (30, 1), (0, 8000), (5, 0)])
@torch.no_grad()
def test_in_half_precision_large_and_flat_features_stay_accurate(mean, deviation):
    torch.manual_seed(0)
    features = (mean + deviation * torch.randn(1, 8, 64, 64)).half()
    exact = torch.nn.GroupNorm(2, 8).double()(features.double())
    assert (FastGroupNorm(2, 8).half()(features) - exact).abs().max() < 0.02
