"""A worker's encoder keeps to its share of the cores and of the RAM."""

import io

import av
import psutil
import pytest

from osediff_video import Encoding, load_upscaler, probe
from osediff_video.media.writing import encoder
from osediff_video.media.writing.encoder_threads import limit_threads
from osediff_video.run.processes import layout
from tests.osediff_video.stages.test_interpolation import clip
from tests.support.motion import pan


@pytest.fixture
def source(tmp_path):
    return clip(tmp_path / "in.mkv", [pan(0, (144, 256))] * 2, 25)


@pytest.mark.parametrize("codec", ["av1", "x265"])
def test_fewer_cores_start_fewer_threads(codec, source, monkeypatch):
    plan = probe(source, scale=2, encoding=Encoding(codec)).encoder

    def count_threads(cores):
        monkeypatch.setattr(encoder, "default_threads", lambda: cores)
        before = {thread.id for thread in psutil.Process().threads()}
        with av.open(io.BytesIO(), "w", "matroska") as container:
            stream = encoder.add_video(container, plan)
            started = {thread.id for thread in psutil.Process().threads()} - before
            stream.encode(None)
        return len(started)

    assert count_threads(1) < count_threads(16)


def test_the_users_own_settings_win():
    assert limit_threads("libsvtav1", {"svtav1-params": "lp=6"}, 2) == {"svtav1-params": "lp=2:lp=6"}
    assert limit_threads("libx264", {"threads": "4"}, 1) == {"threads": "4"}


def test_a_larger_encoder_gets_fewer_processes(source, monkeypatch):
    monkeypatch.setattr(layout, "default_threads", lambda: 16)
    monkeypatch.setattr(layout, "free_ram", lambda: 16e9)
    model = load_upscaler("fast")
    plans = [probe(source, size="1080p", encoding=Encoding(codec)) for codec in ("x264", "x265", "av1")]
    assert [layout.count_processes(plan, model, 9000) for plan in plans] == [8, 7, 5]
