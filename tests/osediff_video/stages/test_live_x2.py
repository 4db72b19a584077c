"""`--realtime` with the compact network, on a clock that only the network advances."""

from fractions import Fraction
from functools import partial

import numpy as np
import pytest

from osediff_video import Encoding, UpscaleOptions, VideoOptions, upscale
from osediff_video.stages.pace import Clock
from osediff_video.stages.recurrent import live as live_stages
from osediff_video.types import Frame
from tests.support.tiny_compact import pan, write_clip

pytestmark = pytest.mark.integration

FRAMES = 8


@pytest.fixture
def piped(tmp_path, monkeypatch, capsysbinary):
    """Return what pipes a clip, and gives the frames and the counts. cost_s: of each frame in the network."""
    source, live = write_clip(tmp_path / "in.mkv", pan(FRAMES, 32, 48)), live_stages.LiveRestore
    step = live.step

    def run(trial_s=None, cost_s=0.0, strength=1.0):
        now = [0.0]

        def timed(*arguments):
            now[0] += cost_s
            return step(*arguments)

        monkeypatch.setattr(live_stages, "Clock", partial(Clock, lambda: now[0]))
        monkeypatch.setattr(live, "step", timed)
        if trial_s:
            monkeypatch.setattr(live, "time_trial", lambda _: trial_s)
        video = VideoOptions(pipe_format="y4m", realtime=trial_s is not None)
        options = UpscaleOptions(2, strength=strength)
        result = upscale(source, "-", options=options, video=video, encoding=Encoding(pix_fmt="yuv420p"))
        data = capsysbinary.readouterr().out.partition(b"\n")[2]
        return np.frombuffer(data, np.uint8).reshape(FRAMES, -1).astype(int), result.in_time

    return run


@pytest.mark.slow
def test_with_time_to_spare_the_frames_are_those_of_an_ordinary_run(piped):
    frames, in_time = piped(trial_s=0)
    assert (in_time.asked, in_time.resized) == (FRAMES, 0) and np.array_equal(frames, piped()[0])


@pytest.mark.slow
def test_on_a_slow_machine_every_frame_is_lanczos(piped):
    frames, in_time = piped(trial_s=10)
    assert (in_time.asked, in_time.resized) == (0, FRAMES) and np.abs(frames - piped(strength=0)[0]).max() <= 1


def test_after_a_stall_late_frames_are_resized_and_none_is_dropped(piped):
    frames, in_time = piped(trial_s=0, cost_s=10)
    assert (in_time.asked, in_time.resized, in_time.changes) == (1, FRAMES - 1, 1)
    assert np.array_equal(frames[0], piped()[0][0])


@pytest.mark.parametrize(("waited_s", "late_s"), [(5.0, 0.0), (0.001, 5.0)])
def test_a_player_that_pauses_makes_no_frame_late(waited_s, late_s):
    now = [0.0]
    clock = Clock(lambda: now[0])
    frames = clock.arriving((Frame(np.zeros((2, 2, 3), np.uint8), pts, 1) for pts in range(2)), Fraction(1, 25))
    next(frames)
    clock.predicted(0)
    now[0] = 5.0
    clock.waited(0, waited_s)
    clock.written(0)
    next(frames)
    assert clock.latest_s == clock.behind_s == late_s and clock.due(1) == pytest.approx(5.04 - late_s)
