"""Sound that a container does not take is converted before anybody waits for it, and is heard when it was."""

from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest
from av import AudioLayout

from image_core.errors import OutputError
from osediff_video.files.suffixes import CONTAINERS
from osediff_video.media.audio import LAYOUTS, encodable_layout, encodable_rate, places
from osediff_video.media.audio_offset import audio_offset
from osediff_video.media.stream_plan import plan_streams
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from tests.support.media_files import FAST, copy, packets, sample_image, write_video

pytestmark = pytest.mark.integration

VP9 = Encoding(options={"deadline": "realtime", "cpu-used": "8"})
SILENT_S, SOUNDS_S = Fraction(1, 4), Fraction(3, 4)


def noise(channels: int, rate: int) -> np.ndarray:
    """Silence, and then in each channel a noise that is like itself at no other time."""
    rng = np.random.default_rng(0)
    steps = rng.uniform(-1, 1, (channels, int(rate * SOUNDS_S) // 16 + 2)).repeat(16, 1)[:, : int(rate * SOUNDS_S)]
    return np.hstack([np.zeros((channels, int(rate * SILENT_S))), 0.4 * steps]).astype(np.float32)


def write_sound(
    path: Path, codec: str, layout: str, rate: int, begins: Fraction = Fraction(0), video: str = "mpeg4"
) -> Path:
    """A second of images, with sound."""
    with av.open(str(path), "w") as container:
        images = container.add_stream(video, rate=25)
        images.codec_context.width = 64
        images.codec_context.height = 48
        images.codec_context.pix_fmt = "yuv420p"
        sound = container.add_stream(codec, rate=rate, layout=layout)
        sound.codec_context.bit_rate = 128_000
        sound.codec_context.options = {"strict": "-2"}  # for Vorbis
        container.start_encoding()
        for number in range(25):
            frame = av.VideoFrame.from_ndarray(sample_image(number), "rgb24")
            frame.pts, frame.time_base = number, Fraction(1, 25)
            container.mux(images.encode(frame))
        container.mux(images.encode(None))
        frame = av.AudioFrame.from_ndarray(noise(AudioLayout(layout).nb_channels, rate), "fltp", layout)
        frame.sample_rate, frame.time_base, frame.pts = rate, Fraction(1, rate), int(begins * rate)
        container.mux(sound.encode(frame))
        container.mux(sound.encode(None))
    return path


@pytest.mark.ci_cases("a.mkv-tta-stereo-48000-.mkv")
@pytest.mark.parametrize(
    ("name", "codec", "layout", "rate", "target"),
    [
        ("a.avi", "pcm_s16le", "stereo", 48000, ".mp4"),
        ("a.avi", "pcm_u8", "mono", 11025, ".mp4"),
        ("a.avi", "adpcm_ms", "stereo", 44100, ".ts"),
        ("a.mkv", "pcm_s24le", "5.1", 48000, ".mp4"),
        ("a.mov", "pcm_s16le", "stereo", 48000, ".mp4"),
        ("a.wmv", "wmav2", "stereo", 44100, ".mp4"),
        ("a.avi", "wmav2", "stereo", 48000, ".mp4"),  # whose times count packets, each of two of AAC
        ("a.mkv", "ac3", "5.1(side)", 48000, ".webm"),
        ("a.mkv", "flac", "stereo", 192000, ".ts"),
        ("a.mkv", "vorbis", "stereo", 44100, ".ts"),
        ("a.mkv", "vorbis", "stereo", 44100, ".mp4"),
        ("a.mkv", "tta", "stereo", 48000, ".mkv"),
    ],
)
def test_any_sound_is_converted_and_heard_when_it_was(tmp_path, name, codec, layout, rate, target):
    source = write_sound(tmp_path / name, codec, layout, rate)
    assert "convert" in [plan.action for plan in plan_streams(source, CONTAINERS[target]) if plan.kind == "audio"]
    result = copy(source, tmp_path / f"out{target}", VP9 if target == ".webm" else FAST)
    assert result.verification.ok and result.verification.sound_error_s is not None, str(result.verification)
    with av.open(str(tmp_path / f"out{target}")) as container:
        frames = list(container.decode(audio=0))
        assert frames[0].layout.nb_channels == AudioLayout(layout).nb_channels
        assert sum(Fraction(frame.samples, frame.sample_rate) for frame in frames) > Fraction(98, 100)


@pytest.mark.parametrize(("target", "named"), [("out.gif", "GIF"), ("out/%03d.png", "image sequence")])
def test_dropped_audio_names_the_kind_of_output(tmp_path, target, named):
    source = write_sound(tmp_path / "a.avi", "pcm_u8", "mono", 11025)
    plan = plan_video(Order(source, tmp_path / target, 1))
    (audio,) = (stream for stream in plan.streams if stream.kind == "audio")
    assert named in audio.reason


@pytest.mark.slow
def test_aac_is_written_on_request_in_slow_motion_too(tmp_path):
    source = write_sound(tmp_path / "a.mp4", "aac", "stereo", 48000)
    options = VideoOptions(audio="aac", slow_motion=2)
    plan = plan_video(Order(source, tmp_path / "out.mkv", 1, options=options))
    assert [stream.to for stream in plan.streams if stream.kind == "audio"] == ["aac"]


@pytest.mark.parametrize("codec", LAYOUTS)
def test_every_channel_finds_a_place(codec):
    for name in ("mono", "stereo", "2.1", "4.0", "quad(side)", "5.0(side)", "5.1(side)", "6.1", "7.1"):
        layout = AudioLayout(encodable_layout(AudioLayout(name), codec))
        assert places(AudioLayout(name)) <= places(layout) or layout.name == "7.1"


def test_the_rate_is_the_nearest_that_the_encoder_takes():
    assert [encodable_rate(rate, "aac") for rate in (8000, 44100, 192000)] == [8000, 44100, 96000]


@pytest.mark.parametrize("sample", ["s32", "s16"])
def test_sound_without_loss_keeps_its_bits(tmp_path, sample):
    source = tmp_path / "a.m2ts"
    with av.open(str(source), "w", format="mpegts") as container:
        video = container.add_stream("libx264", rate=25)
        sound = container.add_stream("pcm_bluray", rate=48000, layout="stereo")
        sound.codec_context.format = sample
        video.codec_context.width = 64
        video.codec_context.height = 48
        video.codec_context.pix_fmt = "yuv420p"
        container.mux(video.encode(av.VideoFrame.from_ndarray(sample_image(0), "rgb24")) + video.encode(None))
        frame = av.AudioFrame.from_ndarray(noise(2, 48000), "fltp", "stereo")
        frame.sample_rate = 48000
        container.mux(sound.encode(frame) + sound.encode(None))
    assert copy(source, tmp_path / "out.mkv").verification.ok
    with av.open(str(tmp_path / "out.mkv")) as container:
        assert container.streams.audio[0].codec_context.name == "flac"
        assert next(container.decode(audio=0)).format.name == sample


@pytest.mark.slow
def test_a_part_takes_converted_sound_of_its_own_time(tmp_path):
    """Nothing but the codec changes here, so that the units of time stay those of the file."""
    source = write_sound(tmp_path / "a.mkv", "vorbis", "stereo", 48000)
    assert copy(source, tmp_path / "out.ts", start_s=Fraction(1, 2)).frames == 13
    begins = [min(time for time, _ in packets(tmp_path / "out.ts", kind)) for kind in ("video", "audio")]
    assert abs(begins[0] - begins[1]) < Fraction(1, 20)


def test_sound_that_begins_late_in_a_broadcast_is_found(tmp_path):
    """The list of a transport stream names it from the start, but not its rate and channels."""
    source = write_video(tmp_path / "a.ts", [1280 * n for n in range(250)], rate=Fraction(10), size=(16, 16),
                         sound_from=Fraction(24), options={"preset": "ultrafast"}, last_duration=1280)  # fmt: skip
    with av.open(str(source)) as container:
        assert not container.streams.audio[0].codec_context.channels
    assert copy(source, tmp_path / "out.mkv").verification.ok
    assert len(packets(tmp_path / "out.mkv", "audio")) == len(packets(source, "audio"))


@pytest.mark.slow
def test_sound_of_an_ogg_goes_into_mp4(tmp_path):
    """After a seek, as for a trial, its last packet lasts for days."""
    source = write_sound(tmp_path / "a.ogv", "vorbis", "stereo", 48000, video="libvpx")
    assert copy(source, tmp_path / "out.mp4").verification.ok


def test_sound_that_moved_is_noticed(tmp_path):
    source, zero = write_sound(tmp_path / "a.mkv", "flac", "mono", 48000), Fraction(0)
    late = write_sound(tmp_path / "late.mkv", "aac", "mono", 48000, Fraction(1, 50))
    shift = audio_offset(source, 1, late, zero, Fraction(3, 2000))
    assert shift is not None and abs(shift - Fraction(1, 50)) < Fraction(1, 500)
    assert audio_offset(source, 1, late, Fraction(1, 50), Fraction(3, 2000)) <= Fraction(3, 2000)


def encoded(codec: str, layout: str) -> list[bytes]:
    context = av.CodecContext.create(codec, "w")
    context.sample_rate, context.layout, context.format, context.bit_rate = 48000, layout, "fltp", 192_000
    frame = av.AudioFrame.from_ndarray(noise(AudioLayout(layout).nb_channels, 48000), "fltp", layout)
    frame.sample_rate, frame.time_base, frame.pts = 48000, Fraction(1, 48000), 0
    return [bytes(packet) for packet in context.encode(frame) + context.encode(None)]


def with_other_sound(source: Path, target: Path, sounds: list[bytes]) -> Path:
    """Copy a video whose AC-3, of 32 ms a packet, holds other packets."""
    with av.open(str(source)) as opened, av.open(str(target), "w") as output:
        streams = [output.add_stream_from_template(stream) for stream in opened.streams]
        for packet in (packet for packet in opened.demux(video=0) if packet.size):
            packet.stream = streams[0]
            output.mux_one(packet)
        for number, data in enumerate(sounds):
            packet = av.Packet(data)
            packet.pts = packet.dts = 32 * number
            packet.time_base, packet.duration, packet.stream = Fraction(1, 1000), 32, streams[1]
            output.mux_one(packet)
    return target


@pytest.mark.slow
def test_sound_that_changes_its_channels_is_converted_to_the_end(tmp_path):
    whole = write_sound(tmp_path / "whole.mkv", "ac3", "stereo", 48000)
    source = with_other_sound(whole, tmp_path / "a.mkv", encoded("ac3", "stereo") + encoded("ac3", "5.1(side)"))
    assert copy(source, tmp_path / "out.webm", VP9).verification.ok
    with av.open(str(tmp_path / "out.webm")) as container:
        assert sum(frame.samples for frame in container.decode(audio=0)) > 1.95 * 48000


def test_sound_that_nothing_decodes_is_refused_before_work(tmp_path):
    whole = write_sound(tmp_path / "whole.mkv", "ac3", "stereo", 48000)
    source = with_other_sound(whole, tmp_path / "a.mkv", [b"\0" * 400] * 30)
    with pytest.raises(OutputError, match=r"ac3\).*decoded.*\.mkv"):
        copy(source, tmp_path / "out.webm", VP9)
    assert {path.name for path in tmp_path.iterdir()} == {"whole.mkv", "a.mkv"}
    assert copy(source, tmp_path / "out.mkv").verification.ok
