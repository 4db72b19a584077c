"""Files that editors and players accept: a constant rate, the asked bitrate, one header, and no silent loss."""

import os
import random
import struct
import sys
import threading
import zlib
from contextlib import contextmanager
from dataclasses import replace
from fractions import Fraction
from itertools import pairwise
from types import SimpleNamespace

import av
import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image, ImageCms

from cli.main import cli
from image_core.errors import MediaError, OutputError
from osediff_video import Encoding, VideoOptions, probe, read_preset
from osediff_video.files.disc_images import disc_advice
from osediff_video.job import awake, track
from osediff_video.media import matroska, remux
from osediff_video.media.writing.encoder import plan_encoder
from osediff_video.media.writing.encoder_check import check_size
from osediff_video.media.writing.hardware import native_options
from osediff_video.media.writing.segment import SegmentWriter
from osediff_video.options.encoding import parse_bitrate
from osediff_video.sources.open import open_source
from osediff_video.types import MILLISECOND
from tests.support.jobs import upscale_video
from tests.support.media_files import copy, info, read, read_times, write_video
from tests.support.plain_resize import PlainResize
from tests.support.woven import HEIGHT, NTSC, WIDTH, as_film, as_video, moments, write_woven

pytestmark = pytest.mark.integration

FILM = Fraction(24000, 1001)


def steps(path):
    times = read_times(path)
    return {after - before for before, after in pairwise(times)}


def in_milliseconds(path, times_s, rate, **how):
    stamps = [round(time_s * 1000) for time_s in times_s]
    return write_video(
        path, stamps, time_base=MILLISECOND, rate=rate, last_duration=round(1000 / rate), size=(16, 24), **how
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rate", "name", "start_s"),
    [(FILM, "a.mp4", None), (Fraction(30), "a.mov", Fraction(1, 3)), (2 / NTSC, "a.mp4", None)],
)
def test_a_rate_that_matroska_rounded_is_constant_again(tmp_path, rate, name, start_s):
    source = in_milliseconds(tmp_path / "in.mkv", [number / rate for number in range(30)], rate, sound_from=Fraction(0))
    result = copy(source, tmp_path / name, start_s=start_s)
    assert result.verification.ok and steps(result.target) == {1 / rate}
    with av.open(str(result.target)) as container:
        assert container.streams.video[0].average_rate == rate


@pytest.mark.slow
def test_a_transport_stream_states_its_constant_rate_in_the_header(tmp_path):
    source = in_milliseconds(tmp_path / "in.mkv", [number / FILM for number in range(12)], FILM)
    result = copy(source, tmp_path / "out.ts")
    with av.open(str(result.target)) as container:
        header = container.streams.video[0].codec_context.extradata.replace(b"\0\0\3", b"\0\0")
    assert result.verification.ok and f"{1001:032b}{48000:032b}1" in f"{int.from_bytes(header):b}"


@pytest.mark.parametrize("frames", [1, 2, 3])
def test_a_transport_stream_of_a_few_packets_can_be_read(tmp_path, frames):
    black = [np.zeros((32, 48, 3), np.uint8)] * frames
    source = write_video(tmp_path / "in.mp4", [0, 512, 1024][:frames], images=black, size=(32, 48))
    result = copy(source, tmp_path / "out.ts")
    assert result.verification.ok and len(read_times(result.target)) == frames


@pytest.mark.slow
def test_flagged_pulldown_becomes_film_and_a_variable_rate_stays(tmp_path):
    times = [(number * 5 // 2) * NTSC / 2 for number in range(24)]
    result = copy(in_milliseconds(tmp_path / "soft.mkv", times, 1 / NTSC), tmp_path / "soft.mp4")
    assert result.verification.ok and steps(result.target) == {1 / FILM}
    source = in_milliseconds(
        tmp_path / "uneven.mkv", [number / FILM + (number == 9) / 100 for number in range(24)], FILM
    )
    assert read_times(copy(source, tmp_path / "uneven.mp4").target) == read_times(source)


@pytest.mark.slow
@pytest.mark.parametrize(("frames", "rate"), [(as_film(moments(36, 5))[:43], FILM), (as_video(moments(40)), 2 / NTSC)])
def test_deinterlaced_video_has_a_constant_rate_to_its_last_frame(tmp_path, frames, rate):
    assert steps(copy(write_woven(tmp_path / "in.mkv", frames), tmp_path / "out.mp4").target) == {1 / rate}


def still_scene(path, count):
    """A detailed picture with a little noise, at 6 fps: a segment has 24 frames."""
    noise = np.random.default_rng(0).integers(0, 12, (HEIGHT, WIDTH, 1), np.uint8)
    picture = moments(1)[0] // 2 + noise * 8
    images = [picture + np.roll(noise, number, 1) // 4 for number in range(count)]
    how = {"codec": "ffv1", "time_base": Fraction(1, 6), "rate": Fraction(6), "last_duration": 1}
    return write_video(path, list(range(count)), images=images, size=(HEIGHT, WIDTH), **how)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("encoding", "bits"),
    [
        (replace(read_preset("dvd").encoding, options={"b": "12k"}), 12_000),
        (Encoding("x265", preset="veryfast", bitrate="12 kbps"), 12_000),
        pytest.param(Encoding("vp9", bitrate="24k"), 24_000, marks=pytest.mark.slow),  # its least is 14k here
    ],
    ids=["x264", "x265", "vp9"],
)
def test_a_bitrate_is_met_without_a_drop_between_segments(tmp_path, encoding, bits):
    source = still_scene(tmp_path / "in.mkv", 30)
    result = copy(source, tmp_path / "out.mkv", encoding)
    with av.open(str(result.target)) as container:
        assert sum(packet.size for packet in container.demux()) * 8 / 5 == pytest.approx(bits, rel=0.1)
    errors = [
        np.square(a.image - b.image.astype(float)).mean()
        for a, b in zip(read(source), read(result.target), strict=True)
    ]
    assert result.verification.ok and errors[24] < 1.25 * errors[23]
    assert copy(source, tmp_path / "out.mkv", encoding).already_finished and len(list(tmp_path.iterdir())) == 2


@pytest.mark.slow
def test_the_final_encode_reports_its_progress_and_can_be_interrupted(tmp_path):
    source, encoding, seen = still_scene(tmp_path / "in.mkv", 30), Encoding(bitrate="12k"), []

    def stop(progress):
        if (progress.final_pass, progress.encoded) == (2, 10):
            raise KeyboardInterrupt

    def run(progress):
        return upscale_video(source, tmp_path / "out.mkv", PlainResize(1), encoding, options, progress=progress)

    options = VideoOptions(temporal="off")
    with pytest.raises(KeyboardInterrupt):
        run(stop)
    result = run(seen.append)
    assert result.resumed == 30 and result.verification.ok
    assert [(one.final_pass, one.encoded) for one in seen[:60]] == [(n, k + 1) for n in (1, 2) for k in range(30)]


@pytest.mark.slow
def test_film_with_30p_says_that_its_rate_varies(tmp_path):
    truth = moments(68, step=4)
    result = copy(write_woven(tmp_path / "in.mkv", as_film(truth[:48]) + truth[48:]), tmp_path / "out.mp4")
    assert result.frames == 68 and track.VARYING in result.notes


def test_bitrates_are_read_as_people_write_them(tmp_path):
    assert {parse_bitrate(words) for words in ("5M", "5 Mbps", "5000k", "5,0 Mbit/s", "5000000", "5 mb/s")} == {
        5_000_000
    }
    for words in ("0", "5000", "-1M", "5 MB/s", "fast", "", "9000G"):
        said = CliRunner().invoke(cli, ["upscale", str(tmp_path / "in.mkv"), f"--bitrate={words}"])
        assert said.exit_code == 2 and "Error: bitrate" in said.output, words
    assert "leave one" in CliRunner().invoke(cli, ["upscale", "in.mkv", "--bitrate", "1M", "--crf", "20"]).output
    assert Encoding(crf=17, options={"maxrate": "1M"}).options_for("libx264")["bufsize"] == "1M"
    assert "without effect" in plan_encoder(info(), 64, 48, Encoding("ffv1", bitrate="1M"), ".mkv").notes[0]


@pytest.fixture
def other_second_header(monkeypatch):
    begin = SegmentWriter.__init__

    def changed(self, folder, index, plan):
        begin(self, folder, index, replace(plan, options=(*plan.options, ("coder", "0" if index else "1"))))

    monkeypatch.setattr(SegmentWriter, "__init__", changed)


@pytest.mark.usefixtures("other_second_header")
def test_segments_with_other_headers_are_never_joined_unnoticed(tmp_path, monkeypatch):
    source = still_scene(tmp_path / "in.mkv", 30)
    with pytest.raises(OutputError, match="different headers"):
        copy(source, tmp_path / "out.mp4", strict=True)
    result = copy(source, tmp_path / "out.mp4")
    assert result.verification.ok and result.resumed == len(read(result.target)) == 30 and "again" in result.notes[-1]
    monkeypatch.setattr(track, "share_header", lambda *_: True)
    check = copy(source, tmp_path / "joined.mp4").verification
    assert not check.ok and "number 24" in str(check)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("codec", "name"), [("x265", "a.mp4"), ("x264", "a.ts"), ("av1", "a.mp4"), ("prores", "a.mov")]
)
def test_segments_of_one_encoder_are_joined_as_they_are(tmp_path, codec, name):
    result = copy(still_scene(tmp_path / "in.mkv", 26), tmp_path / name, Encoding(codec))
    assert result.verification.ok and not any("again" in note for note in result.notes)


@pytest.mark.slow
def test_the_audio_of_a_trimmed_job_is_verified(tmp_path, monkeypatch):
    source, part = tmp_path / "in.mkv", {"start_s": Fraction(3), "end_s": Fraction(4)}
    with av.open(str(source), "w") as output:
        video, audio = (
            output.add_stream("ffv1", rate=5, width=16, height=16),
            output.add_stream("flac", rate=8000, layout="mono"),
        )
        for number in range(25):
            samples = np.random.default_rng(number).integers(-9000, 9000, (1, 1600), np.int16)
            sound = av.AudioFrame.from_ndarray(samples, layout="mono")
            sound.sample_rate, sound.pts = 8000, 1600 * number
            output.mux([*video.encode(av.VideoFrame.from_ndarray(moments(1)[0], "rgb24")), *audio.encode(sound)])
        output.mux([*video.encode(None), *audio.encode(None)])
    check = copy(source, tmp_path / "a.mkv", **part).verification
    assert check.ok and abs(check.sound_error_s) < 0.002
    move = remux.StreamCopy.move

    def late(self, packet):
        packet.pts = packet.dts = packet.pts + 80
        return move(self, packet)

    monkeypatch.setattr(remux.StreamCopy, "move", late)
    check = copy(source, tmp_path / "b.mkv", **part).verification
    assert not check.ok and check.sound_error_s == pytest.approx(0.08, abs=0.002)


def element(kind, *content):
    data = b"".join(bytes([one]) if isinstance(one, int) else one for one in content)
    return kind.to_bytes((kind.bit_length() + 7) // 8) + (1 << 28 | len(data)).to_bytes(4) + data


M = matroska
FEATURES = {
    "ordered edition": element(M.CHAPTERS, element(M.EDITION, element(M.ORDERED, 1))),
    "link to other files": element(M.INFO, element(M.NEXT, b"0" * 16)),
    "choice of editions": element(M.CHAPTERS, element(M.EDITION), element(M.EDITION, element(M.ORDERED, 0))),
    "nesting of chapters": element(M.CHAPTERS, element(M.EDITION, element(M.ATOM, element(M.ATOM)))),
    "hiding of chapters": element(M.CHAPTERS, element(M.EDITION, element(M.ATOM, element(M.HIDDEN, 1)))),
    "level of tags": element(M.TAGS, element(M.TAG, element(M.TARGETS, element(M.LEVEL, 70)))),
    "region or script of a language": element(M.TRACKS, element(M.TRACK, element(M.LANGUAGE, b"pt-BR"))),
}


@pytest.mark.parametrize("name", FEATURES)
def test_what_matroska_holds_beyond_ffmpeg_is_found_also_after_the_clusters(tmp_path, name):
    def index(place):
        return element(M.SEEK_HEAD, element(M.SEEK, element(M.SEEK_POSITION, place)))

    cluster = element(M.CLUSTER, b"frames")
    whole = element(0x1A45DFA3) + element(M.SEGMENT, index(len(index(0) + cluster)), cluster, FEATURES[name])
    (path := tmp_path / "in.mkv").write_bytes(whole)
    assert [found for found, _ in matroska.unread_features(path)] == [name]
    draw = random.Random(name)
    for _ in range(100):
        damaged = bytearray(whole)
        damaged[draw.randrange(len(whole))] = draw.randrange(256)
        path.write_bytes(damaged[: draw.choice([None, draw.randrange(len(whole))])])
        assert len(matroska.unread_features(path)) <= 2


def test_strict_refuses_an_ordered_edition(shared):
    with pytest.raises(OutputError, match="ordered edition"):
        probe(shared / "cases" / "discs" / "ordered_chapters.mkv", "out.mkv", video=VideoOptions(strict=True))


def test_hardware_encoders_get_a_ceiling_keyframes_a_quality_and_hevc_for_wide_frames():
    assert native_options("h264_nvenc", {"crf": "18"}, 1920 * 1080 * 30)["maxrate"] == "62208000"
    assert native_options("h264_nvenc", {"crf": "18", "maxrate": "9M"}, 1920 * 1080 * 30)["maxrate"] == "9M"
    assert native_options("hevc_videotoolbox", {})["g"] == "250"
    assert native_options("av1_nvenc", Encoding().options_for("av1_nvenc"))["cq"] == "22"
    assert native_options("av1_amf", {"crf": "18"}) == {"rc": "cqp", "qp_i": "90", "qp_p": "90"}
    assert [Encoding("qsv").codec_for(".mp4", side=side) for side in (4096, 5120)] == ["h264_qsv", "hevc_qsv"]
    with pytest.raises(OutputError, match="use --codec hevc_nvenc"):
        check_size(replace(plan_encoder(info(), 5120, 2880, Encoding(), ".mp4"), codec="h264_nvenc"))
    assert "artifacts" in plan_encoder(info(), 64, 64, Encoding("av1", preset="10"), ".mkv").notes[0]


@pytest.mark.parametrize(("full", "black"), [(1, 16), (0, 0)])
def test_cicp_of_png_frames_overrides_a_profile_and_states_the_range(tmp_path, full, black):
    profile = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
    Image.new("RGB", (16, 16), (16, 16, 16)).save(path := tmp_path / "1.png", icc_profile=profile)
    data, chunk = path.read_bytes(), b"cICP" + bytes([9, 16, 0, full])
    path.write_bytes(data[:33] + struct.pack(">I8sI", 4, chunk, zlib.crc32(chunk)) + data[33:])
    source, _ = open_source(tmp_path, VideoOptions())
    assert (source.info.color.primaries, source.info.color.transfer) == (9, 16)
    assert (next(source.frames()).image == black).all()


def test_a_disc_is_answered_with_the_commands_that_make_one_file_of_it(tmp_path):
    (folder := tmp_path / "My Film" / "VIDEO_TS").mkdir(parents=True)
    for name, size in {
        "VIDEO_TS.IFO": 9,
        "VTS_01_1.VOB": 9,
        "VTS_02_0.VOB": 99,
        "VTS_02_1.VOB": 9,
        "VTS_02_2.VOB": 9,
    }.items():
        (folder / name).write_bytes(bytes(size))
    (tmp_path / "film.iso").write_bytes(bytes(32769) + b"CD001")
    for place in (folder, folder.parent, folder / "VIDEO_TS.IFO", tmp_path / "film.iso"):
        said = CliRunner().invoke(cli, ["upscale", str(place)])
        assert said.exit_code == 1 and said.output.count("\n") == 1 and "ffmpeg -f dvdvideo" in said.output
        joining = 'copy /b "{}"+"{}" film.vob' if os.name == "nt" else "cat '{}' '{}' > film.vob"
        assert place.suffix == ".iso" or joining.format(folder / "VTS_02_1.VOB", folder / "VTS_02_2.VOB") in said.output
    (folder / "VTS_02_1.VOB").write_bytes(b"\0\0\1\xba" + bytes(10) + b"\0\0\1\xe0\7\xec\x90" + bytes(99))
    with pytest.raises(MediaError, match="encrypted"):
        probe(folder.parent)
    (folder / "VTS_02_2.VOB").rename(folder / "VTS_02_3.VOB")
    with pytest.raises(MediaError, match=r"VTS_02_2\.VOB is missing"):
        probe(folder)


def test_the_ifo_files_name_the_title_and_show_that_the_last_vob_is_missing(tmp_path):
    def ifo(numbers, rest=b""):
        head = bytearray(b"DVDVIDEO-".ljust(2048, b"\0"))
        for at, number in numbers.items():
            head[at : at + 4] = number.to_bytes(4)
        return bytes(head) + rest

    titles = b"".join(struct.pack(">2xH2xB5x", chapters, place) for chapters, place in ((30, 1), (1, 2), (12, 2)))
    files = {"VIDEO_TS.IFO": ifo({0xC4: 1}, struct.pack(">H6x", 3) + titles), "VTS_01_1.VOB": bytes(2048)}
    files |= {"VTS_02_0.IFO": ifo({0x0C: 201, 0xC4: 1})} | {f"VTS_02_{n}.VOB": bytes(100 * 2048) for n in (1, 2)}
    for name, content in files.items():
        (tmp_path / name.lower()).write_bytes(content)
    assert "-title 3 " in disc_advice(tmp_path)
    (tmp_path / "vts_02_2.vob").unlink()
    assert "vts_02_2.VOB is missing" in disc_advice(tmp_path)
    draw = random.Random(0)
    for _ in range(50):
        for name in ("video_ts.ifo", "vts_02_0.ifo"):
            (tmp_path / name).write_bytes(b"DVDVIDEO-" + bytes(draw.choices([0, 0, 0, 1, 255], k=draw.randrange(5000))))
        assert "is a DVD" in disc_advice(tmp_path)


@pytest.mark.parametrize("fails", [False, True])
def test_the_computer_stays_awake_during_a_job_which_goes_on_if_it_cannot(tmp_path, monkeypatch, fails):
    events, asked = [], threading.Event()

    @contextmanager
    def running(on_fail):
        asked.set()
        if fails:
            raise RuntimeError(on_fail)
        yield events.append("awake")
        events.append("free")

    monkeypatch.setitem(sys.modules, "wakepy", SimpleNamespace(keep=SimpleNamespace(running=running)))
    monkeypatch.setattr(awake, "AFTER_S", 0)
    assert copy(write_video(tmp_path / "in.mkv", [0, 512]), tmp_path / "out.mkv").frames == 2
    assert asked.is_set() and events == ([] if fails else ["awake", "free"])
