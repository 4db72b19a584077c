"""`--restore-color` undoes fading, and leaves everything else alone."""

import json
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from benchmarks.support.color_damage import STOCKS, fade_image, measure_difference
from image_core.images import to_eight_bit
from image_core.options.controls import Controls
from osediff_video import (
    Encoding,
    Frame,
    MediaError,
    UpscaleOptions,
    read_frame,
    upscale,
    upscale_frames,
    upscale_image,
)
from osediff_video.color.brightness import keep_brightness
from osediff_video.color.correction import NO_CORRECTION
from osediff_video.color.curves import Curves, apply_curves, parse_curves
from osediff_video.color.fading import fit_curves, sample_tones
from osediff_video.color.reel import Reel
from osediff_video.images.image_file import read_image
from osediff_video.images.restore import restore_color
from osediff_video.pipeline.fading import sample_opening
from osediff_video.shots.overrides import get_damage
from osediff_video.stages.restore_color import correct_frame
from osediff_video.workflow.inspect.look_advice import suggest_look_options
from tests.osediff_video.test_chain import by_segments, by_workers, call, in_one_run, killed_and_resumed
from tests.support.media_files import read
from tests.support.photographs import draw_photograph
from tests.support.tiny_compact import write_clip

PHOTO = draw_photograph()
FADED = fade_image(PHOTO)
GREY = PHOTO[..., [1, 1, 1]].copy()
LOSSLESS = Encoding("ffv1", pix_fmt="bgr0")
PLAIN = {"model": "none", "options": UpscaleOptions(1, restore_color=True)}


def correct(image, strength=1):
    return restore_color(image, strength)[0]


def median_luma(image):
    return np.median(image @ (0.299, 0.587, 0.114))


def measure_color_error(result, truth):
    """Return the difference from the ground truth at equal brightness, since a result keeps that of its source."""
    gamma = np.log(median_luma(truth) / 255) / np.log(median_luma(result) / 255)
    return measure_difference(np.uint8(np.rint(255 * (result / 255) ** gamma)), truth)


def paint(*colors):
    """Return the grey picture with its tones mapped to a gradient."""
    levels = np.linspace(0, 255, len(colors))
    return np.dstack([np.interp(GREY[..., 0], levels, channel) for channel in np.transpose(colors)]).astype(np.uint8)


def draw_card():
    card = np.full_like(PHOTO, (90, 30, 50))
    card[40:52, 20:108:3] = 240
    return card


@pytest.mark.parametrize("stock", STOCKS)
@pytest.mark.parametrize("unit", [np.uint8(1), np.uint16(257)])
def test_most_of_the_fading_goes(stock, unit):
    faded = fade_image(PHOTO, stock)
    assert measure_color_error(to_eight_bit(correct(faded * unit)), PHOTO) < 0.4 * measure_difference(faded, PHOTO)


def test_real_prints_come_near_their_manual_correction(shared):
    for name in ("captain", "night", "two_men"):
        faded, graded = (read_image(shared / f"data/faded/{name}{end}.jpg").image for end in ("", "_graded"))
        assert measure_difference(correct(faded), graded) < 10


def test_a_deep_red_print_gets_a_neutral_black_and_loses_most_of_its_cast(shared):
    faded = read_image(shared / "cases/albums/red_print.jpg").image
    result = correct(faded)
    assert np.ptp(sample_tones(result).black) < 0.02
    unlifted = to_eight_bit(apply_curves(faded, fit_curves(sample_tones(faded))))  # a lift scales what is left
    assert np.ptp(unlifted.mean((0, 1))) < 0.3 * np.ptp(faded.mean((0, 1)))


@pytest.mark.parametrize("stock", STOCKS)
@pytest.mark.parametrize("exposure", [1, 0.6])
def test_a_print_keeps_its_brightness(stock, exposure):
    faded = fade_image(PHOTO * exposure, stock)
    assert median_luma(correct(faded)) == pytest.approx(median_luma(faded), rel=0.1)


@pytest.mark.parametrize("name", ["photo_b", "photo_c", "photo_e", "group", "captain"])
def test_a_real_print_keeps_its_brightness_and_the_detail_of_its_shadows(shared, name):
    faded = read_image(shared / f"data/faded/{name}.jpg").image
    result = correct(faded)
    assert median_luma(result) == pytest.approx(median_luma(faded), rel=0.07)
    shadows = faded[..., 1] < np.quantile(faded[..., 1], 0.25)
    assert result[shadows, 1].std() > faded[shadows, 1].std()


def test_real_prints_get_the_suggestion_and_unfaded_photographs_none(shared):
    def is_suggested(path):
        return "--restore-color" in dict(suggest_look_options([read_image(path).image]))

    names = "captain", "group", "night", "photo_b", "photo_c", "photo_e"
    assert all(is_suggested(shared / f"data/faded/{name}.jpg") for name in names)
    unfaded = *shared.glob("data/faded/*_graded.jpg"), *shared.glob("data/val/kodak24/*.png")
    assert not any(map(is_suggested, unfaded))


def test_half_the_strength_goes_half_the_way():
    assert np.abs(correct(FADED, 0.5) - (correct(FADED) / 2 + FADED / 2)).max() <= 1


UNFADED = {
    "unfaded": PHOTO,
    "night": PHOTO // 6,
    "sunset": paint((35, 12, 8), (210, 100, 35), (255, 215, 130)),
    "red light": paint((30, 2, 4), (170, 15, 20), (255, 60, 60)),
    "title card": draw_card(),
    "black": PHOTO * 0,
    "one pixel": FADED[:1, :1],
}


@pytest.mark.parametrize("name", UNFADED)
def test_what_is_not_faded_stays_and_gets_no_suggestion(name):
    result, notes = restore_color(UNFADED[name], 1)
    assert np.array_equal(result, UNFADED[name])
    assert "does not look faded" in notes[0]
    assert not suggest_look_options([UNFADED[name]])


@pytest.mark.parametrize("black", [(95, 23, 15), (115, 20, 80), (15, 45, 110), (30, 100, 45), (110, 65, 15)])
@pytest.mark.parametrize("exposure", [1, 0.3])
def test_any_strong_cast_of_black_is_corrected(black, exposure):
    truth = np.uint8(PHOTO * exposure)
    faded = np.uint8(black + truth * (1 - np.divide(black, 255)))
    assert measure_color_error(correct(faded), truth) < 0.3 * measure_difference(faded, truth)
    assert Reel([sample_tones(faded)] * 3).choose_curves(sample_tones(faded)).amount == 1


@pytest.mark.parametrize("tint", [((45, 25, 8), (250, 215, 150)), ((10, 20, 60), (70, 120, 200), (220, 235, 255))])
def test_a_tinted_film_stays_unless_it_is_forced(tint):
    grain = np.random.default_rng(0).normal(0, 1.5, PHOTO.shape)
    film = np.uint8((paint(*tint) + grain).clip(0, 255))
    result, notes = restore_color(film, 1)
    assert np.array_equal(result, film)
    assert "--force-color" in notes[0]
    reel = Reel([sample_tones(film)] * 3)
    night = np.uint8((paint(*tint) * 0.3 + np.multiply(tint[0], 0.7) + grain).clip(0, 255))
    assert reel.choose_curves(sample_tones(night)) == Curves()
    assert reel.choose_curves(sample_tones(film), force=True).amount == 1
    forced, notes = restore_color(film, 1, force=True)
    assert np.ptp(forced, axis=2).mean() < 0.5 * np.ptp(film, axis=2).mean()
    assert not notes


@pytest.mark.parametrize("name", UNFADED)
def test_force_takes_any_picture(name):
    assert np.isfinite(fit_curves(sample_tones(UNFADED[name]), force=True)[:3]).all()


@pytest.mark.slow
@pytest.mark.integration
def test_the_note_names_a_flag_that_corrects_images_and_videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    sepia = paint((45, 25, 8), (250, 215, 150))
    Image.fromarray(sepia).save("in.png")
    write_clip(tmp_path / "in.mkv", [sepia] * 2, "bgr0")
    for command, suffix in (("image", ".png"), ("upscale", ".mkv")):
        words = [command, f"in{suffix}", "--model", "none", "--scale", "1", "--restore-color", "-o"]
        assert "add --force-color" in call([*words, f"kept{suffix}"])
        assert "note: --restore-color" not in call([*words, f"forced{suffix}", "--force-color"])
        kept, forced = (np.ptp(read_frame(name + suffix), axis=2).mean() for name in ("kept", "forced"))
        assert forced < 0.5 * kept


def test_grey_stays_grey_and_gets_its_black_back():
    result = correct(fade_image(GREY, "pale"))
    assert not np.ptp(result, axis=2).any()
    assert result.min() < 8


def test_bars_stay_black_and_do_not_hide_the_fading():
    result = correct(np.pad(FADED, ((24, 24), (20, 20), (0, 0))))
    assert not result[:24].any()
    assert measure_difference(result[24:-24, 20:-20], correct(FADED)) < 2


def test_a_faded_night_stays_dark():
    night = fade_image(PHOTO // 4)
    assert correct(night).mean() < night.mean()


@pytest.mark.parametrize("gain", [0, 0.2, 0.5, 0.8])
def test_an_editors_fade_is_not_tinted(gain):
    tones = sample_tones(FADED)
    result = correct_frame(Frame(np.uint8(FADED * gain)), keep_brightness(fit_curves(tones), tones))
    assert measure_difference(to_eight_bit(result.image), np.uint8(correct(FADED) * gain)) < 4


def test_a_dissolve_into_unfaded_film_ends_the_correction():
    result = correct_frame(Frame(PHOTO), fit_curves(sample_tones(FADED)))
    assert np.array_equal(to_eight_bit(result.image), PHOTO)


def test_a_scene_that_is_still_fading_in_gets_the_reels_curves():
    reel = Reel([sample_tones(FADED)])
    opening = [Frame(np.uint8(FADED * gain)) for gain in np.linspace(0, 0.3, 12)]
    assert reel.choose_curves(sample_opening(opening, reel.usual)) == reel.usual


def test_the_reel_decides_for_a_scene_without_black():
    pictures = [draw_photograph(seed) for seed in range(5)]
    hazy = PHOTO // 2 + 70
    faded = Reel([sample_tones(fade_image(picture)) for picture in pictures])
    assert faded.usual.amount == 1
    assert faded.choose_curves(sample_tones(fade_image(hazy))) == faded.usual
    assert faded.choose_curves(sample_tones(PHOTO)) == Curves()
    unfaded = Reel(list(map(sample_tones, pictures)))
    assert unfaded.choose_curves(sample_tones(hazy)) == Curves()
    assert unfaded.choose_curves(sample_tones(FADED)).amount == 1


def test_the_model_removes_the_noise_that_more_contrast_brings():
    frame = Frame(FADED, damage=Controls(denoise=0.4))
    assert get_damage(frame.with_side(Curves()), NO_CORRECTION) == frame.damage
    assert get_damage(frame.with_side(Curves(black=(0.2, 0.2, 0.2), amount=1)), NO_CORRECTION) == Controls(denoise=0.5)


def test_curves_are_stored_exactly():
    curves = keep_brightness(fit_curves(sample_tones(FADED)), sample_tones(FADED))
    assert parse_curves(json.loads(json.dumps(curves))) == curves


def test_a_scene_that_an_earlier_release_began_goes_on_without_a_lift():
    assert parse_curves([[0.2, 0.1, 0.1], [1, 1, 1], [1, 1, 1], 0.5])[3:5] == (0.5, 1)


@pytest.fixture
def spliced(tmp_path, monkeypatch):
    """Three segments: unfaded film, then a faded pan across both boundaries, in which the colours change."""
    monkeypatch.chdir(tmp_path)
    wide = fade_image(draw_photograph(1, width=240) * np.linspace((1, 1, 0.8), (0.8, 0.9, 1), 240))
    frames = [PHOTO] * 10 + [wide[:, left : left + 128].copy() for left in range(0, 100, 2)]
    write_clip(tmp_path / "in.mkv", frames, "bgr0")
    return frames


@pytest.mark.slow
@pytest.mark.integration
def test_a_spliced_reel_has_one_correction_in_each_scene(spliced):
    results = [frame.image for frame in read(upscale("in.mkv", "out.mkv", encoding=LOSSLESS, **PLAIN).target)]
    assert np.array_equal(results[9], PHOTO)
    assert measure_difference(results[10], spliced[10]) > 10
    assert median_luma(results[30]) == pytest.approx(median_luma(spliced[30]), rel=0.1)
    assert np.array_equal(results[10][:, 98:], results[59][:, :30])
    assert "try --restore-color" in call(["probe", "in.mkv"])
    assert "try --restore-color" not in call(["probe", "--restore-color", "in.mkv"])


@pytest.mark.integration
@pytest.mark.usefixtures("spliced")
@pytest.mark.parametrize("run", [by_segments, killed_and_resumed, by_workers])
@pytest.mark.slow
def test_every_kind_of_run_gives_the_same_bits(run, tmp_path):
    words = ["--restore-color", "--dedot", "--chroma-shift", "-1.5,1"]
    assert run(tmp_path / "parts.mkv", words) == in_one_run(tmp_path / "whole.mkv", words)


@pytest.mark.slow
@pytest.mark.integration
def test_files_arrays_and_a_stream_of_two_frames_agree(tmp_path):
    Image.fromarray(FADED).save(tmp_path / "in.png")
    written = read_image(upscale_image(tmp_path / "in.png", **PLAIN)).image
    for result in (written, upscale_image(FADED, **PLAIN), *upscale_frames([FADED] * 2, **PLAIN)):
        assert measure_difference(result, correct(FADED)) < 0.5


@pytest.mark.integration
@pytest.mark.parametrize("option", ["restore_color", "faces"])
def test_hdr_is_refused_before_the_work(option, shared, tmp_path, monkeypatch):
    monkeypatch.setattr("image_core.models.download.faces.find_file", Path)
    with pytest.raises(MediaError, match="this is HDR"):
        upscale(shared / "cases/hdr10.mkv", tmp_path / "out.mkv", options=UpscaleOptions(2, **{option: True}))
    assert not list(tmp_path.iterdir())
