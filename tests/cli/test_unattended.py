"""Batches that nobody watches: in a fresh container, on a desktop that would sleep, with odd names and audio."""

import errno
import os
import shutil
import threading
from pathlib import Path

import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from osediff_video.job import awake
from osediff_video.media.stream_plan import StreamPlan, list_playback_notes
from tests.support.media_files import sample_image, write_video

integration = pytest.mark.integration


@pytest.fixture(autouse=True)
def _photos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("platformdirs.user_state_path", lambda *_, **__: tmp_path / "state")
    Path("photos").mkdir()
    for number in (1, 2):
        Image.fromarray(sample_image(number, 16, 16)).save(f"photos/{number}.png")


def run(command):
    return CliRunner().invoke(cli, [*command.split(), "--model", "none", "--scale", "2"])


@integration
@pytest.mark.parametrize(
    ("command", "other"),
    [
        ("upscale in.mkv -o out.mkv", "--crf 30"),
        ("upscale photos -o out", "--grain 2"),
        ("image photos -o out", "--no-record"),
    ],
)
def test_results_count_as_finished_without_the_state_folder(command, other):
    try:
        os.setxattr("photos", "user.trial", b"1")
    except AttributeError, OSError:
        pytest.skip("no extended attributes here")
    write_video(Path("in.mkv"), [0, 512, 1024], size=(16, 16))
    assert run(command).exit_code == 0
    shutil.rmtree("state")
    again = run(command)
    assert again.exit_code == 0 and "earlier run" in again.output
    assert "other settings" in run(f"{command} {other}").output
    edited = next(Path().glob("out/*"), Path("out.mkv"))
    with edited.open("ab") as file:
        file.write(b"edit")
    assert "already exists" in run(command).output


@integration
def test_a_batch_of_images_stays_awake_as_a_whole(monkeypatch):
    holds = []
    start = threading.Thread.start
    monkeypatch.setattr(threading.Thread, "start", lambda thread: (holds.append(thread.name), start(thread)))
    monkeypatch.setattr(awake, "hold_with_wakepy", lambda _: True)
    assert run("image photos -o out").exit_code == 0
    assert holds.count("awake") == 1


@integration
def test_a_percent_sign_in_the_name_of_an_image_is_no_pattern():
    Path("photos/1.png").rename("my%20dog.png")
    assert run("image my%20dog.png -o new/").exit_code == 0
    assert Path("new/my%20dog_x2.png").is_file()


@pytest.mark.parametrize(
    ("codec", "action", "container", "is_noted"),
    [
        ("opus", "copy", "mp4", True),
        ("flac", "copy", "mp4", True),
        ("opus", "convert", "mp4", False),
        ("opus", "copy", "matroska", False),
        ("aac", "copy", "mp4", False),
    ],
)
def test_audio_that_may_stay_silent_in_mp4_is_noted(codec, action, container, is_noted):
    notes = list_playback_notes([StreamPlan(1, "audio", codec, action)], container)
    assert ["--audio aac" in note for note in notes] == [True] * is_noted


def test_an_error_of_the_system_is_one_line(monkeypatch):
    def fail(*_):
        raise OSError(errno.EIO, "Input/output error", "photos")

    monkeypatch.setattr("cli.upscale.list_tasks", fail)
    assert run("upscale photos").output == "Error: photos: Input/output error\n"
