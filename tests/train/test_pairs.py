"""Pairs are matched by name, checked before training, and cut in the same place at their own depth."""

import logging
import re

import cv2
import numpy as np
import pytest
import torch
from PIL import Image

from image_core.errors import RecipeError
from tests.support.pairs import draw_picture, reduce_picture, save_picture, to_bytes, write_pairs
from tests.support.tiny_compact import write_clip
from train.data.material import open_material
from train.data.tuning.alignment import measure_alignment
from train.data.tuning.sources import open_sources
from train.finetune.holdout import choose_held_out_frames, count_held_out_images
from train.settings.data import DataConfig
from train.settings.read import SHIPPED, load_recipe


def describe(folder, **more):
    return DataConfig(**{"folder": str(folder / "high"), "low": str(folder / "low"), "holdout": 0, **more})


def zoom(picture):
    return cv2.resize(picture[4:-4, 5:-5], picture.shape[1::-1])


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
    ("spoil", "cause"),
    [
        (lambda picture: reduce_picture(np.roll(picture, 4, 1)), r"shifted.*2\.0 pixels right"),
        (lambda picture: reduce_picture(np.roll(picture, -1, 0)), r"shifted.*0\.5 up"),
        (lambda picture: reduce_picture(picture[:, 8:]), "60x48.*cropped"),
        (lambda picture: reduce_picture(zoom(picture)), "cropped|shifted"),
        (lambda picture: reduce_picture(np.rot90(picture).copy()), "rotated"),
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
def test_noise_blur_and_other_tones_are_no_misalignment(seed):
    rng = np.random.default_rng(seed)
    picture = draw_picture(seed, 192, 256)
    low = reduce_picture(cv2.GaussianBlur(picture, (0, 0), rng.uniform(0.3, 2))) ** rng.uniform(0.6, 1.6)
    low = rng.uniform(0.5, 1) * low + rng.normal(0, 0.06, low.shape)
    alignment = measure_alignment(to_bytes(picture), to_bytes(low.clip(0, 1)))
    assert alignment.is_related
    assert max(map(abs, alignment.shift)) < 0.2
    assert not alignment.displaced


def test_what_spoils_most_pairs_ends_the_run_with_its_cause(tmp_path):
    high, low = write_pairs(tmp_path)
    with pytest.raises(RecipeError, match="swapped"):
        open_sources(DataConfig(str(low), low=str(high)))
    save_picture(low / "0.png", reduce_picture(draw_picture(0), 4))
    with pytest.raises(RecipeError, match=r"mixed scales: 1 at x4, such as 0\.png, and 3 at x2"):
        open_sources(describe(tmp_path))
    for number in range(4):
        save_picture(low / f"{number}.png", reduce_picture(np.roll(draw_picture(number), 6, 0)))
    with pytest.raises(RecipeError, match=r"4 of 4 pairs.*shifted"):
        open_sources(describe(tmp_path))
    with pytest.raises(RecipeError, match=r"data\.low.*finetune"):
        load_recipe(SHIPPED / "lite-x2-fast.toml", (f"data.low='{low}'",))


@pytest.mark.parametrize(("first", "count", "cause"), [(0, 20, None), (1, 20, "out of step"), (0, 12, "12 frames")])
def test_videos_must_have_the_same_frames(tmp_path, first, count, cause):
    frames = [np.roll(draw_picture(0), 2 * number, 1) for number in range(21)]
    high = write_clip(tmp_path / "good.mkv", [to_bytes(frame) for frame in frames[:20]])
    sources = [to_bytes(reduce_picture(frame)) for frame in frames[first : first + count]]
    low = write_clip(tmp_path / "poor.mp4", sources, codec="libx264", rate=25)
    data = DataConfig(clips=str(high), low=str(low), holdout=0, frames=3, crop_px=64)
    if cause:
        with pytest.raises(RecipeError, match=rf"poor\.mp4.*{cause}"):
            open_sources(data)
        return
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
    frames = [np.roll(draw_picture(np.digitize(number, [20, 38, 61, 80])), number, 1) for number in range(100)]
    video = write_clip(tmp_path / "film.mkv", [to_bytes(frame) for frame in frames])
    (scene,) = choose_held_out_frames(open_sources(DataConfig(clips=str(video), holdout=0)).training)
    assert scene.frames == range(38, 61)
