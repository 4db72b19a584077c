"""Without torch, weights are read and models compute as with it."""

import os
import random

import cv2
import numpy as np
import pytest
import torch
import torch.utils.serialization
from safetensors.torch import load_file

from image_core.kernel.choice import find_kernel
from image_core.networks.local_strength.detectors import FACES, TEXT, compute_log_odds, extract_face_features, normalize
from image_core.storage.arrays import read_float_arrays
from osediff_video import UpscaleOptions, load_upscaler
from tests.guards.test_content import building
from train.networks.detector import DetectorNetwork

formats = pytest.mark.parametrize("is_zip", [True, False], ids=["zip", "legacy"])
on_kernel = pytest.mark.skipif(find_kernel() is None, reason="no library was built for this processor")


def saved(folder, content, is_zip):
    torch.save(content, folder / "model.pth", _use_new_zipfile_serialization=is_zip)
    return folder / "model.pth"


@formats
@pytest.mark.parametrize("seed", range(6))
def test_any_layout_is_read_as_torch_wrote_it(tmp_path, is_zip, seed):
    torch.manual_seed(seed)
    whole = torch.randn(*torch.randint(2, 6, (3,))).to((torch.float32, torch.float16, torch.float64)[seed % 3])
    state = torch.nn.Linear(2, 3).state_dict()
    state.update(whole=whole, view=whole[1:, ::2].transpose(0, 2))
    arrays = read_float_arrays(saved(tmp_path, {"params": state} if seed % 2 else state, is_zip))
    assert arrays.keys() == state.keys() and all(
        np.array_equal(arrays[key], state[key].float().numpy()) for key in state
    )


@formats
def test_parameters_in_bfloat16_without_checksums_are_read(tmp_path, is_zip):
    weight = torch.nn.Parameter(torch.randn(3, 4).bfloat16())
    with torch.utils.serialization.config.patch({"save.compute_crc32": False}):
        path = saved(tmp_path, {"weight": weight}, is_zip)
    assert np.array_equal(read_float_arrays(path)["weight"], weight.detach().float().numpy())


@formats
def test_code_in_a_file_does_not_run(tmp_path, is_zip):
    class Code:
        def __reduce__(self):
            return os.mkdir, (str(tmp_path / "ran"),)

    assert read_float_arrays(saved(tmp_path, {"a": torch.ones(2), "b": Code()}, is_zip)) is None
    assert not (tmp_path / "ran").exists()


@formats
def test_damage_gives_none_or_finite_arrays(tmp_path, is_zip):
    for tensor in (torch.ones(1).expand(10**6, 10**6), torch.tensor([torch.nan]), torch.ones(2, dtype=torch.int32)):
        assert read_float_arrays(saved(tmp_path, {"a": tensor}, is_zip)) is None
    path, draw = saved(tmp_path, {"a": torch.ones(4, 5)}, is_zip), random.Random(0)
    whole = path.read_bytes()
    for _ in range(200):
        place = draw.randrange(len(whole))
        path.write_bytes(whole[:place])
        assert read_float_arrays(path) is None
        path.write_bytes(whole[:place] + draw.randbytes(1) + whole[place + 1 :])
        assert all(one.size <= 20 and np.isfinite(one).all() for one in (read_float_arrays(path) or {}).values())


def with_text():
    image = building(128, 160)[:71, :53].astype(np.uint8)
    image[44:] = 230
    for row in (52, 60, 68):
        cv2.putText(image, "small letters", (1, row), 0, 0.25, (0, 0, 0), 1, cv2.LINE_AA)
    return image


@pytest.mark.parametrize("has_kernel", [True, False])
@pytest.mark.parametrize("detector", [TEXT, FACES], ids=["text", "faces"])
def test_a_detector_computes_what_was_trained(detector, has_kernel, monkeypatch):
    if not has_kernel:
        monkeypatch.setattr("image_core.networks.local_strength.detectors.shared_binding", lambda: None)
    network, features = DetectorNetwork(detector).requires_grad_(False), extract_face_features(normalize(with_text()))
    network.load_state_dict(load_file(detector.weights))
    features = features[..., : detector.planes]
    expected = network(torch.from_numpy(features).permute(2, 0, 1)[None])[0, 0]
    assert np.allclose(compute_log_odds(detector, features), expected, atol=1e-3)


@pytest.mark.slow
@pytest.mark.integration
@on_kernel
@pytest.mark.parametrize(
    "given",
    [{}, {"scale": 2.7, "color_fix": "adain"}, {"strength": 0.6, "adaptive": True, "keep_tones": True}, {"fast": True}],
)
def test_lite_agrees(given):
    options, image = UpscaleOptions(**{"scale": 4} | given), with_text() * np.uint16(257)
    ours, theirs = (
        load_upscaler("lite", options, device="cpu", precision="fp32", engine=one) for one in ("kernel", "torch")
    )
    assert not ours.uses_torch and np.abs(ours([image])[0] / 257 - theirs([image])[0] / 257).max() < 0.5
