"""Previews and models that read clips say what they do between frames, and can be stopped there."""

import threading
from fractions import Fraction

import pytest

from image_core.errors import MediaError
from image_core.reporting.activity import announce, doing, listening
from osediff_video import Encoding, preview, upscale
from osediff_video.media.probe import probe
from osediff_video.prefetch import prefetch
from tests.support.media_files import write_video
from tests.support.plain_resize import PlainResize
from tests.support.toned_clips import TonedClips


@pytest.fixture(autouse=True)
def _quick_polls(monkeypatch):
    monkeypatch.setattr("osediff_video.prefetch.WATCH_INTERVAL_S", 0.01)


@pytest.fixture
def source(tmp_path):
    return write_video(tmp_path / "in.mkv", [512 * n for n in range(12)], size=(16, 16), sound_from=Fraction(0))


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "view").mkdir()
    return tmp_path / "view"


def test_a_block_restores_the_outer_activity_unless_it_fails():
    heard = []
    with listening(heard.append), pytest.raises(MediaError), doing("outer"):
        with doing("inner"):
            pass
        with doing("failing"):
            raise MediaError("enough")
    assert list(filter(None, heard)) == ["outer", "inner", "outer", "failing"]
    assert heard[-1] == ""


def test_a_listener_that_waits_holds_the_thread_that_announces():
    is_heard = threading.Event()
    has_gone_on = threading.Event()

    def work():
        announce("first")
        assert is_heard.wait(60)
        announce("second")
        has_gone_on.set()
        yield

    def pause(activity):
        if activity == "first" and not is_heard.is_set():
            is_heard.set()
            assert not has_gone_on.wait(0.05)

    with listening(pause):
        list(prefetch(work(), 1))
    assert has_gone_on.is_set()


@pytest.mark.slow
@pytest.mark.integration
def test_progress_stops_a_job_within_a_clip_from_the_callers_thread(source):
    class Endless(TonedClips):
        def restore_clip(self, *_):
            while True:
                self.progress(0.5)

    states = []

    def stop(state):
        assert threading.current_thread() is caller
        states.append(state)
        if "%" in state.activity or len(states) > 5000:
            raise TimeoutError

    caller = threading.current_thread()
    with pytest.raises(TimeoutError):
        upscale(source, model=Endless(batch=9), progress=stop)
    assert states[0].activity == "upscaling the first frames"
    assert states[-1].activity == "clip 1 of 2: restoring (50%)"
    assert {(state.frames, state.total) for state in states} == {(0, 12)}


@pytest.mark.slow
@pytest.mark.integration
def test_an_error_of_a_callback_reaches_the_caller_from_a_report_of_activity(source, folder):
    def divide(state):
        if state.activity:
            raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        upscale(source, model=TonedClips(), progress=divide)
    with pytest.raises(ZeroDivisionError):
        preview(source, folder, model=PlainResize(2), at_s=0, progress=divide)


@pytest.mark.slow
@pytest.mark.integration
def test_other_models_report_only_frames(source):
    states = []
    upscale(source, model=PlainResize(2), progress=states.append)
    assert [(state.frames, state.activity) for state in states] == [(number, "") for number in range(1, 13)]


@pytest.mark.integration
@pytest.mark.parametrize(
    ("suffix", "encoding", "is_converted"),
    [
        (".mp4", Encoding(), False),
        (".mkv", Encoding(), False),
        (".mp4", Encoding(crf=0), True),
        (".mkv", Encoding("ffv1"), True),
    ],
)
def test_a_preview_reports_from_start_to_end_and_converts_only_what_browsers_refuse(
    tmp_path, folder, suffix, encoding, is_converted
):
    source = write_video(tmp_path / "in.mkv", [512 * n for n in range(6)], size=(16, 16))
    states = []
    made = preview(source, folder, model="none", at_s=0, suffix=suffix, encoding=encoding, progress=states.append)
    activities = [state.activity for state in states]
    assert activities[0] and activities[-1]
    assert "loading the model" in activities
    assert ("encoding the result for the browser" in activities) == is_converted
    assert [state.frames for state in states if not state.activity] == [1, 2, 3, 4, 5, 6]
    assert states[-1].frames == 6
    assert sorted(folder.iterdir()) == [made.after, made.before]
    assert (probe(made.after).codec, probe(made.after).pix_fmt) == ("h264", "yuv420p")


@pytest.mark.integration
@pytest.mark.parametrize("step", ["loading", "comparison (", "verifying"])
def test_a_preview_stops_in_any_step_and_reports_no_more(source, folder, step):
    activities = []

    def stop(state):
        activities.append(state.activity)
        if step in state.activity:
            raise TimeoutError

    with pytest.raises(TimeoutError):
        preview(source, folder, model="none", at_s=0, seconds=0.1, progress=stop)
    assert [step in activity for activity in activities].index(True) == len(activities) - 1
