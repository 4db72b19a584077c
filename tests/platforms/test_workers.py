"""Worker processes start, talk and end on every platform, without torch."""

import pytest

from osediff_video import Encoding, VideoOptions, upscale
from osediff_video.run.processes import pool
from tests.support.media_files import packets, write_video
from tests.support.motion import pan


@pytest.mark.slow
@pytest.mark.integration
def test_two_processes_give_the_bits_of_one(tmp_path, monkeypatch):
    images, said = [pan(number) for number in range(30)], []
    source = write_video(tmp_path / "in.mkv", [2560 * n for n in range(30)], images=images, size=(48, 64), rate=5)
    job = {"scale": 2, "encoding": Encoding("ffv1"), "video": VideoOptions(slow_motion=2)}
    whole = upscale(source, **job)
    monkeypatch.setattr(pool, "count_processes", lambda *_: 2)
    shared = upscale(source, tmp_path / "shared.mkv", report=said.append, **job)
    assert [line for line in said if " process" in line] == ["2 processes share the segments"]
    assert packets(shared.target, "video") == packets(whole.target, "video")
