"""All recipes read their files alike: whole videos, no hidden files, bad ones named, and data known by content."""

import logging
import shutil
from pathlib import Path

import numpy as np
import pytest
import torch

from image_core.errors import ReadError, RecipeError
from tests.support.tiny_compact import pan, write_clip
from tests.support.train_recipes import tiny, write_images
from tests.support.training_runs import quiet
from tests.support.woven import as_video, moments, write_woven
from train.data import clips
from train.data.clips import index_video, read_with_av
from train.data.files import find_sources
from train.data.identity import identify_data, identify_files
from train.data.material import open_material
from train.data.reader import Reader, read_training_image
from train.data.shots.footage import draw_footage
from train.data.shots.pool import ShotPool
from train.data.tuning.sources import open_sources
from train.loop import run
from train.settings.data import DataConfig, ShotsConfig
from train.state import find_checkpoint


def write_ramp(path, count, size=32, **options):
    """Each frame is as bright as its number."""
    return write_clip(path, [np.full((size, size, 3), number, np.uint8) for number in range(count)], **options)


def test_hidden_files_and_our_own_folders_are_passed_over(tmp_path):
    hidden = ["._a.png", ".cache/a.png", "@eaDir/a.png", "__MACOSX/a.png", "my.training/a.png", "a.mp4.osediff/a.png"]
    for name in ("a.png", "sub/B.PNG", *hidden):
        (tmp_path / ".data" / name).parent.mkdir(exist_ok=True, parents=True)
        (tmp_path / ".data" / name).touch()
    (tmp_path / ".data/folder.png").mkdir()
    training, _ = find_sources(DataConfig(str(tmp_path / ".data"), holdout=0))
    assert [path.name for path in training.images] == ["a.png", "B.PNG"]


def test_shots_come_from_the_whole_of_a_video(tmp_path):
    video = write_ramp(tmp_path / "ramp.mkv", 200)
    rng = np.random.default_rng(0)
    shots = [draw_footage(video, 12, rng)[:, 0, 0, 0].astype(int) for _ in range(40)]
    assert all(len(shot) == 12 and (np.diff(shot) >= 0).all() for shot in shots)
    assert set(np.digitize([shot[6] for shot in shots], [60, 100, 140])) == {0, 1, 2, 3}


def test_samples_of_fine_tuning_come_from_all_but_the_held_out_frames(tmp_path):
    write_ramp(tmp_path / "ramp.mkv", 200, pix_fmt="bgr0")
    data = DataConfig(
        clips=str(tmp_path), holdout=0, holdout_frames={"ramp.mkv": (90, 110)}, crop_px=32, scale=2, frames=3,
        mixture={"clean": 1.0},
    )  # fmt: skip
    samples = open_material(data, 0, 60, "finetune")
    seen = {round(float(value)) for number in range(60) for value in (samples[number].high[:, 0, 0, 0] + 1) * 127.5}
    assert not seen & set(range(90, 110))
    assert {number // 50 for number in seen} == {0, 1, 2, 3}
    assert all(90 <= (high.mean() + 1) * 127.5 < 110 for _, high, _ in samples.read_validation())


def test_a_long_video_without_timestamps_is_not_decoded_from_its_beginning(tmp_path, monkeypatch):
    monkeypatch.setattr(clips, "SHORT_FRAMES", 10)
    video = write_ramp(tmp_path / "ramp.avi", 100, codec="libx264", options={"g": "10", "crf": "1"})
    index = index_video(video)
    decode, decoded = clips.decode_frames, []
    monkeypatch.setattr(clips, "decode_frames", lambda *words: (decoded.append(one) or one for one in decode(*words)))
    assert abs(int(read_with_av(index, 85, 1)[0, 0, 0, 0]) - 85) <= 3
    assert len(decoded) <= 12


@pytest.mark.parametrize("flag", [None, "tff"])
def test_an_interlaced_video_is_named_with_or_without_its_flag(tmp_path, flag):
    write_woven(tmp_path / "combed.mkv", as_video(moments(48)), flag=flag)
    with pytest.raises(RecipeError, match=r"combed\.mkv: is interlaced.*--model none"):
        open_sources(DataConfig(clips=str(tmp_path), holdout=0))


def test_the_bars_of_a_video_are_not_trained_on(tmp_path):
    frames = [np.pad(frame // 2 + 100, ((32, 32), (0, 0), (0, 0))) for frame in pan(8, 80, 128)]
    write_clip(tmp_path / "wide.mkv", frames, pix_fmt="bgr0")
    data = DataConfig(clips=str(tmp_path), holdout=0, crop_px=32, scale=2, mixture={"clean": 1.0})
    samples = open_material(data, 0, 20, "finetune")
    assert all(samples[number].high.min() > -0.5 for number in range(20))


def test_shots_name_and_skip_bad_files(tmp_path, caplog):
    images = write_images(tmp_path / "images", count=2, size=64)
    (images / "bad.png").write_bytes((images / "0.png").read_bytes()[:300])
    (images / "bad.mp4").write_text("no video")
    shots = ShotsConfig(count=1, folder=str(tmp_path / "cache"))
    pool = ShotPool(DataConfig(str(images), clips=str(images), holdout=0, shots=shots))
    with caplog.at_level(logging.ERROR):
        for number in range(3):
            assert pool[number].high.any()
    assert sorted(Path(message.split(": ")[1]).name for message in caplog.messages) == ["bad.mp4", "bad.png"]


def test_a_failing_disk_is_not_taken_for_a_bad_file(tmp_path, monkeypatch):
    def fail(_):
        raise ReadError("the disk is gone")

    monkeypatch.setattr("train.data.reader.read_image", fail)
    with pytest.raises(ReadError):
        Reader(DataConfig()).draw_usable(lambda: read_training_image(tmp_path / "a.png"))


def test_data_is_known_by_content_and_not_by_place(tmp_path):
    first = write_images(tmp_path / "first", count=3, size=16)
    second = shutil.copytree(first, tmp_path / "second")
    (second / "._0.png").write_text("metadata")
    assert identify_data(DataConfig(str(first), holdout=0)) == identify_data(DataConfig(str(second), holdout=1))
    large = tmp_path / "large.y4m"
    large.write_bytes(bytes(2_000_000))
    before = identify_files([large])
    large.write_bytes(bytes(1_500_000) + b"\1" * 500_000)
    assert identify_files([large]) != before


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("has_digest", [True, False])
def test_a_run_refuses_other_data_and_follows_a_moved_folder(tmp_path, has_digest):
    first = write_images(tmp_path / "first", count=3)
    other = write_images(tmp_path / "other", count=3, size=80)
    run(tiny(tmp_path, first, "loop.steps=1"), tmp_path / "run", quiet)
    if not has_digest:  # as of earlier releases
        file = find_checkpoint(tmp_path / "run")
        torch.save({key: value for key, value in torch.load(file).items() if key != "data"}, file)
    for steps in (1, 2):
        with pytest.raises(RecipeError, match=r"other data.*first"):
            run(tiny(tmp_path, other, f"loop.steps={steps}"), tmp_path / "run", quiet)
    moved = first.rename(tmp_path / "moved")
    assert run(tiny(tmp_path, first, "loop.steps=1"), tmp_path / "run", quiet) == 1  # for its export
    assert run(tiny(tmp_path, moved, "loop.steps=2"), tmp_path / "run", quiet) == 2
