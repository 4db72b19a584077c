"""The terminal shows what a command waits for, and leaves no line that is out of date."""

import json
import threading
from pathlib import Path

import pytest

from cli import activity
from cli.jobs.progress import ImageProgress, JsonVideoPrinter, VideoPrinter
from osediff_video import Progress, Task
from tests.support.media_files import write_video

TASK = Task(Path("in.mp4"), Path("out.mp4"))
IN_CLIP = Progress(0, 240, 0.0, activity="clip 1 of 4: decoding (80%)")


def test_an_activity_has_a_line_without_a_rate(capsys):
    VideoPrinter(TASK.source).show_progress(TASK, IN_CLIP)
    assert capsys.readouterr().err.startswith("in.mp4: frame 0 of 240, clip 1 of 4, decoding (80%), 0:")


def test_an_activity_is_no_progress_event_and_delays_none(capsys):
    printer = JsonVideoPrinter(TASK.source)
    printer.show_progress(TASK, IN_CLIP)
    printer.show_progress(TASK, Progress(1, 240, 9.0))
    first, second = map(json.loads, capsys.readouterr().out.splitlines())
    assert first == {"event": "activity", "source": "in.mp4", "activity": IN_CLIP.activity, "frames": 0, "total": 240}
    assert (second["event"], second["frames"]) == ("progress", 1)


def test_the_last_progress_line_is_erased_on_a_terminal(capsys, monkeypatch):
    monkeypatch.setattr("sys.stderr.isatty", lambda: True)
    video = VideoPrinter(TASK.source)
    video.show_progress(TASK, Progress(2, 12, 1.0))
    image = ImageProgress(Path("in.png"))
    image(Progress(25, 100, 20.0))
    for printer in (video, image):
        printer.end()
    shown = capsys.readouterr().err
    assert "frame 2 of 12" in shown and "\n" not in shown
    assert shown.split("\r")[-2].isspace()


@pytest.mark.integration
@pytest.mark.parametrize("command", ["upscale", "restore", "preview"])
def test_a_command_says_that_it_loads_the_model(command, tmp_path, monkeypatch):
    from click.testing import CliRunner

    from cli.main import cli
    from image_core.errors import CheckpointError

    def load_slowly(*_):
        raise CheckpointError("shown" if is_shown.wait(60) else "silent")

    is_shown = threading.Event()
    monkeypatch.setattr(activity, "LOG_INTERVAL_S", 0.01)
    monkeypatch.setattr(activity, "show_progress", lambda line: line.startswith("loading the model") and is_shown.set())
    monkeypatch.setattr("image_core.upscalers.by_name.load_resize", load_slowly)
    source = write_video(tmp_path / "in.mkv", [0, 512], size=(16, 16))
    assert "Error: shown" in CliRunner().invoke(cli, [command, str(source), "--model", "none"]).output
