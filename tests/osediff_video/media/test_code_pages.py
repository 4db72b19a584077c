"""Tags and subtitles that are not UTF-8 keep their bytes."""

import errno
import json
from fractions import Fraction

import av
import pytest
from av.packet import Packet
from click.testing import CliRunner

from cli.main import cli
from image_core.errors import OutputError
from osediff_video.job.companions import placing
from osediff_video.media.remux import ASS_HEADER
from osediff_video.options.encoding import Encoding
from tests.support.media_files import copy, sample_image
from tests.support.rich_video import FONT, MILLISECOND, cover

pytestmark = pytest.mark.integration

RUSSIAN = "Привет".encode("cp1251")
POLISH = "Zażółć gęślą".encode("cp1250")
JAPANESE = "表示のテスト".encode("shift_jis")  # the second byte is a backslash in ASCII
WORDS = pytest.mark.parametrize("word", [RUSSIAN, POLISH, JAPANESE], ids=["cp1251", "cp1250", "shift_jis"])


def as_tag(word):
    return word.decode(errors="surrogateescape")


def pack_line(codec, number, text):
    if codec == "ass":
        return b"%d,0,Default,,0,0,0,,%s" % (number, text)
    return len(text).to_bytes(2) + text if codec == "mov_text" else text


def write_source(path, words, codec="srt", language="rus"):
    """Write two seconds with a subtitle stream for each word, and with the first word in every kind of tag."""
    tag = as_tag(words[0])
    with av.open(str(path), "w") as output:
        video = output.add_stream("libx264", rate=5, width=64, height=48)
        video.codec_context.time_base = MILLISECOND
        video.metadata["title"] = tag
        texts = [output.add_stream(codec) for _ in words]
        for text in texts:
            text.codec_context.subtitle_header = ASS_HEADER
            text.codec_context.time_base = text.time_base = MILLISECOND
            text.metadata["language"] = language
        if path.suffix == ".mkv":
            output.add_attachment("a", "font/ttf", FONT).metadata["filename"] = f"{tag}.ttf"
            output.add_attachment("b", "image/jpeg", cover()).metadata["filename"] = f"{tag}.jpg"
        output.metadata.update({"title": tag, "comment": tag, "CUSTOM": tag, as_tag(RUSSIAN): "name"})
        output.set_chapters([{"id": 1, "start": 0, "end": 2000, "time_base": MILLISECOND, "metadata": {"title": tag}}])
        for number in range(10):
            frame = av.VideoFrame.from_ndarray(sample_image(number), "rgb24")
            frame.pts = 200 * number
            output.mux(video.encode(frame))
        output.mux(video.encode(None))
        for text, word in zip(texts, words, strict=True):
            for number, (start, line) in enumerate([(200, b"Hello"), (800, word), (1500, b"Bye")]):
                packet = Packet(pack_line(codec, number, line))
                packet.pts = packet.dts = start
                packet.duration = 400
                packet.time_base = MILLISECOND
                packet.stream = text
                output.mux_one(packet)
    return path


def format_srt(word):
    return (
        b"1\n00:00:00,200 --> 00:00:00,600\nHello\n\n"
        b"2\n00:00:00,800 --> 00:00:01,200\n%s\n\n"
        b"3\n00:00:01,500 --> 00:00:01,900\nBye\n\n" % word
    )


def open_result(path):
    return av.open(str(path))


def read_subtitle_files(folder):
    return {path.name: path.read_bytes() for path in folder.glob("*.srt")}


@pytest.mark.slow
@WORDS
@pytest.mark.parametrize("suffix", [".mkv", ".mp4"])
def test_tags_keep_their_bytes(tmp_path, word, suffix):
    result = copy(write_source(tmp_path / "in.mkv", [word]), tmp_path / f"out{suffix}")
    assert result.verification.ok
    with open_result(result.target) as container:
        tags = {key.lower(): value for key, value in container.metadata.items()}
        assert tags["title"] == tags["custom"] == tags["comment"].splitlines()[0] == as_tag(word)
        assert tags[as_tag(RUSSIAN)] == "name"
        assert container.chapters()[0]["metadata"]["title"] == as_tag(word)
        assert as_tag(word) in container.streams.video[0].metadata.values()


@pytest.mark.slow
@WORDS
def test_matroska_keeps_subtitles_and_the_names_of_attachments(tmp_path, word):
    result = copy(write_source(tmp_path / "in.mkv", [word]), tmp_path / "out.mkv")
    with open_result(result.target) as container:
        assert word in [bytes(packet) for packet in container.demux(subtitles=0)]
        names = {stream.metadata.get("filename") for stream in container.streams}
    assert names == {None, f"{as_tag(word)}.ttf", f"{as_tag(word)}.jpg"}
    assert not read_subtitle_files(tmp_path)


@pytest.mark.ci_cases("in.mkv-srt-out.mp4-shift_jis")
@WORDS
@pytest.mark.parametrize(
    ("source", "codec", "target"), [("in.mkv", "srt", "out.mp4"), ("in.mp4", "mov_text", "out.mkv")]
)
def test_a_subtitle_that_cannot_be_converted_is_written_beside_the_result(tmp_path, word, source, codec, target):
    result = copy(write_source(tmp_path / source, [word, "Café".encode()], codec), tmp_path / target)
    assert result.verification.ok
    assert read_subtitle_files(tmp_path) == {"out.rus.srt": format_srt(word)}
    assert sum("out.rus.srt" in note for note in result.notes) == 1
    assert not any("could not be read" in note for note in result.notes)
    with open_result(result.target) as container:
        (converted,) = container.streams.subtitles
        assert any("Café".encode() in bytes(packet) for packet in container.demux(converted))


@pytest.mark.slow
def test_ass_keeps_its_styles(tmp_path):
    fast = Encoding(options={"deadline": "realtime", "cpu-used": "8"})
    copy(write_source(tmp_path / "in.mkv", [JAPANESE], "ass"), tmp_path / "out.webm", fast)
    written = (tmp_path / "out.rus.ass").read_bytes()
    assert b"Style: Default,Arial" in written
    assert b"Dialogue: 0,0:00:00.80,0:00:01.20,Default,,0,0,0,," + JAPANESE in written


@pytest.mark.parametrize(
    ("source", "codec", "target"), [("in.mkv", "srt", "out.mp4"), ("in.mp4", "mov_text", "out.mkv")]
)
def test_the_file_follows_a_trim(tmp_path, source, codec, target):
    source = write_source(tmp_path / source, [RUSSIAN], codec)
    copy(source, tmp_path / target, start_s=1, end_s=Fraction(8, 5))
    expected = b"1\n00:00:00,000 --> 00:00:00,200\n%s\n\n2\n00:00:00,500 --> 00:00:00,600\nBye\n\n" % RUSSIAN
    assert read_subtitle_files(tmp_path) == {"out.rus.srt": expected}


@pytest.mark.slow
def test_the_file_follows_slow_motion(tmp_path):
    copy(write_source(tmp_path / "in.mkv", [RUSSIAN]), tmp_path / "out.mp4", slow_motion=2)
    assert b"00:00:01,600 --> 00:00:02,400\n" + RUSSIAN in (tmp_path / "out.rus.srt").read_bytes()


@pytest.mark.slow
@pytest.mark.parametrize("codec", ["srt", "ass"])
def test_a_part_without_lines_gets_no_file(tmp_path, codec):
    copy(write_source(tmp_path / "in.mkv", [RUSSIAN], codec), tmp_path / "out.mp4", end_s=Fraction(1, 10))
    assert {path.name for path in tmp_path.iterdir()} == {"in.mkv", "out.mp4"}


@pytest.mark.slow
def test_another_file_moves_aside_and_a_repeat_adds_none(tmp_path):
    source = write_source(tmp_path / "in.mkv", [RUSSIAN, POLISH])
    (tmp_path / "out.rus.srt").write_bytes(b"mine")
    expected = {
        "out (edited).rus.srt": b"mine",
        "out.rus.srt": format_srt(RUSSIAN),
        "out.2.rus.srt": format_srt(POLISH),
    }
    for _ in range(2):
        copy(source, tmp_path / "out.mp4", overwrite=True)
        assert read_subtitle_files(tmp_path) == expected


@pytest.mark.slow
def test_an_odd_language_tag_stays_out_of_the_name(tmp_path):
    copy(write_source(tmp_path / "in.mkv", [RUSSIAN], language="a/b"), tmp_path / "out.mp4")
    assert read_subtitle_files(tmp_path) == {"out.srt": format_srt(RUSSIAN)}


@pytest.mark.slow
def test_a_job_that_cannot_write_the_file_resumes(tmp_path, monkeypatch):
    def fail(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    source = write_source(tmp_path / "in.mkv", [RUSSIAN])
    with monkeypatch.context() as patch, pytest.raises(OutputError, match="No space left"):
        patch.setattr(placing, "replacing", fail)
        copy(source, tmp_path / "out.mp4")
    assert not (tmp_path / "out.mp4").exists()
    assert copy(source, tmp_path / "out.mp4").resumed == 10
    assert read_subtitle_files(tmp_path) == {"out.rus.srt": format_srt(RUSSIAN)}


def run(*words):
    done = CliRunner().invoke(cli, [str(word) for word in words], catch_exceptions=False)
    assert done.exit_code == 0, done.output
    return done


@pytest.mark.slow
def test_restore_keeps_both_the_stream_and_the_file_beside_the_source(tmp_path):
    source = write_source(tmp_path / "in.mkv", [RUSSIAN])
    (tmp_path / "in.rus.srt").write_bytes(b"mine")
    run("restore", source, "-o", tmp_path / "out", "--model", "none", "--scale", "2")
    assert read_subtitle_files(tmp_path / "out") == {"in.rus.srt": b"mine", "in.2.rus.srt": format_srt(RUSSIAN)}
    (page,) = (tmp_path / "out").glob("*.html")
    assert "in.2.rus.srt" in page.read_text(encoding="utf-8")


@pytest.mark.slow
@pytest.mark.parametrize("suffix", [".mp4", ".ts"])
def test_notes_and_json_can_name_such_tags(tmp_path, suffix):
    source = write_source(tmp_path / "in.mkv", [RUSSIAN])
    options = ("--model", "none", "--scale", "2")
    assert ".ttf" in run("upscale", source, "-o", tmp_path / f"a{suffix}", *options).output
    events = run("upscale", source, "-o", tmp_path / f"b{suffix}", *options, "--json").stdout
    assert ".ttf" in str([json.loads(line) for line in events.splitlines()])
    assert ".ttf" in run("probe", source, *options).output


def test_a_repeat_writes_the_stream_again_and_makes_room_for_a_new_file(tmp_path):
    source = write_source(tmp_path / "in.mkv", [RUSSIAN])
    words = "restore", source, "-o", tmp_path / "out", "--model", "none", "--scale", "1"
    run(*words)
    (tmp_path / "out/in.rus.srt").unlink()
    run(*words)
    assert read_subtitle_files(tmp_path / "out") == {"in.rus.srt": format_srt(RUSSIAN)}
    (tmp_path / "in.rus.srt").write_bytes(b"mine")
    run(*words)
    assert read_subtitle_files(tmp_path / "out") == {"in.rus.srt": b"mine", "in.2.rus.srt": format_srt(RUSSIAN)}
