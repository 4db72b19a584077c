"""With --start and --end the audio stays in sync, for every ordinary pair of container and codec.

The offset is measured here, by finding the decoded audio of the result in that of the source.
"""

import shutil
import subprocess
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest

from osediff_video.files.suffixes import CONTAINERS
from osediff_video.media.audio_check import audio_moved
from osediff_video.media.cut import Cut
from osediff_video.media.stream_plan import plan_streams
from osediff_video.options.encoding import Encoding
from tests.support.media_files import copy, sample_image

pytestmark = pytest.mark.integration

FPS, HEARD_RATE = Fraction(30000, 1001), 8000
START_S, END_S = Fraction(103, 100), Fraction(137, 100)
"""Neither these nor the frames after them fall on an audio frame."""

VIDEO = {".webm": "libvpx", ".ogv": "libvpx", ".mpg": "mpeg2video", ".vob": "mpeg2video", ".mxf": "mpeg2video"}
VIDEO |= {".flv": "flv", ".wmv": "wmv2"}
AUDIO = {
    ".avi": "libmp3lame:44100 libmp3lame:22050 mp2 ac3 aac:44100 pcm_s16le pcm_u8:11025 adpcm_ms:44100 wmav2:44100",
    ".mp4": "aac:44100 libmp3lame:44100 ac3 eac3 libopus alac flac",
    ".mov": "aac pcm_s16le pcm_s24be adpcm_ima_qt",
    ".mkv": "aac:44100 libmp3lame:44100 mp2 ac3 eac3 dca truehd flac libopus vorbis:44100 pcm_s16le",
    ".webm": "libopus vorbis:44100",
    ".ts": "aac mp2 ac3 eac3 libmp3lame",
    ".m2ts": "ac3 pcm_bluray",
    ".mpg": "mp2",
    ".vob": "ac3 mp2",
    ".flv": "libmp3lame:44100 aac:44100",
    ".wmv": "wmav2:44100",
    ".ogv": "vorbis:44100",
    ".3gp": "aac:16000",
    ".mxf": "pcm_s16le",
}
"""Encoders by container, each with its sample rate unless that is 48000."""
PAIRS = [(suffix, codec) for suffix, codecs in AUDIO.items() for codec in codecs.split()]


def audio_frame(wave: np.ndarray, rate: int, pts: int) -> av.AudioFrame:
    frame = av.AudioFrame.from_ndarray(np.stack([wave, wave]).astype(np.float32), "fltp", "stereo")
    frame.rate, frame.time_base, frame.pts = rate, Fraction(1, rate), pts
    return frame


def write_source(path: Path, codec: str, seconds: int = 2, scatter_s: float = 0) -> Path:
    """Write a video with noise that resembles itself at no other time. scatter_s: of the audio's timestamps."""
    name, _, rate_text = codec.partition(":")
    if name in ("dca", "truehd", "libmp3lame"):  # PyAV has no working encoder for them
        if not shutil.which("ffmpeg"):
            pytest.skip("needs the ffmpeg program")
        plain = write_source(path.with_stem("plain"), "flac" if path.suffix == ".mkv" else "aac", seconds)
        audio = ["-c:a", name, "-ar", rate_text or "48000", "-strict", "-2"]
        command = ["ffmpeg", "-v", "error", "-i", plain, "-c:v", "copy", *audio, path]
        subprocess.run(command, check=True)
        return path
    rate, draw = int(rate_text or 48000), np.random.default_rng(0)
    wave = np.interp(
        np.arange(rate * seconds) * 2000 / rate, range(2000 * seconds), draw.uniform(-0.4, 0.4, 2000 * seconds)
    )
    with av.open(str(path), "w") as container:
        video = container.add_stream(VIDEO.get(path.suffix, "mpeg4"), rate=FPS)
        video.codec_context.width = 32
        video.codec_context.height = 32
        video.codec_context.pix_fmt = "yuv420p"
        video.codec_context.thread_count = 1
        audio = container.add_stream(name, rate=rate, layout="stereo", options={"strict": "-2"})
        audio.codec_context.bit_rate = 128_000 if rate > 22050 else 48_000
        container.start_encoding()
        packets = []
        for number in range(round(seconds * FPS)):
            frame = av.VideoFrame.from_ndarray(sample_image(number, 32, 32), "rgb24")
            frame.pts, frame.time_base = number, 1 / FPS
            packets += video.encode(frame)
        for at in [*range(0, len(wave), 1024), None]:
            for packet in audio.encode(None if at is None else audio_frame(wave[at : at + 1024], rate, at)):
                if scatter_s:
                    packet.pts = packet.dts = packet.pts + round(draw.uniform(0, scatter_s) / packet.time_base)
                packets.append(packet)
        packets += video.encode(None)
        container.mux(sorted(packets, key=lambda packet: (packet.dts or 0) * packet.time_base))
    return path


def played(path: Path) -> tuple[list[float], float, np.ndarray]:
    """Return the times of the frames, the time of the first audio sample, and all samples."""
    with av.open(str(path)) as container:
        frames = [frame for packet in container.demux(video=0, audio=0) for frame in packet.decode()]
    audio, resampler = [one for one in frames if isinstance(one, av.AudioFrame)], av.AudioResampler("flt", "mono", 8000)
    begins_s = audio[0].time
    pieces = [piece for frame in [*audio, None] for piece in resampler.resample(frame)]
    samples = np.concatenate([piece.to_ndarray()[0] for piece in pieces])
    return [frame.time for frame in frames if isinstance(frame, av.VideoFrame)], begins_s, samples


def measured(source: Path, result: Path, start_s: Fraction) -> tuple[float, float, float]:
    """Return by how much the audio lags, and when it begins and ends, in seconds from the first frame."""
    (source_times, source_s, whole), (times, result_s, part) = played(source), played(result)
    first_s = source_times[0] + start_s
    at = len(part) // 2
    excerpt = part[at : at + 400]
    found = int(np.correlate(whole, excerpt).argmax())
    assert np.corrcoef(whole[found : found + 400], excerpt)[0, 1] > 0.9
    audible = result_s - times[0] + np.flatnonzero(np.abs(part) > 0.05) / HEARD_RATE
    return result_s - times[0] + (at - found) / HEARD_RATE - (source_s - first_s), audible[0], audible[-1]


def trim(source: Path, suffix: str, start_s: Fraction | None = START_S, end_s: Fraction | None = END_S):
    fast = Encoding(options={"deadline": "realtime"}) if suffix == ".webm" else Encoding(preset="ultrafast")
    result = copy(source, source.with_name(f"out{suffix}"), fast, start_s=start_s, end_s=end_s, deinterlace="off")
    assert result.verification.ok and result.verification.sound_error_s is not None, str(result.verification)
    return result


def check_part(source: Path, suffix: str, start_s: Fraction = START_S, end_s: Fraction = END_S) -> None:
    result = trim(source, suffix, start_s, end_s)
    offset_s, begins_s, ends_s = measured(source, result.target, start_s)
    assert abs(offset_s) <= 0.0015  # Matroska rounds the audio and the first frame to milliseconds
    is_converted = any(plan.action == "convert" for plan in plan_streams(source, CONTAINERS[suffix]))
    # a copy begins and ends with whole packets, and MP3 needs up to two more to begin
    assert -0.005 < begins_s < (0.005 if is_converted else 0.11)
    assert abs(ends_s - (end_s - start_s)) < (0.005 if is_converted else 0.11)


@pytest.mark.ci_cases(".mp4-.avi-pcm_u8:11025", ".mov-.m2ts-pcm_bluray")
@pytest.mark.parametrize(("container", "codec"), PAIRS)
@pytest.mark.parametrize("suffix", [".mp4", ".mkv", ".mov", ".webm", ".ts"])
def test_a_part_keeps_its_audio_in_sync(tmp_path, container, codec, suffix):
    check_part(write_source(tmp_path / f"in{container}", codec), suffix)


@pytest.mark.ci_cases(".wmv-wmav2")
@pytest.mark.parametrize(("container", "codec"), [(".avi", "libmp3lame:44100"), (".vob", "ac3"), (".wmv", "wmav2")])
def test_a_part_that_is_reached_by_seeking_keeps_its_audio_in_sync(tmp_path, container, codec):
    check_part(write_source(tmp_path / f"in{container}", codec, 13), ".mp4", START_S + 11, END_S + 11)


@pytest.fixture(scope="module")
def avi(tmp_path_factory):
    return write_source(tmp_path_factory.mktemp("mp3") / "in.avi", "libmp3lame:44100")


@pytest.mark.slow
@pytest.mark.parametrize(("start_s", "end_s"), [(START_S, None), (None, END_S)])
def test_one_end_alone_keeps_the_audio_in_sync(avi, tmp_path, start_s, end_s):
    source = avi.copy_into(tmp_path)
    assert abs(measured(source, trim(source, ".mp4", start_s, end_s).target, start_s or 0)[0]) <= 0.0015


@pytest.mark.slow
@pytest.mark.parametrize(("codec", "suffix"), [("aac", ".mp4"), ("libopus", ".mkv"), ("aac", ".webm")])
def test_scattered_timestamps_of_the_source_are_no_offset(tmp_path, codec, suffix):
    source = write_source(tmp_path / "in.mkv", codec, scatter_s=0.015)
    for tenths in range(3, 12):
        trim(source, suffix, Fraction(tenths, 10), Fraction(tenths + 3, 10)).target.unlink()


@pytest.mark.ci_cases("late_s0-.mp4")
@pytest.mark.parametrize("suffix", [".mp4", ".webm"])
@pytest.mark.parametrize("late_s", [Fraction(7, 1000), Fraction(-12, 1000)])
def test_verification_measures_an_offset_in_a_part(avi, tmp_path, suffix, late_s):
    source = avi.copy_into(tmp_path)
    cut = Cut(START_S, END_S)
    audio = next(plan for plan in plan_streams(source, CONTAINERS[suffix]) if plan.kind == "audio")
    offset_s = audio_moved(source, trim(source, suffix).target, audio, -cut.shift_s - late_s, cut)
    assert abs(offset_s - late_s) <= Fraction(3, 2000)
