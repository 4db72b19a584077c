"""Options that have no effect on an input say so, and nothing else does."""

import re
from fractions import Fraction
from pathlib import Path

import click
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.jobs.no_effect import RULES, without_effect
from cli.main import COMMANDS, cli
from image_core.errors import MediaError
from osediff_video import VideoOptions
from osediff_video.sources.open import open_source
from tests.support.media_files import write_video


@pytest.fixture
def inputs(here):
    for name in ("frames/0001.png", "frames/0002.png"):
        (here / name).parent.mkdir(exist_ok=True)
        Image.new("RGB", (24, 16)).save(here / name)
    (here / "videos").mkdir()
    (here / "videos" / "a.mkv").write_bytes((here / "in.mkv").read_bytes())
    (here / "late.txt").write_text("0\n100\n250\n")
    (here / "some.txt").write_text("0.04\n250\n")
    return here


def command(name):
    return cli.get_command(click.Context(cli), name)


@pytest.mark.parametrize(
    ("line", "flags"),
    [
        ("upscale in.mkv --fps 25", "--fps"),
        ("upscale videos --fps 60", "--fps"),
        ("upscale *.mkv --fps 60", "--fps"),
        ("upscale - -o - --fps 60 --pipe-format y4m --codec x264 --restart", "--restart --fps --codec"),
        ("watch videos -o out --fps 60", "--fps"),
        ("upscale frames --fps 60", ""),
        ("upscale . --fps 60", ""),
        ("upscale frames/%04d.png --fps 60 --only-below 720p", "--only-below"),
        ("upscale in.mkv --scale 2 --size 720p", "--scale"),
        ("upscale in.mkv --preset-file dvd --size 720p", ""),
        ("upscale in.mkv --preset-file archive --flow dis --model lite", "--flow"),
        ("upscale in.mkv --strength 0 --adaptive", "--adaptive"),
        ("upscale in.mkv --strength 0 --lora-scale 0.5 --model pisa-sr", ""),
        ("upscale in.mkv --name media-server -o out.mkv", "--name"),
        ("upscale in.mkv --name media-server -o out.d/", ""),
        ("image in.png --draws 4 --seed 1 --format jpg -o out.png", "--format --draws --seed"),
        ("image in.png --seed 1 --as-published -o out", ""),
        ("probe in.png --crf 20 --start 1 --no-fuse", "--start --no-fuse --crf"),
        ("compare in.png two.png --codec x265", "--codec"),
    ],
)
@pytest.mark.usefixtures("inputs")
def test_typed_options_without_effect_are_named(line, flags):
    name, *words = line.split()
    with command(name).make_context(name, words) as ctx:
        assert {note.split(":")[0] for note in without_effect(ctx)} == set(flags.split())


def test_the_rules_name_options_that_exist():
    known = {option.name for name in COMMANDS for option in command(name).params}
    assert {name for names, _, _ in RULES for name in names.split()} <= known


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize(("stop_at", "said"), [(10, "0 frames are kept"), (27, "24 frames are kept")])
def test_an_interrupt_says_how_many_frames_are_kept(here, monkeypatch, stop_at, said):
    write_video(here / "long.mkv", list(range(30)), time_base=Fraction(1, 6), rate=Fraction(6), size=(16, 16))

    def interrupt(_, __, progress):
        if progress.frames == stop_at:
            raise KeyboardInterrupt

    monkeypatch.setattr("cli.jobs.progress.VideoPrinter.show_progress", interrupt)
    outcome = CliRunner().invoke(cli, ["upscale", "long.mkv", "--scale", "1", "--model", "none"])
    assert outcome.exit_code == 1 and f"; {said}" in outcome.output


def test_probe_plans_for_a_folder_without_creating_it(here):
    for name, made in (("in.mkv", "new/in_x4.mkv"), ("in.png", "new/in_x4.png")):
        assert str(Path(made)) in CliRunner().invoke(cli, ["probe", name, "-o", "new/"]).stdout
    assert not (here / "new").exists()


@pytest.mark.parametrize(
    ("source", "options", "said"),
    [
        ("in.mkv", {"cuts": "late.txt"}, "--cuts late.txt: without effect.*not frame numbers"),
        ("in.mkv", {"cuts": "some.txt"}, "--cuts some.txt: 1 of its 2 times lie outside 0 to 0.08 s"),
        ("in.mkv", {"end_s": Fraction(50)}, "--end 50: without effect, the source ends at 0.08 s"),
        ("in.mkv", {"keep_rotation": True}, "--keep-rotation: without effect"),
        ("in.mkv", {"end_s": Fraction(2, 25), "deinterlace": "on"}, "^$"),
        ("frames", {"deinterlace": "fields"}, "--deinterlace fields: without effect"),
        ("frames", {"start_s": Fraction(1, 25), "end_s": Fraction(9)}, "--end 9: without effect.* 0.08 s"),
        ("frames", {"start_s": Fraction(1, 25), "end_s": Fraction(2, 25)}, "^$"),
    ],
)
def test_options_that_the_content_leaves_without_effect_are_named(inputs, source, options, said):
    assert re.search(said, "\n".join(open_source(inputs / source, VideoOptions(**options))[1]))


def test_a_folder_with_each_frame_in_two_formats_is_refused(inputs):
    Image.new("RGB", (24, 16)).save(inputs / "frames" / "0003.jpg")
    assert "2 .png, 1 .jpg" in open_source(inputs / "frames", VideoOptions())[1][0]
    for name, patterns in (("0001.jpg", "%04d.jpg or .*%04d.png"), ("thumb_1.jpg", "%04d.png or .*thumb_%01d.jpg")):
        Image.new("RGB", (24, 16)).save(inputs / "frames" / name)
        with pytest.raises(MediaError, match=f"would be the same frame.*{patterns}"):
            open_source(inputs / "frames", VideoOptions())
        assert open_source(inputs / "frames" / "%04d.png", VideoOptions())[0].info.frame_count_estimate == 2
        (inputs / "frames" / name).unlink()
