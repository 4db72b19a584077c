"""What a viewer gets is like the source, and `verify` fails where a known fault is put back."""

from dataclasses import replace
from fractions import Fraction

import av
import numpy as np
import pytest

from osediff_video.images.grey import keep_grey
from osediff_video.media.demuxing import timeline
from osediff_video.media.interlace import frames
from osediff_video.media.probe import probe
from osediff_video.media.writing import assemble, encoder, samples, tags
from osediff_video.media.yuv import Repacker, black_frame
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.run.video import run_plan
from osediff_video.stage import Stage
from osediff_video.types import ColorTags, Planes
from tests.support.chart import COLORS, GREYS, Kind, look, write_chart
from tests.support.jobs import upscale_video
from tests.support.media_files import FAST, TAGGED, copy, read, read_times, sample_image, write_video
from tests.support.plain_resize import PlainResize

pytestmark = pytest.mark.integration

MS = Fraction(1, 1000)


def failure(result):
    assert not result.verification.ok
    return str(result.verification)


def test_a_lost_aspect_ratio_is_caught(tmp_path, monkeypatch):
    monkeypatch.setattr(assemble, "display_aspect", lambda *_: Fraction(4, 3))
    result = copy(write_chart(tmp_path, Kind(aspect=Fraction(4, 3))), tmp_path / "out.webm", Encoding())
    assert "1.333 instead of 1.778" in failure(result)


@pytest.mark.slow
def test_full_range_in_prores_is_caught(tmp_path, monkeypatch):
    monkeypatch.setattr(tags, "STATES_RANGE", {"prores_ks"})
    result = copy(write_chart(tmp_path, Kind(full_range=True)), tmp_path / "out.mov", Encoding("prores"))
    assert "luma off" in failure(result)


def test_hdr_tagged_as_bt709_is_caught(tmp_path, monkeypatch):
    monkeypatch.setattr(encoder, "encoded_color", lambda *_: TAGGED)
    source = write_chart(tmp_path, Kind("gbrp10le", (0, 9, 16), True, codec="ffv1", suffix=".mkv"))
    assert "transfer 1 instead of 16" in failure(copy(source, tmp_path / "out.mkv"))


INTERLACED = [
    (Kind("uyvy422", codec="rawvideo", suffix=".mkv"), "fields"),
    (Kind("nv12", codec="rawvideo", suffix=".mkv"), "on"),
    (Kind("yuv420p10le", full_range=True), "film"),
    (Kind(full_range=True), "film"),
    (Kind("rgb24", (0, 1, 1), True, codec="libx264rgb"), "film"),
    (Kind("rgb24", (0, 1, 1), True, codec="libx264rgb"), "fields"),
]


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "how"), INTERLACED)
def test_deinterlacing_keeps_colours(tmp_path, kind, how):
    result = copy(write_chart(tmp_path, kind), tmp_path / "out.mp4", deinterlace=how)
    assert result.verification.ok and np.abs(look(result.target).patches - (GREYS + COLORS)).max() < 4


@pytest.mark.slow
def test_colours_shifted_by_deinterlacing_are_caught(tmp_path, monkeypatch):
    chain = frames.chain
    monkeypatch.setattr(frames, "chain", lambda buffer, *filters: chain(buffer, ("negate", ""), *filters))
    source = write_chart(tmp_path, INTERLACED[0][0], image=np.full((96, 128, 3), COLORS[0], np.uint8))
    assert "luma off" in failure(copy(source, tmp_path / "out.mp4", deinterlace="fields"))


def write_planes(path, y, u, v):
    """Write columns of 16 pixels with these code values."""
    planes = [np.tile(np.repeat(np.uint8(values), 16 // n), (48 // n, 1)) for values, n in ((y, 1), (u, 2), (v, 2))]
    with av.open(str(path), "w") as container:
        stream = container.add_stream("ffv1", rate=25)
        stream.codec_context.height, stream.codec_context.width = planes[0].shape
        stream.codec_context.colorspace = stream.codec_context.color_range = 1
        container.mux(stream.encode(Repacker().frame(Planes(*planes, 8, TAGGED), "yuv420p")) + stream.encode(None))
    return path


OUTSIDE_RGB = [4, 245, 254, 200, 40], [128, 128, 128, 220, 60], [128, 128, 128, 200, 128]


@pytest.mark.slow
def test_values_outside_rgb_are_kept(tmp_path):
    result = copy(write_planes(tmp_path / "in.mkv", *OUTSIDE_RGB), tmp_path / "out.mkv", Encoding("ffv1"), scale=2)
    planes = read(result.target)[0].planes
    found = np.array([plane[48, 16::32] for plane in (planes.y, planes.u, planes.v)], int)
    assert np.abs(found - OUTSIDE_RGB).max() <= 1 and result.verification.ok


class AsRgb(Stage):
    """Leave the conversion to the encoder, whose work the verification checks."""

    def run(self, frames):
        return (replace(frame, image=frame.image) for frame in frames)


def upscale_as_rgb(source, target, model):
    return run_plan(plan_video(Order(source, target, model.options.scale, FAST, stages=(AsRgb(),))), model)


def test_clipped_values_are_caught(tmp_path, monkeypatch):
    monkeypatch.setattr(samples, "with_excess", lambda planes, _: planes)
    source = write_planes(tmp_path / "in.mkv", *OUTSIDE_RGB)
    assert "luma off" in failure(upscale_as_rgb(source, tmp_path / "out.mkv", PlainResize(1)))


class Tinting(PlainResize):
    def forward(self, *given, **named):
        drafts = super().forward(*given, **named)
        return [replace(draft, image=draft.image // np.uint8([1, 1, 2])) for draft in drafts]


def tinted(source, target):
    return upscale_video(source, target, Tinting(2), FAST, VideoOptions(temporal="off"))


@pytest.mark.slow
@pytest.mark.parametrize("pix_fmt", ["yuv420p", "gray", "bgr0"])
def test_grey_stays_grey_with_any_model(tmp_path, pix_fmt):
    images = [np.tile(np.arange(0, 256, 4, dtype=np.uint8)[:, None], (48, 1, 3))]
    result = tinted(
        write_video(tmp_path / "in.mkv", [0], codec="ffv1", pix_fmt=pix_fmt, images=images), tmp_path / "o.mkv"
    )
    assert result.verification.ok and np.ptp(read(result.target)[0].image, axis=2).max() == 0


def test_a_stamp_on_a_grey_page_keeps_the_models_colour():
    page = np.full((64, 64, 3), 200, np.uint8)
    page[4:10, 4:10] = 200, 0, 0
    kept = keep_grey(page, np.full((128, 128, 3), (210, 190, 180), np.uint8))
    assert tuple(kept[12, 12]) == (210, 190, 180) and np.ptp(kept[40:], axis=2).max() == 0


def test_colour_in_grey_video_is_caught(tmp_path, monkeypatch):
    monkeypatch.setattr(samples, "keep_grey", lambda _, result: result)
    monkeypatch.setattr(samples, "is_neutral", lambda _: False)
    source = write_planes(tmp_path / "in.mkv", [100, 200], [128] * 2, [128] * 2)
    result = upscale_as_rgb(source, tmp_path / "out.mkv", Tinting(2))
    assert "colour in black-and-white video" in failure(result)


@pytest.mark.slow
def test_what_a_model_changes_on_purpose_is_no_failure(tmp_path):
    assert tinted(write_chart(tmp_path, Kind()), tmp_path / "out.mkv").verification.ok


@pytest.mark.slow
def test_a_wrong_matrix_is_caught_far_into_a_video(tmp_path, monkeypatch):
    source = write_video(tmp_path / "in.mkv", list(range(0, 200_000, 1000)), time_base=MS, rate=Fraction(1))
    assert copy(source, tmp_path / "right.mp4").verification.ok
    monkeypatch.setattr(
        encoder, "planes_of", lambda *given: samples.planes_of(*given[:2], ColorTags(8, 1, 1, True), *given[3:])
    )
    assert "at 48.00 s" in failure(copy(source, tmp_path / "out.mp4"))


def write_lecture(path):
    """A screen recording with still parts of 12 s, and audio that plays on. Its B-frames reach over the gaps."""
    times = [12_000 * (number // 6) + 40 * number for number in range(29)]
    with av.open(str(path), "w") as container:
        video = container.add_stream("libx264", rate=25, width=64, height=48, options={"x264-params": "b-adapt=0"})
        video.codec_context.time_base = MS
        audio = container.add_stream("mp2", rate=16000, layout="mono")
        for number, time in enumerate(times):
            frame = av.VideoFrame.from_ndarray(sample_image(number), "rgb24")
            frame.pts, frame.time_base = time, MS
            container.mux(video.encode(frame))
            if number % 6 == 0:
                silence = av.AudioFrame.from_ndarray(np.zeros((1, 196_000), np.int16), "s16", "mono")
                silence.sample_rate, silence.pts = 16000, number // 6 * 196_000
                container.mux(audio.encode(silence))
        container.mux(video.encode(None) + audio.encode(None))
    return path


@pytest.mark.parametrize("suffix", [".mkv", ".ts"])
def test_still_parts_keep_their_times(tmp_path, suffix):
    result = copy(write_lecture(tmp_path / f"in{suffix}"), tmp_path / "out.mkv")
    times = read_times(result.target)
    assert not result.faults and result.verification.ok and times[-1] - times[0] == Fraction(49_120, 1000)


def test_guessed_decoding_times_that_move_frames_are_caught(tmp_path, monkeypatch):
    monkeypatch.setattr(timeline, "NO_DECODING_TIMES", ())
    assert "from any frame" in failure(copy(write_lecture(tmp_path / "in.mkv"), tmp_path / "out.mkv"))


def test_a_still_part_that_is_skipped_is_caught(tmp_path, monkeypatch):
    def skip(_, packet):
        packet.pts = packet.pts and packet.pts % 11_920

    source = write_video(tmp_path / "in.mkv", [0, 40, 12_000, 12_040], time_base=MS, codec="ffv1")
    monkeypatch.setattr(timeline.Timeline, "adjust", skip)
    assert "earlier than" in failure(copy(source, tmp_path / "out.mkv"))


@pytest.mark.slow
def test_lost_packets_of_a_broadcast_are_reported_with_their_time(tmp_path):
    noise = list(np.random.default_rng(0).integers(0, 255, (30, 48, 64, 3), np.uint8))
    times = list(range(0, 30 * 3600, 3600))
    whole = write_video(tmp_path / "in.ts", times, time_base=Fraction(1, 90000), images=noise, options={"g": "5"})
    data = whole.read_bytes()
    middle = len(data) // 188 // 2
    whole.write_bytes(data[: middle * 188] + data[(middle + 41) * 188 :])
    faults = copy(whole, tmp_path / "out.mkv").faults
    assert faults.corrupt_s == [pytest.approx(0.6, abs=0.25)] and "missing or corrupt" in str(faults)


def with_more_streams(source, path, add):
    with av.open(str(source)) as container, av.open(str(path), "w") as output:
        video = output.add_stream_from_template(container.streams.video[0], opaque=True)
        others = add(output)
        for packet in (packet for packet in container.demux() if packet.size):
            packet.stream = video
            output.mux(packet)
        output.mux(others)
    return path


def endless_subtitle(output):
    packet = av.Packet(bytes.fromhex("000a 0004 0000 0004 01ff"))
    packet.stream = output.add_mux_stream("dvd_subtitle")
    packet.pts, packet.dts, packet.duration, packet.time_base = 100, 100, 2**32 - 200, MS
    return [packet]


@pytest.mark.parametrize("tag", [b"DURATION", b"NOT_SAID"])
def test_a_long_subtitle_does_not_lengthen_the_video(tmp_path, tag):
    source = with_more_streams(write_chart(tmp_path, Kind(), 20), tmp_path / "in.mkv", endless_subtitle)
    source.write_bytes(source.read_bytes().replace(b"DURATION", tag))
    assert probe(source).frame_count_estimate == 20


@pytest.mark.slow
def test_dvd_subtitles_state_the_size_they_are_drawn_for(tmp_path):
    source = with_more_streams(write_chart(tmp_path, Kind()), tmp_path / "in.mkv", endless_subtitle)
    with av.open(str(copy(source, tmp_path / "out.mkv", scale=2).target)) as container:
        assert container.streams.subtitles[0].codec_context.extradata == b"size: 128x96\n"


def test_a_second_video_stream_is_mentioned_before_the_work(tmp_path):
    def second(output):
        stream = output.add_stream("ffv1", rate=25, width=32, height=32)
        return stream.encode(black_frame(32)) + stream.encode(None)

    source = with_more_streams(write_chart(tmp_path, Kind()), tmp_path / "in.mkv", second)
    notes = plan_video(Order(source, tmp_path / "out.mkv", 2)).notes
    assert any("(video, ffv1) is copied" in note for note in notes)
