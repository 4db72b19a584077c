"""`--grain`: its amount, where it goes, and that it changes nothing else."""

from pathlib import Path

import cv2
import numpy as np
import pytest

from osediff_video import Encoding, VideoOptions, upscale, upscale_frames
from tests.support.media_files import read
from tests.support.plain_resize import PlainResize
from tests.support.tiny_compact import write_clip

pytestmark = pytest.mark.integration


def textured(level=128):
    return (level + np.random.default_rng(0).normal(0, 2, (48, 64, 1))).round().astype(np.uint8).repeat(3, 2)


def added(images, **options):
    """Return what the options add to each frame, in 8-bit code values."""
    deep = [image * np.uint16(257) for image in images]
    plain, grainy = (
        np.array(list(upscale_frames(deep, model=PlainResize(2), video=VideoOptions(temporal="off", **more))), float)
        for more in ({}, options)
    )
    return (grainy - plain) / 257


@pytest.mark.parametrize("amount", [0.3, 1.5, 6])
def test_the_amount_is_the_deviation_in_the_midtones(amount):
    (grain,) = added([textured()], grain=amount)
    assert grain.std() == pytest.approx(amount, rel=0.05) and abs(grain.mean()) < 0.05 * amount
    assert np.ptp(grain, axis=2).max() < 0.01  # no colour


def test_shadows_and_highlights_get_less():
    dark, middle, bright = (added([textured(level)], grain=2).std() for level in (14, 128, 241))
    assert 0 < dark < 0.55 * middle and 0 < bright < 0.55 * middle


def test_bars_and_flat_graphics_get_none():
    image = textured()
    image[:12], image[28:, 32:] = 0, (40, 90, 200)
    (grain,) = added([image], grain=3)
    assert not grain[:20].any() and not grain[68:, 76:].any() and grain[32:48].std() > 2.5


def test_it_differs_from_frame_to_frame_and_repeats_from_run_to_run():
    first, second = added([textured()] * 2, grain=2)
    assert abs(np.corrcoef(first.ravel(), second.ravel())[0, 1]) < 0.05
    assert np.array_equal(added([textured()], grain=2)[0], first)


def test_auto_adds_it_to_a_face_but_not_to_its_bars():
    face = cv2.resize(cv2.imread(str(Path(__file__).parents[2] / "guards" / "face.png")), (160, 160))
    (grain,) = added([np.pad(face[..., ::-1], ((24, 24), (0, 0), (0, 0)))], grain="auto")
    assert 0.7 < grain[48:-48].std() < 1.2 and not grain[:44].any()


def test_auto_adds_none_to_a_noisy_drawing_or_to_strong_texture():
    draw, drawing = np.random.default_rng(0), np.full((120, 160, 3), 150, np.uint8)
    for x, y, *colour in draw.integers(30, 130, (6, 5)).tolist():
        cv2.circle(drawing, (x, y), 25, [2 * value - 20 for value in colour], -1)
        cv2.circle(drawing, (x, y), 25, (20, 20, 20), 1, cv2.LINE_AA)
    drawing = (drawing + draw.normal(0, 2, (120, 160, 1))).astype(np.uint8)
    assert added([drawing], grain=1).std() > 0.5 and not added([drawing], grain="auto").any()
    assert not added([draw.integers(0, 256, (48, 64, 3), np.uint8)], grain="auto").any()


def test_a_scene_may_have_its_own(tmp_path):
    (shots := tmp_path / "shots.toml").write_text(
        "[[shot]]\nstart = 0.04\ngrain = 3\n[[shot]]\nstart = 0.08\ngrain = 0\n"
    )
    assert added([textured()] * 3, grain=1, shots=str(shots)).std((1, 2, 3)) == pytest.approx([1, 3, 0], abs=0.15)


@pytest.mark.slow
@pytest.mark.parametrize("pix_fmt", ["yuv420p", "yuv422p10le"])
def test_planes_get_it_in_luma_alone(tmp_path, pix_fmt):
    source = write_clip(tmp_path / "in.mkv", [textured() + np.uint8([30, 0, 0])], pix_fmt)
    plain, grainy = (
        read(
            upscale(
                source, tmp_path / f"{n}.mkv", scale=2, video=VideoOptions(grain=n), encoding=Encoding("ffv1")
            ).target
        )[0].planes
        for n in (0, 2)
    )
    unit = 219 / 255 * 2 ** (plain.bit_depth - 8)
    assert (grainy.y.astype(int) - plain.y).std() / unit == pytest.approx(2, rel=0.1)
    assert np.abs(grainy.u.astype(int) - plain.u).max() <= 1 and (grainy.u != plain.u).mean() < 0.01


def test_blocks_that_a_codec_has_flattened_get_it_too():
    blocks = np.random.default_rng(0).integers(126, 130, (3, 4, 1), np.uint8)
    (grain,) = added([blocks.repeat(16, 0).repeat(16, 1).repeat(3, 2)], grain=3)
    assert grain[..., 0].reshape(6, 16, 8, 16).std((1, 3)).min() > 2


@pytest.mark.slow
def test_auto_does_not_change_with_a_subtitle():
    face = cv2.resize(cv2.imread(str(Path(__file__).parents[2] / "guards" / "face.png")), (160, 160))[..., ::-1].copy()
    boxed = cv2.rectangle(face.copy(), (4, 122), (156, 156), (30, 30, 30), -1)
    titled = cv2.putText(boxed, "Where to?", (10, 146), 0, 0.8, (255, 255, 255), 2)
    assert np.array_equal(*(added([image], grain="auto")[0, :200] for image in (face, titled)))
