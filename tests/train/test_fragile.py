"""Shots with fragile content, and training that is anchored to its start everywhere else."""

from pathlib import Path

import numpy as np
import pytest
import torch

from image_core.errors import RecipeError
from tests.train.test_compact import small  # noqa: F401
from train.batch import Batch
from train.data.shots.compression import subsample_chroma
from train.data.shots.fragile_pool import KINDS, FragilePool, deinterlaced
from train.data.shots.pool import Shot
from train.data.shots.samples import ShotSamples, unpack_high, unpack_mask
from train.data.shots.scenes import FRAMES, HEIGHT, WIDTH
from train.item_random import ItemRandom
from train.settings.read import load_recipe
from train.stages.compact import CompactStage

pytestmark = pytest.mark.integration

CPU = torch.device("cpu")


def grey():
    return np.full((FRAMES, HEIGHT, WIDTH, 3), 128, np.uint8)


@pytest.fixture
def recipe(small):  # noqa: F811
    data = [word for word in small if word.startswith("data.")]
    return lambda name, *more: load_recipe(Path(name), (*data, "data.frames=3", "data.shots.count=1", *more))


@pytest.mark.parametrize("kind", KINDS)
def test_the_mask_covers_what_was_drawn(kind):
    frames, mask = KINDS[kind](grey(), np.random.default_rng(0))
    drawn = np.abs(frames[3] - np.median(frames[3][~mask[3]], 0)).max(-1) > 8
    assert frames.shape == grey().shape and drawn.any() and mask[3][drawn].mean() > 0.95


def test_deinterlacing_keeps_each_frame_at_its_time():
    frames = grey()[:, ::2, ::2]
    for time, frame in enumerate(frames):
        frame[:, 12 * time : 12 * time + 12] = 200
    low = subsample_chroma(frames)
    assert np.abs(deinterlaced(low, np.random.default_rng(0)) - np.float32(low))[1:-1].mean() < 1


@pytest.mark.slow
def test_the_mask_follows_crops_and_augmentation(recipe, monkeypatch):
    frames, mask = grey(), np.random.default_rng(0).random((FRAMES, 1, HEIGHT // 2, WIDTH // 2)) < 0.5
    frames[mask[:, 0].repeat(2, 1).repeat(2, 2), 0] = 200
    flow = np.ones((FRAMES, 2, HEIGHT // 4, WIDTH // 4), np.float16)
    shot = Shot(subsample_chroma(frames), subsample_chroma(frames[:, ::2, ::2]), flow, mask=mask)
    monkeypatch.setattr(FragilePool, "draw", lambda *_: shot)
    samples = ShotSamples(recipe("lite-x2-fragile", "data.shots.fragile=1.0").data, 0, 40)
    for high in (samples[number].high for number in range(40)):
        assert torch.equal(unpack_mask(high), (unpack_high(high)[0] - 128).abs() > 9)


@pytest.mark.parametrize("name", ["lite-x2-fragile", "lite-x2-restoration-fragile"])
def test_an_anchored_start_has_luma_to_learn_from_fragile_shots_only(recipe, name):
    settings = recipe(name, "loss.outliers=1.0", "data.crop_px=96")
    samples, stage, masked = ShotSamples(settings.data, 0, 6), CompactStage(settings, CPU, None), set()
    for low, high, _ in (samples[number] for number in range(6)):
        losses = stage.losses("network", Batch(low, high, [""], len(low), ItemRandom(0, range(1), CPU), 0))
        masked.add(has_mask := bool(unpack_mask(high[:2]).any()))
        assert (losses["luma"] > 1e-4) == has_mask and losses["outliers"].requires_grad
    assert masked == {False, True}


@pytest.mark.parametrize(
    ("name", "setting"),
    [
        ("lite-x2", "loss.anchor=true"),
        ("lite-x2-fragile", "start.generator=''"),
        ("lite-x2-fragile", "data.shots.fragile=1.5"),
        ("lite-detail", "data.shots.fragile=0.5"),
        ("lite-one-stage", "loss.outliers=1.0"),
    ],
)
def test_a_setting_that_cannot_work_is_named(name, setting):
    with pytest.raises(RecipeError, match=setting.partition("=")[0]):
        load_recipe(Path(name), (setting,))
