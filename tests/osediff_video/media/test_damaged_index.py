"""Damage to the headers or the index loses no frame that FFmpeg reads by the file's name, and never blames the disk."""

from contextlib import suppress

import av
import pytest

from image_core.errors import MediaError, OutputError, ReadError
from osediff_video import Encoding, VideoOptions, upscale
from tests.support.damaged_index import CODECS, FRAMES, damage, write_intact
from tests.support.media_files import read

SEEDS = 24


@pytest.fixture(scope="module", params=CODECS)
def intact(request, tmp_path_factory):
    return write_intact(tmp_path_factory.mktemp("index") / f"intact.{request.param}")


def count_by_name(path):
    """Return how many frames FFmpeg decodes when it opens the file itself."""
    count = 0
    with suppress(av.FFmpegError, IndexError), av.open(str(path)) as container:
        stream = container.streams.video[0]
        with suppress(av.FFmpegError):
            for packet in container.demux(stream):
                with suppress(av.FFmpegError):
                    count += len(packet.decode())
        count += len(stream.decode(None))
    return count


def count_read(path):
    return len(read(path))


def count_saved(path):
    video = VideoOptions(allow_damaged=True, temporal="off")
    settings = {"model": "none", "scale": 1, "video": video, "encoding": Encoding(preset="ultrafast")}
    try:
        return upscale(path, **settings).frames
    except OutputError as error:  # audio that cannot be decoded is refused before the work, with a way out
        assert "write to .mkv" in str(error)
        return upscale(path, path.with_name(f"{path.stem} saved.mkv"), **settings).frames


def compare_with_ffmpeg(intact, folder, seeds, count):
    counts = []
    for seed in seeds:
        path = folder / f"{seed}{intact.suffix}"
        path.write_bytes(damage(intact.read_bytes(), seed))
        try:
            counts.append(count(path))
        except MediaError as error:
            assert not isinstance(error, ReadError) and "still there" not in str(error), seed
            counts.append(0)
        assert counts[-1] >= count_by_name(path), seed
    assert any(0 < one < FRAMES for one in counts)


def test_reading_loses_no_frame(intact, tmp_path):
    compare_with_ffmpeg(intact, tmp_path, range(SEEDS), count_read)


@pytest.mark.slow
def test_a_job_loses_no_frame(intact, tmp_path):
    compare_with_ffmpeg(intact, tmp_path, range(60), count_saved)


def test_a_header_that_states_petabytes_loses_no_frame(tmp_path):
    path = write_intact(tmp_path / "in.mkv")
    before, segment, after = path.read_bytes().partition(b"\x18\x53\x80\x67\x01")
    path.write_bytes(before + segment + b"\x08" + after[1:])
    assert count_read(path) == FRAMES
