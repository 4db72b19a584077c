"""`--faces` and `models pull faces`, with the real detector and restorers of seeded weights."""

import shutil
from unittest.mock import Mock

import cv2
import numpy as np
import pytest
import torch
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from image_core.models.download import faces
from image_core.networks.community.face_network import FaceNetwork, read_face_network
from image_core.storage.files import sha256
from osediff_video import UpscaleOptions, upscale_image
from osediff_video.images.image_file import read_image
from osediff_video.stages.faces.build import IMAGE_PIXELS
from osediff_video.stages.faces.detection import Detector
from osediff_video.stages.faces.suitability import weigh_faces
from tests.osediff_video import test_chain as runs
from tests.support.hub_server import serving
from tests.support.photographs import draw_photograph
from tests.support.tiny_compact import write_clip

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True)
def _own_models(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("platformdirs.user_data_path", lambda *_, **__: tmp_path / "osediff")
    monkeypatch.setitem(runs.ENVIRONMENT, "XDG_DATA_HOME", str(tmp_path))


@pytest.fixture
def detect(shared):
    faces.get_folder().mkdir(parents=True)
    shutil.copy(shared / "data/peers" / faces.DETECTOR, faces.get_folder())
    return Detector(faces.find_file(faces.DETECTOR), IMAGE_PIXELS)


@pytest.fixture
def portrait(shared):
    return cv2.resize(read_image(shared / "data/faces/000.jpg").image, (64, 80), interpolation=cv2.INTER_AREA)


def write_restorer():
    """Write an x1 model that adds the horizontal slope of its input."""
    slope = torch.zeros(3, 3, 3, 3)
    same = torch.zeros(3, 3, 3, 3)
    for channel in range(3):
        slope[channel, channel, 1] = torch.tensor([-1, 0, 1])
        same[channel, channel, 1, 1] = 1
    weights = {f"body.{index}.weight": one for index, one in enumerate([slope, torch.ones(3), same])}
    torch.save(weights | {f"body.{index}.bias": torch.zeros(3) for index in (0, 2)}, "restorer.pth")
    return "restorer.pth"


def refuse(*words):
    outcome = CliRunner().invoke(cli, words)
    assert outcome.exit_code == 1
    return outcome.output


def test_the_models_are_pulled_verified_and_removed(tmp_path, monkeypatch):
    Image.fromarray(draw_photograph()).save("in.png")
    assert "models pull faces" in refuse("image", "in.png", "--faces")
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_OFFLINE", False)
    served = tmp_path / "served"
    (served / "files").mkdir(parents=True)
    with serving(served) as server:
        for name in faces.HASHES:
            (served / "files" / name).write_text(name)
            monkeypatch.setitem(faces.HASHES, name, sha256(served / "files" / name))
            monkeypatch.setitem(faces.URLS, name, f"{server.address}/files/{name}")
        assert "Apache-2.0" in runs.call(["models", "pull", "faces"])
        faces.find_file(faces.RESTORER).write_text("damaged")
        assert "does not match" in refuse("models", "verify", "faces")
        runs.call(["models", "pull", "faces"])
    assert "match their hashes" in runs.call(["models", "verify", "faces"])
    assert "cannot be read" in refuse("image", "in.png", "--faces")
    assert "add --faces" in refuse("image", "in.png", "--model", "faces")
    runs.call(["models", "remove", "faces", "--yes"])
    assert "installed: no" in runs.call(["models", "show", "faces"])


@pytest.mark.usefixtures("detect")
def test_only_faces_change_and_the_warning_comes_once(portrait, tmp_path):
    images = {"face": portrait, "none": draw_photograph()}
    for name, image in images.items():
        Image.fromarray(image).save(f"{name}.png")
    said = runs.call(["image", "face.png", "none.png", "--scale", "2", "--faces", write_restorer()])
    assert said.count("likeness") == 1
    assert "face_x2.png (128x160)" in said
    changed = {
        name: (read_image(tmp_path / f"{name}_x2.png").image != upscale_image(image, scale=2)).mean()
        for name, image in images.items()
    }
    assert 0 < changed["face"] < 0.4
    assert changed["none"] == 0


@pytest.mark.parametrize("architecture", ["RestoreFormer", "GFPGAN"])
def test_a_network_that_returns_its_range_changes_nothing(architecture, tmp_path):
    descriptor = Mock(side_effect=lambda face: face.clamp(0, 1), model=lambda face, **_: [face.clamp(-1, 1)])
    descriptor.eval.return_value = descriptor
    descriptor.architecture.id = architecture
    assert np.array_equal(FaceNetwork(descriptor, tmp_path, "cpu")(draw_photograph()), draw_photograph())


def test_a_cartoon_is_left_alone(detect, shared):
    cartoon = read_image(shared / "data/bench/RealSRSet_noref/comic3.png").image
    assert [face.weight for face in weigh_faces(cartoon, detect(cartoon, 1, 4), 4)] == [0]


@pytest.mark.slow
def test_crowds_large_faces_and_anamorphic_ones_are_found(detect, portrait):
    crowd = np.tile(portrait, (10, 20, 1))
    assert sum(face.weight > 0 for face in weigh_faces(crowd, detect(crowd, 1, 1), 1)) == 200
    face = detect(portrait, 1, 1)[0]
    large = detect(cv2.resize(portrait, None, fx=16, fy=24), 1.5, 2)[0]
    assert np.abs(large.landmarks / 24 - face.landmarks).max() < 0.2 * face.eye_distance


@pytest.mark.usefixtures("detect")
@pytest.mark.slow
@pytest.mark.parametrize("run", [runs.by_segments, runs.killed_and_resumed])
def test_every_kind_of_run_gives_the_same_bits(run, portrait, tmp_path):
    write_clip(tmp_path / "in.mkv", [np.roll(portrait, round(6 * np.sin(number / 5)), 1) for number in range(56)])
    words = ["--faces", write_restorer()]
    whole = runs.in_one_run(tmp_path / "whole.mkv", words)
    assert run(tmp_path / "parts.mkv", words) == whole
    assert runs.in_one_run(tmp_path / "plain.mkv", []) != whole


@pytest.mark.usefixtures("detect")
@pytest.mark.slow
def test_restoreformer_is_the_default(portrait):
    from spandrel.architectures.RestoreFormer import RestoreFormer

    torch.manual_seed(0)
    torch.save({"params": RestoreFormer().state_dict()}, faces.get_folder() / faces.RESTORER)
    faint = portrait // 4 + 96  # near what random weights draw, which would otherwise count as covering the face
    result = upscale_image(faint, options=UpscaleOptions(2, faces=True))
    assert 0 < (result != upscale_image(faint, scale=2)).mean() < 0.4


@pytest.mark.slow
def test_gfpgan_gets_its_own_range_and_no_fresh_noise(tmp_path):
    from spandrel.architectures.GFPGAN import GFPGAN

    torch.manual_seed(0)
    model = GFPGAN(out_size=512, channel_multiplier=2, input_is_latent=True, different_w=True, sft_half=True)
    state = {name: value + 0.1 * (value.numel() == 1) for name, value in model.state_dict().items()}  # noise weights
    torch.save({"params_ema": state}, tmp_path / "gfpgan.pth")
    network = read_face_network(tmp_path / "gfpgan.pth", "cpu")
    inputs = []
    network.descriptor.model.register_forward_pre_hook(lambda _, given: inputs.extend(given))
    face = draw_photograph(0, 512, 512)
    assert np.array_equal(network(face), network(face))
    assert inputs[0].min() == -1
