"""The stage of `--faces`, with stand-ins for the detector and the restorer."""

from dataclasses import replace
from unittest.mock import Mock

import cv2
import numpy as np
import pytest

from osediff_video import Frame
from osediff_video.planes.picture import FOR_RGB
from osediff_video.stages.faces.alignment import TEMPLATE, Face, add_details, crop_face
from osediff_video.stages.faces.stage import Faces
from osediff_video.stages.faces.suitability import weigh_faces
from osediff_video.types import Planes
from tests.support.photographs import draw_photograph
from tests.support.stages import through

TEXTURE = cv2.GaussianBlur(np.random.default_rng(0).normal(0, 40, (160, 160)), (0, 0), 1.2)
SHARP = np.uint8(draw_photograph(0, 160, 160) / 4 + 90 + TEXTURE[..., None])
SOFT = cv2.GaussianBlur(SHARP, (0, 0), 1.5)
MIDDLE = np.s_[60:105, 62:98]


def place_face(centre=80 + 80j, edge=110, aspect=1.0):
    return Face(centre + edge * (TEMPLATE - 0.5 - 0.5j), aspect, 0.95)


FACE = place_face()


def return_truth(_):
    return crop_face(SHARP, FACE, 512)


def restore(images, restorer=return_truth, detect=lambda *_: [FACE], strength=1, **span):
    stage = Faces(detect, restorer, lambda _: strength)
    return np.float32([frame.image for frame in through(stage, map(Frame, images), **span)])


@pytest.mark.parametrize("face", [FACE, place_face(5 + 150j), place_face(edge=90 + 50j), place_face(aspect=1.4)])
@pytest.mark.parametrize("unit", [np.uint8(1), np.uint16(257)])
def test_the_identity_changes_nothing(face, unit):
    restorer = Mock(side_effect=np.copy)
    assert (restore([SOFT * unit] * 3, restorer, lambda *_: [face]) == SOFT * unit).all()
    assert restorer.called


@pytest.mark.parametrize("face", [FACE, place_face(edge=90 + 50j), place_face(112 + 80j, aspect=1.4)])
def test_the_true_face_lands_on_its_place(face):
    (result,) = restore([SOFT], lambda _: crop_face(SHARP, face, 512), lambda *_: [face])
    assert (result - SHARP)[MIDDLE].std() < 0.3 * (np.float32(SOFT) - SHARP)[MIDDLE].std()
    assert (result[:20] == SOFT[:20]).all()


def test_tones_and_colours_stay_the_pictures():
    change = restore([SOFT], lambda face: return_truth(face) + np.uint8([30, 15, 0]))[0] - SOFT
    assert change[MIDDLE].std() > 3
    assert abs(change[MIDDLE].mean()) < 0.5
    assert np.ptp(change, axis=2).max() <= 1


def test_planes_get_the_same_detail_as_rgb():
    details = [(FACE, np.full((64, 64), 10, np.float32))]
    planes = Planes.from_rgb(SOFT, 10, FOR_RGB)
    result = add_details(Frame(planes=planes), details)
    assert result.planes.u is planes.u
    assert (result.image / 257 - planes.rgb / 257)[MIDDLE] == pytest.approx(10 * FACE.weight, abs=0.3)


def test_the_strength_scales_the_detail():
    assert np.abs(restore([SOFT], strength=0.5) - (restore([SOFT]) + SOFT) / 2).max() <= 1


def test_what_covers_a_face_stays():
    covered = SOFT.copy()
    covered[90:120, 65:90] = 40
    change = restore([covered])[0] - covered
    assert np.abs(change[90:120, 65:90]).max() <= 2
    assert change[55:75, 62:98].std() > 3


def test_unsuitable_faces_are_skipped():
    def weigh(*faces, image=SOFT, factor=1):
        return weigh_faces(image, faces, factor)[0].weight

    assert weigh(FACE) == 1
    assert weigh(FACE, factor=6) == 0
    assert weigh(replace(FACE, weight=0.6)) == 0
    assert weigh(replace(FACE, landmarks=FACE.landmarks + np.array([0, 0, 15, 0, 0]))) == 0
    assert weigh(FACE, place_face(110 + 80j)) == 0
    assert weigh(place_face(edge=300), image=SHARP) == 0
    assert weigh(place_face(edge=300), image=cv2.GaussianBlur(SHARP, (0, 0), 3)) == 1


def test_an_unsteady_restorer_runs_rarely_and_hardly_flickers():
    random = np.random.default_rng(0)

    def invent(face):
        return np.uint8(face + cv2.resize(random.normal(0, 8, (96, 96)), (512, 512))[..., None])

    def detect(*_):
        return [replace(FACE, landmarks=FACE.landmarks + random.normal(0, 0.5, 10).view(complex))]

    restorer = Mock(side_effect=invent)
    tracked = restore([SOFT] * 17, restorer, detect)
    alone = [restore([SOFT], invent, detect)[0] for _ in range(4)]
    assert restorer.call_count <= 17 / 3
    assert np.diff(tracked, axis=0).std() < 0.5 * np.diff(alone, axis=0).std()
    assert (tracked - SOFT).std() > 0.5 * np.subtract(alone, SOFT).std()


def test_a_blink_between_anchors_gets_no_open_eye():
    eye = np.s_[73:81, 60:73]
    shut = SOFT.copy()
    shut[eye] += 40
    results = restore([SOFT, SOFT, shut, SOFT, SOFT])
    assert (results[2] - shut)[eye].std() < 0.2 * (results[1] - SOFT)[eye].std()


def test_a_face_fades_in_and_out():
    detect = Mock(side_effect=[[]] * 2 + [[FACE]] * 11 + [[]] * 2)
    amounts = (restore([SOFT] * 15, detect=detect) - SOFT).std((1, 2, 3))
    assert amounts[1] == amounts[-2] == 0
    assert np.abs(np.diff(amounts)).max() < 0.3 * amounts.max()


@pytest.mark.slow
@pytest.mark.integration
def test_a_segment_continues_the_previous_one_without_a_jump():
    def sharpen(face):
        return cv2.addWeighted(face, 2, cv2.blur(face, (15, 15)), -1, 0)

    images = [np.roll(SOFT, shift, 1) for shift in range(20)]
    resumed = restore(images, sharpen, segment=15, start=15)
    assert np.array_equal(resumed, restore(images, sharpen, segment=15)[15:])
    assert np.abs(resumed - restore(images, sharpen)[15:]).max() <= 1
