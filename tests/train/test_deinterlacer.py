"""The deinterlacer's recipe trains what the product computes."""

import numpy as np
import pytest
import torch
from PIL import Image

from image_core.networks.compact.network import CompactNetwork
from osediff_video.media.interlace.learned.network import SHAPES, FieldNetworks, predict_lines
from tests.support.woven import moments, write_woven
from train.data.shots.scenes import filmed, to_yuv
from train.small_networks import deinterlacer
from train.small_networks.field_samples import join_samples, load_samples
from train.small_networks.field_shots import FORMATS, record_shot, stack_planes

pytestmark = pytest.mark.integration


@pytest.mark.slow
@pytest.mark.parametrize("kind", FORMATS)
def test_every_format_records_the_top_field_first(kind):
    shot = filmed(to_yuv(moments(1)[0]), np.random.default_rng(0), still=1)
    shot[1::2] = 255 - shot[1::2]
    truth, frames = record_shot(shot, kind, np.random.default_rng(1))
    luma = stack_planes(frames)[0].astype(int)
    assert all(np.abs(luma[:, field::2] - truth[0][field::2, field::2]).mean() < 8 for field in (0, 1))


def test_the_saved_weights_give_the_error_that_training_has_measured(tmp_path):
    write_woven(tmp_path / "clip.mkv", moments(20))
    Image.fromarray(moments(1)[0]).save(tmp_path / "photo.png")
    folders = tmp_path, tmp_path, tmp_path / "run"
    deinterlacer.main([*map(str, folders), "--shots", "5", "--luma-steps", "6", "--chroma-steps", "1"])
    network, samples = CompactNetwork(SHAPES["luma"]), load_samples(*folders, 5)["luma"][-1:]
    network.load_state_dict(torch.load(folders[2] / "luma.pt", weights_only=True)[2])
    ours, bwdif = deinterlacer.measure_errors(network, samples, np.random.default_rng(0))  # which mirrors nothing
    aligned, target = join_samples(samples)
    error = np.square(predict_lines(FieldNetworks(folder=folders[2]).networks["luma"], aligned) - target).mean()
    assert abs(error - ours.item()) < 0.05 * abs(error - bwdif.item())
