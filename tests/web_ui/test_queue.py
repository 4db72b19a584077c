"""The queue of the page: nothing is lost by a pause, a restart, a replaced file or two hands on one request."""

import json
import threading
import time
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from cli.web_ui.actions import Actions
from cli.web_ui.entries import read_entries
from cli.web_ui.folders import make_folders
from cli.web_ui.queue import Queue, StoppedError
from cli.web_ui.request import Request
from cli.web_ui.work import Outcome, carry_out
from osediff_video import MediaError, OutputError, Progress, unfinished_frames
from osediff_video.job.folder import job_folder
from tests.support.media_files import read_times, write_video
from tests.support.plain_resize import PlainResize

pytestmark = pytest.mark.integration

PLAIN = partial(carry_out, model=PlainResize(1.0))


@pytest.fixture
def video(tmp_path):
    return write_video(tmp_path / "in.mkv", [512 * n for n in range(130)], size=(16, 24))


@pytest.fixture
def request_of(video, tmp_path):
    return Request(str(video), str(tmp_path / "out.mkv"), size="x1", steadiness=0, crf=30)


def until(condition, limit_s=20):
    deadline = time.monotonic() + limit_s
    while not condition():
        assert time.monotonic() < deadline, "waited in vain"
        time.sleep(0.01)


def state(queue, number=1):
    return next((entry.state for entry in queue.listed() if entry.number == number), None)


class Gate:
    """Work that waits at a frame until it is let through."""

    def __init__(self, frame=110):
        self.frame, self.reached, self.open = frame, threading.Event(), threading.Event()

    def __call__(self, request, progress):
        def held(now):
            if now.frames == self.frame:
                self.reached.set()
                assert self.open.wait(20)
            progress(now)

        return PLAIN(request, held)


@pytest.mark.slow
def test_a_request_is_carried_out_and_verified(tmp_path, request_of):
    with Queue(tmp_path / "queue", PLAIN) as queue:
        entry = queue.add(request_of)
        until(lambda: state(queue) == "done")
        assert entry.ok and any("verified: 130 of 130 frames" in line for line in entry.lines)
    assert len(read_times(tmp_path / "out.mkv")) == 130 and not job_folder(tmp_path / "out.mkv").exists()


@pytest.mark.slow
def test_paused_work_is_kept_over_a_restart_and_resumed(tmp_path, request_of):
    gate = Gate()
    with Queue(tmp_path / "queue", gate) as queue:
        queue.add(request_of)
        assert gate.reached.wait(20)
        queue.pause(1)
        queue.pause(1)  # of another page
        gate.open.set()
        until(lambda: queue.running is None)
        (entry,) = queue.listed()
        assert (entry.state, entry.frames) == ("paused", 100) and job_folder(tmp_path / "out.mkv").is_dir()
    with Queue(tmp_path / "queue", PLAIN) as queue:
        (entry,) = queue.listed()
        assert (entry.state, entry.frames) == ("paused", 100)
        queue.resume(1)
        until(lambda: state(queue) == "done")
        assert "130 frames, 30 of them made" in queue.listed()[0].lines[0]


@pytest.mark.slow
def test_what_ran_when_the_program_ended_goes_on_at_the_next_start(tmp_path, request_of):
    gate = Gate()
    gate.open.set()
    with Queue(tmp_path / "queue", gate) as queue:
        queue.add(request_of)
        assert gate.reached.wait(20)
    with Queue(tmp_path / "queue", PLAIN) as queue:
        until(lambda: state(queue) == "done")
        assert "30 of them made" in queue.listed()[0].lines[0]
    with Queue(tmp_path / "queue", PLAIN) as queue:
        assert state(queue) == "done"
        queue.remove(1)
    assert not Queue(tmp_path / "queue", PLAIN).entries and (tmp_path / "out.mkv").is_file()


@pytest.mark.slow
def test_what_another_version_queued_or_a_disk_damaged_is_shown_and_waits_for_a_word(tmp_path, request_of):
    folder = tmp_path / "queue"
    first = Queue(folder, PLAIN)
    first.add(request_of)
    first.lock.release()
    file = folder / "000001.json"
    kept = json.loads(file.read_text())
    file.write_text(json.dumps({**kept, "colour": 1, "request": {**kept["request"], "denoise": 3}}))
    (folder / "000002.json").write_text('{"request"')
    (folder / "000003.json").write_text("[]")
    with Queue(folder, PLAIN) as queue:
        assert [entry.state for entry in queue.listed()] == ["failed"] * 3
        assert "also set denoise" in queue.listed()[0].lines[0] and "cannot be read" in queue.listed()[1].lines[0]
        queue.resume(1)
        until(lambda: state(queue) == "done")
        queue.remove(2)
        queue.remove(3)
    assert [path.name for path in folder.glob("0*.json")] == ["000001.json"]


@pytest.mark.slow
def test_a_cancelled_request_leaves_nothing_behind_and_touches_nothing_else(tmp_path, request_of, video):
    gate, before = Gate(), video.read_bytes()
    with Queue(tmp_path / "queue", gate) as queue:
        queue.add(request_of)
        assert gate.reached.wait(20)
        queue.remove(1)
        queue.remove(1)
        gate.open.set()
        until(lambda: queue.running is None)
        until(lambda: not job_folder(tmp_path / "out.mkv").exists())
    assert sorted(path.name for path in tmp_path.iterdir()) == ["in.mkv", "queue"] and video.read_bytes() == before


@pytest.mark.slow
def test_a_request_that_replaces_a_failed_one_takes_over_its_unfinished_work(tmp_path, request_of):
    def fail_late(request, progress):
        def report(now):
            progress(now)
            if now.kept:
                raise MediaError("cannot be read")

        return PLAIN(request, report)

    with Queue(tmp_path / "queue", fail_late) as queue:
        queue.add(request_of)
        until(lambda: state(queue) == "failed")
    stopped = Queue(queue.folder, PLAIN)
    number = stopped.add(request_of).number
    stopped.lock.release()
    assert job_folder(tmp_path / "out.mkv").exists()
    restarted = Queue(queue.folder, PLAIN)
    restarted.remove(number)
    restarted.lock.release()
    assert not restarted.listed() and not job_folder(tmp_path / "out.mkv").exists()


@pytest.mark.ci_cases("True")
@pytest.mark.parametrize("is_restore", [False, True])
def test_unfinished_work_with_other_settings_is_discarded_only_on_request(tmp_path, request_of, is_restore):
    def stop_late(now):
        if now.kept:
            raise StoppedError

    folder = tmp_path / "Restored"
    folder.mkdir()
    request = replace(request_of, target=str(folder / "out.mkv"), model="none", chosen=["crf", "scale"])
    request = replace(request, restore_into=str(folder) if is_restore else "")
    with pytest.raises(StoppedError):
        carry_out(request, stop_late)
    with Queue(tmp_path / "queue", carry_out) as queue:
        queue.add(replace(request, crf=31))
        until(lambda: state(queue) == "failed")
    with Queue(tmp_path / "queue", carry_out) as queue:
        actions = Actions(make_folders((tmp_path,), None, tmp_path / "uploads"), queue)
        (row,) = actions.listed()
        assert "restart" in row["actions"] and "Start over" in row["detail"] and "crf was 30" in row["lines"][0]
        assert unfinished_frames(request.target) == 100
        actions.act(1, "restart")
        until(lambda: state(queue) == "done")
    assert len(read_times(folder / "out.mkv")) == 130


@pytest.mark.slow
def test_a_cancelled_request_that_never_began_discards_no_work_of_others(tmp_path, request_of):
    theirs = job_folder(tmp_path / "out.mkv")
    theirs.mkdir()
    (theirs / "manifest.json").write_text("{}")
    with Queue(tmp_path / "queue", PLAIN) as queue:
        queue.add(request_of)
        until(lambda: state(queue) == "failed")
        assert "manifest.json: is damaged" in queue.listed()[0].lines[0]
        queue.remove(1)
    assert (theirs / "manifest.json").read_text() == "{}"


@pytest.mark.slow
def test_a_file_replaced_while_queued_is_not_worked_on(tmp_path, request_of, video):
    queue = Queue(tmp_path / "queue", PLAIN)
    queue.add(request_of)
    write_video(video, [512 * n for n in range(5)], size=(16, 24))
    with queue:
        until(lambda: state(queue) == "failed")
        assert "changed after" in queue.listed()[0].lines[0] and not (tmp_path / "out.mkv").exists()
        queue.resume(1)  # now it is the new file that is meant
        until(lambda: state(queue) == "done")
    assert len(read_times(tmp_path / "out.mkv")) == 5


@pytest.mark.slow
def test_one_failure_does_not_stop_the_others(tmp_path, request_of, video, capsys):
    write_video(video, [0, 512], size=(16, 24))

    def work(request, progress):
        if request.target.endswith("bad.mkv"):
            raise ZeroDivisionError("surprise")
        return PLAIN(request, progress)

    queue = Queue(tmp_path / "queue", work)
    # both before the start: added after the failure, the same source would replace the failed entry
    queue.add(replace(request_of, target=str(tmp_path / "bad.mkv")))
    queue.add(request_of)
    with queue:
        until(lambda: state(queue, 2) == "done")
        assert state(queue, 1) == "failed" and queue.listed()[0].lines == ("ZeroDivisionError: surprise",)
    assert "surprise" in capsys.readouterr().err


def test_twice_the_same_result_a_missing_source_and_a_second_program_are_refused(tmp_path, request_of):
    queue = Queue(tmp_path / "queue", PLAIN)
    queue.add(request_of)
    with pytest.raises(OutputError, match="in the queue already"):
        queue.add(request_of)
    with pytest.raises(MediaError, match="no such file"):
        queue.add(replace(request_of, source=str(tmp_path / "none.mkv"), target="other"))
    with pytest.raises(OutputError, match="already running"):
        Queue(tmp_path / "queue", PLAIN)
    queue.lock.release()
    assert [entry.number for entry in Queue(tmp_path / "queue", PLAIN).listed()] == [1]


def test_work_waits_while_a_preview_has_the_machine(tmp_path, request_of):
    frames = []

    def work(_, progress):
        for frame in range(1, 50):
            progress(Progress(frame, 50, 1.0))
            frames.append(frame)
            time.sleep(0.01)
        return Outcome(True, ())

    with Queue(tmp_path / "queue", work) as queue:
        queue.add(request_of)
        until(lambda: len(frames) > 2)
        with queue.held():
            time.sleep(0.1)
            seen = len(frames)
            time.sleep(0.2)
            assert len(frames) == seen < 49
        until(lambda: state(queue) == "done")


def test_a_damaged_source_keeps_its_result_until_the_damage_is_accepted(tmp_path, request_of):
    def work(request, _):
        (tmp_path / "out.mkv").write_bytes(b"what could be read")
        if request.video_options().allow_damaged and "allow_damaged" in request.chosen:
            return Outcome(True, ())
        return Outcome(False, ("5 s of video are lost",), has_damaged_source=True)

    with Queue(tmp_path / "queue", work) as queue:
        queue.add(request_of)
        until(lambda: state(queue) == "failed")
    with Queue(tmp_path / "queue", work) as queue:
        actions = Actions(make_folders((tmp_path,), None, tmp_path / "uploads"), queue)
        assert {"accept", "compare", "download"} <= set(actions.listed()[0]["actions"])
        assert actions.finished(1).request == request_of
        actions.act(1, "accept")
        until(lambda: state(queue) == "done")
        assert "accept" not in actions.listed()[0]["actions"]


@pytest.mark.slow
@pytest.mark.parametrize("restores", [False, True])
def test_accepting_the_damage_of_a_real_job_computes_nothing_again(tmp_path, video, request_of, restores):
    video.write_bytes(video.read_bytes()[: video.stat().st_size * 2 // 3])
    request = replace(request_of, model="none")
    if restores:
        folder = tmp_path / "Restored"
        request = replace(request, target=str(folder / "in.mp4"), restore_into=str(folder), chosen=["scale"])
    with Queue(tmp_path / "queue", carry_out) as queue:
        entry = queue.add(request)
        until(lambda: state(queue) == "failed")
        assert entry.has_damaged_source and "s of video are lost" in entry.summary
        written = Path(entry.request.target).stat().st_mtime_ns
        queue.accept_damage(1)
        until(lambda: state(queue) == "done")
        assert Path(entry.request.target).stat().st_mtime_ns == written


def test_no_job_gets_the_identity_of_a_cleared_one(tmp_path, request_of):
    seen = []
    for _ in range(2):
        queue = Queue(tmp_path / "queue", PLAIN)
        for _ in range(2):
            entry = queue.add(request_of)
            assert read_entries(queue.folder)[0].identity == entry.identity
            for identity in seen:
                with pytest.raises(OutputError, match="no longer"):
                    queue.find_number(identity)
            seen.append(entry.identity)
            queue.remove(queue.find_number(entry.identity))
        queue.lock.release()


@pytest.mark.parametrize(
    "folder", sorted(Path(__file__).parents[1].glob("releases/*/queue")), ids=lambda one: one.parent.name
)
def test_the_jobs_of_a_release_have_lasting_identities(folder):
    first, second = ([entry.identity for entry in read_entries(folder)] for _ in range(2))
    assert first == second and len(set(first)) == 3
