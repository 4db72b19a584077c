"""The fusion and the finders of small print and faces learn from nothing, each by one command."""

import cv2
import numpy as np
import pytest
import torch
from PIL import ImageFont

from image_core.local_strength.finder import Finder
from image_core.storage.tensors import read_safetensors
from osediff_video.temporal.fusion_network import WEIGHTS, networks
from osediff_video.temporal.planes import moved
from train.small_networks import face_pages, fusion, shot_pool, small_faces, small_print
from train.small_networks.print_pages import NO, YES, draw_page


@pytest.fixture(scope="module")
def material(tmp_path_factory):
    """A folder with an image and a font."""
    folder = tmp_path_factory.mktemp("material")
    clouds = cv2.GaussianBlur(np.random.default_rng(0).normal(128, 500, (400, 400, 3)), (0, 0), 3)
    cv2.imwrite(str(folder / "clouds.png"), clouds.clip(0, 255).astype(np.uint8))
    (folder / "font.ttf").write_bytes(ImageFont.load_default(10).font_bytes)
    return folder


@pytest.fixture
def pan(material, tmp_path, monkeypatch):
    """A pool of one shot, in which the camera pans."""
    image = cv2.imread(str(material / "clouds.png"))
    frames = np.stack([image[3 * n :, 5 * n :][:288, :288] for n in range(17)])
    monkeypatch.setattr(shot_pool, "draw_shot", lambda *_: frames)
    return shot_pool.fill_pool(tmp_path, [], 1)


def test_the_motion_leads_to_the_frame_before_there_and_back_and_mirrored(pan):
    moments = shot_pool.draw_batch(pan, 6, 96, np.random.default_rng(0))
    for before, now in zip([moments[-1], *moments], moments, strict=False):
        along = moved(before.truth, now.motion, "bicubic")
        left, all_of_it = ((one - now.truth)[..., 16:-16, 16:-16].abs().mean() for one in (along, before.truth))
        assert left < all_of_it / 4


@pytest.mark.slow
def test_the_estimate_learns_to_be_truer(pan):
    torch.manual_seed(0)
    network, shots = networks()["lite"], shot_pool.draw_batch(pan, 2, 48, np.random.default_rng(0))
    descent = fusion.Descent(network)
    descent.set_rate(1e-3)
    gains = [fusion.learn_shots(network, shots, 0, None, descent) for _ in range(12)]
    assert gains[-1] > gains[0] + 0.3


@pytest.mark.slow
def test_the_fusion_goes_on_to_the_bits_of_a_run_that_was_not_interrupted(material, tmp_path, monkeypatch):
    def run(name):
        fusion.main([str(material), str(tmp_path / name), "--shots", "3", "--rounds", "1", "2"])
        return tmp_path / name / WEIGHTS.name

    def twice(*given):
        if next(rounds) == 2:
            raise KeyboardInterrupt
        return shot_pool.draw_batch(*given)

    whole, rounds = run("whole"), iter(range(4))  # no round is done again
    monkeypatch.setattr(fusion, "SAVED_EVERY", 1)
    monkeypatch.setattr(fusion, "draw_batch", twice)
    with pytest.raises(KeyboardInterrupt):
        run("parts")
    assert run("parts").read_bytes() == whole.read_bytes()
    assert read_safetensors(whole).keys() == read_safetensors(WEIGHTS).keys()


@pytest.mark.slow
def test_the_finder_learns_where_print_is(material, tmp_path):
    small_print.main([str(material), str(material), str(tmp_path / "out"), "--pages", "30", "--steps", "200"])
    network, rng = Finder(small_print.SHAPE).requires_grad_(False), np.random.default_rng(1)
    network.load_state_dict(read_safetensors(tmp_path / "out"))
    pages = [draw_page([material / "clouds.png"], [material / "font.ttf"], rng) for _ in range(12)]
    lumas, labels = (torch.from_numpy(np.stack(each)) for each in zip(*pages, strict=True))
    odds = network(lumas[:, None] / 127.5 - 1)[:, 0]
    assert odds[labels == YES].mean() > odds[labels == NO].mean() + 0.5


@pytest.mark.slow
def test_what_is_known_stays_while_models_are_served(material, tmp_path):
    fusion.main([str(material), str(tmp_path), "--shots", "1", "--rounds", "2", "1"])
    first, second = (torch.load(tmp_path / f"stage-{number}.pt")["weights"] for number in (1, 2))
    changed = {tuple(name.split(".")[:2]) for name in first if not torch.equal(first[name], second[name])}
    assert changed == {("lite", "showing")}


@pytest.mark.slow
def test_the_finder_learns_where_faces_are(material, tmp_path):
    face = cv2.circle(np.zeros((200, 200, 3), np.uint8), (100, 100), 45, (90, 140, 220), -1)
    cv2.imwrite(str(tmp_path / "face.png"), face)
    (tmp_path / "clouds.png").write_bytes((material / "clouds.png").read_bytes())
    (table := tmp_path / "faces.csv").write_text("file,x,y,width\nface.png,100,100,90\n")
    small_faces.main([str(tmp_path), str(table), str(tmp_path / "out"), "--pages", "16", "--steps", "120"])
    network, rng = Finder(small_faces.SHAPE).requires_grad_(False), np.random.default_rng(1)
    network.load_state_dict(read_safetensors(tmp_path / "out"))
    pages = [face_pages.draw_crowd(*small_faces.read_heads(tmp_path, table), rng) for _ in range(6)]
    images, labels = (torch.from_numpy(np.stack(each)) for each in zip(*pages, strict=True))
    seen, labels = small_faces.view(images / 127.5 - 1, labels, 1)
    odds = network(seen)[:, 0]
    assert odds[labels == YES].mean() > odds[labels == NO].mean() + 2


@pytest.mark.parametrize("rows", ["", "a.png,1,2", "a.png,left,2,3", "clouds.png,9,9,9"])
def test_a_table_of_faces_that_teaches_nothing_is_named(material, tmp_path, rows):
    (table := tmp_path / "faces.csv").write_text(f"file,x,y,width\n{rows}")
    with pytest.raises(SystemExit, match=r"faces\.csv"):
        small_faces.main([str(material), str(table), str(tmp_path / "out")])


@pytest.mark.parametrize(("command", "paths"), [(fusion, 2), (small_print, 3)])
def test_a_folder_without_images_is_named(command, paths, tmp_path):
    with pytest.raises(SystemExit, match="no images here"):
        command.main([str(tmp_path)] * paths)
