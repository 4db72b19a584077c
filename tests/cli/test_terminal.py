"""A closed terminal or a narrow code page ends no command."""

import io
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from cli.streams import Messages, Output, reopen
from tests.support.media_files import write_video

ROOT = Path(__file__).parents[2]
PROGRAM = [sys.executable, "-m", "osediff_video"]
NAME = "star☆.mkv"
COMMANDS = {
    "upscale": "upscale {} --model none --scale 2 --json",
    "restore": "restore {} --model none",
    "dry run": "upscale {} --model none --dry-run",
    "probe": "probe {} --model none",
    "on done": "upscale {} --model none --scale 2 --on-done echo",
}
commands = pytest.mark.parametrize("command", [pytest.param(name, marks=pytest.mark.slow) for name in COMMANDS])


@pytest.fixture
def closed_terminal():
    pty = pytest.importorskip("pty")
    window, terminal = pty.openpty()
    os.close(window)
    yield terminal
    os.close(terminal)


def run(command, folder, **settings):
    source = write_video(folder / NAME, [0, 512, 1024], size=(16, 16))
    return subprocess.run([*PROGRAM, *(word.format(source) for word in command.split())], cwd=ROOT, **settings)


@pytest.mark.parametrize("kind", [Output, Messages])
def test_a_closed_terminal_takes_everything(closed_terminal, kind):
    assert kind(closed_terminal).write(b"frame 1") == 7
    assert os.write(closed_terminal, b"of a child process") == 18


@pytest.mark.skipif(sys.platform != "linux", reason="needs /dev/full")
def test_a_full_disk_loses_messages_but_fails_for_results():
    with Path("/dev/full").open("wb") as full:
        assert Messages(full.fileno()).write(b"frame 1") == 7
        with pytest.raises(OSError, match="space"):
            Output(full.fileno()).write(b"result")


def test_what_the_code_page_lacks_is_escaped(tmp_path):
    with io.TextIOWrapper((tmp_path / "log").open("wb"), "cp1251") as log:
        print("я", NAME, end="", file=reopen(log, Output), flush=True)
    assert (tmp_path / "log").read_text("cp1251") == "я star\\u2606.mkv"


@commands
def test_a_command_ends_well_after_its_terminal_has_closed(command, tmp_path, closed_terminal):
    assert run(COMMANDS[command], tmp_path, stdout=closed_terminal, stderr=closed_terminal).returncode == 0


@commands
def test_a_command_ends_well_with_a_name_outside_the_code_page(command, tmp_path):
    done = run(COMMANDS[command], tmp_path, capture_output=True, env=os.environ | {"PYTHONIOENCODING": "cp1251"})
    assert done.returncode == 0 and b"star\\u2606" in done.stdout + done.stderr, done.stderr
    if "--json" in COMMANDS[command]:
        assert {Path(json.loads(line)["source"]).name for line in done.stdout.splitlines()} == {NAME}


@pytest.mark.slow
@pytest.mark.integration
def test_the_program_protects_its_streams(closed_terminal):
    assert subprocess.run([*PROGRAM, "--help"], stdout=closed_terminal, cwd=ROOT).returncode == 0
