"""Image sequences as output: disk space, progress, failures of the disk, names, and what file managers leave."""

import errno
import json
import os
import shutil
import threading
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from image_core.errors import OutputError
from osediff_video import Runner, Task, UpscaleOptions, VideoOptions, probe, upscale
from osediff_video.files.placing import put_in_place
from osediff_video.files.suffixes import job_folder
from osediff_video.files.target import check_target
from osediff_video.job.finalize import export_images
from osediff_video.media.writing import frame_files
from osediff_video.run.measured_estimate import SizeForecast
from tests.support.media_files import sample_image

integration = pytest.mark.integration
NONE = ("--model", "none", "--scale", "2")


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write_frames(folder, count=3, size=(16, 16)):
    Path(folder).mkdir()
    for number in range(count):
        noise = np.random.default_rng(number).integers(0, 24, (*size, 3), np.uint8)
        Image.fromarray(sample_image(number, *size) // 2 + noise).save(f"{folder}/{number:02d}.png")
    return Path(folder)


def leave_litter(folder):
    Path(folder, "@eaDir", "00.png").mkdir(parents=True)
    for name in (".DS_Store", "._00.png", "Thumbs.db", "desktop.ini", "@eaDir/00.png/SYNOPHOTO_THUMB_M.jpg"):
        Path(folder, name).write_bytes(b"\0\5\x16\7")


def run(*words):
    outcome = CliRunner().invoke(cli, [*words, *NONE])
    assert outcome.exit_code == 0, outcome.output
    return outcome


def list_events(outcome, name):
    return [event for event in map(json.loads, outcome.stdout.splitlines()) if event["event"] == name]


def set_free(monkeypatch, free):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=free))


@integration
@pytest.mark.parametrize("suffix", ["png", pytest.param("jpg", marks=pytest.mark.slow)])
def test_the_planned_peak_holds_the_real_one_and_a_smaller_disk_gets_a_warning_first(suffix, monkeypatch):
    source = write_frames("in", 6, (96, 128))
    words = "upscale", "in", "-o", f"other/%d.{suffix}", "--json"
    peaks = []

    def measure(_):
        peaks.append(sum(path.stat().st_size for path in Path("out.osediff").glob("**/[0-9]*")))

    upscale(source, f"out/%d.{suffix}", model="none", scale=2, progress=measure)
    assert 1 <= list_events(run(*words, "--dry-run"), "plan")[0]["peak_bytes"] / peaks[-1] <= 1.5
    set_free(monkeypatch, peaks[-1] - 1)
    assert "too small" in run(*words[:-1], "--dry-run").stderr
    assert "too small" in run(*words[:-1]).stderr.partition("frame 1")[0]
    set_free(monkeypatch, 2 * peaks[-1])
    assert "too small" not in run(*words[:-1], "--overwrite").stderr


@pytest.mark.slow
@integration
@pytest.mark.parametrize(("mode", "grain"), [("RGB", 0), ("RGB", 6), ("RGBA", 0), ("I;16", 0)])
def test_the_planned_peak_of_smooth_frames_holds_grain_transparency_and_16_bits(mode, grain):
    Path("in").mkdir()
    ramp = np.linspace(60, 200, 128) + np.zeros((96, 1))
    pixels = (ramp * 257).astype(np.uint16) if mode == "I;16" else ramp.astype(np.uint8)
    image = Image.fromarray(pixels).convert(mode)
    if mode == "RGBA":
        image.putalpha(Image.fromarray(np.random.default_rng(0).integers(0, 256, ramp.shape, np.uint8)))
    for number in range(3):
        image.save(f"in/{number}.png")
    task = Task(Path("in"), Path("out"), False, "none", UpscaleOptions(2), VideoOptions(grain=grain))
    planned = Runner().plan(task)
    peaks = []

    def measure(_):
        peaks.append(sum(path.stat().st_size for path in Path("out.osediff").glob("**/[0-9]*")))

    upscale("in", "out", model="none", scale=2, video=task.video, progress=measure)
    assert planned.peak_bytes >= peaks[-1]


@pytest.mark.slow
@integration
def test_a_job_predicts_its_frames_from_its_segments(monkeypatch):
    source = write_frames("in", 3, (96, 128))
    kept = []

    def forecast(plan, folder, segments, *more):
        set_free(monkeypatch, 10**6)
        kept.append(SizeForecast(plan, kept.append).whole_bytes(segments, 30))
        export_images(plan, folder, segments, *more)

    monkeypatch.setattr("osediff_video.job.finalize.export_images", forecast)
    upscale(source, "out", model="none", scale=2)
    warning, expected = kept
    assert "make room" in warning
    assert expected == pytest.approx(10 * sum(path.stat().st_size for path in Path("out").iterdir()), rel=0.05)


@integration
def test_frames_are_encoded_at_the_same_time_with_progress_to_the_end(monkeypatch):
    write_frames("in", 4)
    both, encode = threading.Barrier(2), frame_files.encode_file
    monkeypatch.setattr(frame_files, "default_threads", lambda: 2)
    monkeypatch.setattr(frame_files, "encode_file", lambda *given: (both.wait(60), encode(*given))[1])
    last = list_events(run("upscale", "in", "--json"), "progress")[-1]
    assert (last["written"], last["total"], last["eta_s"]) == (4, 4, 0)
    assert "writing frame 4 of 4" in run("upscale", "in", "-o", "again").stderr


def test_threads_fit_the_memory(monkeypatch):
    encoder = probe(write_frames("in"), scale=2).encoder
    monkeypatch.setattr(frame_files, "default_threads", lambda: 64)
    for frames, threads in ((0, 1), (48, 3), (10**6, 64)):
        monkeypatch.setattr(frame_files, "free_ram", lambda frames=frames: frames * 32 * 32 * 3)
        assert frame_files.count_threads(encoder) == threads


@integration
@pytest.mark.skipif(os.name == "nt", reason="folders are not synced there")
@pytest.mark.parametrize("failing", range(5), ids=["frame 1", "frame 2", "frame 3", "folder", "its parent"])
def test_segments_stay_until_frames_and_folder_are_synced(failing, monkeypatch):
    source = write_frames("in")
    calls = iter(range(100))

    def sync(_):
        is_exporting = Path("out").exists() or Path("out.osediff/result").exists()
        if is_exporting and next(calls) == failing:
            raise OSError(errno.EIO, "Input/output error")

    monkeypatch.setattr(os, "fsync", sync)
    monkeypatch.setattr("osediff_video.job.ending.store_for_user", lambda *_: None)  # whose failure is ignored
    with pytest.raises(OutputError, match="Input/output error"):
        upscale(source, "out", model="none")
    assert not Path("out").exists()
    assert upscale(source, "out", model="none").resumed == 3 and not job_folder(Path("out")).exists()


@integration
@pytest.mark.parametrize(
    ("source", "output", "result"),
    [
        ("Show.S01E01", None, "Show.S01E01_x2/00.png"),
        ("Mr. Fox", "Mr. Fox, large", "Mr. Fox, large/00.png"),
        ("in", "film.avi/", "film.avi/frame_00000000.png"),
        ("in", "film.mkv/", "film.mkv"),
        ("in", "film.mkv/%02d.jpg", "film.mkv/01.jpg"),
    ],
)
def test_folders_may_have_dots(source, output, result):
    write_frames(source)
    words = ["upscale", source, *(["-o", output] if output else [])]
    run(*words)
    assert Path(result).is_file() and "earlier run" in run(*words).stderr


def test_the_name_of_another_container_is_no_folder():
    with pytest.raises(OutputError, match=r"cannot write \.avi"):
        check_target(write_frames("in"), Path("out.avi"), overwrite=False)


def test_the_working_folder_is_not_replaced_by_frames(monkeypatch):
    source = write_frames("in").absolute()
    Path("empty").mkdir()
    monkeypatch.chdir("empty")
    with pytest.raises(OutputError, match="name one in it"):
        check_target(source, Path("%02d.png"), overwrite=False)


@pytest.mark.slow
@integration
def test_a_video_may_lie_among_its_frames(monkeypatch):
    monkeypatch.chdir(write_frames("in"))
    run("upscale", ".", "-o", "out.mp4")
    assert "earlier run" in run("upscale", ".", "-o", "out.mp4").stderr
    run("upscale", ".", "-o", "out.mkv")
    assert sorted(path.name for path in Path().glob("out*")) == ["out.mkv", "out.mp4"]


@pytest.mark.slow
@integration
def test_litter_blocks_nothing():
    write_frames("in")
    for folder in ("in", "out"):
        leave_litter(folder)
    run("upscale", "in", "-o", "out")  # it counts as empty
    leave_litter("out")
    assert "earlier run" in run("upscale", "in", "-o", "out").stderr
    run("upscale", "in", "-o", "out", "--overwrite")
    assert len(list(Path("out").iterdir())) == 3 and sorted(path.name for path in Path().iterdir()) == ["in", "out"]
    run("image", *map(str, Path("in").glob("[!.]*")), "-o", "images")
    assert len(list(Path("images").iterdir())) == 3


def test_a_failed_rename_without_hard_links_leaves_the_name_free(monkeypatch):
    def fail(*_):
        raise OSError(errno.EIO, "Input/output error")

    Path("part").write_text("ours")
    monkeypatch.setattr(os, "link", fail)
    monkeypatch.setattr(Path, "replace", fail)
    with pytest.raises(OutputError, match="Input/output error"):
        put_in_place(Path("part"), Path("out.mp4"), overwrite=False)
    assert list(Path().iterdir()) == [Path("part")]
