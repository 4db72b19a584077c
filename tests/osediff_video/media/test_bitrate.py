"""A bitrate does not fail after the frames are upscaled: disk space and encoder limits are checked first."""

import shutil
from dataclasses import replace
from fractions import Fraction

import av
import pytest

from image_core.errors import OutputError
from osediff_video import Encoding, VideoOptions, probe
from osediff_video.job.folder import job_folder
from osediff_video.media.writing import reencode
from osediff_video.media.writing.encoder import plan_encoder
from osediff_video.media.writing.encoder_check import try_encoder
from osediff_video.media.writing.room import check_room
from osediff_video.media.writing.segment import Segment
from osediff_video.planning.order import Order
from osediff_video.run.measured_estimate import SizeForecast
from osediff_video.workflow.cluster.assemble import assemble_job
from tests.osediff_video.media.test_delivery import still_scene
from tests.support.jobs import upscale_video
from tests.support.media_files import copy, info
from tests.support.plain_resize import PlainResize
from tests.support.split_jobs import plan_job

pytestmark = pytest.mark.integration

OFF = VideoOptions(temporal="off")
TWO_HOURS = 216_000


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    return still_scene(tmp_path_factory.mktemp("bitrate") / "in.mkv", 30)


def bitrate_of(path):
    with av.open(str(path)) as container:
        return sum(packet.size for packet in container.demux()) * 8 / 5


def set_free(monkeypatch, free):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: shutil._ntuple_diskusage(10**12, 0, free))


def full_hd(encoding):
    return plan_encoder(info(frame_rate=Fraction(30)), 1920, 1080, encoding, ".mkv")


@pytest.fixture(scope="module")
def stopped_job(source):
    def stop(progress):
        if progress.final_pass:
            raise KeyboardInterrupt

    target = source.with_name("stopped.mkv")
    with pytest.raises(KeyboardInterrupt):
        upscale_video(source, target, PlainResize(1), Encoding(bitrate="12k"), OFF, progress=stop)
    return job_folder(target)


@pytest.fixture
def target(stopped_job, tmp_path):
    """Return the result of a job at 12 kbit/s that lacks only its final encode."""
    shutil.copytree(stopped_job, job_folder(tmp_path / "out.mkv"))
    return tmp_path / "out.mkv"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "other"),
    [
        ("out.mkv", Encoding(bitrate="24k")),
        ("out.mp4", Encoding(options={"b": "24k"})),
        ("out.mkv", Encoding(bitrate="24k", preset="slow")),
    ],
)
def test_another_bitrate_reuses_the_segments(source, target, name, other):
    result = copy(source, target.with_name(name), other)
    assert result.resumed == 30 and result.verification.ok
    assert bitrate_of(result.target) == pytest.approx(24_000, rel=0.1)
    assert copy(source, result.target, other).already_finished
    with pytest.raises(OutputError, match="--overwrite"):
        copy(source, result.target, Encoding(bitrate="12k"))


def test_a_crf_does_not_take_the_segments_of_a_bitrate(source, target):
    with pytest.raises(OutputError, match="bitrate was 12000"):
        copy(source, target, Encoding(crf=20))


def test_assemble_takes_the_bitrate_of_the_latest_plan(source, target):
    order = Order(source, target, 1, Encoding(bitrate="12k"), OFF)
    plan_job(order, PlainResize(1))
    assert plan_job(replace(order, encoding=Encoding(bitrate="24k")), PlainResize(1)).finished_segments == 2
    assert bitrate_of(assemble_job(order.target).target) == pytest.approx(24_000, rel=0.1)


@pytest.mark.ci_cases("x264", "av1")
@pytest.mark.parametrize(
    ("encoding", "words"),
    [
        (Encoding(bitrate="1k"), "goes no lower"),
        (Encoding("x265", preset="ultrafast", bitrate="1k"), "goes no lower"),
        (Encoding("av1", bitrate="60M"), "needs no more"),
    ],
    ids=["x264", "x265", "av1"],
)
def test_a_bitrate_out_of_reach_is_reported_with_the_result(tmp_path, source, encoding, words):
    result = copy(source, tmp_path / "out.mkv", encoding)
    assert result.frames == 30 and any(words in note for note in result.notes)


@pytest.mark.slow
def test_a_failed_correction_keeps_the_attempt_before_it(tmp_path, source, monkeypatch):
    def refusing(segments, folder, plan, *rest, encode=reencode.encode):
        if int(dict(plan.options)["b"]) > 20_000_000:
            raise OutputError("refused")
        return encode(segments, folder, plan, *rest)

    monkeypatch.setattr(reencode, "encode", refusing)
    result = copy(source, tmp_path / "out.mkv", Encoding(bitrate="20M"))
    assert result.verification.ok and "instead of 20000" in result.notes[-1]


def test_the_limits_of_a_bitrate_are_named_before_the_work():
    too_high, too_low, usual = Encoding("av1", bitrate="120M"), Encoding(bitrate="5k"), Encoding(bitrate="5M")
    with pytest.raises(OutputError, match=r"--bitrate.*100M"):
        try_encoder(full_hd(too_high), "matroska", too_high)
    assert "--bitrate 5k" in try_encoder(full_hd(too_low), "matroska", too_low)[0]
    assert not try_encoder(full_hd(usual), "matroska", usual)


def test_room_is_needed_for_segments_statistics_and_two_encodes(tmp_path, monkeypatch):
    encoder, target = full_hd(Encoding(bitrate="4M")), tmp_path / "out.mkv"
    set_free(monkeypatch, 10 * 10**9)
    assert not check_room(full_hd(Encoding()), TWO_HOURS, target)
    with pytest.raises(OutputError, match=r"at least 11\.2 GB"):
        check_room(encoder, TWO_HOURS, target)
    set_free(monkeypatch, 15 * 10**9)
    assert "about 17.9 GB" in check_room(encoder, TWO_HOURS, target)[0]
    set_free(monkeypatch, 19 * 10**9)
    assert not check_room(encoder, TWO_HOURS, target)


@pytest.mark.slow
def test_finished_work_is_not_asked_for_again(tmp_path, source, target, monkeypatch):
    encoding = Encoding(bitrate="12k")
    set_free(monkeypatch, 15_000)
    with pytest.raises(OutputError, match="make room"):
        copy(source, tmp_path / "other.mkv", encoding)
    assert copy(source, target, encoding).resumed == 30
    assert copy(source, target, encoding).already_finished


def test_segments_that_outgrow_the_disk_are_reported_once(source, monkeypatch):
    warnings = []
    forecast = SizeForecast(probe(source, encoding=Encoding(bitrate="12k")), warnings.append)
    segments = [Segment(index, tuple(range(24)), 1, 10**8, "") for index in range(3)]
    set_free(monkeypatch, 5 * 10**8)
    assert forecast.whole_bytes(segments[:1], 480) == 120_000 and not warnings
    for count in (2, 3):
        assert forecast.whole_bytes(segments[:count], 480) == 120_000
    assert len(warnings) == 1 and "about 2.0 GB" in warnings[0]
