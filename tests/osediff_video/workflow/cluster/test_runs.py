"""For a model that reads clips, a worker takes consecutive segments and sends each when it is finished."""

import random

import pytest

from osediff_video.options.video import VideoOptions
from osediff_video.workflow.cluster.board import MOST_RUN_FRAMES, Board, Piece, choose_run_length
from tests.osediff_video.workflow.cluster.test_driver import run  # noqa: F401
from tests.osediff_video.workflow.cluster.test_stretches import EXACT, everything, images, video  # noqa: F401
from tests.support.jobs import upscale_video
from tests.support.media_files import write_video
from tests.support.toned_clips import HashedClips, TonedClips


@pytest.mark.parametrize("seed", range(20))
def test_every_segment_is_made_once_whatever_happens_to_the_runs(seed):
    draw = random.Random(seed)
    board = Board(run_lengths={0: draw.randint(2, 9)})
    for index in range(30):
        board.add(Piece(0, "segment", index, 1.0))
    sending = {}
    made = []
    mishaps = [board.lost, lambda worker: board.failed(worker, worker)]
    while board.waiting or board.running:
        worker = draw.choice("abc")
        if worker not in board.running:
            if first := board.begin(worker, worker):
                sending[worker] = list(range(first.index, first.index + board.count_run(worker)))
        elif mishaps and draw.random() < 0.2:
            mishaps.pop()(worker)
        else:
            made.append(sending[worker].pop(0))
            assert board.done(worker, worker)[0].index == made[-1]
    assert sorted(made) == list(range(30))


def test_the_run_of_an_overtaken_worker_goes_to_others(monkeypatch):
    monkeypatch.setattr("osediff_video.workflow.cluster.board.LEAST_SLOW_S", -1.0)
    board = Board(run_lengths={0: 3}, rates=[-1.0])
    for index in range(3):
        board.add(Piece(0, "segment", index, 1.0))
    assert board.begin("slow", "m") == board.begin("quick", "n")
    assert board.done("quick", "n")[1] == ["slow"]
    assert (board.begin("quick", "n").index, board.count_run("quick")) == (1, 2)


@pytest.mark.parametrize("workers", [1, 2, 7])
def test_runs_are_long_unless_a_worker_would_be_idle(workers):
    for segments in range(1, 400):
        frames = 100 * choose_run_length(segments, 100, workers)
        assert min(MOST_RUN_FRAMES / 2, 100 * segments / workers) <= frames <= MOST_RUN_FRAMES
        assert frames < 100 * (segments / workers + 1)


@pytest.mark.integration
def test_a_lost_worker_keeps_what_it_has_sent_and_the_bits_are_those_of_one_run(run, video, tmp_path, monkeypatch):  # noqa: F811
    monkeypatch.setattr("osediff_video.workflow.cluster.worker.load_upscaler", lambda *_, **__: HashedClips(batch=17))
    monkeypatch.setattr("osediff_video.workflow.cluster.worker.TELL_S", 0.0)
    tasks = []

    def befall(_, method, arguments, count):
        if method == "make" and count == 1:
            tasks.append(arguments[2:])
        is_half_done = method == "make" and arguments[2] == 0 and (tmp_path / "a.mkv.osediff/00000.json").exists()
        return "lost" if is_half_done else None

    run("a.mkv", befall=befall, options=VideoOptions())
    upscale_video(video, tmp_path / "whole.mkv", HashedClips(batch=17), EXACT)
    assert tasks == [(0, 2), (2, 2), (1, 1)]
    assert everything(tmp_path / "a.mkv") == everything(tmp_path / "whole.mkv")


@pytest.mark.slow
def test_overlap_and_warm_up_add_at_most_a_third_with_workers(run, tmp_path, monkeypatch):  # noqa: F811
    model = TonedClips()
    monkeypatch.setattr("osediff_video.workflow.cluster.worker.load_upscaler", lambda *_, **__: model)
    source = write_video(tmp_path / "long.mkv", [512 * number for number in range(1500)], size=(16, 16))
    run("a.mkv", source=source, options=VideoOptions(cuts="off"))
    assert 1500 * 1.2 < model.work["decoded"] <= model.work["restored"] <= 1500 * 4 / 3
