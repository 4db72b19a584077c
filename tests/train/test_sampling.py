"""Sampling as in the published code: shuffled epochs, the upscaling filter, whole portraits and their degradation."""

from collections import Counter

import numpy as np
import pytest
import torch
from PIL import Image
from torch.nn import functional as F

from image_core.images import to_images, to_tensor
from tests.support.training_files import save_image
from train.data.degrade import draw_face_camera
from train.data.epochs import choose_file, interleave
from train.data.files import find_sources
from train.data.pairs import make_pair
from train.data.samples import held_out, open_samples
from train.settings.data import DataConfig


def test_every_epoch_has_each_file_once_in_another_order():
    epochs = [[choose_file(epoch * 9 + place, 9, seed) for place in range(9)] for seed in (0, 1) for epoch in range(3)]
    assert all(sorted(epoch) == list(range(9)) for epoch in epochs) and len(set(map(tuple, epochs))) == 6


@pytest.mark.parametrize("share", [0.0, 0.1, 0.3, 0.7, 1.0])
def test_interleaving_leaves_no_gap_in_either_part(share):
    parts = [interleave(position, share) for position in range(1000)]
    first, second = ([own for is_first, own in parts if is_first == wanted] for wanted in (True, False))
    assert first == list(range(round(1000 * share))) and second == list(range(1000 - len(first)))


def test_samples_follow_the_epochs_between_drawings_and_repeat_what_lists_repeat(tmp_path):
    for name in "abcd":
        save_image(tmp_path / f"{name}.png", 0)
        (tmp_path / f"{name}.txt").write_text(name)
    (tmp_path / "list").write_text("a.png\nd.png\n")
    lists = (str(tmp_path / "list"),) * 2
    config = DataConfig(str(tmp_path), lists, drawn=0.2, holdout=1, crop_px=16, mixture={"clean": 1.0})
    captions = [sample.caption for sample in open_samples(config, 0, 10)]
    assert Counter(captions[:5]) == Counter(captions[5:]) == {"a": 2, "b": 1, "c": 1, "": 1}
    assert find_sources(config)[1].images == [tmp_path / "d.png"]


def test_the_random_filter_is_one_of_torchs_three(monkeypatch):
    small = np.random.default_rng(0).integers(0, 256, (1, 8, 8, 3), dtype=np.uint8)
    monkeypatch.setattr("train.data.pairs.degrade_clip", lambda *_: small)
    modes = ("area", "bilinear", "bicubic")
    expected = {mode: F.interpolate(to_tensor(list(small)), (32, 32), mode=mode).clamp(-1, 1) for mode in modes}
    drawn = []
    for seed in range(20):
        low, _ = make_pair(np.zeros((1, 32, 32, 3), np.uint8), "heavy", 0, np.random.default_rng(seed), "random")
        drawn += [mode for mode in modes if (low - expected[mode]).abs().max() < 2 / 255]  # one code value
    assert len(drawn) == 20 and set(drawn) == set(modes)


def test_portraits_are_seen_whole_in_training_and_validation(tmp_path):
    for name in "ab":
        path = save_image(tmp_path / f"{name}.png", 0, (128, 128))
    whole = np.asarray(Image.open(path).resize((64, 64), Image.Resampling.LANCZOS))
    config = DataConfig(str(tmp_path), holdout=1, crop_px=64, whole=True, mixture={"face": 1.0})
    for low, high, *_ in (*open_samples(config, 0, 3), *held_out(config)):
        (image,) = to_images(high.reshape(1, 3, 64, 64), np.uint8)
        assert np.array_equal(image, whole) or np.array_equal(image[:, ::-1], whole)
        assert low.shape == high.shape and not torch.equal(low, high)


def test_the_degradation_of_faces_has_the_published_ranges():
    rng = np.random.default_rng(0)
    cameras = [draw_face_camera(512, 512, rng) for _ in range(1000)]
    passes = [one for camera in cameras for one in camera.passes]
    assert len(passes) == 1000 and {camera.size for camera in cameras} == {(512, 512)}
    assert sum(one.lens.kind == "gaussian" for one in passes) == pytest.approx(500, abs=50)
    for values, (least, most) in [
        ([sigma for one in passes for sigma in one.lens.sigma], (1, 15)),
        ([512 / one.size[0] for one in passes], (1, 30)),
        ([255 * one.grain.level for one in passes], (0, 20)),
        ([camera.jpeg for camera in cameras], (30, 100)),
    ]:
        assert (min(values), max(values)) == pytest.approx((least, most), abs=0.2)
