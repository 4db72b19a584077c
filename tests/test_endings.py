"""Each ending of a job has the same outcome in every front end."""

import os
import shutil
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

import pytest

from osediff_video import unfinished_frames
from osediff_video.job import finalize
from osediff_video.job.folder import Job
from tests.support.front_ends import FRONT_ENDS, SOURCE
from tests.support.media_files import read, read_times, write_video

pytestmark = pytest.mark.integration

FRAMES = 32  # two segments
SEGMENT_FRAMES = 24
NEEDS_RAY = [pytest.mark.slow, pytest.mark.skipif(not find_spec("ray"), reason="the extra cluster is not installed")]


def write_source(path, frames=FRAMES, step=2560):
    """Write a video whose low frame rate gives the shortest segments."""
    return write_video(path, [step * number for number in range(frames)], size=(24, 32), codec="ffv1", rate=5)


@pytest.fixture(params=[pytest.param(name, marks=NEEDS_RAY * (name == "workers")) for name in FRONT_ENDS])
def name(request, tmp_path, monkeypatch):
    (tmp_path / "start" / "Family").mkdir(parents=True)
    (tmp_path / "start" / "out").mkdir()
    monkeypatch.chdir(tmp_path / "start")
    write_source(SOURCE)
    return request.param


@pytest.fixture
def make(name):
    return FRONT_ENDS[name][0]


@pytest.fixture
def target(name):
    return FRONT_ENDS[name][1]


def list_output():
    return {path.name for path in Path("out").iterdir()} - {".report", "restore-report.html"}


def identify(path):
    return path.stat().st_ino, path.stat().st_mtime_ns


def cut_off(data):
    return data[: len(data) // 2]


def zero_the_middle(data):
    third = len(data) // 3
    return data[:third] + bytes(third) + data[2 * third :]


@pytest.mark.slow
def test_a_whole_result_is_finished_also_after_its_source_is_touched(make, target):
    assert make()
    made = identify(target)
    assert make()
    os.utime(SOURCE, (1, 1))
    assert make()
    assert identify(target) == made and len(read_times(target)) == FRAMES
    assert list_output() == {target.name}


@pytest.mark.ci_cases("restore-zero_the_middle")
@pytest.mark.parametrize("damage", [cut_off, zero_the_middle])
def test_a_damaged_source_fails_until_that_is_accepted_or_the_source_is_whole(make, target, damage):
    whole = SOURCE.read_bytes()
    SOURCE.write_bytes(damage(whole))
    os.utime(SOURCE, (1, 1))
    assert not make()
    made = identify(target)
    assert 0 < len(read_times(target)) < FRAMES
    assert not make()
    assert make(allow_damaged=True)
    assert identify(target) == made

    SOURCE.write_bytes(whole)
    os.utime(SOURCE, (1, 1))  # as a restored backup has
    assert make()
    assert len(read_times(target)) == FRAMES and list_output() == {target.name}


@pytest.mark.ci_cases("upscale")
def test_a_partial_source_never_replaces_a_whole_result(name, make, target):
    assert make()
    made = identify(target)
    SOURCE.write_bytes(cut_off(SOURCE.read_bytes()))
    assert not make()
    if name != "watch":  # which never overwrites
        assert not make(overwrite=True, allow_damaged=True)
    assert identify(target) == made


@pytest.mark.ci_cases("restore", "web UI")
def test_another_recording_of_the_same_name_replaces_no_partial_result(make, target):
    SOURCE.write_bytes(cut_off(SOURCE.read_bytes()))
    assert not make()
    made = identify(target)
    write_source(SOURCE, step=5120)
    assert not make()
    assert identify(target) == made


@pytest.mark.ci_cases("upscale")
@pytest.mark.skipif(sys.platform != "linux", reason="forks")
def test_a_job_that_is_killed_at_any_rename_ends_with_the_next_run(name, make, target, tmp_path, monkeypatch):
    if name == "workers":
        pytest.skip("a killed driver leaves its local cluster running")
    SOURCE.with_suffix(".en.srt").write_text("subtitles")
    subtitles = target.with_suffix(".en.srt")
    environment = os.environ | {"PYTHONPATH": str(Path(__file__).parents[1])}
    subprocess.run([sys.executable, "-m", "tests.support.front_ends", name], cwd=tmp_path, env=environment, check=True)
    folders = list(tmp_path.glob("[0-9]*"))
    assert len(folders) > 6
    for folder in folders:
        monkeypatch.chdir(folder)
        assert not target.exists() or (len(read_times(target)) == FRAMES and subtitles.exists())
        assert make(), folder.name
        assert len(read_times(target)) == FRAMES and list_output() == {target.name, subtitles.name}, folder.name
        assert not list(Path().rglob(".osediff-*")), folder.name


@pytest.mark.slow
def test_an_output_that_fails_verification_gets_no_final_name_and_keeps_its_segments(make, target, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(finalize, "tag_differences", lambda *_: ["the colours differ"])
        assert not make()
    assert not target.exists() and unfinished_frames(target) == FRAMES
    monkeypatch.setattr(Job, "add", None)  # no segment is computed again
    assert make()
    assert list_output() == {target.name}


@pytest.mark.slow
def test_companions_follow_a_new_and_a_finished_result(make, target):
    for ending in (".en.srt", ".ger.mka"):
        SOURCE.with_suffix(ending).write_text(ending)
        assert make()
        assert target.with_suffix(ending).read_text() == ending


@pytest.mark.ci_cases("watch")
def test_a_foreign_file_stays_or_moves_aside(name, make, target):
    target.write_bytes(b"somebody's work")
    assert not make()
    assert target.read_bytes() == b"somebody's work"
    if name != "watch":
        assert make(overwrite=True)
        assert target.with_stem(f"{target.stem} (edited)").read_bytes() == b"somebody's work"


@pytest.mark.ci_cases("restore-False")
@pytest.mark.parametrize("is_put_back", [True, False])
def test_no_result_mixes_two_versions_of_a_source(make, target, is_put_back, monkeypatch, tmp_path):
    original = SOURCE.read_bytes()
    other = write_source(tmp_path / "other.mkv", frames=27)
    add = Job.add

    def add_and_change(job, segment):
        add(job, segment)
        SOURCE.write_bytes(other.read_bytes())

    with monkeypatch.context() as patch:
        patch.setattr(Job, "add", add_and_change)
        assert not make()
    assert not target.exists() and unfinished_frames(target) == SEGMENT_FRAMES
    if is_put_back:
        SOURCE.write_bytes(original)
    assert make()

    resumed = [frame.image.tobytes() for frame in read(target)]
    shutil.rmtree("out")
    Path("out").mkdir()
    assert make()
    assert resumed == [frame.image.tobytes() for frame in read(target)]
