"""Brightness, white balance and saturation: their curves, `auto`, the suggestions, and whole jobs."""

import re

import numpy as np
import pytest

from image_core.errors import MediaError
from osediff_video import UpscaleOptions, VideoOptions, upscale, upscale_frames, upscale_image
from osediff_video.color.correction import GAMMA, LUMA, Correction, apply_correction
from osediff_video.color.fading import sample_tones
from osediff_video.color.lighting import is_clearly_dark, is_clearly_tinted, measure_balance, measure_correction
from osediff_video.images.image_file import read_image
from osediff_video.workflow.inspect.look_advice import suggest_look_options
from tests.support.media_files import write_video

GREYS = np.arange(256, dtype=np.uint8)[None, :, None].repeat(3, 2)


def draw_scene(seed=0, size=(96, 128)):
    """Return patches of muted colours, with greys and a white among them."""
    rng = np.random.default_rng(seed)
    patches = rng.uniform(0.15, 0.8, (12, 16, 1)) * rng.uniform(0.72, 1.12, (12, 16, 3))
    patches[4:6, 4:6] = 0.9
    return np.rint(255 * np.kron(patches, np.ones((size[0] // 12, size[1] // 16, 1)))).astype(np.uint8)


def light(image, stops=0.0, warmth=0.0):
    gains = 2 ** (stops + np.array([0, -warmth / 2, -warmth]) + min(warmth, 0))
    return np.rint(image * gains ** (1 / GAMMA)).clip(0, 255).astype(np.uint8)


def correct(image, **values):
    return upscale_image(image, model="none", options=UpscaleOptions(1, **values))


@pytest.mark.parametrize("brightness", [-3, -0.4, 0, 1, 3])
@pytest.mark.parametrize("warmth", [-3, -1, 0, 2])
def test_black_and_white_stay_and_tones_keep_their_order(brightness, warmth):
    result = apply_correction(GREYS, Correction(brightness, warmth, saturation=1))[0].astype(int)
    assert not result[0].any() and (result[-1] == 65535).all() and (np.diff(result, axis=0) >= 0).all()


def test_the_numbers_are_stops_of_light():
    def measure_light(**values):
        return (apply_correction(GREYS, Correction(**values))[0, 40] / 65535) ** GAMMA

    before = measure_light()
    assert measure_light(brightness=1) == pytest.approx(2 * before, rel=0.03)
    red, _, blue = cooled = measure_light(warmth=-1)
    assert blue / red == pytest.approx(2, rel=0.03) and LUMA @ cooled == pytest.approx(before[0], rel=0.03)


def test_saturation_scales_the_colours_and_keeps_the_luma():
    scene = draw_scene()
    grey = correct(scene, saturation=0).astype(float)
    vivid = correct(scene, saturation=1.5)
    assert np.ptp(grey, axis=2).max() == 0 and np.abs(grey[..., 0] - scene @ LUMA).max() < 1
    assert np.abs(vivid - grey - 1.5 * (scene - grey)).max() < 2


@pytest.mark.parametrize("stops", [0, -1, -2])
def test_auto_undoes_dim_light(stops):
    scene = draw_scene()
    result = correct(light(scene, stops), brightness="auto")
    assert result.mean() == pytest.approx(scene.mean(), rel=0.15) and result.std() > 0.8 * scene.std()


@pytest.mark.parametrize("warmth", [0, 1.5, -1.5])
def test_auto_undoes_coloured_light(warmth):
    result = correct(light(draw_scene(), warmth=warmth), white_balance="auto").mean((0, 1))
    assert result / result.mean() == pytest.approx(1, abs=0.04)


@pytest.mark.parametrize("value", [0, 255])
def test_auto_leaves_a_blank_picture_alone(value):
    blank = np.full((32, 32, 3), value, np.uint8)
    assert np.array_equal(correct(blank, brightness="auto", white_balance="auto"), blank)


def test_a_night_is_not_called_dark_and_stays_a_night():
    night = light(draw_scene(), -6)
    night[20:26, 30:90] = 250
    assert not is_clearly_dark(sample_tones(night)) and np.median(correct(night, brightness="auto")) < 50


def test_only_a_dark_or_tinted_picture_gets_a_suggestion():
    def suggest(image):
        return [words for words, _ in suggest_look_options([image])]

    assert suggest(draw_scene()) == []
    assert suggest(light(draw_scene(), -3)) == ["--brightness auto"]
    room = draw_scene()
    room[64:, 20:50] = 190, 120, 80  # wood
    assert suggest(room) == [] and suggest(light(room, warmth=1.6)) == ["--white-balance auto"]


def test_no_reference_photograph_is_called_dark_or_tinted(shared):
    for path in sorted((shared / "data" / "val").rglob("*.png")):
        tones = sample_tones(read_image(path).image)
        assert not is_clearly_dark(tones) and not is_clearly_tinted(tones), path
        assert measure_correction(tones).brightness < 1, path


@pytest.mark.parametrize("part", [np.s_[:], np.s_[40:170, 55:170]], ids=["whole", "face"])
def test_auto_leaves_well_lit_people_alone(shared, part):
    paths = sorted((shared / "data" / "faces").glob("*.jpg"))[1::2]  # the others were tuned on
    moves = [np.hypot(*measure_balance(sample_tones(read_image(path).image[part]))) for path in paths]
    assert np.mean(np.array(moves) >= 0.5) <= 0.1


def test_casts_on_photographs_are_undone_and_suggested(shared):
    images = [read_image(path).image[::4, ::4] for path in sorted((shared / "data" / "val").rglob("*.png"))[1::2]]
    suggested = []
    for cast in ((1, 0.7, 0.35), (0.65, 1, 0.6), (0.45, 0.7, 1)):
        samples = [sample_tones(np.uint8(image * np.power(cast, 1 / GAMMA))) for image in images]
        red, green, blue = np.log2(cast)
        needed = np.array([blue - red, green - (red + blue) / 2])
        assert np.mean([measure_balance(tones) for tones in samples], axis=0) @ needed > 0.4 * needed @ needed
        suggested += map(is_clearly_tinted, samples)
    assert np.mean(suggested) >= 0.5


def test_the_numbers_of_auto_reproduce_an_image():
    scene = np.uint8(draw_scene() * np.array([0.5, 0.55, 0.4]))
    said = []
    options = UpscaleOptions(1, brightness="auto", white_balance="auto")
    result = upscale_image(scene, model="none", options=options, report=said.append)
    numbers = {flag.replace("-", "_"): float(value) for flag, value in re.findall(r"--(\S+) (\S+)", " ".join(said))}
    assert numbers["tint"] > 0.3 and np.array_equal(correct(scene, **numbers), result)
    without_tint = correct(scene, brightness="auto", white_balance="auto", tint=0)
    assert np.array_equal(without_tint, correct(scene, **numbers | {"tint": 0}))


@pytest.mark.integration
@pytest.mark.parametrize("model", ["none", "lite-x2-small"])
def test_frames_get_the_correction_of_images(model):
    scene = light(draw_scene(), -2, 1)
    options = UpscaleOptions(2, brightness=1.5, white_balance=-1, saturation=1.3)
    *_, last = upscale_frames([scene] * 3, model=model, options=options)
    expected = upscale_image(scene, model="none", options=options)
    assert np.abs(last[8::16, 8::16].astype(int) - expected[8::16, 8::16]).mean() < 2  # the middle of each patch


@pytest.mark.parametrize("values", [{"brightness": 1}, {"white_balance": "auto"}, {"tint": 1}, {"saturation": 0}])
def test_hdr_is_refused(shared, tmp_path, values):
    with pytest.raises(MediaError, match="SDR"):
        upscale(shared / "cases" / "hdr10.mkv", tmp_path / "out.mkv", model="none", options=UpscaleOptions(1, **values))


@pytest.mark.integration
def test_rotated_colour_bars_in_411_pass_the_verification(tmp_path):
    bars = np.uint8([[[255, 255, 0], [0, 0, 255]] * 4]).repeat(48, 0).repeat(8, 1)
    source = write_video(tmp_path / "in.mkv", [0, 512], codec="ffv1", pix_fmt="yuv411p", images=[bars] * 2)
    assert upscale(source, tmp_path / "out.mp4", model="none", scale=1, video=VideoOptions(rotate=90)).verification.ok


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("seed", range(60))
def test_no_correction_fails_the_verification(tmp_path, seed):
    rng = np.random.default_rng(seed)
    scene = draw_scene(seed, (48, 64))
    grey = scene[..., :1].repeat(3, 2)
    bars = np.uint8(191 * rng.integers(0, 2, (1, 8, 3))).repeat(48, 0).repeat(8, 1)
    sources = [[grey] * 14, [light(scene, -1, 2)] * 14, [(grey > 128) * np.uint8(180)] * 13 + [scene], [bars] * 14]
    images = sources[seed % len(sources)]
    pix_fmt = str(rng.choice(["yuv420p", "yuv411p", "yuv422p10le", "bgr0"]))
    times = [512 * number for number in range(len(images))]
    source = write_video(tmp_path / "in.mkv", times, codec="ffv1", pix_fmt=pix_fmt, images=images)
    brightness, balance = ("auto" if rng.random() < 0.3 else rng.uniform(-3, 3) for _ in range(2))
    colors = {"saturation": rng.uniform(0, 2), "tint": rng.uniform(-2, 2) if rng.random() < 0.5 else None}
    options = UpscaleOptions(int(rng.integers(1, 3)), brightness=brightness, white_balance=balance, **colors)
    video = VideoOptions(rotate=90 * int(rng.integers(4)))
    result = upscale(source, tmp_path / "out.mp4", model="none", options=options, video=video)
    assert result.verification.ok, result.verification
