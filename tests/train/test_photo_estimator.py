"""The photo estimator's labels follow the damage, and its recipe writes weights that the product reads."""

import numpy as np
import pytest
from PIL import Image

from benchmarks.photos import compress
from image_core.networks.compact.estimator import WEIGHTS
from image_core.networks.compact.weights import read_arrays, with_biases
from train.data.drawings import drawing
from train.data.shots.damage import Signal
from train.data.shots.scenes import to_yuv
from train.small_networks import photo_estimator
from train.small_networks.photo_samples import measure_amounts

PICTURE = drawing(128, np.random.default_rng(0))


@pytest.mark.parametrize(("quality", "is_noise"), [(95, False), (20, True)])
def test_only_strong_ringing_counts_as_noise(quality, is_noise):
    signal = Signal(to_yuv(PICTURE)[None])
    signal.luma = Signal(to_yuv(compress(PICTURE, quality))[None]).luma
    assert (measure_amounts(signal).denoise > 0) == is_noise


@pytest.mark.integration
def test_the_recipe_writes_an_estimator(tmp_path):
    Image.fromarray(PICTURE).save(tmp_path / "picture.png")
    out = tmp_path / "out.safetensors"
    photo_estimator.main([str(tmp_path), str(out), "--samples=12", "--steps=2"])
    assert read_arrays(out, with_biases(WEIGHTS))
