"""A result says what was done with it, once; what vouched for the source is said to be left out."""

import re
from xml.etree import ElementTree

import av
import numpy as np
import pytest
from PIL import Image

from image_core.errors import OutputError
from osediff_video import __version__, upscale_image
from osediff_video.images.image_file import read_image
from osediff_video.images.record import CREDENTIALS, Record, describe, with_record
from osediff_video.options.video import VideoOptions
from tests.cli.test_cli import run
from tests.support.jobs import upscale_video
from tests.support.media_files import FAST, sample_image, write_video
from tests.support.plain_resize import PlainResize

SAID = f"Upscaled 2x with osediff-video {__version__}, model tiny"
KINDS = "http://cv.iptc.org/newscodes/digitalsourcetype/"


@pytest.fixture
def model():
    upscaler = PlainResize(2)
    upscaler.identity = "tiny 0123456789abcdef float32"
    return upscaler


def comment(path):
    with av.open(str(path)) as container:
        return {key.lower(): value for key, value in container.metadata.items()}.get("comment")


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("suffix", [".mkv", ".mp4", ".mov", ".webm"])
def test_a_video_says_it_once_after_its_own_comment(tmp_path, model, suffix):
    plain, source = write_video(tmp_path / "plain.mkv", [0, 512]), tmp_path / "in.mkv"
    with av.open(str(plain)) as opened, av.open(str(source), "w") as output:
        output.metadata["comment"] = "Summer 1989"
        stream = output.add_stream_from_template(opened.streams.video[0], opaque=True)
        for packet in opened.demux(video=0):
            if packet.size:
                packet.stream = stream
                output.mux(packet)
    first, second = tmp_path / f"first{suffix}", tmp_path / f"second{suffix}"
    encoding = FAST if suffix != ".webm" else type(FAST)()
    upscale_video(source, first, model, encoding, VideoOptions(temporal="off"))
    result = upscale_video(first, second, model, encoding, VideoOptions(temporal="off"))
    assert comment(first) == comment(second) == f"Summer 1989\n{SAID}"
    assert f"the file says: {SAID}" in result.notes
    upscale_video(source, tmp_path / "silent.mkv", model, FAST, VideoOptions(temporal="off", record=False))
    assert comment(tmp_path / "silent.mkv") == "Summer 1989"


@pytest.mark.parametrize("suffix", [".png", ".jpg", ".tif", ".webp", ".avif", ".bmp"])
def test_an_image_says_it_in_its_xmp(tmp_path, model, suffix):
    Image.fromarray(sample_image(0)).save(tmp_path / "in.png")
    notes = []
    first = upscale_image(tmp_path / "in.png", tmp_path / f"first{suffix}", model=model, report=notes.append)
    second = upscale_image(first, tmp_path / f"second{suffix}", model=model, report=notes.append)
    xmp = read_image(second).metadata.xmp
    if suffix == ".bmp":
        assert xmp is None and not notes
        return
    assert xmp.count(SAID.encode()) == xmp.count(b"algorithmicallyEnhanced") == 1 and SAID in notes[0]
    assert ElementTree.fromstring(xmp)[0][0].attrib  # well-formed
    assert f"the file says: {SAID}" in run("probe", second)
    silent = upscale_image(tmp_path / "in.png", tmp_path / f"silent{suffix}", model=model, record=False)
    assert read_image(silent).metadata.xmp is None


def test_what_a_generative_model_made_stays_called_so():
    once = with_record(None, Record(SAID, generative=True))
    assert KINDS.encode() + b"compositeWithTrainedAlgorithmicMedia" in once
    again = with_record(once, Record(SAID))
    assert again.count(KINDS.encode()) == 1 and b"algorithmicallyEnhanced" not in again
    taken = once.replace(b"compositeWithTrainedAlgorithmicMedia", b"digitalCapture")
    assert b"digitalCapture" not in with_record(taken, Record(SAID))


def test_the_history_of_another_program_goes_on():
    event = b'<rdf:li stEvt:action="saved" stEvt:softwareAgent="Another"/>'
    xmp = with_record(None, Record(SAID)).replace(b"<rdf:Seq>", b"<rdf:Seq>" + event)
    again = with_record(xmp, Record("Restored with osediff-video 9, model face"))
    assert re.search(re.escape(event) + b"<rdf:li [^>]*Restored with osediff-video 9, model face", again)
    assert again.count(b"<xmpMM:History>") == 1 and SAID.encode() not in again


def test_no_path_and_no_plain_resize_is_recorded():
    assert describe("plain resize", 10, 20) is None
    assert describe("a & b 0123456789abcdef float32 openvino 1.2", 10, 10) == (
        f"Restored with osediff-video {__version__}, model a & b"
    )


def test_credentials_of_a_source_are_said_to_be_left_out(tmp_path, model):
    Image.fromarray(np.zeros((8, 8, 3), np.uint8)).save(tmp_path / "in.jpg")
    with (tmp_path / "in.jpg").open("ab") as file:
        file.write(CREDENTIALS)
    notes = []
    upscale_image(tmp_path / "in.jpg", tmp_path / "out.png", model=model, report=notes.append)
    assert notes[0].endswith("lost: proof of origin (Content Credentials, C2PA)")
    video = write_video(tmp_path / "in.mp4", [0, 512])
    video.write_bytes(video.read_bytes() + b"\0\0\0\x18free" + CREDENTIALS)
    with pytest.raises(OutputError, match=r"proof of origin .* is left out"):
        upscale_video(video, tmp_path / "out.mp4", model, FAST, VideoOptions(temporal="off", strict=True))
