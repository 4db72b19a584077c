"""Hardware encoders by short names, and what opening an encoder does to the process. No hardware is needed."""

import io
import os
import sys
from dataclasses import replace
from fractions import Fraction

import av
import pytest

from image_core.errors import OutputError
from osediff_video import Encoding, upscale
from osediff_video.media.writing import encoder_check
from osediff_video.media.writing.encoder import Encoder, add_video, plan_encoder
from osediff_video.media.writing.encoder_priority import threads
from osediff_video.media.writing.hardware import native_options
from osediff_video.types import Frame
from tests.support.media_files import info, sample_image, write_video

pytestmark = pytest.mark.integration


def planned(encoding, **facts):
    if f"h264_{encoding.codec}" not in av.codecs_available:
        pytest.skip("not in this build of FFmpeg")
    return plan_encoder(info(**facts), 64, 48, encoding, ".mkv")


@pytest.mark.parametrize(("api", "pix_fmt"), [("nvenc", "yuv420p"), ("qsv", "nv12"), ("amf", "yuv420p")])
def test_a_short_name_is_h264_or_hevc_by_bit_depth(api, pix_fmt):
    for bits, expected in ((8, (f"h264_{api}", pix_fmt)), (10, (f"hevc_{api}", "p010le"))):
        plan = planned(Encoding(api), bit_depth=bits)
        assert (plan.codec, plan.pix_fmt) == expected and dict(plan.options) == {"crf": "18"}
        assert Encoder(None, plan).converted(Frame(sample_image(0), 0, 1)).format.name == plan.pix_fmt


@pytest.mark.parametrize(
    ("codec", "expected"),
    [
        ("h264_nvenc", {"rc": "vbr", "cq": "20", "b": "0", "preset": "p7"}),
        ("hevc_qsv", {"global_quality": "20", "preset": "slow"}),
        ("hevc_amf", {"rc": "cqp", "qp_i": "20", "qp_p": "20", "quality": "quality"}),
        ("h264_videotoolbox", {"flags": "+qscale", "global_quality": "8260", "prio_speed": "0", "g": "250"}),
        ("libx264", {"crf": "20", "preset": "slow"}),
    ],
)
def test_crf_and_preset_are_translated(codec, expected, monkeypatch):
    monkeypatch.setattr("platform.machine", lambda: "arm64")
    assert native_options(codec, {"crf": "20", "preset": "slow"}) == expected
    assert native_options(codec, {"preset": "p5", "cq": "30", "g": "9"}) == {"preset": "p5", "cq": "30", "g": "9"}


@pytest.mark.parametrize(("crf", "bitrate"), [("18", "12441600"), ("24", "6220800")])
def test_videotoolbox_on_an_intel_mac_gets_a_bitrate(crf, bitrate, monkeypatch):
    monkeypatch.setattr("platform.machine", lambda: "x86_64")
    assert native_options("h264_videotoolbox", {"crf": crf}, 1920 * 1080 * 30) == {"b": bitrate, "g": "250"}


def refuse(*_):
    raise OSError("no driver")


def test_a_named_encoder_that_does_not_open_is_one_line(monkeypatch):
    monkeypatch.setattr(encoder_check, "add_video", refuse)
    with pytest.raises(OutputError, match=r"^h264_nvenc does not open here .*--codec hardware"):
        encoder_check.try_encoder(planned(Encoding("nvenc")), "matroska")


def stop(progress):
    if progress.kept:
        raise KeyboardInterrupt


@pytest.mark.slow
def test_a_job_keeps_the_default_preset_and_crf_that_it_began_with(tmp_path, monkeypatch):
    source = write_video(tmp_path / "in.mkv", [512 * n for n in range(125)], size=(16, 16))
    with monkeypatch.context() as before:
        before.setattr("osediff_video.options.encoding.DEFAULT_PRESET", {})
        before.setattr("osediff_video.options.encoding.DEFAULT_CRF", {"libx264": 18})
        expected = upscale(source, tmp_path / "whole.mkv", scale=2).target
        with pytest.raises(KeyboardInterrupt):
            upscale(source, scale=2, progress=stop)
    result = upscale(source, scale=2)
    assert result.resumed and packets(result.target) == packets(expected)


def packets(path):
    with av.open(str(path)) as container:
        return [bytes(packet) for packet in container.demux(video=0)]


def test_hardware_falls_back_and_a_resumed_job_keeps_its_encoder(tmp_path, monkeypatch):
    planned(Encoding("qsv"))
    opening, plans = {"libx264"}, []

    def opened(container, plan):
        return add_video(container, replace(plan, codec="libx264")) if plan.codec in opening else refuse()

    monkeypatch.setattr(encoder_check, "add_video", opened)
    source = write_video(tmp_path / "in.mkv", [2048 * n for n in range(40)], size=(16, 16), rate=Fraction(25, 4))
    asked = {"model": "none", "scale": 2, "encoding": Encoding("hardware", crf=20), "planned": plans.append}
    with pytest.raises(KeyboardInterrupt):
        upscale(source, progress=stop, **asked)
    assert "using libx264" in plans[0].notes[0]
    opening.add("h264_qsv")
    result = upscale(source, **asked)
    assert plans[1].encoder.codec == "h264_qsv" and result.resumed
    assert b"x264" in result.target.read_bytes() and result.frames == 40


@pytest.mark.skipif(sys.platform != "linux", reason="scheduling policies of Linux")
def test_svt_av1_leaves_no_thread_with_real_time_priority():
    with av.open(io.BytesIO(), "w", format="matroska") as container:
        plan = plan_encoder(info(), 64, 64, Encoding("av1"), ".mkv")
        encoder = Encoder(add_video(container, plan), plan)
        encoder.encode(Frame(sample_image(0, 64, 64), 0, 512))
        assert os.SCHED_FIFO not in {os.sched_getscheduler(thread) for thread in threads()}
        encoder.flush()
