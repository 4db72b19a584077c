"""The icon on the desktop: each system's file runs the command that was meant, whatever folders are called."""

import json
import re
import subprocess
import sys

import pytest
from click.testing import CliRunner

from cli.main import cli
from cli.web_ui.shortcut import this_program, write_shortcut
from image_core.errors import OutputError

WORDS = ["/opt/a program", "gui", r"""/home/me/50% \ d'été "$HOME" `x`""", "--open"]


def test_macos_runs_the_command(tmp_path):
    echo = [sys.executable, "-c", "import json, sys; print(json.dumps(sys.argv[1:]))"]
    path = write_shortcut([*echo, *WORDS], "darwin", tmp_path)
    assert path.suffix == ".command" and path.stat().st_mode & 0o111
    assert json.loads(subprocess.run([path], capture_output=True, text=True, check=True).stdout) == WORDS


def test_linux_finds_the_words_again(tmp_path):
    path = write_shortcut(WORDS, "linux", tmp_path)
    entry = dict(line.split("=", 1) for line in path.read_text(encoding="utf-8").splitlines()[1:])
    assert entry["Type"] == "Application" and path.suffix == ".desktop" and path.stat().st_mode & 0o111
    # as the specification has it: first a text is unescaped, then its quoted words
    text = entry["Exec"].replace(r"\\", "\\")
    words = re.findall(r'"((?:[^"\\]|\\.)*)"', text)
    assert [re.sub(r"\\(.)", r"\1", word).replace("%%", "%") for word in words] == WORDS


def test_windows_keeps_percent_signs_and_letters(tmp_path):
    words = [r"C:\Program Files\osediff-video.exe", "gui", r"C:\Users\Zoë\50% fertig", "D:\\"]
    path = write_shortcut(words, "win32", tmp_path)
    lines = path.read_bytes().decode("utf-8").split("\r\n")
    assert path.suffix == ".cmd" and lines[:2] == ["@echo off", "chcp 65001 >nul"]
    assert lines[2] == r'"C:\Program Files\osediff-video.exe" "gui" "C:\Users\Zoë\50%% fertig" "D:\\"'


def test_the_option_writes_it_once_and_replaces_nothing_else(tmp_path, monkeypatch):
    monkeypatch.setattr("platformdirs.user_desktop_path", lambda: tmp_path)
    monkeypatch.setattr("image_core.device.installation.complaint", lambda _="": None)
    monkeypatch.setattr("cli.web_ui.serve.serve", lambda *_, **__: pytest.fail("the page was started"))
    for _ in range(2):
        done = CliRunner().invoke(cli, ["gui", "--shortcut", str(tmp_path / "films"), "--port", "81"])
        assert done.exit_code == 0, done.output
    (path,) = tmp_path.iterdir()
    text = path.read_text()
    assert this_program()[0] in text and str(tmp_path / "films") in text and '"81"' in text and "--open" in text
    with pytest.raises(OutputError, match="already exists"):
        write_shortcut(["other"], folder=tmp_path)


def test_the_icon_names_no_folder_unless_it_serves_other_machines(tmp_path, monkeypatch):
    monkeypatch.setattr("platformdirs.user_desktop_path", lambda: tmp_path)
    monkeypatch.setattr("image_core.device.installation.complaint", lambda _="": None)
    monkeypatch.chdir(tmp_path)
    for words, names_folder in ((["--host", "0.0.0.0"], True), ([], False)):  # the second replaces the first
        assert CliRunner().invoke(cli, ["gui", "--shortcut", *words]).exit_code == 0
        (path,) = tmp_path.iterdir()
        assert (str(tmp_path) in path.read_text()) == names_folder


def test_without_a_desktop_it_goes_into_the_menu(tmp_path, monkeypatch):
    monkeypatch.setattr("platformdirs.user_desktop_path", lambda: tmp_path / "Desktop")
    monkeypatch.setattr("platformdirs.user_data_path", lambda: tmp_path / "share")
    assert write_shortcut(["x"], "linux") == tmp_path / "share" / "applications" / "osediff-video.desktop"
