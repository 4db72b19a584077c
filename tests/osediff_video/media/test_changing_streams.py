"""A programme is followed where its PIDs, codecs, sample rates, channels or frame size change."""

import lzma
import random
from dataclasses import replace
from fractions import Fraction
from itertools import zip_longest

import av
import numpy as np
import pytest

from image_core.errors import OutputError
from image_core.storage.reading import InputFile
from osediff_video import VideoOptions, probe, upscale
from osediff_video.media import frame_size
from osediff_video.media.audio import AudioTranscoder
from osediff_video.media.audio_changes import ParameterWatch
from osediff_video.media.demuxing import programme, transport
from osediff_video.media.demuxing.programme_view import ProgrammeView
from osediff_video.media.probe import probe as probe_file
from osediff_video.planning.order import Order
from osediff_video.sources.detected import Detected
from osediff_video.sources.open import open_source
from osediff_video.workflow.cluster.assemble import assemble_job
from tests.support.broadcasts import Part, Tone, encode_part, hear, read_greys, write_broadcast
from tests.support.media_files import FAST
from tests.support.plain_resize import PlainResize
from tests.support.split_jobs import make_range, plan_job

HIGH = Tone(1320)
OTHER = Part(tones=(HIGH,), grey=200)
AAC = Tone(codec="aac")
H264 = Part(codec="libx264", tones=(AAC,))
CHANGES = {
    "PIDs for a while": (Part(), replace(OTHER, pid=0x200), Part()),
    "PIDs for good": (Part(), replace(OTHER, pid=0x200), Part(pid=0x200)),
    "PIDs swapped": (Part(), replace(OTHER, pid=0xFF), Part(pid=0x101)),
    "programme": (Part(), replace(OTHER, pid=0x200, programme=7), Part()),
    "audio codec": (Part(), replace(OTHER, tones=(replace(HIGH, codec="ac3"),)), Part()),
    "both codecs": (Part(), replace(OTHER, codec="libx264", tones=(replace(HIGH, codec="aac"),)), Part()),
    "codecs and PIDs": (H264, replace(OTHER, pid=0x200), replace(H264, pid=0x300)),
    "AAC rate": (H264, replace(H264, grey=200, tones=(Tone(1320, "aac", 32000),)), H264),
    "AAC channels": (H264, replace(H264, grey=200, tones=(Tone(1320, "aac", layout="5.1"),)), H264),
    "MP2 rate": (Part(), replace(OTHER, tones=(replace(HIGH, rate=32000),)), Part()),
}


def run(source, name, **video):
    options = VideoOptions(temporal="off", **video)
    result = upscale(source, source.with_name(name), model="none", scale=1, video=options, encoding=FAST)
    assert result.verification.ok, result.verification
    assert result.complete and not result.faults.corrupt_s
    return result


def assert_greys(path, expected):
    assert read_greys(path) == pytest.approx(expected, abs=4)


@pytest.mark.ci_cases(".mp4-False-codecs and PIDs", ".mkv-True-AAC rate")
@pytest.mark.integration
@pytest.mark.parametrize("name", CHANGES)
@pytest.mark.parametrize(("suffix", "restarts"), [(".mp4", False), (".mkv", True)])
def test_every_frame_and_its_audio_are_kept(name, suffix, restarts, tmp_path):
    source = write_broadcast(tmp_path / "tv.ts", *CHANGES[name], restarts=restarts)
    result = run(source, f"out{suffix}")
    assert_greys(result.target, [100] * 25 + [200] * 25 + [100] * 25)
    assert hear(result.target, 0.2, 0.8, 1.2, 1.8, 2.2, 2.8) == [880, 880, 1320, 1320, 880, 880]
    with av.open(str(result.target)) as container:
        assert (len(container.streams.video), len(container.streams.audio)) == (1, 1)


@pytest.mark.slow
@pytest.mark.integration
def test_another_pid_loses_nothing_in_a_part_a_split_job_or_a_camcorder_file(tmp_path):
    parts = Part(12), replace(OTHER, seconds=3, pid=0x200), Part(2)
    source = write_broadcast(tmp_path / "tv.ts", *parts)
    assert_greys(run(source, "part.mkv", strict=True, start_s=Fraction(14)).target, [200] * 25 + [100] * 50)
    order = Order(source, tmp_path / "split.mkv", 1)
    for index in reversed(plan_job(order, PlainResize(1)).segments):
        make_range(order, PlainResize(1), range(index, index + 1))
    assert hear(assemble_job(order.target).target, 11, 13, 16) == [880, 1320, 880]
    plain = write_broadcast(tmp_path / "short.ts", *CHANGES["both codecs"]).read_bytes()
    (tmp_path / "a.m2ts").write_bytes(b"".join(bytes(4) + plain[at : at + 188] for at in range(0, len(plain), 188)))
    assert run(tmp_path / "a.m2ts", "a.mkv").frames == 75


@pytest.mark.integration
@pytest.mark.parametrize(
    ("silent_s", "restarts"), [(2, False), (2, True), pytest.param(130, False, marks=pytest.mark.slow)]
)
def test_a_track_that_begins_late_is_kept(silent_s, restarts, tmp_path):
    second = Tone(1320, "ac3", layout="5.1", language="deu")
    parts = Part(silent_s, size=(16, 16)), Part(2, (Tone(), second), size=(16, 16))
    result = run(write_broadcast(tmp_path / "tv.ts", *parts, restarts=restarts), "out.mkv")
    assert hear(result.target, silent_s - 1, silent_s + 1, track=1) == [0, 1320]
    with av.open(str(result.target)) as container:
        assert (container.streams.audio[1].codec_context.channels, container.streams.audio[1].language) == (6, "deu")


@pytest.mark.slow
@pytest.mark.integration
def test_languages_keep_their_tracks_and_more_channels_are_not_mixed_down(tmp_path):
    english, german = Tone(language="eng"), Tone(1320, language="deu")
    wide = replace(english, codec="ac3", layout="5.1")
    source = write_broadcast(tmp_path / "tv.ts", Part(1, (english, german)), Part(1, (german, wide), pid=0x200))
    result = run(source, "out.mkv")
    assert [hear(result.target, 0.5, 1.5, track=track) for track in (0, 1)] == [[880, 880], [1320, 1320]]
    with av.open(str(result.target)) as container:
        assert [stream.codec_context.channels for stream in container.streams.audio] == [6, 2]


@pytest.mark.integration
def test_strict_takes_a_lossless_conversion_and_keeps_the_frames_otherwise(tmp_path):
    source = write_broadcast(tmp_path / "tv.ts", *CHANGES["AAC rate"])
    with pytest.raises(OutputError, match=r"becomes aac.*\.mkv"):
        run(source, "out.mp4", strict=True)
    assert run(source, "out.mkv", strict=True).resumed == 75


@pytest.mark.integration
def test_verification_hears_a_wrong_pitch_after_a_change(tmp_path, monkeypatch):
    resampled = AudioTranscoder.resampled

    def ignore_rate(transcoder, frame):
        if frame is not None and frame.sample_rate != 48000:
            time_s = frame.time
            frame = av.AudioFrame.from_ndarray(frame.to_ndarray(), frame.format.name, frame.layout.name)
            frame.rate, frame.time_base, frame.pts = 48000, Fraction(1, 48000), round(time_s * 48000)
        return resampled(transcoder, frame)

    monkeypatch.setattr(AudioTranscoder, "resampled", ignore_rate)
    source = write_broadcast(tmp_path / "tv.ts", *CHANGES["AAC rate"])
    result = upscale(source, tmp_path / "out.mkv", model="none", scale=1)
    assert "audio 1 differs from the source at 1." in str(result.verification)
    assert not (tmp_path / "out.mkv").exists()


def interleave(path, *parts):
    """Write programmes side by side, with clocks that are hours apart, and one table that lists them all."""
    streams = [encode_part(part, 10_000 * number + 10) for number, part in enumerate(parts)]
    rows = [[data[at : at + 188] for at in range(0, len(data), 188)] for data in streams]
    listed = b"".join(part.programme.to_bytes(2) + transport.pack_pid(0x1000 + part.programme) for part in parts)
    (table,) = transport.pack_packets(0, transport.pack_section(transport.PAT, 1, listed))
    packets = (packet for group in zip_longest(*rows) for packet in group if packet)
    path.write_bytes(b"".join(table if packet[1:3] == b"\x40\0" else packet for packet in packets))
    return path


@pytest.mark.integration
def test_a_capture_of_several_programmes_gives_the_first_with_its_own_audio(tmp_path):
    source = interleave(tmp_path / "tv.ts", Part(2), replace(OTHER, seconds=2, pid=0x200, programme=2))
    result = run(source, "out.mp4")
    assert_greys(result.target, [100] * 50)
    assert hear(result.target, 1) == [880]
    with av.open(str(result.target)) as container:
        assert container.duration < 2.2e6 and len(container.streams.audio) == len(container.streams.video) == 1
    assert any("programme 2 is left out" in str(stream) for stream in probe(source).streams)


def test_an_ordinary_file_is_read_as_it_is_and_a_large_one_is_only_sampled(tmp_path, monkeypatch):
    assert not programme.find_programme(write_broadcast(tmp_path / "plain.ts", Part(), Part())).needs_view
    monkeypatch.setattr(programme, "BLOCK_PACKETS", 16)
    source = write_broadcast(tmp_path / "tv.ts", Part(4), Part(0.04, pid=0x200), Part(4))
    sampled = programme.find_programme(source)
    assert sampled.is_sampled and not sampled.needs_view
    assert programme.find_programme(source, thorough=True).needs_view
    assert programme.find_programme(source).needs_view


def test_damaged_tables_and_shifted_packets_never_raise_and_reads_agree(tmp_path):
    whole = write_broadcast(tmp_path / "tv.ts", *CHANGES["both codecs"]).read_bytes()
    rng = random.Random(1)
    views = 0
    for number in range(60):
        data = bytearray(whole)
        for _ in range(rng.randrange(1, 40)):
            at = rng.randrange(len(data))
            data[at : at + rng.choice([0, 1, 1, 1, 300])] = rng.randbytes(rng.choice([0, 1, 1, 50]))
        path = tmp_path / f"{number}.ts"
        path.write_bytes(data[rng.choice([0, 0, 77]) :])
        if found := programme.find_programme(path):
            with InputFile(path) as file:
                view = ProgrammeView(file, found, range(path.stat().st_size))
                shown = b"".join(iter(lambda view=view: view.read(4000), b""))
                assert len(shown) == len(view.header) + path.stat().st_size
                at = view.seek(rng.randrange(len(shown)), 0)
                assert shown[at:].startswith(view.read(500) or b"?")
                views += 1
    assert views > 40


def test_a_table_of_many_streams_survives_its_packets():
    entries = tuple(transport.Entry(0x100 + number, 6, b"\x59\x08" + bytes(8)) for number in range(30))
    table = transport.ProgrammeMap(5, b"\x05\x04HDMV", entries)
    reader = transport.SectionReader()
    packets = transport.pack_tables(table, 0x20, 0x100)[1:]
    assert len(packets) > 1
    assert [transport.parse_pmt(section) for packet in packets for section in reader.feed(packet)] == [table]


def test_one_damaged_header_is_no_change(tmp_path):
    with av.open(str(write_broadcast(tmp_path / "tv.ts", H264))) as container:
        watch = ParameterWatch(container.streams.audio[0], keeps_headers=False)
        for number, packet in enumerate(container.demux(audio=0)):
            if packet.size:
                watch.see(av.Packet(b"\xff\xf1\x00\x00\x00") if number == 5 else packet)
    assert not watch.has_changed


SMALL = Part(0.2, (), "libx264", size=(48, 64))
LARGE = Part(1, (), "libx264", size=(144, 192))


@pytest.mark.parametrize("is_large_file", [False, True])
@pytest.mark.parametrize("parts", [(SMALL, LARGE), (LARGE, SMALL), (SMALL, LARGE, SMALL)])
def test_the_size_that_lasts_longest_decides(parts, is_large_file, tmp_path, monkeypatch):
    if is_large_file:
        monkeypatch.setattr(frame_size, "SMALL_BYTES", 0)
        parts = [replace(part, seconds=10 * part.seconds) for part in parts]
    info = probe_file(write_broadcast(tmp_path / "call.ts", *parts))
    assert (info.height, info.width) == LARGE.size


@pytest.mark.slow
@pytest.mark.integration
def test_a_video_that_starts_small_is_not_shrunk_unless_its_job_began_so(tmp_path):
    source = write_broadcast(tmp_path / "call.ts", SMALL, replace(LARGE, grey=200))
    result = run(source, "out.mp4")
    assert probe_file(result.target).width == 192
    assert_greys(result.target, [100] * 5 + [200] * 25)
    assert open_source(source, VideoOptions(), detected=Detected(None, None))[0].info.width == 64


@pytest.fixture
def case(shared, tmp_path):
    def copy(name):
        path = shared / "cases/streams" / name
        target = tmp_path / name.removesuffix(".xz")
        target.write_bytes(lzma.decompress(path.read_bytes()) if path.suffix == ".xz" else path.read_bytes())
        return target

    return copy


@pytest.mark.slow
@pytest.mark.integration
def test_a_tape_that_changes_its_sample_rate_keeps_its_pitch(case):
    result = run(case("tape_48k_then_32k.dv.xz"), "out.mkv", strict=True, deinterlace="off")
    assert hear(result.target, 0.05, 0.3, 0.6) == [1000] * 3


@pytest.mark.ci_cases("on-25")
@pytest.mark.integration
@pytest.mark.parametrize(("deinterlace", "frames"), [("auto", 50), ("on", 25), ("off", 25)])
def test_the_fields_of_hevc_are_woven(case, deinterlace, frames):
    result = run(case("hevc_fields.ts"), "out.mp4", deinterlace=deinterlace)
    info = probe_file(result.target)
    assert (result.frames, info.width, info.height) == (frames, 192, 144)
    if deinterlace == "auto":
        with av.open(str(result.target)) as container:
            rows = np.array([frame.to_ndarray(format="gray") for frame in container.decode(video=0)], float)
        assert np.abs(np.diff(rows, axis=1)).mean() < np.abs(rows[:, 2:] - rows[:, :-2]).mean()  # no combs


@pytest.mark.slow
@pytest.mark.integration
def test_apples_header_for_transparency_does_not_stop_the_decoder(case):
    assert run(case("apple_alpha_header.mov"), "out.mov").frames == 15


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("suffix", [".mp4", ".mkv", ".ts"])
def test_a_steady_tone_passes_verification_across_a_splice(case, suffix):
    result = run(case("advert_then_stream.ts"), f"out{suffix}")
    assert result.verification.ok and not any("damaged" in note for note in result.notes)
