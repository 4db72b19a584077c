"""Pairs are matched by name, checked before training, and cut in the same place at their own depth."""

import functools
import logging
import re
import shutil
from pathlib import Path

import cv2
import numpy as np
import pytest
import torch
from PIL import Image

from image_core.errors import RecipeError
from tests.support.pairs import draw_picture, reduce_picture, save_picture, to_bytes, write_pairs
from tests.support.tiny_compact import write_clip
from train.data.material import open_material
from train.data.tuning.excerpts import read_excerpt
from train.data.tuning.registration import register_frames
from train.data.tuning.sources import open_sources
from train.finetune.holdout import choose_held_out_frames, count_held_out_images
from train.settings.data import DataConfig
from train.settings.read import SHIPPED, load_recipe


def describe(folder, /, **more):
    return DataConfig(**{"folder": str(folder / "high"), "low": str(folder / "low"), "holdout": 0, **more})


def resize(picture, size, box=None):
    """Return the part `box` of a picture, at a width and height."""
    return np.asarray(Image.fromarray(to_bytes(picture)).resize(size, Image.Resampling.BICUBIC, box))


def measure_shift(excerpt):
    """Return the largest shift between a pair's quarters, in pixels of the source."""
    low = excerpt.low[0, ..., 1].astype(np.float32)
    high = cv2.resize(excerpt.high[0, ..., 1].astype(np.float32), low.shape[::-1], interpolation=cv2.INTER_AREA)
    quarters = [
        [part for half in np.array_split(plane, 2) for part in np.array_split(half, 2, 1)] for plane in (high, low)
    ]
    shifts = []
    for truth, source in zip(*quarters, strict=True):
        slopes = np.stack([slope.ravel() for slope in np.gradient(truth)], 1)
        shifts.append(np.linalg.lstsq(slopes, (source - truth).ravel())[0])
    return np.abs(shifts).max()


@pytest.mark.parametrize("scale", [1, 2, 4])
@pytest.mark.parametrize("model", ["finetune", "sd21"])
def test_sizes_give_the_scale_and_crops_show_one_place(tmp_path, scale, model):
    write_pairs(tmp_path, scale=scale)
    samples = open_material(describe(tmp_path, crop_px=64, reuse=3), 0, 9, model)
    assert samples.material.scale == scale
    for number in range(9):
        low, high, _ = samples[number]
        low = low[:1, :3]
        assert high.shape == (1, 3, 64, 64)
        assert low.shape[-1] == (64 if model == "sd21" else 64 // scale)
        reduced = torch.nn.functional.adaptive_avg_pool2d(high, low.shape[-1])
        assert np.corrcoef(low.flatten(), reduced.flatten())[0, 1] > 0.9
    fresh = open_material(describe(tmp_path, crop_px=64, reuse=3), 0, 9, model)
    assert torch.equal(fresh[8].high, samples[8].high)


def test_names_match_whatever_their_endings_case_and_exif_rotation(tmp_path, caplog):
    pictures = [draw_picture(number) for number in range(3)]
    exif = Image.Exif()
    exif[274] = 6
    save_picture(tmp_path / "high/Fox.PNG", pictures[0])
    save_picture(tmp_path / "high/low/fox.jpeg", reduce_picture(pictures[0]))
    save_picture(tmp_path / "high/sub/fox.tif", np.pad(pictures[1], ((0, 1), (0, 1), (0, 0))))  # with a remainder
    save_picture(tmp_path / "high/low/Sub/FOX.png", reduce_picture(pictures[1]))
    save_picture(tmp_path / "high/turned.jpg", np.rot90(pictures[2]), exif=exif)
    save_picture(tmp_path / "high/low/turned.png", reduce_picture(pictures[2]))
    material = open_sources(describe(tmp_path, low=str(tmp_path / "high/low")))
    assert [source.low.name for source in material.training] == ["fox.jpeg", "FOX.png", "turned.png"]
    assert not caplog.messages


@pytest.mark.parametrize(
    ("good", "source"),
    [("{}", "{}x2"), ("{}", "X2/{}x2m"), ("{}_HR", "{}_LR"), ("a_{}_gt", "a_{}"), ("{} (Blu-ray)", "{} (DVD)")],
)
def test_names_may_carry_a_suffix(tmp_path, caplog, good, source):
    for number in (1, 10, 11):
        save_picture(tmp_path / f"high/{good.format(number)}.png", draw_picture(number))
        save_picture(tmp_path / f"low/{source.format(number)}.png", reduce_picture(draw_picture(number)))
    assert len(open_sources(describe(tmp_path)).training) == 3
    assert not caplog.messages


@pytest.mark.parametrize(
    ("size", "box", "scale"),
    [
        ((80, 64), None, 4),  # rounded down
        ((81, 65), None, 4),
        ((80, 64), (0, 0, 320, 256), 4),  # the remainder is cropped
        ((143, 115), None, 2),
        ((120, 114), None, 2),  # pixels that are not square
        ((72, 58), None, 4),
        ((300, 240), None, 1),
        ((150, 120), (7.3, 2.6, 318.1, 251.9), 2),
        ((120, 100), (40, 5, 290, 215), 2),
    ],
)
def test_the_good_file_is_put_onto_the_grid_of_its_source(tmp_path, size, box, scale):
    picture = draw_picture(1, 259, 323)
    save_picture(tmp_path / "high/a.png", picture)
    save_picture(tmp_path / "low/a.png", resize(picture, size, box) / 255)
    material = open_sources(describe(tmp_path))
    excerpt = read_excerpt(material.training[0], 0, 1, scale)
    assert material.scale == scale
    assert excerpt.low.shape[1:3] == size[::-1] == excerpt.get_size(scale)
    assert measure_shift(excerpt) < 0.05


@pytest.mark.parametrize("side", ["high", "low", "over the picture"])
@pytest.mark.parametrize("tone", [0, 255])
def test_a_border_that_only_one_file_has_is_left_out(side, tone):
    picture = 0.25 + draw_picture(2, 192, 256) / 2
    files = {"high": to_bytes(picture), "low": resize(picture, (128, 96)).copy()}
    if side in files:
        files[side] = np.pad(files[side], ((14, 14), (0, 0), (0, 0)), constant_values=tone)
    else:
        files["low"][:, :5] = tone
    registration = register_frames([(files["high"], files["low"])])
    high, low = registration.resample_truth(files["high"], 2), registration.crop_source(files["low"])
    assert low.size > 0.9 * 128 * 96 * 3
    assert np.abs(cv2.resize(high, low.shape[1::-1], interpolation=cv2.INTER_AREA) - np.int16(low)).max() < 8


def test_a_resampled_image_keeps_its_16_bits():
    picture = 3000 + 200 * draw_picture(0, 150, 200)
    low = cv2.resize(picture, (80, 60), interpolation=cv2.INTER_AREA)
    high, low = (np.rint(image).astype(np.uint16) for image in (picture, low))
    truth = register_frames([(high, low)]).resample_truth(high, 2)
    assert np.abs(cv2.resize(truth, (80, 60), interpolation=cv2.INTER_AREA) - np.int32(low)).mean() < 2


@pytest.mark.parametrize(
    ("spoil", "cause"),
    [
        (lambda picture: reduce_picture(np.rot90(picture).copy()), "rotated"),
        (lambda picture: reduce_picture(np.fliplr(picture).copy()), "mirrored"),
        (lambda picture: reduce_picture(0 * picture), "blank"),
        (lambda picture: reduce_picture(picture, 6), "at most 4.5"),
        (lambda picture: reduce_picture(picture, 1), "most pairs are for x2"),
        (lambda _: reduce_picture(draw_picture(99)), "another picture"),
        (None, "no partner"),
    ],
)
def test_a_bad_pair_is_named_and_left_out(tmp_path, caplog, spoil, cause):
    _, low = write_pairs(tmp_path)
    (low / "2.png").unlink()
    if spoil:
        save_picture(low / "2.png", spoil(draw_picture(2)))
    with caplog.at_level(logging.ERROR):
        material = open_sources(describe(tmp_path))
    assert [source.high.stem for source in material.training] == ["0", "1", "3"]
    (message,) = caplog.messages
    assert re.search(rf"2\.png.*({cause})", message)


@pytest.mark.parametrize("seed", range(6))
def test_an_exact_pair_stays_untouched_despite_noise_blur_and_other_tones(seed):
    rng = np.random.default_rng(seed)
    picture = draw_picture(seed, 192, 256)
    low = reduce_picture(cv2.GaussianBlur(picture, (0, 0), rng.uniform(0.3, 2))) ** rng.uniform(0.6, 1.6)
    low = rng.uniform(0.5, 1) * low + rng.normal(0, 0.06, low.shape)
    high = to_bytes(picture)
    assert np.array_equal(register_frames([(high, to_bytes(low.clip(0, 1)))]).resample_truth(high, 2), high)


def test_a_set_with_mixed_factors_has_the_scale_of_most(tmp_path):
    for number, width in enumerate((56, 64, 70, 80)):
        picture = draw_picture(number, 256, 256)
        save_picture(tmp_path / f"high/{number}.png", picture)
        save_picture(tmp_path / f"low/{number}.png", resize(picture, (width + 2, width + 2)) / 255)
    material = open_sources(describe(tmp_path))
    assert (material.scale, len(material.training)) == (4, 4)


def test_other_tones_get_a_note(tmp_path, caplog):
    _, low = write_pairs(tmp_path)
    save_picture(low / "1.png", reduce_picture(draw_picture(1)) ** 1.2)
    assert len(open_sources(describe(tmp_path)).training) == 4
    (message,) = caplog.messages
    assert re.search(r"1 of 4 .*other tones.*1\.png", message)


def test_the_limit_on_bad_pairs_is_a_share_unless_it_is_given(tmp_path, caplog):
    _, low = write_pairs(tmp_path, count=50)
    for number in range(21):
        (low / f"{number}.png").unlink()
    assert len(open_sources(describe(tmp_path)).training) == 29
    assert len(caplog.messages) == 21
    with pytest.raises(RecipeError, match="most_bad is 20"):
        open_sources(describe(tmp_path, most_bad=20))
    for number in range(21, 30):
        (low / f"{number}.png").unlink()
    with pytest.raises(RecipeError, match="30 of 50 pairs"):
        open_sources(describe(tmp_path))
    assert len(open_sources(describe(tmp_path, most_bad=30)).training) == 20


def test_most_pairs_of_a_large_set_are_registered_when_they_are_read(tmp_path, caplog, monkeypatch):
    monkeypatch.setattr("train.data.tuning.pairing.CHECKED_PIXELS", 1)
    for number in range(6):
        save_picture(tmp_path / f"high/{number}.png", draw_picture(number))
        save_picture(tmp_path / f"low/{number}.png", resize(draw_picture(number), (60, 46), (3, 1, 127, 95)) / 255)
    unchecked = [source for source in open_sources(describe(tmp_path)).training if source.registration is None]
    assert len(unchecked) == 5
    assert measure_shift(read_excerpt(unchecked[0], 0, 1, 2)) < 0.05
    save_picture(unchecked[0].low, reduce_picture(draw_picture(99)))
    samples = open_material(describe(tmp_path, crop_px=64), 0, 6, "finetune")
    caplog.clear()
    assert all(samples[number].high.shape[-1] == 64 for number in range(6))
    (message,) = caplog.messages
    assert f"{unchecked[0].low.name}: shows another picture" in message


def test_what_spoils_most_pairs_ends_the_run_with_its_cause(tmp_path):
    high, low = write_pairs(tmp_path)
    with pytest.raises(RecipeError, match="swapped"):
        open_sources(DataConfig(str(low), low=str(high)))
    for number in range(4):
        save_picture(low / f"{number}.png", reduce_picture(draw_picture(number + 1)))
    with pytest.raises(RecipeError, match=r"4 of 4 pairs.*another picture"):
        open_sources(describe(tmp_path))
    with pytest.raises(RecipeError, match=r"data\.low.*finetune"):
        load_recipe(SHIPPED / "lite-x2-fast.toml", (f"data.low='{low}'",))


@functools.cache
def draw_scene(scene):
    return draw_picture(scene)


def film_frame(number):
    """Return a frame of scenes that pan in different directions."""
    scene = number // 20
    return np.roll(draw_scene(scene), 2 * number * (-1) ** (scene // 2), scene % 2)


@pytest.fixture(scope="module")
def good(tmp_path_factory):
    """A video of 80 good frames."""
    frames = [to_bytes(film_frame(number)) for number in range(20, 100)]
    return write_clip(tmp_path_factory.mktemp("good") / "good.mkv", frames, rate=25)


def write_source(folder, good, numbers, rate=25, change=lambda frame: resize(frame, (60, 48), (3, 1, 126, 94))):
    """Write a source of the good frames with the given numbers, and describe the pair."""
    sources = [change(film_frame(20 + number)) for number in numbers]
    low = write_clip(folder / "poor.mp4", sources, codec="libx264", rate=rate)
    return DataConfig(clips=str(good), low=str(low), holdout=0, frames=3, crop_px=64)


@pytest.mark.ci_cases("numbers0-25", "numbers3-25", "numbers5-26")
@pytest.mark.parametrize(
    ("numbers", "rate"),
    [
        (range(80), 25),
        (range(1, 81), 25),
        (range(25, 80), 25),
        (range(-17, 70), 25),
        (range(50, 75), 25),
        (range(3, 80), 26),
    ],
)
def test_videos_may_start_apart_or_be_sped_up(tmp_path, good, numbers, rate):
    (source,) = open_sources(write_source(tmp_path, good, numbers, rate)).training
    assert source.offset == -numbers.start
    assert source.frames == range(max(0, numbers.start), min(80, numbers.stop))
    assert source.registration.columns.locate(0) == pytest.approx(3, abs=0.2)
    assert measure_shift(read_excerpt(source, source.frames[5], 3, 2)) < 0.15


@pytest.mark.ci_cases("source0-another cut", "source2-other pictures", "source4-blank")
@pytest.mark.parametrize(
    ("source", "cause"),
    [
        ({"numbers": [*range(30), *range(40, 80)]}, "another cut"),
        ({"numbers": [number * 5 // 6 for number in range(96)], "rate": 30}, "another frame rate"),
        ({"numbers": range(200, 280)}, "other pictures"),
        ({"numbers": range(80), "change": lambda frame: resize(np.fliplr(frame), (64, 48))}, "mirrored"),
        ({"numbers": range(80), "change": lambda frame: resize(0 * frame, (64, 48))}, "blank"),
    ],
)
def test_videos_with_other_frames_are_refused_with_the_cause(tmp_path, good, source, cause):
    with pytest.raises(RecipeError, match=rf"poor\.mp4.*{cause}"):
        open_sources(write_source(tmp_path, good, **source))


def test_most_videos_of_a_large_set_are_registered_when_they_are_read(tmp_path, good, monkeypatch):
    monkeypatch.setattr("train.data.tuning.pairing.CHECKED_PIXELS", 1)
    data = write_source(tmp_path, good, range(25, 80))
    for folder, video in (("high", data.clips), ("low", data.low)):
        (tmp_path / folder).mkdir()
        for name in "ab":
            shutil.copy(video, tmp_path / folder / f"{name}{Path(video).suffix}")
    sources = open_sources(describe(tmp_path, folder="", clips=str(tmp_path / "high"))).training
    (unchecked,) = [source for source in sources if source.registration is None]
    assert all(measure_shift(read_excerpt(unchecked, first, 3, 2)) < 0.15 for first in (0, 40))


def test_a_replaced_shot_between_the_checked_places_is_not_trained_on(tmp_path, good):
    (source,) = open_sources(write_source(tmp_path, good, [*range(11), *range(200, 208), *range(19, 80)])).training
    with pytest.raises(RecipeError, match="parts that differ"):
        read_excerpt(source, 13, 3, 2)


def test_samples_of_a_video_pair_have_its_optical_flow(tmp_path):
    frames = [np.roll(draw_picture(0), 2 * number, 1) for number in range(20)]
    high = write_clip(tmp_path / "good.mkv", [to_bytes(frame) for frame in frames])
    low = write_clip(tmp_path / "poor.mp4", [to_bytes(reduce_picture(frame)) for frame in frames], codec="libx264")
    data = DataConfig(clips=str(high), low=str(low), holdout=0, frames=3, crop_px=64)
    sample = open_material(data, 0, 1, "finetune")[0]
    assert sample.low.shape == (4, 6, 32, 32)
    assert float(sample.low[2, 3].median()) == pytest.approx(-0.5, abs=0.15)  # one pixel of the source, in cells


@pytest.mark.parametrize("is_paired", [True, False])
def test_grey_images_keep_their_16_bits(tmp_path, is_paired):
    picture = 3000 + 200 * draw_picture(0)[..., 0]  # less than one step of 8 bits
    for name, image in (("high", picture), ("low", reduce_picture(picture))):
        (tmp_path / name).mkdir()
        Image.fromarray(np.rint(image).astype(np.uint16)).save(tmp_path / name / "cell.tif")
    more = {} if is_paired else {"low": "", "scale": 2, "mixture": {"clean": 1.0}}
    low, high, _ = open_material(describe(tmp_path, crop_px=64, **more), 0, 1, "finetune")[0]
    for frames in (low[:, :3], high):
        assert len(frames.unique()) > 50
        assert torch.equal(frames[:, 0], frames[:, 2])


def test_frames_of_one_scene_are_held_out_together(tmp_path):
    for number in range(20):
        save_picture(tmp_path / f"{number:02d}.png", np.roll(draw_picture(number // 5), number, 1))
    (tmp_path / "99.png").write_text("no image")
    assert count_held_out_images(open_sources(DataConfig(str(tmp_path), holdout=0)).training) == 6


def test_of_one_video_a_whole_scene_is_held_out(tmp_path):
    frames = [np.roll(draw_scene(np.digitize(number, [20, 38, 61, 80])), number, 1) for number in range(100)]
    video = write_clip(tmp_path / "film.mkv", [to_bytes(frame) for frame in frames])
    (scene,) = choose_held_out_frames(open_sources(DataConfig(clips=str(video), holdout=0)).training)
    assert scene.frames == range(38, 61)
