"""`--slow-motion`: every stream lasts so many times as long, and they stay together."""

import random
from contextlib import suppress
from fractions import Fraction

import av
import numpy as np
import pytest

from osediff_video import VideoOptions, preview
from osediff_video.media.probe import probe
from osediff_video.media.slow_motion import INNER_TIMES, Stretch, slow_ass_event
from tests.cli.test_cli import run
from tests.osediff_video.media.test_crop import packet_of
from tests.osediff_video.stages.test_interpolation import PLAIN, clip, find_shifts, interpolated, pans
from tests.support.media_files import packets, read, read_times
from tests.support.rich_video import LINES, write_rich

integration = pytest.mark.integration


def read_audio(path, number):
    with av.open(path) as container:
        frames = list(container.decode(audio=number))
    samples = np.hstack([one.to_ndarray()[0, :: 1 if one.format.is_planar else number + 1] for one in frames])
    return samples, frames[0].time + len(samples) / 48000 - read_times(path)[0]


def find_pitch(samples, rate):
    return np.abs(np.fft.rfft(samples)).argmax() * rate / len(samples)


@pytest.mark.parametrize(("factor", "rate"), [("1.25", 48000), (2, 44100), (3, 8000), (8, 48000), (16, 48000)])
def test_audio_keeps_its_pitch_and_its_place(factor, rate):
    factor, time_s = Fraction(factor), np.arange(rate) / rate
    wave = np.sin(2 * np.pi * 440 * time_s) * np.exp(-(((time_s - 0.5) / 0.1) ** 2))
    wave += np.random.default_rng(0).normal(0, 0.01, rate)
    frame = av.AudioFrame.from_ndarray(wave.astype(np.float32)[None], "fltp", "mono")
    frame.rate, frame.pts, frame.time_base = rate, 0, Fraction(1, rate)
    stretch = Stretch(frame, factor)
    made = np.hstack([part.to_ndarray()[0] for one in (frame, None) for part in stretch.convert(one)])
    assert len(made) == rate * factor and find_pitch(made, rate) == pytest.approx(440, abs=3)
    assert np.average(np.linspace(0, 1, len(made)), weights=made**2) == pytest.approx(0.5, abs=0.008)


@pytest.mark.parametrize(("factor", "rate"), [(2, 48000), (4, 44100), (8, 48000), (8, 32000), (16, 48000)])
def test_claps_stay_with_the_picture(factor, rate):
    time_s = np.arange(2 * rate) / rate
    claps_s = [0.25, 0.72, 1.27, 1.74]
    loudness = 0.003 + sum(0.4 * np.exp(-(((time_s - clap_s) / 0.004) ** 2)) for clap_s in claps_s)
    frame = av.AudioFrame.from_ndarray(np.float32(np.random.default_rng(0).normal(0, loudness))[None], "fltp", "mono")
    frame.rate = rate
    stretch = Stretch(frame, Fraction(factor))
    made = np.hstack([part.to_ndarray()[0] for one in (frame, None) for part in stretch.convert(one)])
    centres_s = np.average(np.arange(len(made)).reshape(4, -1) / rate, 1, made.reshape(4, -1) ** 2)
    errors_s = centres_s - factor * np.array(claps_s)
    assert abs(errors_s.mean()) < 0.045
    assert np.abs(errors_s).max() < 0.1


def test_the_effects_of_subtitles_are_slowed():
    event = rb"1,0,A,,0,0,0,,{\fad(%d,%d)\move(1,2,3,4,%d,%d)\t(%d,%d,2,\fs9)\t(2,\fs8)\move(1,2,3,4)\kf%d}la \k5"
    assert slow_ass_event(event % tuple(range(7)), Fraction(3)) == event % tuple(range(0, 21, 3))


@pytest.mark.parametrize("codec", INNER_TIMES)
def test_a_factor_of_one_changes_no_packet(codec):
    draw = random.Random(0)
    for _ in range(500):
        data = bytes(draw.choices(b"\0\0\0\1\4\x10\xff{}\\k(,7", k=draw.randrange(40)))
        with suppress(IndexError, ValueError):
            assert INNER_TIMES[codec](data, Fraction(1)) == data


@pytest.mark.slow
@integration
@pytest.mark.parametrize(("name", "factor", "start"), [("out.mkv", 3, 0), ("out.mp4", 2.5, 0), ("out.mp4", 2, 0.6)])
def test_all_streams_follow(name, factor, start, tmp_path):
    source = write_rich(tmp_path / "in.mkv")
    target = interpolated(source, None, name, slow_motion=factor, start_s=str(start))
    times, length_s = read_times(target), (2 - start) * factor
    assert [time - times[0] for time in times] == [Fraction(n, 25) for n in range(round(25 * length_s))]
    for number in (0, 1):
        (_, source_end_s), (samples, end_s) = (read_audio(path, number) for path in (source, target))
        assert end_s == pytest.approx((source_end_s - start) * factor, abs=0.025)
        assert find_pitch(samples, 48000) == pytest.approx(48000 / (40 * np.pi * (number + 1)), abs=2)
        with av.open(target) as container:
            last = [one for one in container.demux(subtitles=number) if one.size > 2][-1]
            shown = [float(last.pts * last.time_base - times[0]), float(last.duration * last.time_base)]
            chapter = container.chapters()[-1]
        assert shown == pytest.approx([(LINES[-1][0] / 1000 - start) * factor, LINES[-1][1] / 1000 * factor], abs=0.005)
    moved_s = start and start + read_times(source)[0]
    assert chapter["start"] * chapter["time_base"] == pytest.approx((1.4 - moved_s) * factor, abs=0.005)


@pytest.mark.slow
@integration
@pytest.mark.parametrize(("asked", "factor", "rate"), [(None, 4, 25), ("2x", 2, 50), ("20", 5, 20)])
def test_the_picture_moves_evenly_at_the_asked_rate(asked, factor, rate, tmp_path):
    target = interpolated(clip(tmp_path / "in.mkv", pans(3, 4)), asked, "out.mp4", slow_motion=factor)
    assert probe(target).frame_rate == rate and find_shifts(read(target), 12) == [*range(9), 8, 8, 8]


@pytest.mark.slow
@integration
def test_a_variable_rate_stays_variable(tmp_path):
    source = clip(tmp_path / "in.mkv", pans(5), pts=[0, 80, 90, 100, 160])
    assert read_times(interpolated(source, None, slow_motion=3))[::3] == [3 * time for time in read_times(source)]


@integration
@pytest.mark.parametrize(("codec", "shown_ms"), [("dvdsub", 3072), ("dvbsub", 15000), ("pgssub", None)])
def test_image_subtitles_show_later_and_longer(codec, shown_ms, tmp_path):
    with av.open(clip(tmp_path / "plain.mkv", pans(3))) as video, av.open(source := tmp_path / "in.mkv", "w") as output:
        copied, text = output.add_stream_from_template(video.streams[0], opaque=True), output.add_mux_stream(codec)
        copied.codec_context.framerate = Fraction(25)
        packet = av.Packet(packet_of(codec, 4, 4))
        packet.stream, packet.pts, packet.dts, packet.time_base = text, 40, 40, Fraction(1, 1000)
        output.mux(packet)
        for packet in (packet for packet in video.demux() if packet.size):
            packet.stream = copied
            output.mux(packet)
    with av.open(interpolated(source, None, slow_motion=3)) as container:
        packet = next(container.demux(subtitles=0))
        shown = packet.stream.codec_context.decode2(packet)
        assert packet.pts == 120 and shown.rects and shown_ms in (None, shown.end_display_time)


@pytest.mark.slow
@integration
def test_a_factor_of_one_copies_the_audio(tmp_path):
    source = clip(tmp_path / "in.mkv", pans(3), sound_from=Fraction(0))
    assert packets(interpolated(source, None, slow_motion="1x"), "audio") == packets(source, "audio")


@integration
@pytest.mark.parametrize("words", ["0.5", "0", "17", "50%", "nan", "2 --realtime -o -"])
def test_an_impossible_factor_is_refused_before_the_work(words, tmp_path):
    source = clip(tmp_path / "in.mkv", pans(2))
    assert "slow" in run("upscale", source, *PLAIN, "--slow-motion", *words.split(), code=2).splitlines()[-1]
    assert list(tmp_path.iterdir()) == [source]


@pytest.mark.slow
@integration
def test_probe_presets_and_previews_know_the_length(tmp_path):
    source, preset = clip(tmp_path / "in.mkv", pans(10)), tmp_path / "slow.toml"
    preset.write_text('model = "none"\n[video]\nslow_motion = 2.5\n')
    assert "25 fps, 2.5 times as long (about 25 frames)" in run("probe", source, "--preset-file", preset)
    made = preview(source, tmp_path, model="none", at_s=Fraction(0), seconds=0.2, video=VideoOptions(slow_motion=2))
    assert read_times(made.before) == read_times(made.after) and made.frames == 10
