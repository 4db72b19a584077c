"""Beside a GPU, several segments are encoded at once: the same file, and a failure keeps what was finished."""

import threading

import pytest

from image_core.errors import OutputError
from osediff_video import upscale
from osediff_video.media.writing.segment import SegmentWriter
from osediff_video.run import segment_loop
from tests.support.media_files import write_video

pytestmark = pytest.mark.integration
SEGMENT_FRAMES = 24


@pytest.fixture
def source(tmp_path, monkeypatch):
    monkeypatch.setattr(segment_loop, "count_encoders", lambda *_: (3, SEGMENT_FRAMES))
    return write_video(tmp_path / "in.mp4", [6400 * number for number in range(100)], rate=2, last_duration=6400)


@pytest.mark.slow
def test_later_segments_are_encoded_while_the_first_waits(source, tmp_path, monkeypatch):
    third_begun = threading.Event()
    write = SegmentWriter.write

    def write_late(writer, frame):
        if writer.index == 2:
            third_begun.set()
        assert writer.index or third_begun.wait(60)
        write(writer, frame)

    counts = []
    with monkeypatch.context() as patch:
        patch.setattr(SegmentWriter, "write", write_late)
        several = upscale(
            source, tmp_path / "several.mp4", model="none", progress=lambda now: counts.append(now.frames)
        )
    monkeypatch.setattr(segment_loop, "count_encoders", lambda *_: (1, 0))
    one = upscale(source, tmp_path / "one.mp4", model="none")
    assert several.target.read_bytes() == one.target.read_bytes()
    assert counts == sorted(counts)


def test_a_failure_in_the_background_is_raised_and_the_job_resumes(source, tmp_path, monkeypatch):
    write = SegmentWriter.write

    def fail(writer, frame):
        if frame.index == 3 * SEGMENT_FRAMES + 2:
            raise writer.failed(OSError("the disk is full"))
        write(writer, frame)

    with monkeypatch.context() as patch, pytest.raises(OutputError, match="the disk is full"):
        patch.setattr(SegmentWriter, "write", fail)
        upscale(source, tmp_path / "out.mp4", model="none", scale=1)
    assert not list(tmp_path.rglob("*.part"))
    result = upscale(source, tmp_path / "out.mp4", model="none", scale=1)
    assert result.resumed
    assert result.frames == 100
