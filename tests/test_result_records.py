"""What the record of a result holds, and what a later job makes of it."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from osediff_video import (
    OutputError,
    Stage,
    VideoOptions,
    find_sources,
    restore,
    unfinished_frames,
    upscale,
    upscale_image,
)
from osediff_video.migrations.results import recover_faults
from osediff_video.planning import room
from osediff_video.sources import identity
from osediff_video.types import Faults
from tests.support.front_ends import SOURCE, by_python, by_restore, by_upscale, by_watch
from tests.support.media_files import read, read_times, write_video

pytestmark = pytest.mark.integration

FRAMES = 60
PHOTO = Path("Family/b.png")


@pytest.fixture(autouse=True)
def folders(tmp_path, monkeypatch):
    (tmp_path / "private" / "Family").mkdir(parents=True)
    (tmp_path / "private" / "out").mkdir()
    monkeypatch.chdir(tmp_path / "private")
    write_video(SOURCE, [512 * number for number in range(FRAMES)], size=(24, 32), codec="ffv1")


def write_photo():
    Image.fromarray(np.random.default_rng(0).integers(0, 255, (24, 32, 3), np.uint8)).save(PHOTO)


class Add(Stage):
    """A stage whose code is edited between two runs."""

    name = "add"
    amount = 0

    def run(self, frames):
        for frame in frames:
            yield frame.with_values(frame.values / 2 + Add.amount / 255)


@pytest.mark.slow
def test_a_job_with_an_own_stage_replaces_its_own_result_but_no_edited_one(monkeypatch):
    def make():
        assert not upscale(SOURCE, "a.mkv", model="none", scale=1, stages=[Add()]).already_finished
        return read(Path("a.mkv"))[0].image.mean()

    before = make()
    monkeypatch.setattr(Add, "amount", 100)
    assert make() > before + 50
    Path("a.mkv").write_bytes(Path("a.mkv").read_bytes() + b"edited")
    with pytest.raises(OutputError, match="already exists"):
        make()


def test_an_image_with_an_own_stage_is_made_again(monkeypatch):
    def make():
        return np.asarray(Image.open(upscale_image(PHOTO, "b.png", model="none", scale=1, stages=[Add()]))).mean()

    write_photo()
    before = make()
    monkeypatch.setattr(Add, "amount", 100)
    assert make() > before + 50


@pytest.mark.slow
def test_finished_items_say_what_was_chosen():
    write_photo()
    made, again = (restore("Family", "out", model="none", settings={"scale": 1}).items for _ in range(2))
    assert [item.state for item in again] == ["finished", "finished"]
    for first, second in zip(made, again, strict=True):
        assert second.model == first.model == "none"
        assert (second.preset, second.findings) == (first.preset, first.findings) and second.findings
        assert second.settings == json.loads(json.dumps(dict(first.settings), default=str))


@pytest.mark.slow
@pytest.mark.parametrize("make", [by_upscale, by_restore, by_python])
def test_a_source_with_a_new_date_is_hashed_once(make, monkeypatch):
    assert make()
    os.utime(SOURCE, (1, 1))
    identify = identity.identify
    hashed = []
    monkeypatch.setattr(identity, "identify", lambda paths: hashed.append(paths[0].name) or identify(paths))
    for _ in range(2):
        identity._HASHES.clear()  # as in a new process
        assert make()
    assert hashed.count(SOURCE.name) == 1


@pytest.mark.slow
def test_watch_replaces_the_result_of_a_copy_that_had_stalled():
    whole = SOURCE.read_bytes()
    SOURCE.write_bytes(whole[: len(whole) * 9 // 10])  # less than a second is missing
    by_watch()
    assert len(read_times(Path("out/a_x1.mkv"))) < FRAMES
    SOURCE.write_bytes(whole)
    assert by_watch()
    assert len(read_times(Path("out/a_x1.mkv"))) == FRAMES


def write_noise(path, seed):
    """Write raw video, so that all recordings have the same size and header."""
    frames = np.random.default_rng(seed).integers(16, 235, (FRAMES, 24 * 32 * 3 // 2), np.uint8)
    header = b"YUV4MPEG2 W32 H24 F25:1 Ip A1:1 C420jpeg\n"
    path.write_bytes(header + b"".join(b"FRAME\n" + frame.tobytes() for frame in frames))
    return path.read_bytes()


def test_only_a_longer_copy_of_the_same_recording_replaces_a_partial_result():
    source = Path("a.y4m")
    other = write_noise(source, 1)
    whole = write_noise(source, 0)

    def make(data):
        source.write_bytes(data)
        return upscale(source, "a.mkv", model="none", scale=1).frames

    kept = make(whole[: len(whole) * 3 // 4])
    for data in (other, other[: len(whole) * 3 // 4], whole[: len(whole) // 2]):
        with pytest.raises(OutputError, match="already exists"):
            make(data)
    assert kept == len(read_times(Path("a.mkv"))) < make(whole) == FRAMES


@pytest.mark.slow
def test_a_truncated_pipe_does_not_replace_a_whole_result():
    words = [sys.executable, "-m", "osediff_video", "upscale", "-", "-o", "a.mkv", "--model", "none", "--scale", "1"]
    whole = SOURCE.read_bytes()
    subprocess.run(words, input=whole, check=True)
    assert subprocess.run([*words, "--overwrite"], input=whole[: len(whole) // 3], check=False).returncode == 1
    assert len(read_times(Path("a.mkv"))) == FRAMES


@pytest.mark.slow
def test_a_repaired_image_sequence_replaces_its_result():
    Path("frames").mkdir()
    for number, image in enumerate(np.random.default_rng(0).integers(0, 255, (8, 24, 32, 3), np.uint8)):
        Image.fromarray(image).save(f"frames/{number}.png")
    whole = Path("frames/3.png").read_bytes()
    Path("frames/3.png").write_bytes(whole[:100])
    video = VideoOptions(allow_damaged=True)
    assert upscale("frames", "a.mkv", model="none", scale=1, video=video).faults
    Path("frames/3.png").write_bytes(whole)
    assert not upscale("frames", "a.mkv", model="none", scale=1, video=video).faults


def test_assemble_ends_as_other_commands_do():
    def run(*words):
        return CliRunner().invoke(cli, words, catch_exceptions=False).exit_code

    SOURCE.write_bytes(SOURCE.read_bytes()[: SOURCE.stat().st_size // 3])
    job = str(SOURCE), "-o", "a.mkv", "--model", "none", "--scale", "1"
    assert run("plan", *job) == run("upscale", *job, "--segments", "0-0") == 0
    shutil.copytree("a.mkv.osediff", "kept")
    assert run("assemble", "a.mkv") == run("assemble", "a.mkv") == 1
    Path("kept").rename("a.mkv.osediff")  # as a kill after the rename leaves it
    assert run("assemble", "a.mkv", "--allow-damaged") == 0
    assert not Path("a.mkv.osediff").exists()


def test_the_sidecar_of_a_foreign_file_moves_aside_with_it():
    write_photo()
    Path("out/b.png").write_bytes(b"a picture")
    Path("out/b.png.json").write_text("theirs")
    Path("Family/b.png.json").write_text("ours")
    restore(PHOTO, "out", model="none", overwrite=True)
    assert Path("out/b.png.json").read_text() == "ours"
    assert Path("out/b (edited).png.json").read_text() == "theirs"
    Path("out/b.png").write_bytes(b"another picture")
    Path("out/b.png.json").write_text("of the other")
    os.utime("out/b.png.json", (0, 0))
    restore(PHOTO, "out", model="none", overwrite=True)
    assert Path("out/b (edited) (2).png.json").read_text() == "of the other"


@pytest.mark.parametrize(
    ("damage", "is_damage"),
    [
        ("the clock starts again (1 time) and was continued", False),
        ("2 damaged frames patched by the decoder", True),
        ("data is missing or corrupt at 1.20 s: frames there are lost or damaged", True),
        ("the video ends early: at 3.52 s of 8.00 s the file stops", True),
    ],
)
def test_only_lost_data_counts_as_damage_in_a_note_of_an_earlier_release(damage, is_damage):
    assert bool(Faults(**recover_faults([f"the source is damaged: {damage}"]))) == is_damage


@pytest.mark.slow
def test_a_repeat_names_the_damage_again():
    SOURCE.write_bytes(SOURCE.read_bytes()[: SOURCE.stat().st_size // 3])
    for _ in range(2):
        outcome = CliRunner().invoke(cli, ["upscale", str(SOURCE), "--model", "none", "--scale", "1"])
        assert outcome.exit_code == 1
        assert "of video are lost" in outcome.stderr and "--allow-damaged" in outcome.stderr


@pytest.mark.slow
def test_a_subtitle_that_could_not_be_copied_fails_the_file_until_it_is(monkeypatch):
    text = "1\n00:00:00,000 --> 00:00:01,000\nHello\n"
    SOURCE.with_suffix(".en.srt").write_text(text)

    def write_half(_, path):
        path.write_text(text[:10])
        raise OSError(28, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(shutil, "copyfile", write_half)
        assert restore("Family", "out", model="none", settings={"scale": 1.0}).items[0].state == "failed"
    assert not list(Path("out").glob("*.srt")) and unfinished_frames("out/a.mp4")
    assert by_restore()
    assert Path("out/a.en.srt").read_text() == text


@pytest.mark.slow
def test_the_output_folder_names_no_folder_above_the_one_that_was_named(tmp_path):
    write_photo()
    Path("Family/Summer").mkdir()
    shutil.copy(PHOTO, "Family/Summer/c.png")
    Path("Family/broken.mp4").write_bytes(b"no video")
    Path("Family/gone.mp4").symlink_to(tmp_path / "private" / "missing.mp4")
    Path("preset.toml").write_text("[video]\n")
    output = tmp_path / "usb"
    output.mkdir()
    (output / "b.png").write_bytes(b"in the way")
    words = ["restore", str(Path("Family").absolute()), "-o", str(output), "--model", "none", "--scale", "1"]
    assert CliRunner().invoke(cli, [*words, "--preset-file", str(Path("preset.toml").absolute())]).exit_code == 1
    assert len(list(output.glob(".report/*.json"))) == 2
    for path in filter(Path.is_file, output.rglob("*")):
        assert b"private" not in path.read_bytes() and os.fsencode(tmp_path.name) not in path.read_bytes(), path
    assert [item.state for item in find_sources("Family", output)].count("found") == 4


@pytest.mark.slow
def test_python_warns_of_a_file_size_limit_as_the_command_does(monkeypatch):
    monkeypatch.setattr(room, "find_size_limit", lambda _: (1000, "FAT32 holds no file above {}"))
    assert any("FAT32" in note for note in upscale(SOURCE, "a.mkv", model="none", scale=1).notes)
