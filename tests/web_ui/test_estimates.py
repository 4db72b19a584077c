"""Measurements correct the estimates of the web UI."""

from dataclasses import replace

import pytest

from cli.web_ui.estimates import Cost, Estimates
from cli.web_ui.queue import Queue
from cli.web_ui.request import Request
from cli.web_ui.work import Outcome
from osediff_video import Progress

FIRST = Request("first.mp4", "out/first.mp4")
SECOND = Request("second.mp4", "out/second.mp4")


@pytest.fixture
def estimates():
    made = Estimates()
    made.add_plan(FIRST, Cost(55, 1000))
    made.add_plan(SECOND, Cost(600, 9000))
    return made


def test_a_measurement_replaces_the_plan_of_its_file_and_scales_those_of_its_model(estimates):
    others = [replace(SECOND, model="best"), replace(SECOND, source="photo.jpg", is_image=True)]
    for other in others:
        estimates.add_plan(other, Cost(100))
    estimates.add_measurement(FIRST, Cost(15, 1500))
    assert estimates.estimate(FIRST.key) == (15, 1500)
    assert estimates.estimate(SECOND.key) == (200, 9000)
    assert [estimates.estimate_seconds(other) for other in others] == [100, 100]
    estimates.add_measurement(FIRST, Cost(25))
    assert estimates.estimate_seconds(SECOND) == 300


def test_a_job_of_a_moment_hardly_moves_the_others(estimates):
    estimates.add_plan(FIRST, Cost(1))
    estimates.add_measurement(FIRST, Cost(0.4))
    assert estimates.estimate_seconds(SECOND) == pytest.approx(540)


def test_a_preview_counts_for_a_plan_that_comes_later_and_for_any_place_of_the_result():
    estimates = Estimates()
    estimates.add_measurement(FIRST, Cost(20))
    estimates.add_plan(FIRST, Cost(60, 1000))
    assert estimates.estimate(replace(FIRST, target="other.mp4", seconds=5).key) == (20, 1000)
    assert estimates.estimate_seconds(replace(FIRST, size="x2")) is None


def test_a_running_job_corrects_those_that_wait_from_its_first_segment(estimates, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / SECOND.source).touch()
    queue = Queue(tmp_path / "queue", print)
    waiting = queue.add(replace(SECOND, seconds=600))
    estimates.corrected = lambda: queue.revise(estimates.estimate_seconds)
    seen = []

    def work(_, progress):
        for frames, kept in ((50, 0), (100, 100)):
            progress(Progress(frames, 300, frames / 10, kept=kept))
            seen.append(waiting.planned_s)
        return Outcome(True, (), seconds=10)

    estimates.wrap(work)(FIRST, lambda _: None)
    assert [*seen, waiting.planned_s] == [600, 350, 150]
