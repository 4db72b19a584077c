"""A model behaves as its bundle describes it, whatever its name."""

import json
import shutil
from dataclasses import replace

import numpy as np
import pytest
from safetensors.numpy import load_file, save_file

from image_core.bundle import Bundle, inherit_description, read_bundle, write_config
from image_core.bundle.description import BUNDLED_ESTIMATORS
from image_core.errors import CheckpointError
from image_core.models.catalogue import EMBEDDED, find_model
from image_core.models.identity import weights_digest
from image_core.models.mixing import mix_models
from image_core.networks.compact.weights import ESTIMATOR_FILE, read_estimator
from osediff_video import load_upscaler, upscale_frames
from tests.support.tiny_lite import write_plain

BUNDLED = sorted(path.name for path in EMBEDDED.iterdir())
SINCE_0_5_0 = ("kind", "networks", "controls", "precision")


def copy_of(model, folder, without=(), **changes):
    shutil.copytree(EMBEDDED / model, folder)
    values = json.loads((folder / "bundle.json").read_text()) | changes
    (folder / "bundle.json").write_text(json.dumps({key: values[key] for key in values.keys() - set(without)}))
    return folder


def video_by(model):
    scene = np.random.default_rng(0).integers(0, 256, (12, 16, 3), np.uint8).repeat(3, 0).repeat(3, 1)
    frames = [np.ascontiguousarray(scene[:32, shift : shift + 40]) for shift in range(3)]
    return list(upscale_frames(frames, model=load_upscaler(str(model), device="cpu", precision="fp32")))


@pytest.mark.ci_cases("lite-x2-fast", "lite-x2-small")
@pytest.mark.integration
@pytest.mark.parametrize("model", BUNDLED)
def test_a_renamed_copy_gives_the_same_bits(model, tmp_path):
    assert np.array_equal(video_by(copy_of(model, tmp_path / "mine", name="mine")), video_by(model))


@pytest.mark.slow
@pytest.mark.integration
def test_a_mix_without_the_second_model_is_the_first(tmp_path):
    mixed = mix_models(find_model("lite"), find_model("lite-faithful"), 0, tmp_path / "mine")
    assert np.array_equal(video_by(mixed.path), video_by("lite"))


def test_a_mix_is_described_like_the_nearer_model(tmp_path):
    mix_models(find_model("lite"), find_model("lite-faithful"), 0.8, tmp_path / "mine")
    assert inherit_description(read_bundle(tmp_path / "mine").config) == inherit_description(
        find_model("lite-faithful").config
    )


@pytest.mark.slow
@pytest.mark.integration
def test_a_generator_that_was_fine_tuned_alone_mixes_with_its_cascade(tmp_path):
    mixed = mix_models(find_model("lite"), write_plain(tmp_path / "tuned"), 0.5, tmp_path / "mine")
    assert np.array_equal(video_by(mixed.path), video_by("lite"))


def test_a_mix_takes_in_every_network_that_both_models_have(tmp_path):
    other = copy_of("lite-x2", tmp_path / "other")
    weights = {key: value * 0 for key, value in load_file(other / "restoration.safetensors").items()}
    save_file(weights, other / "restoration.safetensors")
    write_config(other, read_bundle(other).config)
    mixed = mix_models(find_model("lite-x2"), read_bundle(other), 1, tmp_path / "mine")
    assert mixed.config.controls == find_model("lite-x2").config.controls
    assert not any(value.any() for value in load_file(mixed.file("restoration.safetensors")).values())


@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "is_cascade", "partner"),
    [("lite", False, "lite-x2"), ("lite-faithful", False, "lite-x2-faithful"), ("lite-cascade", True, None)],
)
def test_an_x4_bundle_of_an_earlier_release_is_described_as_it_behaved(name, is_cascade, partner, tmp_path):
    later, files = (*SINCE_0_5_0, "partner", "hold", "setting_of"), find_model("lite").config.files
    files = {file: digest for file, digest in files.items() if is_cascade or not file.startswith("network.")}
    before = read_bundle(copy_of("lite", tmp_path / "old", later, name=name, files=files))
    assert (before.config.kind == "cascade", before.config.partner) == (is_cascade, partner)
    assert len(video_by(before.path)) == 3


@pytest.mark.parametrize("model", [name for name in BUNDLED if "x2" in name])
def test_a_bundle_of_an_earlier_release_is_described_as_it_behaved(model, tmp_path):
    before = read_bundle(copy_of(model, tmp_path / "old", (*SINCE_0_5_0, "partner", "fusion_head", "hold")))
    now = find_model(model)
    formerly = {"precision": "fp32"}  # only the bundled ones are known to bear fp16
    assert (before.kind, inherit_description(before.config)) == (now.kind, inherit_description(now.config) | formerly)
    assert weights_digest(before) == weights_digest(now)


@pytest.mark.parametrize(
    ("change", "named"),
    [
        ({"kind": "lite"}, "autoencoder"),
        ({"kind": "other"}, "kind"),
        ({"networks": ["network", "absent"]}, "absent.safetensors"),
        ({"controls": ["sharpen"]}, "controls"),
        ({"kind": ["compact"]}, "kind"),
        ({"files": 3}, "files"),
        ({"name": []}, "name"),
        ({"grain": "yes"}, "grain"),
    ],
)
def test_a_wrong_description_is_refused(change, named, tmp_path):
    with pytest.raises(CheckpointError, match=named):
        read_bundle(copy_of("lite-x2-fast", tmp_path / "mine", **change))


def test_a_bundle_lists_its_controls(tmp_path):
    assert load_upscaler(write_plain(tmp_path / "plain").path).controls == ()
    folder = copy_of("lite-x2-fast", tmp_path / "mine", controls=["denoise"])
    assert read_bundle(folder).config.controls == ("denoise",)


def test_a_bundle_with_an_earlier_bundled_estimator_keeps_its_identity_and_runs_the_newest():
    bundle = find_model("lite-x2")
    assert bundle.config.files[ESTIMATOR_FILE.name] == BUNDLED_ESTIMATORS[-1]
    files = bundle.config.files | {ESTIMATOR_FILE.name: BUNDLED_ESTIMATORS[0]}
    earlier = Bundle(bundle.path / "elsewhere", replace(bundle.config, files=files))
    own = Bundle(bundle.path, replace(bundle.config, files=files | {ESTIMATOR_FILE.name: 64 * "0"}))
    assert weights_digest(earlier) == weights_digest(bundle) != weights_digest(own)
    assert np.array_equal(read_estimator(earlier).arrays["amounts.bias"], read_estimator(bundle).arrays["amounts.bias"])
