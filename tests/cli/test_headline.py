"""What the commands say before, during and after the work."""

import json
import re
from fractions import Fraction

import av
import numpy as np
import pytest
from PIL import Image

from cli.jobs.progress import VideoPrinter
from cli.jobs.sources import jobs
from osediff_video import Progress, output_name, probe, summarize
from osediff_video.workflow.batch.task import Task
from osediff_video.workflow.batch.videos import describe_plan
from tests.cli.test_cli import run
from tests.support.media_files import write_video

pytestmark = pytest.mark.integration


def write_clip(path, codec, width, height, aspect=Fraction(1), tags=None):
    with av.open(path, "w", options={"movflags": "use_metadata_tags"} if tags else {}) as container:
        container.metadata.update(tags or {})
        stream = container.add_stream(codec, rate=25, width=width, height=height, pix_fmt="yuv420p")
        stream.codec_context.sample_aspect_ratio = aspect
        container.mux(stream.encode(av.VideoFrame.from_ndarray(np.zeros((height, width, 3), np.uint8))))
        container.mux(stream.encode())
    return path


@pytest.mark.slow
def test_the_first_line_says_what_will_come_out_and_the_last_what_did(tmp_path):
    source = write_video(tmp_path / "in.mp4", [0, 512], size=(16, 24))
    lines = run("upscale", source, "--model", "lite", "--device", "cpu", "--engine", "torch").splitlines()
    assert lines[0] == "24x16 -> 96x64, H.264, lite"
    assert re.fullmatch(r".*in_x4.mp4: 96x64, [\d.]+ kB, 2 frames in [\d.]+ s \([\d.]+ fps\)", lines[-1])


def test_every_number_of_the_progress_line_is_labelled(tmp_path):
    line = VideoPrinter(tmp_path / "in.mp4").progress_line(Progress(100, 400, 50, estimated_bytes=12_300_000))
    assert re.fullmatch(r"in.mp4: frame 100 of 400 \(25%\), 2.00 fps, 2:30 left, file ~12.3 MB, RAM [\d.]+ [MG]B", line)


def test_a_dvd_gets_square_pixels_and_its_preset_is_suggested_once(tmp_path):
    source = write_clip(tmp_path / "dvd.mkv", "mpeg2video", 720, 480, Fraction(32, 27))
    assert output_name(source, size="auto") == "dvd_1080p.mkv"
    said = run("probe", source, "--size", "auto", "--deinterlace", "off")
    assert said.startswith("720x480 (16:9) -> 1920x1080, H.264, ") and "--preset-file dvd" in said
    assert "dvd_1080p.mkv" in said and probe(source, size="auto").target.name == "dvd_1080p.mkv"
    assert "--preset-file" not in run("probe", source, "--preset-file", "vhs")


@pytest.mark.slow
def test_auto_names_each_result_by_its_own_size(tmp_path):
    (tmp_path / "in" / "frames").mkdir(parents=True)
    write_clip(tmp_path / "in" / "small.mp4", "mpeg4", 320, 180)
    Image.new("RGB", (1080, 1920)).save(tmp_path / "in" / "frames" / "1.png")
    (tmp_path / "in" / "broken.mp4").write_bytes(b"no video")
    names = [target.name for _, target in jobs((tmp_path / "in",), None, "auto")]
    assert names == ["broken_auto.mp4", "frames_4k", "small_720p.mp4"]
    assert output_name(tmp_path / "in" / "frames" / "1.png", size="auto") == "1_4k.png"


def show_plan(plan):
    VideoPrinter(plan.path).show_start(describe_plan(Task(plan.path, plan.target), plan))


def test_more_than_4k_is_said_first(tmp_path, capsys):
    source = write_clip(tmp_path / "phone.mp4", "mpeg4", 1280, 720, tags={"com.android.version": "14"})
    plan = probe(source, tmp_path / "out.gif", scale=4)  # which has no encoder to try
    show_plan(plan)
    first, second = capsys.readouterr().err.splitlines()[:2]
    assert first.startswith("warning:") and "5120x2880" in first and "--size auto gives 1920x1080" in first
    assert second == "1280x720 -> 5120x2880, GIF" and summarize(plan).preset == "phone"
    for asked in ({"scale": 3}, {"size": "5120x2880"}):
        show_plan(probe(source, tmp_path / "out.gif", **asked))
        assert "warning" not in capsys.readouterr().err


def test_probe_estimates_time_and_size_on_request_and_leaves_nothing(tmp_path, monkeypatch):
    from tests.support.plain_resize import PlainResize

    monkeypatch.setattr("osediff_video.api.loading.load_upscaler", lambda *_, **__: PlainResize(2))
    monkeypatch.setattr("osediff_video.workflow.preview.video.STEADY_S", 0)
    source = write_video(tmp_path / "in.mp4", [512 * n for n in range(100)], size=(64, 96))
    words = [source, "--scale", "2", "--temporal", "off"]
    estimate = json.loads(run("probe", *words, "--estimate", "--json"))["estimate"]
    assert list(tmp_path.iterdir()) == [source] and estimate["seconds"] > 0 and estimate["sample_frames"] == 10
    run("upscale", *words)
    assert estimate["bytes"] == pytest.approx((tmp_path / "in_x2.mp4").stat().st_size, rel=0.25)
