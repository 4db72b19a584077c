"""Weights that are stored in int8 are read as floats."""

import numpy as np
import pytest
import torch
from safetensors.torch import save_file

from image_core.errors import CheckpointError
from image_core.models.catalogue import find_model
from image_core.storage.tensors import SCALE_SUFFIX, read_safetensors
from osediff_video import load_upscaler
from tests.support.tiny_compact import pan
from train.networks.quantize import main


def test_a_quantized_bundle_is_smaller_and_gives_nearly_the_same_image(tmp_path):
    source, out = find_model("lite-faithful").path, tmp_path / "small"
    main([str(source), str(out)])
    before, after = (load_upscaler(str(path), precision="fp32")(pan(1, 24, 32))[0] for path in (source, out))
    assert np.abs(after.astype(int) - before).mean() < 0.3
    assert (out / "unet.safetensors").stat().st_size < 0.7 * (source / "unet.safetensors").stat().st_size
    with pytest.raises(SystemExit, match="exists"):
        main([str(source), str(out)])


def test_a_compact_model_is_refused(tmp_path):
    with pytest.raises(SystemExit, match="only small one-step models"):
        main([str(find_model("lite-x2").path), str(tmp_path / "out")])


def test_scales_that_do_not_fit_are_named(tmp_path):
    save_file({"w": torch.ones(4, 2, 3, 3, dtype=torch.int8), f"w{SCALE_SUFFIX}": torch.ones(3)}, tmp_path / "w")
    with pytest.raises(CheckpointError, match="scales of w"):
        read_safetensors(tmp_path / "w")
