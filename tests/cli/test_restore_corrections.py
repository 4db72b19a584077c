"""What a user has corrected in `restore` stays with the file, and the report leads to the corrections."""

import html
import re
import shlex
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from osediff_video import read_frame, restore
from osediff_video.job.result_store import store_in_output
from osediff_video.workflow.restore.records import read_records
from tests.cli.test_restore import invoke, write_clip
from tests.cli.test_restore_again import FADED
from tests.osediff_video.stages.test_corrections import draw_scene

pytestmark = pytest.mark.integration
PLAIN = "restore", "Family", "-o", "out", "--model", "none", "--scale", 1
CORRECTIONS = "--rotate", 90, "--crop", "40x64+8+16", "--brightness", 0.5, "--white-balance", "auto", "--tint", 0.2


def write_scene(path):
    path.parent.mkdir(exist_ok=True)
    Image.fromarray(draw_scene()).save(path)
    return path


def find_commands(question):
    page = Path("out/restore-report.html").read_text()
    section = page.partition(f"<summary>{question}</summary>")[2].partition('<details class="softer">')[0]
    return [shlex.split(html.unescape(one)) for one in re.findall("<code>osediff-video (.*?)</code>", section)]


@pytest.mark.slow
@pytest.mark.parametrize("is_of_0_13", [False, True])
def test_a_redo_of_the_folder_keeps_the_corrections_of_each_file(family, is_of_0_13):
    source = write_scene(family / "a.png")
    write_scene(family / "b.png")
    invoke("restore", source, *PLAIN[2:], *CORRECTIONS)
    if is_of_0_13:  # which listed only what it had suggested
        (record,) = read_records(Path("out"))
        store_in_output(replace(record, restored=replace(record.restored, corrections={})), Path("out/a.png"))
    assert "1 restored, 1 finished earlier" in invoke(*PLAIN).stdout

    for scale in (2, 3):
        said = invoke(*PLAIN, "--scale", scale, "--overwrite").stdout
        (kept,) = re.findall("keeps (.*) from the earlier result", said)
        assert sorted(kept.split()) == sorted(map(str, CORRECTIONS))
    invoke("restore", source, "-o", "expected", "--model", "none", "--scale", 3, *CORRECTIONS)
    assert np.array_equal(read_frame("out/a.png"), read_frame("expected/a.png"))
    assert read_frame("out/b.png").shape == (288, 384, 3)

    off = "--rotate", "none", "--crop", "none", "--brightness", 0, "--white-balance", 0, "--tint", 0
    invoke(*PLAIN, "--overwrite", *off)
    assert np.array_equal(read_frame("out/a.png"), draw_scene())


@pytest.mark.slow
def test_a_photograph_keeps_its_own_crop_beside_videos_and_a_video_its_rotation_in_another_container(family):
    clip = write_clip(family / "b.mp4")
    invoke("restore", write_scene(family / "a.png"), *PLAIN[2:], "--crop", "40x64+8+16")
    invoke("restore", clip, *PLAIN[2:], "--rotate", 90)
    assert "2 finished" in invoke(*PLAIN).stdout
    invoke(*PLAIN, "--scale", 2, "--crop", "16x16+0+0", "--format", "mkv", "--overwrite")
    assert read_frame("out/a.png").shape == (128, 80, 3)
    (video,) = (one.restored for one in read_records(Path("out")) if one.restored.target == "b.mkv")
    assert video.corrections == {"crop": "16x16+0+0", "rotate": "90"}


def test_a_suggested_command_gives_no_file_the_corrections_of_another(family, monkeypatch):
    monkeypatch.setattr("osediff_video.workflow.restore.earlier.suggest_look_options", lambda _: [FADED])
    write_scene(family / "b.png")
    invoke("restore", write_scene(family / "a.png"), *PLAIN[2:], "--rotate", 90)
    said = invoke(*PLAIN, "--scale", 2, "--overwrite", "--dry-run").stdout
    commands = re.findall("osediff-video restore (.*)", said)
    assert sorted(("b.png" in one, "--rotate" in one) for one in commands) == [(False, True), (True, False)]


def test_the_report_turns_the_result_with_its_crop(family, monkeypatch):
    write_scene(family / "Album" / "a [1].png")
    invoke(*PLAIN, "--crop", "40x64+8+16")
    result = Path("out/Album/a [1].png").absolute()
    for choice, turns in ((0, -1), (2, 2), (2, 2), (0, -1), (1, 1), (1, 1)):
        expected = np.rot90(read_frame(result), turns)
        command = find_commands("Sideways?")[choice]
        with monkeypatch.context() as patch:
            patch.chdir("out")
            assert "1 restored" in invoke(*command).stdout
        assert np.array_equal(read_frame(result), expected)


def test_the_commands_of_the_report_run_as_they_are_and_name_no_folder(family, monkeypatch):
    write_scene(family / "a.png")
    invoke(*PLAIN, "--brightness", -1)
    commands = find_commands("Too dark?") + find_commands("Tinted?")
    assert [" ".join(words[-2:]) for words in commands] == [
        "--brightness auto", "--brightness 0", "--white-balance auto", "--white-balance -1", "--white-balance 1",
        "--tint 0.5",
    ]  # fmt: skip
    assert not any(b"Family" in path.read_bytes() for path in Path("out").rglob("*") if path.is_file())
    monkeypatch.chdir("out")
    for command in commands:
        assert "1 restored" in invoke(*command).stdout
    shutil.move("../Family", "../Moved")
    assert "write its folder in place of ORIGINALS" in invoke(*commands[0]).output


@pytest.mark.slow
def test_hdr_in_a_folder_is_left_uncorrected(shared, family):
    shutil.copy(shared / "cases" / "hdr10.mkv", family)
    arguments = {"model": "none", "settings": {"scale": 1.0, "brightness": "auto", "tint": 0.1}}
    (item,) = restore(family, "out", **arguments).items
    assert item.state == "done" and "--tint is not applied, since the source is HDR" in item.notes
    assert restore(family, "out", **arguments).items[0].state == "finished"
    assert find_commands("Sideways?") and not find_commands("Too dark?")
