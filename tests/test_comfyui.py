"""The node for ComfyUI, against a stand-in of its interface: with a small command, and (slow) with the real one."""

import io
import json
import signal
import sys
import time
from fractions import Fraction
from pathlib import Path
from types import SimpleNamespace

import av
import numpy as np
import pytest
import torch

from tests.support.comfy_stand_in import Interrupted, OldVideoFromFile, VideoFromFile, load_node
from tests.support.media_files import read, write_video
from tests.support.rich_video import write_rich

COMMAND = f"""#!{sys.executable}
import json, sys, time, pathlib
words = sys.argv[1:]
pathlib.Path({{log!r}}).write_text(json.dumps(words))
print("a word beside the events", flush=True)
for frames in (1, 3):
    print(json.dumps({{{{"event": "progress", "frames": frames, "total": 3}}}}), flush=True)
if {{fails}}:
    print(json.dumps({{{{"event": "error", "message": "in.mp4: no room on the disk"}}}}), flush=True)
    sys.exit(1)
time.sleep({{lasts}})
pathlib.Path(words[words.index("-o") + 1]).write_bytes(b"made")
"""


@pytest.fixture
def command(tmp_path, monkeypatch):
    """Put a small program in the place of the command."""

    def place(lasts=0, fails=False):
        path, log = tmp_path / "command", tmp_path / "words.json"
        path.write_text(COMMAND.format(log=str(log), lasts=lasts, fails=fails))
        path.chmod(0o755)
        monkeypatch.setenv("OSEDIFF_VIDEO", str(path))
        return lambda: json.loads(log.read_text())

    return place


@pytest.fixture
def source(tmp_path):
    return str(write_video(tmp_path / "in.mp4", [0, 512]))


@pytest.mark.slow
@pytest.mark.integration
def test_a_file_goes_through_as_it_is(tmp_path, monkeypatch, command, source):
    words = command()
    node, seen = load_node(monkeypatch, tmp_path, ["4x.pth"])
    assert "4x.pth" in node.define_schema().inputs[2][1]["options"]
    made = node.execute(VideoFromFile(source, start_time=2, duration=3.5), "1080p", "4x.pth", "vhs")
    target = Path(made.values[0].get_stream_source())
    assert target.read_bytes() == b"made" and made.ui == [(target.name, "video", "output")]
    given = words()
    assert given[:5] == ["upscale", source, "-o", str(target), "--json"]
    how = ["--size", "1080p", "--preset-file", "vhs", "--model", "/upscale_models/4x.pth"]
    assert given[5:] == [*how, "--start", "2.000000", "--end", "5.500000"]
    assert seen.progress == [(1, 3), (3, 3)]
    again = node.execute(VideoFromFile(source, start_time=2, duration=3.5), "1080p", "4x.pth", "vhs")
    other = node.execute(VideoFromFile(source), "2x", "auto", "none")
    assert again.values[0].file == str(target) != other.values[0].file  # so that interrupted work is found again
    assert words()[5:] == ["--scale", "2"]


def test_a_cropped_video_is_written_first(tmp_path, monkeypatch, command, source):
    words = command()
    video = VideoFromFile(source, crop=(8, 8))
    load_node(monkeypatch, tmp_path)[0].execute(video, "2x", "auto", "none")
    assert words()[1] != source and not Path(words()[1]).exists()  # and removed at the end
    assert video.crf == 0


def file_of(video, tmp_path, monkeypatch, from_file=VideoFromFile):
    load_node(monkeypatch, tmp_path, from_file=from_file)
    return sys.modules["osediff_pack.source"].file_of(video, tmp_path)


def test_an_older_comfyui_does_not_tell_its_trim(tmp_path, monkeypatch, source):
    assert file_of(OldVideoFromFile(source), tmp_path, monkeypatch, OldVideoFromFile) == (Path(source), [])
    trimmed = OldVideoFromFile(source, duration=1)
    assert file_of(trimmed, tmp_path, monkeypatch, OldVideoFromFile) == (tmp_path / "video.mp4", [])


def test_a_trim_counts_on_the_clock_of_the_stream(tmp_path, monkeypatch):
    late = write_video(tmp_path / "late.mkv", [1500 + 500 * n for n in range(8)], time_base=Fraction(1, 1000))
    for file in (str(late), io.BytesIO(late.read_bytes())):
        found, words = file_of(VideoFromFile(file, start_time=2, duration=1), tmp_path, monkeypatch)
        assert found.read_bytes() == late.read_bytes() and words == ["--start", "0.500000", "--end", "1.500000"]


def test_generated_frames_are_not_compressed_on_the_way(tmp_path, monkeypatch):
    noise = torch.rand(3, 32, 48, 1, generator=torch.Generator().manual_seed(0)).expand(-1, -1, -1, 3)
    audio = {"waveform": torch.zeros(1, 2, 9000), "sample_rate": 48000}
    parts = SimpleNamespace(images=noise, audio=audio, frame_rate=Fraction(16))
    found, _ = file_of(SimpleNamespace(get_components=lambda: parts, save_to=lambda _: None), tmp_path, monkeypatch)
    assert np.abs(np.stack([frame.image for frame in read(found)]) - noise.numpy() * 255).max() < 3
    with av.open(str(found)) as container:
        assert container.streams.audio and container.streams.video[0].average_rate == 16


def test_an_interruption_ends_the_command_and_a_failure_is_told(tmp_path, monkeypatch, command, source):
    node, seen = load_node(monkeypatch, tmp_path)
    command(lasts=600)
    seen.stops, started = (lambda: len(seen.progress) == 2), time.monotonic()
    usual = signal.signal(signal.SIGINT, signal.SIG_IGN)  # as in a ComfyUI that was started with &
    try:
        with pytest.raises(Interrupted):
            node.execute(VideoFromFile(source), "2x", "auto", "none")
    finally:
        signal.signal(signal.SIGINT, usual)
    assert time.monotonic() - started < 600  # it did not wait for the command to end by itself
    command(fails=True)
    seen.stops = lambda: False
    with pytest.raises(RuntimeError, match="no room on the disk"):
        node.execute(VideoFromFile(source), "2x", "auto", "none")
    monkeypatch.setenv("OSEDIFF_VIDEO", "")
    monkeypatch.setenv("PATH", "")
    monkeypatch.setenv("HOME", str(tmp_path))
    with pytest.raises(RuntimeError, match="install it beside ComfyUI"):
        node.execute(VideoFromFile(source), "2x", "auto", "none")


@pytest.mark.slow
def test_the_real_command_keeps_every_stream_and_goes_on(tmp_path, monkeypatch):
    monkeypatch.setenv("OSEDIFF_VIDEO", str(Path(sys.executable).with_name("osediff-video")))
    node, seen = load_node(monkeypatch, tmp_path)
    source = write_rich(tmp_path / "in.mkv")
    seen.stops = lambda: bool(seen.progress)
    with pytest.raises(Interrupted):
        node.execute(VideoFromFile(str(source)), "2x", "lite", "none")
    seen.stops = lambda: False
    made = node.execute(VideoFromFile(str(source)), "2x", "lite", "none").values[0]
    with av.open(made.file) as result, av.open(str(source)) as before:
        kinds = [[stream.type for stream in container.streams] for container in (result, before)]
        assert kinds[0] == kinds[1] and len(result.chapters()) == len(before.chapters()) > 0
    assert made.get_dimensions() == tuple(2 * side for side in VideoFromFile(str(source)).get_dimensions())
