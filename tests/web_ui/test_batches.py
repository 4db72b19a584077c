"""A batch is paused and cancelled as one, also while it is being queued, and its results get telling names."""

import random
from dataclasses import replace
from pathlib import Path

import pytest
from PIL import Image

from cli.launching import open_browser
from cli.web_ui import queue as queue_module
from cli.web_ui.entries import Entry, read_entries
from cli.web_ui.queue import Queue
from cli.web_ui.queue_facts import estimate_total
from cli.web_ui.request import Request
from cli.web_ui.restoring import Start
from osediff_video import Progress
from osediff_video.job.folder import job_folder
from tests.support.media_files import sample_image, write_video
from tests.web_ui.test_queue import Gate, state, until
from tests.web_ui.test_trouble import PLAIN, root, started  # noqa: F401 - a fixture


def fill(queue, source, count, prefix=""):
    with queue.adding() as batch:
        return [queue.add(Request(str(source), f"{source}{prefix}{number}.mp4"), batch) for number in range(count)]


def list_states(entries):
    return [entry.state for entry in entries]


@pytest.fixture
def queue(tmp_path):
    """It is not started, so nothing runs."""
    (tmp_path / "in").touch()
    return Queue(tmp_path / "queue", print)


def test_an_action_on_all_jobs_writes_no_file_of_each(queue, tmp_path, monkeypatch):
    entries = fill(queue, tmp_path / "in", 20)
    written = []
    monkeypatch.setattr(queue_module, "write_entry", lambda *arguments: written.append(arguments))
    steps = [(queue.pause_all, "paused"), (queue.resume_all, "waiting"), (queue.pause_all, "paused")]
    for action, expected in [*steps, (queue.cancel_all, "cancelled"), (queue.retry_cancelled, "waiting")]:
        action()
        assert list_states(entries) == list_states(read_entries(queue.folder)) == [expected] * 20
    assert not written


def test_after_any_actions_a_restart_finds_the_same_states(queue, tmp_path):
    draw = random.Random(1)
    on_all = [queue.pause_all, queue.resume_all, queue.cancel_all, queue.retry_cancelled, queue.clear]
    on_one = [queue.pause, queue.resume, queue.cancel, queue.remove, queue.run_next]
    for step in range(80):
        if step % 4 == 0:
            fill(queue, tmp_path / "in", 2, f"{step}-")
        elif draw.random() < 0.3:
            draw.choice(on_all)()
        else:
            draw.choice(on_one)(draw.choice([*queue.entries, 0]))
        stored = read_entries(queue.folder)
        assert [(one.identity, one.state) for one in stored] == [(one.identity, one.state) for one in queue.listed()]


def test_new_jobs_are_paused_as_long_as_all_are(queue, tmp_path):
    fill(queue, tmp_path / "in", 1)
    queue.pause_all()
    assert list_states(fill(queue, tmp_path / "in", 1, "a")) == ["paused"]
    queue.cancel_all()
    assert list_states(fill(queue, tmp_path / "in", 1, "b")) == ["waiting"]


@pytest.mark.integration
@pytest.mark.parametrize(
    ("action", "moment", "expected"),
    [
        ("pause_all", "Checking file 1", ["paused", "paused"]),
        ("pause_all", "Queueing file 2", ["paused", "paused"]),
        ("cancel_all", "Checking file 1", []),
        ("cancel_all", "Queueing file 2", ["cancelled"]),
    ],
)
def test_a_batch_is_stopped_while_it_is_queued(root, action, moment, expected):  # noqa: F811
    with started(root) as session, session.queue.held(), session.queue.adding() as batch:

        def report(line):
            if line.startswith(moment):
                getattr(session.queue, action)()

        files = [{"source": name, "controls": PLAIN} for name in ("a.mp4", "b.mp4")]
        assert Start(session.planner, "ask", report, batch).add(files) == {"errors": []}
        assert session.finish() == expected


@pytest.mark.slow
@pytest.mark.integration
def test_a_cancelled_job_loses_its_frames_and_can_be_retried_after_a_restart(tmp_path):
    source = write_video(tmp_path / "in.mkv", [512 * n for n in range(130)], size=(16, 24))
    target = tmp_path / "out.mkv"
    gate = Gate()
    with Queue(tmp_path / "queue", gate) as queue:
        queue.add(Request(str(source), str(target), size="x1", steadiness=0))
        assert gate.reached.wait(20)
        queue.cancel(1)
        gate.open.set()
        until(lambda: queue.running is None)
    assert not job_folder(target).exists()
    with Queue(tmp_path / "queue", gate) as queue:
        assert state(queue) == "cancelled"
        queue.resume(1)
        until(lambda: state(queue) == "done")
        assert "130 of them made" in queue.listed()[0].lines[0]


def test_the_time_left_is_a_sum_or_absent():
    def waiting(seconds, is_image=False):
        return Entry(1, Request("a", "b", is_image, seconds=seconds), (0, 0))

    running = replace(waiting(0), state="running", progress=Progress(90, 100, 9.0))
    assert estimate_total([waiting(100), waiting(0), waiting(2, True), waiting(0, True)]) == 204
    assert estimate_total([waiting(100), waiting(0, True)]) is None
    assert estimate_total([running]) and estimate_total([running, waiting(0)]) is None


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("is_finished", [False, True])
def test_keep_both_names_what_differs(root, is_finished):  # noqa: F811
    with started(root) as session:
        session.add(root / "a.mp4")
        if is_finished:
            session.finish()
        session.queue.pause_all()
        with session.queue.held():
            for controls in ({"size": "x2"}, {"model": "fast"}, {"model": "fast", "size": "720p"}, {"crf": "30"}):
                assert session.add(root / "a.mp4", earlier="keep", **controls) == {"errors": []}
            names = [Path(entry.request.target).stem for entry in session.queue.listed()]
            session.queue.cancel_all()
    assert names == ["a", "a (x2)", "a (Fast)", "a (Fast, 720p)", "a (version 2)"]


@pytest.mark.integration
@pytest.mark.parametrize("controls", [{}, {"name": "mine"}, {"container": ".mp4"}])
def test_a_finished_sequence_is_not_made_again(root, controls):  # noqa: F811
    (root / "shot").mkdir()
    for number in range(3):
        Image.fromarray(sample_image(0, 16, 24)).save(root / f"shot/{number}.png")
    with started(root) as session:
        listings = []
        for _ in range(2):
            assert session.add(root / "shot", **controls) == {"errors": []}
            assert session.finish() == ["done"]
            session.clear()
            listings.append(set(root.rglob("*")))
    assert listings[0] == listings[1]


@pytest.mark.parametrize(("launcher", "status"), [("xdg-open", 0), ("xdg-open", 3), ("explorer.exe", 1), ("other", 0)])
def test_a_browser_is_opened_or_the_failure_is_reported(tmp_path, monkeypatch, capsys, launcher, status):
    page = tmp_path / "page.html"
    page.touch()
    (tmp_path / launcher).write_text(f'#!/bin/sh\n[ -f "$1" ] && echo "$1" > {tmp_path}/given\nexit {status}\n')
    (tmp_path / launcher).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("cli.launching.FAILURE_WAIT_S", 60)
    monkeypatch.delenv("WSL_DISTRO_NAME", raising=False)
    is_wsl = launcher == "explorer.exe"
    if is_wsl:
        monkeypatch.setenv("WSL_DISTRO_NAME", "Ubuntu")
    open_browser(str(page))
    assert ("no browser" in capsys.readouterr().err) == (launcher == "other" or status == 3)
    if launcher != "other":
        assert (tmp_path / "given").read_text().strip() == (page.name if is_wsl else str(page))
