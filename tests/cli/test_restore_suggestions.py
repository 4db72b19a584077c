"""`restore` suggests a crop, a frame rate and a model, each in a command that works, and its report shows motion."""

import html
import re
import shlex
from pathlib import Path

import av
import cv2
import numpy as np
import pytest

from osediff_video import read_frame, restore
from osediff_video.images.image_file import read_image
from osediff_video.media.probe import probe
from osediff_video.workflow.inspect.cartoon import is_cartoon
from osediff_video.workflow.inspect.film.samples import sample_video
from osediff_video.workflow.inspect.torn_lines import count_torn_lines
from osediff_video.workflow.restore.suggestions import suggest_crop, suggest_model
from tests.cli.test_restore import invoke, plan_file, write_photo
from tests.support.photographs import draw_photograph
from tests.support.tiny_compact import write_clip

SCENE = draw_photograph(0, 240, 320)
PLAIN = "--model", "none", "--scale", "1"


def tear(image, shifts):
    torn = image.copy()
    for row, shift in enumerate(shifts, len(image) - len(shifts)):
        torn[row] = np.roll(image[row], shift, 0)
    return torn


def draw_cartoon():
    random = np.random.default_rng(0)
    cel = np.full((96, 128, 3), (140, 200, 250), np.uint8)
    for _ in range(5):
        centre = random.integers((128, 96)).tolist()
        cv2.circle(cel, centre, 25, random.integers(90, 256, 3).tolist(), -1)
        cv2.circle(cel, centre, 25, (0, 0, 0), 2)
    return cel


def find_command(text, flag):
    [line] = (line for line in text.splitlines() if line.startswith("    osediff-video restore") and flag in line)
    return shlex.split(line)[1:]


@pytest.mark.parametrize("shifts", [6 * [8], 4 * [-12], [4, 8, 12, 16, 20, 24], [9, -5, 14, 3, 18]], ids=str)
def test_displaced_lines_are_counted(shifts):
    assert count_torn_lines([tear(SCENE, shifts)] * 2 + [SCENE]) == len(shifts)


def test_a_whole_picture_a_bar_and_one_odd_frame_are_no_tear():
    assert not count_torn_lines([SCENE])
    assert not count_torn_lines([np.pad(SCENE, [(6, 6), (0, 0), (0, 0)], constant_values=16)])
    assert not count_torn_lines([tear(SCENE, 6 * [8]), SCENE, SCENE])
    assert not count_torn_lines([])


@pytest.mark.parametrize(
    ("name", "lines"), [("dot_crawl_vhs", 12), ("head_switch_vhs", 2), ("chroma_delay_betacam", 0)]
)
def test_real_tapes(shared, name, lines):
    assert count_torn_lines([read_image(shared / f"data/tape/{name}.jpg").image]) == pytest.approx(lines, abs=1)


def test_a_cel_is_a_cartoon_and_colour_bars_are_not():
    bars = np.uint8(255 * np.indices((2, 2, 2)).reshape(3, 1, 8).T).reshape(1, 8, 3).repeat(96, 0).repeat(16, 1)
    assert is_cartoon([draw_cartoon()])
    assert not is_cartoon([bars])
    assert not is_cartoon([])


@pytest.mark.slow
def test_of_the_real_clips_only_the_cartoon_gets_a_crop_or_a_model(shared):
    suggested = []
    for folder in ("real", "old", "clips"):
        for path in (path for path in (shared / "data/video" / folder).iterdir() if path.suffix != ".csv"):
            samples = sample_video(info := probe(path))
            if suggest_model(samples) or suggest_crop(info, [sample.still.image for sample in samples]):
                suggested.append(path.stem)
    assert suggested == ["cartoon_monkey_king"]


@pytest.mark.integration
@pytest.mark.parametrize(("rate", "factors"), [(1, []), (8, ["3x"]), (12, ["2x"]), (15, ["2x"]), (18, [])])
def test_a_low_frame_rate_is_noticed(family, rate, factors):
    write_clip(family / "a.mkv", [SCENE[:32, :32].copy()] * 3, rate=rate)
    options = [option.split() for option, _ in plan_file(family / "a.mkv").suggestions]
    assert [words[1] for words in options if words[0] == "--interpolate"] == factors


@pytest.mark.integration
def test_a_turned_tape_gets_no_crop_of_the_wrong_edge(family):
    write_clip(family / "a.mkv", [tear(SCENE, 6 * [8])] * 3, rate=25)
    suggestions = plan_file(family / "a.mkv", settings={"rotate": "180"}).suggestions
    assert not any(option.startswith("--crop") for option, _ in suggestions)


@pytest.mark.slow
@pytest.mark.integration
def test_the_printed_commands_work_and_their_results_count(family):
    write_clip(family / "a.mkv", [tear(SCENE, 6 * [8])] * 3, rate=15)
    plain = "restore", family, "-o", "out", *PLAIN
    printed = invoke(*plain).output
    assert (probe(Path("out/a.mp4")).height, probe(Path("out/a.mp4")).frame_rate) == (240, 15)
    for flag in ("--crop", "--interpolate"):
        assert invoke(*find_command(printed, flag)).exit_code == 0
    assert (probe(Path("out/a.mp4")).height, probe(Path("out/a.mp4")).frame_rate) == (232, 30)
    assert "1 finished" in invoke(*plain).stdout


@pytest.mark.integration
@pytest.mark.slow
def test_a_cartoon_gets_its_model_after_a_download_and_keeps_it(family, shared):
    from benchmarks.support.methods import peers_installed

    write_clip(family / "a.mkv", [draw_cartoon()] * 2, rate=25)
    plain = "restore", family, "-o", "out", "--scale", "2"
    printed = invoke(*plain).output
    report = Path("out/restore-report.html")
    for text in (printed, report.read_text("utf-8")):
        assert "osediff-video models pull realesr-animevideo" in text
    with peers_installed(shared / "data"):
        assert "models pull realesr" not in invoke(*plain, "-o", "other", "--dry-run").output
        assert invoke(*find_command(printed, "--model")).exit_code == 0
        assert "Model: realesr-animevideo" in report.read_text("utf-8")
        assert "1 finished" in invoke(*plain, "--overwrite").stdout
        invoke(*plain, "--overwrite", "--crop", "64x64+0+0")
        assert "Model: realesr-animevideo" in report.read_text("utf-8")
        invoke(*plain, "--overwrite", "--model", "standard")
        assert "Model: Standard" in report.read_text("utf-8")


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("settings", [{}, {"start_s": 1, "crop": "32x32+16+0"}, {"slow_motion": 2}], ids=str)
def test_both_halves_of_the_clip_show_the_same_moment(family, settings):
    write_clip(family / "a.mkv", [SCENE[3 * top : 3 * top + 48, :64].copy() for top in range(30)])
    restore(family, "out", model="none", settings={"scale": 1.0, **settings})
    [path] = Path("out").glob(".report/*.mp4")
    assert path.name in Path("out/restore-report.html").read_text("utf-8")
    with av.open(path) as container:
        frames = [frame.to_ndarray(format="rgb24").astype(int) for frame in container.decode(video=0)]
    assert len(frames) == 12
    assert np.abs(frames[0] - frames[-1]).mean() > 20
    for frame in frames[::2]:  # in slow motion, the others are new
        before, after = np.hsplit(frame, 2)
        assert np.abs(before - after).mean() < 8


@pytest.mark.integration
def test_too_smooth_offers_a_command_that_keeps_the_grain(family, monkeypatch):
    path = write_photo(family / "a.png")
    cv2.imwrite(str(path), np.uint8(SCENE[:64, :64] // 2 + np.random.default_rng(0).integers(40, size=(64, 64, 1))))
    restore(family, "out", settings={"scale": 2.0})
    monkeypatch.chdir("out")
    report = Path("restore-report.html")
    smooth = cv2.Laplacian(read_frame("a.png"), cv2.CV_32F).std()
    command = html.unescape(re.search(r"Too smooth\?.*?<code>(.*?)</code>", report.read_text("utf-8"), re.DOTALL)[1])
    assert invoke(*shlex.split(command.replace("ORIGINALS", f"../{family.name}"))[1:]).exit_code == 0
    assert cv2.Laplacian(read_frame("a.png"), cv2.CV_32F).std() > 1.5 * smooth
    assert "Too smooth?" not in report.read_text("utf-8")
