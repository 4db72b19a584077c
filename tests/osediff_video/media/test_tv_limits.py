"""`--tv` keeps the bitrate and the buffer of its level, with the same bits in every run on a CPU."""

import shutil
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import pytest

from image_core.upscalers.interface import Upscaler
from osediff_video import Encoding, UpscaleOptions, VideoOptions, restore, upscale
from osediff_video.job.encoder_pace import X264_THREADS_WITH_GPU
from osediff_video.media.writing.encoder import plan_encoder
from osediff_video.media.writing.segment import SegmentWriter
from osediff_video.media.writing.tv_limits import TvLimits
from osediff_video.types import checksum_of
from tests.support.decoder_buffer import simulate_buffer, write_grainy
from tests.support.media_files import info


def plan(height=1080, rate=25, **settings):
    source = replace(info(), frame_rate=Fraction(rate))
    return plan_encoder(source, height * 16 // 9, height, Encoding(tv=True, **settings), ".mp4")


def encode(source, name, encoding, **arguments):
    target = source.with_name(f"{name}.mp4")
    upscale(source, target, model="none", options=UpscaleOptions(1), encoding=encoding, **arguments)
    return simulate_buffer(target)


@pytest.mark.parametrize(
    ("settings", "level_mbit"),
    [
        ({}, 50),
        ({"rate": 60}, 50),
        ({"height": 2160}, 60),
        ({"options": {"level": "31"}, "height": 720}, 14),
        ({"options": {"maxrate": "8M"}}, 50),
        ({"bitrate": "30M"}, 50),
        ({"codec": "x265"}, 20),
        ({"codec": "x265", "height": 1440}, 40),
    ],
)
def test_a_segment_refills_the_buffer_that_it_begins_with(settings, level_mbit):
    encoder = plan(**settings)
    rate, buffer = (float(dict(encoder.options)[name].replace("M", "e6")) / 1e6 for name in ("maxrate", "bufsize"))
    assert 4 * rate + buffer <= 4 * level_mbit and 2 * buffer <= level_mbit
    assert not any("stall" in note for note in encoder.notes)


@pytest.mark.parametrize(
    "settings",
    [{"bitrate": "80M"}, {"crf": 0}, {"options": {"qp": "10"}}, {"options": {"maxrate": "90M"}}, {"codec": "av1"}],
)
def test_a_limit_that_cannot_be_kept_is_reported(settings):
    assert any("stall" in note for note in plan(**settings).notes)


@pytest.mark.parametrize(("rate", "codec", "is_advised"), [(60, None, True), (30, None, False), (60, "x265", False)])
def test_hevc_is_advised_beyond_level_5_1(rate, codec, is_advised):
    assert any("x265" in note for note in plan(2160, rate, codec=codec).notes) == is_advised


@pytest.fixture
def encoded(monkeypatch):
    """Return the threads of the encoder and the checksum of each frame that a segment gets from now on."""
    frames = []
    write = SegmentWriter.write

    def watch(writer, frame):
        frames.append((dict(writer.plan.options)["threads"], checksum_of(frame.image)))
        write(writer, frame)

    monkeypatch.setattr(SegmentWriter, "write", watch)
    return frames


def pretend_gpu(monkeypatch):
    monkeypatch.setattr(Upscaler, "is_on_gpu", True)


@pytest.mark.slow
def test_restore_beside_a_gpu_has_the_threads_of_upscale_and_fits_the_buffer(tmp_path, monkeypatch, encoded):
    source = write_grainy(tmp_path / "in.y4m", (240, 320), 54, 30, rate=6)
    settings = {"scale": 1, "crf": 3, "preset": "ultrafast", "options": {"level": "2"}}

    def restore_into(name):
        encoded.clear()
        [item] = restore(source, tmp_path / name, model="none", settings=settings).items
        assert simulate_buffer(item.target).least_fill > 0
        return {threads for threads, _ in encoded}, [checksum for _, checksum in encoded]

    cpu_threads, cpu_frames = restore_into("cpu")
    pretend_gpu(monkeypatch)
    gpu_threads, gpu_frames = restore_into("gpu")
    encoded.clear()
    start = VideoOptions(end_s=1)
    upscale(source, tmp_path / "out.mp4", model="none", scale=1, encoding=Encoding(preset="ultrafast"), video=start)
    assert cpu_threads == {"1"}
    assert gpu_threads == {threads for threads, _ in encoded} != cpu_threads
    assert gpu_frames == cpu_frames


@pytest.mark.integration
def test_a_one_thread_job_of_0_10_0_gets_more_threads_beside_a_gpu(tmp_path, monkeypatch, encoded):
    folder = shutil.copytree(Path(__file__).parents[2] / "releases" / "0.10.0", tmp_path / "jobs")
    pretend_gpu(monkeypatch)
    said = []
    arguments = {"model": "none", "scale": 2, "encoding": Encoding(tv=True), "report": said.append}
    result = upscale(folder / "in.mkv", folder / "tv.mp4", **arguments)
    assert (result.frames, result.resumed) == (60, 24)
    assert result.verification.ok
    assert {threads for threads, _ in encoded} == {X264_THREADS_WITH_GPU}
    assert any("x264 thread" in line for line in said)
    assert simulate_buffer(result.target).least_fill > 0


@pytest.mark.slow
@pytest.mark.integration
def test_grain_fits_the_buffer_across_joins_with_the_same_bits(tmp_path):
    source = write_grainy(tmp_path / "in.y4m", (240, 320), 54, 30, rate=6)
    free = Encoding(crf=3, preset="ultrafast", options={"level": "2"})
    plain = VideoOptions(temporal="off", deinterlace="off")
    assert encode(source, "free", free, video=plain).least_fill < 0
    first, second = (encode(source, name, replace(free, tv=True), video=plain) for name in "ab")
    assert first == second and first.least_fill > 0


@pytest.mark.slow
@pytest.mark.parametrize("codec", ["x264", "x265"])
def test_grainy_1080p_fits_the_buffer(tmp_path, codec):
    source = write_grainy(tmp_path / "in.y4m", (1080, 1920), 110, 8)
    first, second = (encode(source, name, Encoding(codec, preset="superfast", tv=True)) for name in "ab")
    assert first == second and first.least_fill > 0


@pytest.mark.slow
def test_grainy_1080p_fits_the_buffer_beside_a_gpu(tmp_path, monkeypatch):
    source = write_grainy(tmp_path / "in.y4m", (1080, 1920), 110, 8)
    pretend_gpu(monkeypatch)
    assert encode(source, "out", Encoding(preset="superfast", tv=True)).least_fill > 0


@pytest.mark.slow
@pytest.mark.integration
def test_a_job_that_began_without_the_cap_goes_on_with_a_note(tmp_path, monkeypatch):
    def stop(progress):
        if progress.kept:
            raise KeyboardInterrupt

    source = write_grainy(tmp_path / "in.y4m", (32, 48), 60, 5, rate=6)
    arguments = {"model": "none", "options": UpscaleOptions(1), "encoding": Encoding(tv=True)}
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr("osediff_video.media.writing.encoder.plan_tv_limits", lambda *_: TvLimits({}))
        upscale(source, tmp_path / "out.mp4", progress=stop, **arguments)
    said = []
    assert upscale(source, tmp_path / "out.mp4", report=said.append, **arguments).resumed
    assert any("bitrate cap" in line for line in said)
