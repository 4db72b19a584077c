"""`upscale` on folders: the type of the results, albums, and advice that suits all their videos."""

from pathlib import Path

import click
import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.jobs.sources import jobs
from cli.main import cli
from osediff_video import PresetError, read_preset
from tests.support.media_files import sample_image, write_video


def test_format_names_every_result_and_keeps_twins_apart(tmp_path):
    (tmp_path / "frames").mkdir()
    for name in ("a.avi", "a.mov", "b.3gp", "frames/1.png"):
        (tmp_path / name).touch()
    names = [target.name for _, target in jobs((tmp_path,), Path("TV"), "x1.5", container="mp4")]
    assert names == ["a.avi_x1.5.mp4", "a.mov_x1.5.mp4", "b_x1.5.mp4", "frames_x1.5.mp4"]
    with pytest.raises(click.UsageError, match="contradicts"):
        jobs((tmp_path / "a.avi",), Path("out.mkv"), "x2", container="mp4")


@pytest.mark.parametrize("kind", ["frames", "other sizes", "other pictures"])
def test_an_album_is_named_and_still_read_as_frames(tmp_path, capsys, kind):
    for index in range(4):
        image = sample_image(index, 200 + index * (kind == "other sizes"), 200)
        Image.fromarray(np.rot90(image, index * (kind == "other pictures"))).save(tmp_path / f"IMG_{index}.JPG")
    assert jobs((tmp_path,), Path("out"), "x2") == [(tmp_path, Path("out"))]
    assert ("osediff-video restore" in capsys.readouterr().err) == (kind != "frames")


@pytest.mark.integration
def test_the_advice_for_a_folder_squeezes_no_other_video(tmp_path):
    write_video(tmp_path / "tape.mkv", [0], size=(480, 720), codec="ffv1")
    words = ["upscale", str(tmp_path), "-o", str(tmp_path / "TV"), "--model", "none", "--scale", "1", "--format", "mp4"]
    said = CliRunner().invoke(cli, words).output
    assert "--aspect auto" in said
    assert "4:3" not in said and "--preset-file" not in said
    assert (tmp_path / "TV/tape_x1.mp4").is_file()


def test_an_empty_preset_is_named(tmp_path):
    (tmp_path / "mine.toml").touch()
    said = CliRunner().invoke(cli, ["probe", "missing.mp4", "--preset-file", str(tmp_path / "mine.toml")]).output
    assert "this preset is empty" in said


@pytest.mark.parametrize(("character", "name"), [("\u00a0", "no-break space"), ("\u201c", "quotation mark")])
def test_a_pasted_character_is_named_wherever_it_breaks_a_preset(tmp_path, character, name):
    text = "[image]\nstrength = 0.5\nadaptive = true\n"
    for place in range(len(text) + 1):
        (tmp_path / "mine.toml").write_text(text[:place] + character + text[place:], encoding="utf-8")
        with pytest.raises(PresetError, match=name):
            read_preset(tmp_path / "mine.toml")
