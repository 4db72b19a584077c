"""`models pull vgg16` downloads the weights of the paper's LPIPS, and every recipe finds them."""

import pytest
import torch
from torch.nn import functional as F

from image_core.errors import CheckpointError
from image_core.images import to_tensor
from image_core.models.download import vgg16
from image_core.storage.files import sha256
from tests.osediff_video import test_chain as runs
from tests.support.photographs import draw_photograph
from train.losses.fast_lpips import accelerated
from train.preflight import check_lpips
from train.settings.losses import LossConfig
from train.stage import find_backbone, load_perceptual

REAL_WEIGHTS = vgg16.find_vgg16()  # before the fixtures hide the user's cache


@pytest.fixture
def empty_caches(tmp_path, monkeypatch):
    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path / "torch"))
    monkeypatch.setattr("platformdirs.user_cache_path", lambda *_, **__: tmp_path / "cache")
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(tmp_path / "hub"))


@pytest.mark.usefixtures("empty_caches")
def test_the_command_that_the_error_names_downloads_the_weights(hub, monkeypatch):
    with pytest.raises(CheckpointError, match="`osediff-video models pull vgg16`"):
        check_lpips(LossConfig(lpips=1))
    assert not hub.seen
    served = hub.root / vgg16.REPOSITORY / vgg16.FILE
    served.parent.mkdir(parents=True)
    served.write_text("weights")
    monkeypatch.setitem(vgg16.DOWNLOAD.files, vgg16.FILE, sha256(served))
    monkeypatch.setattr("huggingface_hub.constants.ENDPOINT", hub.address)
    template = f"{hub.address}/{{repo_id}}/resolve/{{revision}}/{{filename}}"
    monkeypatch.setattr("huggingface_hub.constants.HUGGINGFACE_CO_URL_TEMPLATE", template)
    assert "BSD-3-Clause" in runs.call(["models", "pull", "vgg16"])
    assert find_backbone(LossConfig()).read_text() == "weights"
    with pytest.raises(CheckpointError, match="no such file"):
        check_lpips(LossConfig(lpips=1, lpips_backbone="misspelled.pth"))


@pytest.mark.integration
@pytest.mark.skipif(REAL_WEIGHTS is None, reason="needs `osediff-video models pull vgg16`")
@pytest.mark.usefixtures("empty_caches")
def test_the_loss_with_the_real_weights_ranks_blur_and_descends(monkeypatch):
    monkeypatch.setattr(vgg16, "find_vgg16", lambda: REAL_WEIGHTS)
    truth = F.interpolate(to_tensor([draw_photograph()]), (64, 64), mode="area")
    truth += 0.1 * torch.randn(truth.shape, generator=torch.Generator().manual_seed(0))
    blurred = torch.cat([F.avg_pool2d(truth, side, 1, side // 2, count_include_pad=False) for side in (1, 3, 9)])
    truths = truth.expand_as(blurred)
    exact = load_perceptual(LossConfig(lpips=1))
    expected = exact(blurred, truths)
    assert expected[0] == 0 and 0.1 < expected[1] < expected[2] < 1
    loss = accelerated(exact, torch.device("cpu"))
    distances = loss(blurred.requires_grad_(), truths)
    assert torch.allclose(distances, expected, atol=1e-4)
    [gradient] = torch.autograd.grad(distances.sum(), blurred)
    assert (loss(blurred - 0.01 * gradient.sign(), truths) < distances)[1:].all()


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.skipif(REAL_WEIGHTS is None, reason="needs `osediff-video models pull vgg16`")
def test_int16_keeps_the_distance_and_the_direction_of_its_gradient():
    truth = F.interpolate(to_tensor([draw_photograph()]), (64, 64), mode="area")
    truth += 0.1 * torch.randn(truth.shape, generator=torch.Generator().manual_seed(0))
    blurred = F.avg_pool2d(truth, 3, 1, 1).requires_grad_()
    settings = LossConfig(lpips=1, lpips_backbone=str(REAL_WEIGHTS))
    losses = (accelerated(load_perceptual(settings), torch.device("cpu"), int16) for int16 in (False, True))
    exact, rounded = (loss(blurred, truth) for loss in losses)
    assert rounded.item() == pytest.approx(exact.item(), rel=0.01)
    gradients = (torch.autograd.grad(distance, blurred)[0].flatten() for distance in (exact, rounded))
    assert torch.cosine_similarity(*gradients, 0) > 0.95
