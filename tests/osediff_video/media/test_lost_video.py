"""The seconds of video that a damaged source has lost, in every container and every kind of job."""

import io
import json
from dataclasses import asdict
from fractions import Fraction
from functools import cache
from itertools import product
from types import SimpleNamespace

import av
import numpy as np
import pytest
from PIL import Image

import osediff_video
from osediff_video import Encoding, VideoOptions
from osediff_video.files.suffixes import PIPE
from osediff_video.planning.order import Order
from osediff_video.run.processes import pool
from osediff_video.sources.open import open_source
from osediff_video.types import Faults
from osediff_video.workflow.cluster.assemble import assemble_job
from tests.osediff_video.job.test_coverage import skipping
from tests.osediff_video.job.test_job import stopped_copy
from tests.support.media_files import copy, read, sample_image, write_video
from tests.support.muxers import ffmpeg
from tests.support.plain_resize import PlainResize
from tests.support.split_jobs import make_range, plan_job

LOSSLESS = Encoding("ffv1")
NOISE = list(np.random.default_rng(0).integers(0, 255, (10, 48, 64, 3), np.uint8))
CODECS = {
    ".mkv": "libx264",
    ".mp4": "libx264",
    ".mov": "libx264",
    ".ts": "libx264",
    ".avi": "mpeg4",
    ".mpg": "mpeg2video",
    ".webm": "libvpx",
}
UNITS = {".ts": 188, ".mpg": 2048}
SETTINGS = {
    "libx264": {"preset": "veryfast", "crf": "10"},
    "libvpx": {"deadline": "realtime", "cpu-used": "8", "b": "2M", "threads": "1"},  # its threads spin
    "mpeg4": {"b": "2M"},
    "mpeg2video": {"b": "2M", "bf": "2"},
}


@pytest.fixture(scope="module")
def encode(tmp_path_factory):
    """Return a function that gives the bytes of a video whose frames have these numbers, at 25 fps."""

    @cache
    def encoded(suffix, numbers=range(500)):
        codec = CODECS[suffix]
        path = write_video(
            tmp_path_factory.mktemp("whole") / f"in{suffix}",
            list(numbers),
            time_base=Fraction(1, 25),
            last_duration=1,
            codec=codec,
            images=[NOISE[number % len(NOISE)] for number in numbers],
            options={"g": "10", **SETTINGS[codec]},
        )
        return path.read_bytes()

    return encoded


def damage(data, suffix, kind, begin=0.3, end=0.6):
    unit = UNITS.get(suffix, 1)
    first, last = (int(len(data) * share) // unit * unit for share in (begin, end))
    return data[:first] + bytes(last - first if kind == "zeroed" else 0) + data[last:]


def read_faults(path, data=None, **options):
    """Return the faults of a source, and the number of its frames that are not repeated."""
    if data is not None:
        path.write_bytes(data)
    source, _ = open_source(path, VideoOptions(deinterlace="off", **options))
    count = sum(1 for _ in source.frames())
    return source.faults, count - len(source.faults.repeated)


@pytest.mark.parametrize(
    ("faults", "is_partial", "is_serious", "is_complete"),
    [
        (Faults(), False, False, True),
        (Faults(concealed=90, corrupt_s=[1.0], moved=2, joined=[5]), False, False, True),
        (Faults(lost=list(range(50))), True, False, True),
        (Faults(lost_s=0.96), True, False, True),
        (Faults(lost_s=1.0), True, True, False),
        (Faults(cut_short="stops", unread_s=0.5), True, False, False),
        (Faults(cut_short="stops", unread_s=0.5, lost_s=0.5), True, True, False),
        (Faults(cut_short="stops"), True, True, False),
        (Faults(cut_short="stops", unread_s=0.5) + Faults(cut_short="stops"), True, True, False),
    ],
)
def test_a_second_or_an_unknown_amount_is_serious(faults, is_partial, is_serious, is_complete):
    assert (faults.is_partial, faults.is_serious, faults.is_complete) == (is_partial, is_serious, is_complete)
    assert Faults(**json.loads(json.dumps(asdict(faults)))) == faults


@pytest.mark.parametrize(
    ("suffix", "kind"),
    [(suffix, "zeroed") for suffix in CODECS]
    + [(suffix, "cut") for suffix in (".mkv", ".ts", ".avi", ".mpg", ".webm")],
)
def test_a_hole_is_measured(encode, tmp_path, suffix, kind):
    faults, count = read_faults(tmp_path / f"in{suffix}", damage(encode(suffix), suffix, kind))
    assert 250 < count < 400 and faults.is_serious
    assert faults.total_lost_s == pytest.approx((500 - count) / 25, abs=0.13)
    assert f"{faults.total_lost_s:g} s of video are lost" in str(faults)


def test_a_long_hole_in_a_transport_stream_is_no_jump_of_the_clock(encode, tmp_path):
    faults, count = read_faults(tmp_path / "in.ts", damage(encode(".ts"), ".ts", "zeroed", 0.15, 0.85))
    assert faults.total_lost_s == pytest.approx((500 - count) / 25, abs=0.2)


def test_a_damaged_first_key_frame_is_a_loss(encode, tmp_path):
    faults, count = read_faults(tmp_path / "in.mp4", damage(encode(".mp4"), ".mp4", "zeroed", 0.001, 0.1))
    assert faults.is_serious and faults.total_lost_s == pytest.approx((500 - count) / 25, abs=0.13)


@pytest.mark.parametrize("suffix", [".mkv", ".webm", ".avi", ".ts", ".mpg"])
@pytest.mark.parametrize("kind", ["cut", "zeroed"])
def test_a_lost_end_is_measured_where_the_file_states_its_length(encode, tmp_path, suffix, kind):
    data = encode(suffix)
    half = len(data) // 2 | 1
    faults, count = read_faults(tmp_path / f"in{suffix}", data[:half] + bytes(len(data) - half) * (kind == "zeroed"))
    assert faults.is_serious and faults.cut_short
    assert faults.total_lost_s == (None if suffix in UNITS else pytest.approx((500 - count) / 25, abs=0.2))


@pytest.mark.parametrize("suffix", [".gif", ".apng"])
def test_a_damaged_animation_has_lost_an_unknown_amount(tmp_path, suffix):
    path = tmp_path / f"in{suffix}"
    first, *others = map(Image.fromarray, NOISE * 3)
    first.save(path, save_all=True, append_images=others, duration=100)
    data = path.read_bytes()
    assert not read_faults(path)[0] and not read_faults(path, data + b"\n")[0]
    assert read_faults(path, data[: len(data) // 2])[0].is_serious
    assert read_faults(path, damage(data, suffix, "zeroed"))[0].is_serious


TRAILERS = {"zeros": bytes(1001), "many zeros": bytes(300_001), "text": b"<p>Hello, world!</p>" * 99}


@pytest.mark.parametrize("trailer", TRAILERS)
@pytest.mark.parametrize("suffix", CODECS)
def test_bytes_after_a_whole_video_are_no_loss(encode, tmp_path, suffix, trailer):
    faults, count = read_faults(tmp_path / f"in{suffix}", encode(suffix, range(20)) + TRAILERS[trailer])
    assert count == 20 and not faults.is_partial


@pytest.mark.parametrize("trailer", TRAILERS)
@pytest.mark.parametrize("suffix", [".gif", ".apng"])
def test_bytes_after_a_whole_animation_are_no_loss(tmp_path, suffix, trailer):
    path = tmp_path / f"in{suffix}"
    first, *others = map(Image.fromarray, NOISE)
    first.save(path, save_all=True, append_images=others, duration=100)
    assert read_faults(path, path.read_bytes() + TRAILERS[trailer]) == (Faults(), len(NOISE))


def test_a_transport_stream_that_stops_within_its_last_audio_packet_has_lost_no_video(tmp_path):
    path = write_video(tmp_path / "in.ts", [512 * n for n in range(10)], sound_from=Fraction(0))
    assert read_faults(path, path.read_bytes()[:-100]) == (Faults(), 10)


def test_a_video_that_ends_before_its_audio_has_lost_nothing(tmp_path):
    ffmpeg(tmp_path, "-f lavfi -i testsrc2=s=64x48:d=1 -f lavfi -i sine=d=3 -c:v wmv2 -c:a wmav2 in.wmv")
    assert read_faults(tmp_path / "in.wmv") == (Faults(), 25)


@pytest.mark.parametrize("audio", ["", "-f lavfi -i sine=d=3"])
def test_the_duration_tag_of_a_longer_file_is_ignored(tmp_path, audio):
    ffmpeg(tmp_path, f"-f lavfi -i testsrc2=s=64x48:d=1 {audio} -metadata:s:v DURATION-eng=00:00:09.000 in.mkv")
    assert read_faults(tmp_path / "in.mkv") == (Faults(), 25)
    assert read(tmp_path / "in.mkv")[-1].duration == 40


@pytest.mark.parametrize("audio", ["", "-f lavfi -i sine=d=4"])
def test_a_final_still_keeps_its_length(tmp_path, audio):
    ffmpeg(tmp_path, f"-f lavfi -i testsrc2=s=64x48:d=1 {audio} -bf 0 even.mp4")
    ffmpeg(tmp_path, "-i even.mp4 -c copy -bsf:v setts=duration=if(eq(N\\,24)\\,DURATION*76\\,DURATION) in.mkv")
    last = read(tmp_path / "in.mkv")[-1]
    assert not read_faults(tmp_path / "in.mkv")[0] and last.pts + last.duration == pytest.approx(4000, abs=30)


@pytest.mark.parametrize("suffix", [".mkv", ".ts"])
def test_a_pipe_has_the_same_loss(encode, tmp_path, monkeypatch, suffix):
    whole = encode(suffix, range(200))
    for data in (whole, damage(whole, suffix, "cut"), whole[:200_001]):
        monkeypatch.setattr("sys.stdin", SimpleNamespace(buffer=io.BytesIO(data)))
        faults, _ = read_faults(tmp_path / f"in{suffix}", data)
        assert faults.is_serious == (data != whole)
        assert read_faults(PIPE)[0].total_lost_s == faults.total_lost_s


@pytest.mark.parametrize("suffix", CODECS)
def test_a_still_in_a_screen_recording_is_no_loss(encode, tmp_path, suffix):
    numbers = (*range(30), *range(200, 230), 400, *range(410, 440))
    assert not read_faults(tmp_path / f"in{suffix}", encode(suffix, numbers))[0]


def test_an_avi_that_was_written_to_a_pipe_has_lost_nothing(encode, tmp_path):
    data = bytearray(encode(".avi"))
    count_at = data.index(b"strh") + 40
    data[count_at : count_at + 4] = (1 << 30).to_bytes(4, "little")
    assert not read_faults(tmp_path / "in.avi", data)[0]


@pytest.mark.parametrize("start", [0, 200, 90_000])
def test_joined_recordings_have_lost_nothing(encode, tmp_path, start):
    data = encode(".ts", range(25, 75)) + encode(".ts", range(start, start + 50))
    assert not read_faults(tmp_path / "in.ts", data)[0].is_partial


@pytest.mark.parametrize("suffix", [".mkv", ".mp4", ".ts"])
def test_only_the_selected_range_counts(encode, tmp_path, suffix):
    path = tmp_path / f"in{suffix}"
    path.write_bytes(damage(encode(suffix), suffix, "zeroed"))
    assert not read_faults(path, end_s=Fraction(5))[0].is_partial
    assert not read_faults(path, start_s=Fraction(16))[0].is_partial
    faults, count = read_faults(path, start_s=Fraction(2), end_s=Fraction(8))
    assert faults.total_lost_s == pytest.approx(6 - count / 25, abs=0.13)


def test_a_lost_end_counts_up_to_the_selected_end(encode, tmp_path):
    path = tmp_path / "in.mkv"
    whole = encode(".mkv", range(200))
    path.write_bytes(whole[: len(whole) // 2])
    end_s = Fraction(read_faults(path)[1], 25)
    assert not read_faults(path, end_s=end_s - Fraction(1, 5))[0]
    assert read_faults(path, end_s=end_s + 2)[0].total_lost_s == pytest.approx(2, abs=0.2)


@pytest.mark.ci_cases(".mkv")
@pytest.mark.integration
@pytest.mark.parametrize("suffix", [".mkv", ".mp4", ".ts", ".avi"])
def test_every_kind_of_job_reports_the_same_loss(encode, tmp_path, monkeypatch, suffix):
    source = tmp_path / f"in{suffix}"
    expected, _ = read_faults(source, damage(encode(suffix), suffix, "zeroed", 0.25, 0.35))
    options = VideoOptions(temporal="off", deinterlace="off")
    stopped_copy(source, tmp_path / "resumed.mkv", 420, LOSSLESS, deinterlace="off")
    resumed = copy(source, tmp_path / "resumed.mkv", LOSSLESS, deinterlace="off")
    order = Order(source, tmp_path / "split.mkv", 1, LOSSLESS, options)
    make_range(order, PlainResize(), plan_job(order, PlainResize()).segments)
    split = assemble_job(order.target)
    monkeypatch.setattr(pool, "count_processes", lambda *_: 2)
    shared = osediff_video.upscale(
        source, tmp_path / "shared.mkv", model="none", scale=1, video=options, encoding=LOSSLESS
    )
    assert resumed.resumed == 400 and expected.is_serious
    for result in (resumed, split, shared):
        assert result.verification.ok and result.faults.total_lost_s == expected.total_lost_s


@pytest.mark.slow
@pytest.mark.integration
def test_a_resumed_image_sequence_counts_its_earlier_damage(tmp_path):
    (tmp_path / "in").mkdir()
    for number in range(30):
        path = tmp_path / "in" / f"{number}.png"
        Image.fromarray(sample_image(number)).save(path)
        if 2 <= number < 7:
            path.write_bytes(path.read_bytes()[:100])
    options = {"fps": Fraction(2), "allow_damaged": True}
    stopped_copy(tmp_path / "in", tmp_path / "out.mkv", 28, LOSSLESS, **options)
    result = copy(tmp_path / "in", tmp_path / "out.mkv", LOSSLESS, **options)
    assert result.resumed > 10 and result.faults.total_lost_s == 2.5


@pytest.mark.slow
@pytest.mark.integration
def test_frames_that_a_damaged_source_never_gives_do_not_fail_the_verification(encode, tmp_path):
    source = tmp_path / "in.mkv"
    hole, _ = read_faults(source, damage(encode(".mkv"), ".mkv", "zeroed"))
    with skipping([6]):
        result = copy(source, tmp_path / "out.mkv", LOSSLESS, deinterlace="off")
    assert result.verification.ok and result.faults.lost_s == pytest.approx(hole.lost_s + 0.2, abs=0.05)


@pytest.mark.parametrize("filler", [bytes(200_000), np.random.default_rng(0).bytes(200_000)], ids=["zeros", "noise"])
@pytest.mark.parametrize("frames_after", [0, 3])
def test_bytes_after_a_y4m_are_a_loss_only_before_more_frames(tmp_path, filler, frames_after):
    frame = b"FRAME\n" + b"\x80" * (64 * 48 * 3 // 2)
    data = b"YUV4MPEG2 W64 H48 F25:1 Ip C420\n" + frame * 10 + filler + frame * frames_after
    faults, count = read_faults(tmp_path / "in.y4m", data)
    assert count >= 10 and faults.is_complete == (not frames_after)


@pytest.mark.parametrize("zeros", [0, 70_001])
def test_a_transport_stream_cut_within_another_packet_has_lost_its_reordered_frames(tmp_path, zeros):
    whole = tmp_path / "whole.ts"
    options = {"x264-params": "bframes=2:b-adapt=0:scenecut=0"}
    write_video(whole, list(range(10)), time_base=Fraction(1, 25), codec="libx264", images=NOISE, options=options)
    with av.open(str(whole)) as container:
        packets = [(packet.pos, packet.pts) for packet in container.demux(video=0) if packet.size]
    data, stub, found = whole.read_bytes(), b"G\x1f\xff\x10" + b"\xff" * 90, set()
    for count, end_byte in enumerate([*(position for position, _ in packets[4:]), len(data)], 4):
        lacks_frames = {pts for _, pts in packets[:count]} != set(sorted(pts for _, pts in packets)[:count])
        found.add(lacks_frames)
        faults, _ = read_faults(tmp_path / f"{count}.ts", data[:end_byte] + stub + bytes(zeros))
        assert bool(faults.cut_short) == lacks_frames
        assert not read_faults(tmp_path / f"live{count}.ts", data[:end_byte] + bytes(zeros))[0].cut_short
    assert found == {False, True}


@pytest.mark.parametrize("muxer", ["", "-mpegts_m2ts_mode 1", "-streamid 0:0x147"], ids=["188", "192", "PID like sync"])
def test_a_transport_stream_has_lost_video_only_if_cut_within_a_packet(tmp_path, muxer):
    hevc = "-c:v libx265 -x265-params log-level=none:pools=1"  # whose decoder does not notice a cut
    ffmpeg(tmp_path, f"-f lavfi -i testsrc2=s=64x48:d=0.8,noise=alls=60:allf=t {hevc} {muxer} whole.ts")
    data, length = (tmp_path / "whole.ts").read_bytes(), 192 if "m2ts" in muxer else 188
    with av.open(str(tmp_path / "whole.ts")) as container:
        starts = [packet.pos // length * length for packet in container.demux(video=0) if packet.size]
    for start, zeros in product(starts[8:14], [0, 70_001]):
        assert read_faults(tmp_path / f"{start}+{zeros}.ts", data[: start + 100] + bytes(zeros))[0].cut_short
        assert not read_faults(tmp_path / f"live{start}+{zeros}.ts", data[:start] + bytes(zeros))[0].cut_short


def test_a_recording_that_begins_between_key_frames_has_lost_nothing(tmp_path):
    ffmpeg(tmp_path, "-f lavfi -i testsrc2=s=64x48:d=2 -c:v libx264 -g 25 -pix_fmt yuv420p whole.ts")
    data = (tmp_path / "whole.ts").read_bytes()
    for packets in range(20, 40, 3):
        faults, _ = read_faults(tmp_path / f"{packets}.ts", data[188 * packets :])
        assert faults.lost and not faults.lost_s and not faults.corrupt_s


def test_a_streamed_flv_has_lost_video_where_zeros_replace_its_end_but_not_for_a_trailer(tmp_path):
    video = "-f lavfi -i testsrc2=s=64x48:d=2,noise=alls=60:allf=t -c:v libx264 -pix_fmt yuv420p"
    ffmpeg(tmp_path, f"{video} -flvflags no_duration_filesize whole.flv")
    data = (tmp_path / "whole.flv").read_bytes()
    assert read_faults(tmp_path / "cut.flv", data[: len(data) // 2].ljust(len(data), b"\0"))[0].cut_short
    assert not read_faults(tmp_path / "padded.flv", data + bytes(70_001))[0].cut_short


@pytest.mark.parametrize("suffix", [".mp4", ".mov", ".flv", ".wmv", ".mkv", ".avi"])
def test_files_joined_byte_by_byte_are_read_whole_or_have_lost_video(tmp_path, suffix):
    for seconds in (1, 2):
        ffmpeg(tmp_path, f"-f lavfi -i testsrc2=s=32x32:r=10:d={seconds} -pix_fmt yuv420p {seconds}{suffix}")
    data = b"".join((tmp_path / f"{seconds}{suffix}").read_bytes() for seconds in (1, 2))
    faults, count = read_faults(tmp_path / f"in{suffix}", data)
    assert (count, faults.is_serious) in [(30, False), (10, True)]
    assert not read_faults(tmp_path / f"in{suffix}", end_s=Fraction(1, 2))[0]


STREAMED = {
    "fragments.mp4": "-g 10 -movflags frag_keyframe+empty_moov",
    "hybrid.mp4": "-g 10 -movflags frag_keyframe",
    "theora.ogv": "-c:v libtheora -c:a libvorbis",
}


@pytest.mark.parametrize("name", STREAMED)
def test_a_file_without_a_stated_length_has_lost_video_where_it_is_cut_or_zeroed(tmp_path, name):
    inputs = "-f lavfi -i testsrc2=s=64x64:r=10:d=4 -f lavfi -i anoisesrc=d=4:seed=1"
    ffmpeg(tmp_path, f"{inputs} -pix_fmt yuv420p {STREAMED[name]} {name}")
    path = tmp_path / name
    data = path.read_bytes()
    for trailer in (b"", *TRAILERS.values()):
        assert not read_faults(path, data + trailer)[0]
    for share in (0.35, 0.6):
        part = data[: int(share * len(data))]
        assert read_faults(path, part.ljust(len(data), b"\0"))[0].is_serious
        assert read_faults(path, part)[0].is_serious


@pytest.mark.parametrize(
    ("suffix", "options"),
    [(".mp4", "-g 15 -movflags frag_keyframe+empty_moov+default_base_moof"), (".ogv", "-c:v libtheora -c:a libvorbis")],
)
def test_streamed_files_that_are_joined_are_read_whole_or_have_lost_video(tmp_path, suffix, options):
    for number in range(2):
        inputs = "-f lavfi -i testsrc2=s=32x32:r=10:d=4 -f lavfi -i sine=d=4"
        ffmpeg(tmp_path, f"{inputs} -pix_fmt yuv420p {options} {number}{suffix}")
    data = b"".join((tmp_path / f"{number}{suffix}").read_bytes() for number in range(2))
    faults, count = read_faults(tmp_path / f"in{suffix}", data)
    assert faults.is_serious == (count < 80)
