"""A small face keeps its eyes and its mouth. The finder has learnt from none of these images."""

import cv2
import numpy as np
import pytest

from image_core.images import resize_bicubic
from image_core.local_strength.detectors import find_faces
from osediff_video import load_upscaler
from osediff_video.images.image_file import read_image


def kodak(shared, number, scale):
    image = read_image(shared / "data" / "val" / "kodak24" / f"kodim{number:02}.png").image
    return cv2.resize(image, None, fx=scale, fy=scale, interpolation=cv2.INTER_AREA)


@pytest.mark.parametrize("scale", [0.15, 0.25])
def test_lite_leaves_a_small_face_nearly_as_it_came_and_sharpens_the_rest(shared, scale, monkeypatch):
    image, model = kodak(shared, 18, scale), load_upscaler("lite")
    x, y = (round(4 * scale * place) for place in (268, 195))
    face, (result,) = np.s_[y - 12 : y + 12, x - 12 : x + 12], model([image])
    monkeypatch.setattr(model.model, "protects_detail", False)
    plain, (whole,) = resize_bicubic(image, *result.shape[:2]).astype(int), model([image])
    assert np.abs(result - plain)[face].mean() < 0.5 * np.abs(whole - plain)[face].mean()
    assert (result == whole).mean() > 0.9


def test_little_else_is_taken_for_a_face(shared):
    found = [find_faces(kodak(shared, number, 0.25)).mean() for number in (1, 2, 3, 6, 7, 8, 13, 23)]
    assert np.mean(found) < 0.01


@pytest.mark.parametrize("size", [(1, 1), (3, 18), (33, 30)])
@pytest.mark.parametrize("colour", [(0, 0, 0), (255, 255, 255), (200, 150, 120), (0, 0, 255)])
def test_a_plain_colour_is_no_face(size, colour):
    assert not find_faces(np.full((*size, 3), colour, np.uint8)).any()
