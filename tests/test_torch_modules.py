"""`model=` takes an `nn.Module` or a descriptor of spandrel."""

import numpy as np
import pytest
import torch
from spandrel import MAIN_REGISTRY
from torch import nn

from osediff_video import (
    CheckpointError,
    UpscaleOptions,
    VideoOptions,
    load_upscaler,
    upscale,
    upscale_frames,
    upscale_image,
)
from tests.support.community_models import compact
from tests.support.media_files import read, write_video
from tests.support.tiny_lite import sample_images

[IMAGE] = sample_images(1, 20, 28)


def test_a_module_runs_at_its_own_scale_and_is_left_as_it_was():
    module = nn.Sequential(nn.Dropout(), nn.Upsample(scale_factor=3))
    assert np.array_equal(upscale_image(IMAGE, model=module), IMAGE.repeat(3, 0).repeat(3, 1))
    assert module.training
    assert upscale_image(IMAGE, model=module, options=UpscaleOptions(strength=0.5)).shape == (60, 84, 3)
    assert upscale_image(IMAGE, model=module, scale=2).shape == (40, 56, 3)


def test_a_descriptor_gives_the_result_of_its_call():
    descriptor = MAIN_REGISTRY.load(compact(2).state_dict())
    called = descriptor(torch.from_numpy(IMAGE).permute(2, 0, 1)[None] / 255)
    [result] = load_upscaler(descriptor)([IMAGE])
    assert np.abs(255 * called[0].permute(1, 2, 0).numpy() - result).max() < 0.51


@pytest.mark.parametrize("module", [nn.Conv2d(1, 1, 1), nn.Conv2d(3, 3, 3), nn.Conv2d(3, 1, 1), nn.AvgPool2d(2)])
def test_another_kind_of_network_is_refused(module):
    with pytest.raises(CheckpointError, match=r"\(1, 3, H, W\)"):
        load_upscaler(module)


@pytest.mark.integration
def test_a_video_is_made_again_with_the_present_weights(tmp_path):
    source = write_video(tmp_path / "in.mp4", [0, 512, 1024], size=(24, 32))
    module = nn.Sequential(nn.Conv2d(3, 3, 1, groups=3, bias=False), nn.Upsample(scale_factor=2))
    means = []
    for gain in (1, 0.5):
        nn.init.constant_(module[0].weight, gain)
        result = upscale(source, model=module, video=VideoOptions(temporal_strength=0.5))
        means.append(read(result.target)[-1].image.mean())
    assert result.target.name == "in_x2.mp4"
    assert means[1] == pytest.approx(means[0] / 2, abs=2)
    assert [frame.shape for frame in upscale_frames([IMAGE] * 2, model=module)] == [(40, 56, 3)] * 2
