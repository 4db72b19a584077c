"""The time left ignores pauses, and counts a resumed job correctly."""

from types import SimpleNamespace

import pytest

from osediff_video import Progress, upscale
from osediff_video.job.stopwatch import Stopwatch
from tests.support.media_files import write_video


@pytest.fixture
def clocks():
    return SimpleNamespace(wall=100.0, cpu=5.0)


@pytest.fixture
def watch(clocks):
    return Stopwatch(lambda: clocks.wall, lambda: clocks.cpu)


def wait(clocks, watch, seconds):
    """Let time pass with the thread's ticks, as while a GPU works."""
    for _ in range(2 * seconds):
        clocks.wall += 0.5
        watch.read()


def test_waiting_counts_and_a_stopped_process_does_not(clocks, watch):
    wait(clocks, watch, 10)
    clocks.wall += 3600
    wait(clocks, watch, 1)
    assert watch.read() == 10.5


def test_a_long_call_that_holds_the_gil_counts(clocks, watch):
    clocks.wall += 20
    clocks.cpu += 80
    assert watch.read() == 20


def test_only_a_long_wait_in_the_callback_is_a_pause(clocks, watch):
    for seconds in (1, 60):
        with watch.may_pause():
            wait(clocks, watch, seconds)
    assert watch.read() == 1


@pytest.mark.slow
@pytest.mark.integration
def test_a_job_reports_no_pause(tmp_path, monkeypatch, clocks):
    monkeypatch.setattr("osediff_video.run.video.Stopwatch", lambda: Stopwatch(lambda: clocks.wall, lambda: clocks.cpu))
    states = []

    def pause(progress):
        states.append(progress)
        clocks.wall += 3600 if progress.frames == 2 else 0.5

    upscale(write_video(tmp_path / "in.mkv", [0, 512, 1024, 1536], size=(16, 16)), model="none", progress=pause)
    assert [state.elapsed_s for state in states] == [0, 0.5, 0.5, 1]


@pytest.mark.parametrize(("frames", "left_s"), [(41, 8), (69, 5), (98, 0)])
def test_the_plan_of_a_resumed_job_runs_out_with_its_frames(frames, left_s):
    assert Progress(frames, 98, 2.0, resumed=40, startup_s=1.5, planned_s=10.0).eta_s == left_s


def test_the_rate_counts_only_the_frames_of_this_run():
    assert Progress(61, 101, 11.0, resumed=40, startup_s=1.0).eta_s == 20
    assert Progress(30, 101, 11.0, resumed=40, startup_s=1.0).eta_s is None  # a damaged segment is made again


def test_writing_frames_has_its_own_time_left():
    assert Progress(100, 100, 500.0, written=25, writing_s=10.0).eta_s == 30


def test_a_paused_job_of_the_web_ui_keeps_its_bar_and_counts_the_rest(tmp_path):
    pytest.importorskip("starlette")
    from cli.web_ui.entries import Entry, read_entry, write_entry
    from cli.web_ui.queue_facts import compute_share, detail_of, estimate_rest
    from cli.web_ui.request import Request

    write_entry(tmp_path / "1.json", Entry(1, Request("in.mkv", "out", seconds=80.0), (0, 0), total=100))
    entry = read_entry(tmp_path / "1.json")
    entry.frames = 25
    assert (compute_share(entry), estimate_rest(entry)) == (0.25, 60)
    entry.state = "running"
    entry.progress = Progress(100, 100, 500.0, written=10, writing_s=1.0)
    assert (compute_share(entry), estimate_rest(entry)) == (0.1, 9)
    assert "10 of 100" in detail_of(entry)
