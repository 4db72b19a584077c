"""A small face keeps its eyes and its mouth. The finder has learnt from none of these images."""

import cv2
import numpy as np
import pytest

from image_core.images import resize_bicubic
from image_core.networks.local_strength.detectors import find_faces, find_larger_faces
from image_core.upscalers.added_detail import weigh_detail
from osediff_video import UpscaleOptions, load_upscaler
from osediff_video.images.image_file import read_image

HALF_FOUND = pytest.mark.xfail(strict=True, reason="the detector doubts this face: 0.65 of the detail stays")
FALSE_FACES = pytest.mark.xfail(strict=True, reason="windows and parrots pass for faces: 3 % of the area")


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


@pytest.mark.parametrize("eyes_px", [pytest.param(6, marks=HALF_FOUND), 9, 12, 14])
@pytest.mark.parametrize("is_region", [False, True])
def test_best_adds_little_detail_to_the_eyes_of_a_small_face(shared, eyes_px, is_region):
    scale = eyes_px / 160
    image = kodak(shared, 4, scale)
    row, left, right = (round(scale * place) for place in (350, 205, 365))
    eyes = np.s_[row - 1 : row + 2, left : right + 1]
    size = 4 * image.shape[0], 4 * image.shape[1]
    weight = weigh_detail(image, size, UpscaleOptions(deblock=0.7), True, [eyes] * is_region).weight
    assert weight[eyes].mean() < 0.4
    assert weight.max() == 1


@pytest.mark.parametrize("find", [find_faces, pytest.param(find_larger_faces, marks=FALSE_FACES)])
def test_little_else_is_taken_for_a_face(shared, find):
    found = [find(kodak(shared, number, 0.25)).mean() for number in (1, 2, 3, 6, 7, 8, 13, 23)]
    assert np.mean(found) < 0.01


@pytest.mark.parametrize("size", [(1, 1), (3, 18), (33, 30)])
@pytest.mark.parametrize("colour", [(0, 0, 0), (255, 255, 255), (200, 150, 120), (0, 0, 255)])
def test_a_plain_colour_is_no_face(size, colour):
    assert not find_faces(np.full((*size, 3), colour, np.uint8)).any()
    assert not find_larger_faces(np.full((*size, 3), colour, np.uint8)).any()
