"""The command `gui` as a process: two starts at once, and Ctrl-C in the middle of a request."""

import json
import os
import select
import shutil
import socket
from urllib.parse import urlsplit
from urllib.request import urlopen

import pytest

from tests.support.browser import ROOT, TOKENS, launch_gui, note_token, read_redirect, running_gui

pytest.importorskip("uvicorn")
pytestmark = [pytest.mark.integration, pytest.mark.skipif(os.name != "posix", reason="needs process groups")]


@pytest.fixture
def home(tmp_path):
    (tmp_path / "home/other").mkdir(parents=True)
    return tmp_path / "home"


def test_of_two_starts_at_once_one_serves_and_the_other_opens_it(home, tmp_path):
    with launch_gui(home, home) as first, launch_gui(home, home / "other") as second:
        try:
            lines = {process.stdout.readline(): process for process in (first, second)}
            ready, running = sorted(lines)
            printed = ready.split()[0]
            address = note_token(printed)
            assert running == f"{printed} is running already; opening it\n"
            assert lines[running].wait(60) == 0
            assert read_redirect(home).startswith(f"{address}/?code=")
            with urlopen(f"{address}/api/status?token={TOKENS[address]}") as answer:
                assert json.load(answer)["jobs"] == []
        finally:
            first.terminate()
            second.terminate()
    assert len((tmp_path / "opened").read_text().split()) == 1


@pytest.mark.slow
def test_ctrl_c_during_a_preview_prints_nothing_and_answers_the_browser(home):
    shutil.copy(ROOT / "samples/birthday.mp4", home)
    controls = {"size": "x8", "options.slow_motion": "8"}  # minutes of work, which nobody must wait for
    body = json.dumps({"source": "birthday.mp4", "controls": controls, "client": "tab"})
    with socket.socket() as connection:
        with running_gui(home, home) as address:
            connection.connect(("127.0.0.1", urlsplit(address).port))
            query = f"token={TOKENS[address]}"
            head = f"POST /api/preview?{query} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n"
            connection.sendall((head + body).encode())
            while not json.load(urlopen(f"{address}/api/status?client=tab&{query}"))["preview"]:
                assert not select.select([connection], [], [], 0.05)[0], connection.recv(1000)
        assert connection.recv(100).startswith(b"HTTP/1.1 503")
