"""Every result has all the audio of its source, and verification notices where it does not.

The sources are written by FFmpeg's program and mkvmerge. The audio is decoded here, apart from the verification.
"""

import random
from fractions import Fraction

import av
import cv2
import numpy as np
import pytest

from image_core.errors import OutputError
from osediff_video.media import audio, remux
from osediff_video.media.container import open_container, readable_packets
from osediff_video.media.streams import OtherStreams
from osediff_video.options.encoding import Encoding
from tests.osediff_video.job.test_job import stopped_copy
from tests.support.media_files import copy, read
from tests.support.muxers import ffmpeg, mkvmerge

pytestmark = pytest.mark.integration

RATE, PIECE = 8000, 800
FAST = Encoding(preset="ultrafast")
VIDEO = "-f lavfi -i testsrc2=s=32x32:r=10:d=3"
CODECS = {
    "mkvmerge": "aac ac3 eac3 libmp3lame mp2 flac libopus libvorbis pcm_s16le dca",
    ".mkv": "aac ac3 libmp3lame flac libopus libvorbis pcm_s16le truehd",
    ".mp4": "aac ac3 eac3 libmp3lame alac",
    ".ts": "aac ac3 eac3 mp2",
    ".vob": "ac3 mp2",
}
UNITS = {".ts": 188, ".vob": 2048}


def noise(seed, seconds=3):
    return f"-f lavfi -i anoisesrc=r=48000:d={seconds}:a=0.8:seed={seed},lowpass=900,lowpass=900,volume=3"


def draw_source(folder, draw):
    """Write a video with one to three audio tracks, each of its own noise, and return its path."""
    kind = draw.choice(["mkvmerge", *CODECS])
    codecs = [draw.choice(CODECS[kind].split()) for _ in range(draw.randint(1, 3))]
    delays_s = [draw.choice([0, 0, draw.randint(1, 900) / 1000]) for _ in range(len(codecs) + 1)]
    order = draw.sample(range(len(codecs) + 1), len(codecs) + 1)
    has_cover = kind not in UNITS and draw.random() < 0.7
    if has_cover:
        ffmpeg(folder, f"{VIDEO} -frames:v 1 cover.jpg")
    video = "-c:v mpeg2video -g 3" if kind == ".vob" else "-c:v libx264 -pix_fmt yuv420p -g 3"
    inputs = [VIDEO, *(noise(number, draw.choice([3, 3.5, 4])) for number in range(len(codecs)))]
    if kind == "mkvmerge":
        for number, codec in enumerate([video, *(f"-c:a {codec} -ac 2 -strict -2" for codec in codecs)]):
            ffmpeg(folder, f"{inputs[number]} {codec} {number}.{'mp4' if codec.startswith('-c:a aac') else 'mkv'}")
        parts = [f"--sync 0:{round(delays_s[n] * 1000)} {next(folder.glob(f'{n}.*')).name}" for n in range(len(order))]
        tracks = ",".join(f"{number}:0" for number in order)
        mkvmerge(folder, f"-o in.mkv {'--attach-file cover.jpg' * has_cover} --track-order {tracks} {' '.join(parts)}")
        return folder / "in.mkv"
    words = [f"-itsoffset {delay_s} {one}" for delay_s, one in zip(delays_s, inputs, strict=True)]
    words += ["-i cover.jpg"] * (has_cover and kind == ".mp4")
    words += [*(f"-map {number}" for number in order), video, "-vsync passthrough -ac 2 -strict -2"]
    words += [f"-c:a:{place} {codecs[number - 1]}" for place, number in enumerate(filter(None, order))]
    if has_cover and kind == ".mp4":
        words.append(f"-map {len(inputs)} -c:v:1 copy -disposition:v:1 attached_pic")
    elif has_cover:
        words.append("-attach cover.jpg -metadata:s:t mimetype=image/jpeg")
    ffmpeg(folder, f"{' '.join(words)} in{kind}")
    path = folder / f"in{kind}"
    if kind in UNITS:  # a recording begins anywhere
        data = path.read_bytes()
        path.write_bytes(data[int(len(data) * draw.uniform(0, 0.3)) // UNITS[kind] * UNITS[kind] :])
    return path


def decode(path, is_result=False):
    """Return the time of the first frame, and for each audio track the time of its first sample and all samples."""
    with av.open(str(path)) as container:
        video = next(one for one in container.streams.video if not one.disposition & one.disposition.attached_pic)
        frames = {stream.index: [] for stream in (video, *container.streams.audio)}
        for packet in container.demux(video, *container.streams.audio):
            stream = packet.stream
            if is_result and "mov" in container.format.name and packet.has_sidedata("skip_samples") and packet.pts > 0:
                packet = av.Packet(bytes(packet))  # FFmpeg cuts a track's delay off its last packet
            try:
                frames[stream.index] += stream.codec_context.decode(packet)
            except av.InvalidDataError:  # the rest of a frame that was cut
                continue
        times = [frame.time for frame in frames.pop(video.index)]
    tracks = []
    for own in filter(None, frames.values()):
        resampler = av.AudioResampler("flt", "mono", RATE)
        samples = np.concatenate([one.to_ndarray()[0] for frame in [*own, None] for one in resampler.resample(frame)])
        tracks.append((own[0].time, samples))
    return times, tracks


def list_codecs(path):
    with av.open(str(path)) as container:
        return [stream.codec_context.name for stream in container.streams.audio]


def check_audio(source, result, start_s=None, end_s=None, sync_s=0.04):
    """Assert that each tenth of a second of each track is in the result, at its time."""
    (source_times, before), (times, after) = decode(source), decode(result, is_result=True)
    first_s = source_times[0] + (start_s or 0)
    from_s = first_s + 0.15 if start_s else -np.inf  # a copy is cut at a packet
    until_s = source_times[0] + end_s - 0.15 if end_s else np.inf
    assert len(after) == len(before)
    for (source_s, whole), (result_s, part) in zip(before, after, strict=True):
        part = np.pad(part, PIECE)
        for at in [*range(0, len(whole) - PIECE, PIECE), len(whole) - PIECE]:
            piece, time_s = whole[at : at + PIECE], source_s + at / RATE
            if from_s <= time_s <= until_s - PIECE / RATE:
                found = int(cv2.matchTemplate(part[None], piece[None], cv2.TM_CCORR).argmax())
                assert np.corrcoef(part[found : found + PIECE], piece)[0, 1] > 0.85, f"lacks {time_s:.2f} s"
                assert abs(result_s + (found - PIECE) / RATE - times[0] - (time_s - first_s)) < sync_s


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(60))
def test_each_result_has_all_the_audio_of_its_source(tmp_path, seed):
    draw = random.Random(seed)
    source = draw_source(tmp_path, draw)
    part = {"start_s": Fraction(draw.randint(1, 50), 100), "end_s": Fraction(draw.randint(150, 190), 100)}
    part = {name: value for name, value in part.items() if draw.random() < 0.3}
    target = tmp_path / f"out{draw.choice(['.mkv', '.mp4', '.mkv', '.mp4', '.mov', '.ts'])}"
    result = copy(source, target, FAST, audio=draw.choice(["copy", "copy", "aac"]), deinterlace="off", **part)
    assert result.verification.ok, str(result.verification)
    check_audio(source, target, **part)


@pytest.fixture(scope="module")
def film(tmp_path_factory):
    """Return an MKV with a cover, whose second audio track begins before its video."""
    folder = tmp_path_factory.mktemp("film")
    ffmpeg(folder, f"{VIDEO} -frames:v 1 cover.jpg")
    ffmpeg(folder, f"-f lavfi -i testsrc2=s=32x32:r=10:d=5 {noise(0)} {noise(1)} -map 0 -map 1 -map 2 plain.mp4")
    mkvmerge(folder, "-o in.mkv --attach-file cover.jpg --sync 0:1300 --sync 1:1300 plain.mp4")
    return folder / "in.mkv"


@pytest.mark.slow
def test_a_resumed_job_keeps_a_track_that_begins_before_the_video_beside_a_cover(film, tmp_path):
    stopped_copy(film, tmp_path / "out.mkv", 45, FAST)
    result = copy(film, tmp_path / "out.mkv", FAST)
    assert result.resumed and result.verification.ok
    check_audio(film, result.target)


def omit(monkeypatch, is_omitted):
    """Let the writers skip packets of the last track, by their time."""
    for writer in (remux.StreamCopy, audio.AudioTranscoder):

        def convert(self, packet, convert=writer.convert):
            is_lost = packet.stream.index == 2 and is_omitted(packet.pts * packet.time_base)
            return [] if is_lost else convert(self, packet)

        monkeypatch.setattr(writer, "convert", convert)


@pytest.mark.ci_cases("whole-.webm-end")
@pytest.mark.parametrize("lost_s", [(0, 0.5), (2, 2.6), (2.4, 9), (-1, 9)], ids=["start", "middle", "end", "all"])
@pytest.mark.parametrize("suffix", [".mkv", ".mp4", ".webm"])
@pytest.mark.parametrize("options", [{}, {"end_s": Fraction(3)}, {"slow_motion": 2}], ids=["whole", "part", "slow"])
def test_verification_fails_where_a_later_track_lacks_audio(film, tmp_path, monkeypatch, lost_s, suffix, options):
    monkeypatch.setattr("osediff_video.planning.other_streams.rehearse", lambda _, streams, *__: streams)
    omit(monkeypatch, lambda time_s: lost_s[0] <= time_s < lost_s[1])
    fast = Encoding(options={"deadline": "realtime"}) if suffix == ".webm" else FAST
    check = copy(film, tmp_path / f"out{suffix}", fast, **options).verification
    assert not check.ok and "audio" in check.differences[0] and not (tmp_path / f"out{suffix}").exists()


def test_audio_that_would_fail_verification_is_found_before_the_work(film, tmp_path, monkeypatch):
    omit(monkeypatch, lambda time_s: time_s < 0.5)
    with pytest.raises(OutputError, match="stream 2"):
        copy(film, tmp_path / "out.mkv", FAST)
    assert not list(tmp_path.glob("out*"))


@pytest.mark.slow
@pytest.mark.parametrize("sectors", range(9, 21, 2))
@pytest.mark.parametrize("codec", ["copy", "aac"])
def test_a_recording_that_begins_within_an_ac3_frame_keeps_its_audio(tmp_path, sectors, codec):
    ffmpeg(tmp_path, f"{VIDEO} {noise(0)} -c:v mpeg2video -g 3 -c:a ac3 -ac 2 -b:a 192k -f dvd whole.vob")
    source = tmp_path / "in.vob"
    source.write_bytes((tmp_path / "whole.vob").read_bytes()[2048 * sectors :])
    result = copy(source, tmp_path / "out.mp4", FAST, audio=codec, deinterlace="off")
    assert result.verification.ok and list_codecs(result.target) == ["ac3" if codec == "copy" else codec]
    check_audio(source, result.target)


def read_audio_packets(path):
    with open_container(path) as container:
        return [(bytes(one), one.pts) for one in readable_packets(container, container.streams.audio) if one.size]


@pytest.mark.ci_cases("ac3")
@pytest.mark.parametrize("codec", ["mp2", "libmp3lame", "ac3", "dca"])
def test_a_cut_recording_gives_only_whole_audio_frames_at_their_times(tmp_path, codec):
    ffmpeg(tmp_path, f"{VIDEO} {noise(0, 5)} -c:v mpeg2video -g 3 -c:a {codec} -ac 2 -strict -2 whole.vob")
    whole, data = read_audio_packets(tmp_path / "whole.vob"), (tmp_path / "whole.vob").read_bytes()
    for sectors in range(1, 25):
        (tmp_path / "in.vob").write_bytes(data[2048 * sectors :])
        rest = read_audio_packets(tmp_path / "in.vob")
        assert rest == whole[-len(rest) :], sectors


@pytest.mark.ci_cases("{'audio': 'aac', 'start_s': Fraction(1, 1)}-.ts-floor(TS/100)*100")
@pytest.mark.parametrize("stamps", ["floor(TS/100)*100", "ceil(TS/250)*250", "TS+mod(N*7\\,5)*14"])
@pytest.mark.parametrize("suffix", [".mp4", ".mkv", ".ts"])
@pytest.mark.parametrize("options", [{}, {"audio": "aac"}, {"audio": "aac", "start_s": Fraction(1)}], ids=str)
def test_unevenly_stamped_audio_stays_whole(tmp_path, stamps, suffix, options):
    ffmpeg(tmp_path, f"{VIDEO} {noise(0)} -c:v libvpx -threads 1 -c:a libopus -frame_duration 60 even.webm")
    ffmpeg(tmp_path, f"-i even.webm -c copy -bsf:a setts=ts={stamps} in.webm")
    result = copy(tmp_path / "in.webm", tmp_path / f"out{suffix}", FAST, **options)
    assert result.verification.ok and not [note for note in result.notes if "damaged" in note]
    check_audio(tmp_path / "in.webm", result.target, options.get("start_s"), sync_s=0.25)


@pytest.mark.slow
def test_unevenly_stamped_audio_stays_whole_in_slow_motion(tmp_path):
    ffmpeg(tmp_path, f"{VIDEO} {noise(0)} -c:v libvpx -threads 1 -c:a libopus even.webm")
    ffmpeg(tmp_path, "-i even.webm -c copy -bsf:a setts=ts=floor(TS/100)*100 in.webm")
    result = copy(tmp_path / "in.webm", tmp_path / "out.mkv", FAST, slow_motion=2)
    assert result.verification.ok and len(decode(result.target)[1][0][1]) / RATE == pytest.approx(6, abs=0.1)


@pytest.mark.ci_cases("3-5", "-1-60")
@pytest.mark.parametrize(("number", "seconds"), [(3, 5), (40, 5), (1200, 60), (-1, 60)])
def test_a_track_is_converted_where_the_muxer_refuses_a_packet(tmp_path, number, seconds):
    ffmpeg(tmp_path, f"{VIDEO} {noise(0, seconds)} {noise(1)} -map 0 -map 2 -map 1 -c:a eac3 -b:a 64k in.mkv")
    source = tmp_path / "in.mkv"
    with av.open(str(source)) as container:
        frame = [bytes(packet) for packet in container.demux(audio=1) if packet.size][number]
    source.write_bytes(source.read_bytes().replace(frame, bytes(len(frame))))
    result = copy(source, tmp_path / "out.mp4", FAST)
    assert result.verification.ok and not [note for note in result.notes if "damaged" in note]
    assert list_codecs(result.target) == ["eac3", "aac"]
    assert len(decode(result.target)[1][1][1]) / RATE == pytest.approx(seconds, abs=0.1)


@pytest.mark.slow
@pytest.mark.parametrize("codec", ["aac", "ac3", "libopus"])
@pytest.mark.parametrize("start_s", [0, 1.5])
def test_a_losslessly_cut_mp4_keeps_the_start_of_its_audio_in_matroska(tmp_path, codec, start_s):
    ffmpeg(tmp_path, f"{VIDEO} {noise(0)} -g 250 -pix_fmt yuv420p -c:a {codec} long.mp4")
    ffmpeg(tmp_path, f"-ss {start_s} -i long.mp4 -c copy cut.mp4")
    copy(tmp_path / "cut.mp4", tmp_path / "out.mkv")
    check_audio(tmp_path / "cut.mp4", tmp_path / "out.mkv")


@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, {"end_s": Fraction(3, 2)}], ids=["whole", "part"])
def test_verification_fails_where_players_would_skip_copied_audio(tmp_path, monkeypatch, options):
    monkeypatch.setattr("osediff_video.planning.other_streams.rehearse", lambda _, streams, *__: streams)
    monkeypatch.setattr(OtherStreams, "shorten_priming", lambda *_: None)
    ffmpeg(tmp_path, f"{VIDEO} {noise(0)} -g 250 -pix_fmt yuv420p long.mp4")
    ffmpeg(tmp_path, "-ss 1 -i long.mp4 -c copy cut.mp4")
    check = copy(tmp_path / "cut.mp4", tmp_path / "out.mkv", FAST, **options).verification
    assert not check.ok and "audio 1 is played without its first 0." in check.differences[0]


@pytest.mark.slow
@pytest.mark.parametrize(("suffix", "start_s", "part"), [(".ts", 2, 0), (".vob", 17, 0), (".ts", 37, 1)])
def test_a_trim_of_joined_recordings_holds_only_its_own_part(tmp_path, suffix, start_s, part):
    colours = "black", "white"
    for number, seconds in enumerate([20, 40]):
        video = f"-f lavfi -i color={colours[number]}:32x32:25:d={seconds}"
        ffmpeg(tmp_path, f"{video} {noise(number, seconds)} -c:v mpeg2video -c:a mp2 {number}{suffix}")
    joined = tmp_path / f"joined{suffix}"
    joined.write_bytes(b"".join((tmp_path / f"{number}{suffix}").read_bytes() for number in range(2)))
    result = copy(joined, tmp_path / "out.mkv", start_s=start_s, end_s=start_s + 1)
    assert result.verification.ok and not result.faults.corrupt_s
    assert {round(frame.image.mean() / 255) for frame in read(result.target)} == {part}
    _, [(_, samples)] = decode(result.target)
    assert len(samples) / RATE == pytest.approx(1, abs=0.06)


LONG_PACKETS = {
    "camera.avi": "-af aresample=11024,asetnsamples=11024:p=0 -c:a pcm_u8",
    "one_chunk.avi": "-af aresample=11025,asetnsamples=99999:p=0 -c:a pcm_u8",
    "tta.mkv": "-c:a tta",
    "wavpack.mkv": "-c:a wavpack",
    "alac.mov": "-ar 8000 -c:a alac",
    "adpcm.avi": "-ar 8000 -c:a adpcm_ima_wav",
}


@pytest.mark.ci_cases("7/5-.mov-alac.mov")
@pytest.mark.parametrize("name", LONG_PACKETS)
@pytest.mark.parametrize("suffix", [".mkv", ".mp4", ".mov"])
@pytest.mark.parametrize("start_s", [None, Fraction(11, 10), Fraction(14, 10)], ids=str)
def test_a_trim_cuts_within_long_audio_packets(tmp_path, name, suffix, start_s):
    ffmpeg(tmp_path, f"{VIDEO} {noise(0)} -c:v mjpeg -pix_fmt yuvj420p {LONG_PACKETS[name]} {name}")
    end_s = Fraction(24, 10)
    result = copy(tmp_path / name, tmp_path / f"out{suffix}", FAST, start_s=start_s, end_s=end_s)
    assert result.verification.ok, str(result.verification)
    check_audio(tmp_path / name, result.target, start_s, end_s)
    _, [(_, samples)] = decode(result.target, is_result=True)
    assert len(samples) / RATE == pytest.approx(end_s - (start_s or 0), abs=0.13)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "codec"),
    [("-af aselect='not(between(t,0.9,1.5))' -c:a aac", "aac"), ("-ar 8000 -c:a alac", "flac")],
    ids=["within a gap", "lossless"],
)
def test_a_trim_loses_no_quality_of_the_audio_in_mp4(tmp_path, options, codec):
    ffmpeg(tmp_path, f"{VIDEO} {noise(0)} -pix_fmt yuv420p {options} in.mp4")
    result = copy(tmp_path / "in.mp4", tmp_path / "out.mp4", FAST, start_s=Fraction(11, 10), strict=True)
    assert result.verification.ok and list_codecs(result.target) == [codec]
