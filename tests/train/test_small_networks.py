"""The detectors of small text and faces learn from nothing, each by one command."""

import cv2
import numpy as np
import pytest
import torch
from PIL import ImageFont

from image_core.storage.tensors import read_safetensors
from train.networks.detector import DetectorNetwork
from train.small_networks import face_pages, small_faces, small_print
from train.small_networks.print_pages import NO, YES, draw_page


@pytest.fixture(scope="module")
def material(tmp_path_factory):
    """A folder with an image and a font."""
    folder = tmp_path_factory.mktemp("material")
    clouds = cv2.GaussianBlur(np.random.default_rng(0).normal(128, 500, (400, 400, 3)), (0, 0), 3)
    cv2.imwrite(str(folder / "clouds.png"), clouds.clip(0, 255).astype(np.uint8))
    (folder / "font.ttf").write_bytes(ImageFont.load_default(10).font_bytes)
    return folder


@pytest.mark.integration
@pytest.mark.slow
def test_the_detector_learns_where_print_is(material, tmp_path):
    small_print.main([str(material), str(material), str(tmp_path / "out"), "--pages", "30", "--steps", "200"])
    network, rng = DetectorNetwork(small_print.TEXT).requires_grad_(False), np.random.default_rng(1)
    network.load_state_dict(read_safetensors(tmp_path / "out"))
    pages = [draw_page([material / "clouds.png"], [material / "font.ttf"], rng) for _ in range(12)]
    lumas, labels = (torch.from_numpy(np.stack(each)) for each in zip(*pages, strict=True))
    odds = network(small_print.view(lumas / 127.5 - 1, labels, 0)[0])[:, 0]
    assert odds[labels == YES].mean() > odds[labels == NO].mean() + 0.5


@pytest.mark.slow
def test_the_detector_learns_where_faces_are(material, tmp_path):
    face = cv2.circle(np.zeros((200, 200, 3), np.uint8), (100, 100), 45, (90, 140, 220), -1)
    cv2.imwrite(str(tmp_path / "face.png"), face)
    (tmp_path / "clouds.png").write_bytes((material / "clouds.png").read_bytes())
    (table := tmp_path / "faces.csv").write_text("file,x,y,width\nface.png,100,100,90\n")
    small_faces.main([str(tmp_path), str(table), str(tmp_path / "out"), "--pages", "16", "--steps", "120"])
    network, rng = DetectorNetwork(small_faces.FACES).requires_grad_(False), np.random.default_rng(1)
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


def test_a_folder_without_images_is_named(tmp_path):
    with pytest.raises(SystemExit, match="no images here"):
        small_print.main([str(tmp_path)] * 3)
