"""A whole library overnight: what is small, in its hours, named as media servers group it, told in the morning."""

import os
from datetime import datetime

import pytest

from cli.jobs.library import Library
from osediff_video import UpscaleOptions
from osediff_video.media.probe import probe
from osediff_video.workflow.batch import hours, library
from osediff_video.workflow.batch.hours import Hours, parse_hours
from osediff_video.workflow.batch.task import Task
from tests.cli.test_cli import run
from tests.support.media_files import packets, write_video
from tests.support.plain_resize import PlainResize

QUICK = ["--model", "fast", "--scale", 1, "--temporal", "off", "--codec", "ffv1", "--deinterlace", "off"]


@pytest.fixture
def shelf(tmp_path):
    """Two films, each in a folder of its name, one of them larger than the other."""
    for name, size in (("Small (1999)", (48, 64)), ("Large (2009)", (96, 128))):
        (tmp_path / "films" / name).mkdir(parents=True)
        write_video(tmp_path / "films" / name / f"{name}.mkv", [512 * n for n in range(3)], size=size)
    (tmp_path / "films" / "Small (1999)" / "Small (1999).en.srt").write_text("1\n")
    return tmp_path / "films"


@pytest.mark.integration
def test_a_night_makes_what_is_small_and_tells_of_the_rest(shelf, monkeypatch):
    behind = []
    monkeypatch.setattr(library, "stay_behind_others", lambda: behind.append(1))
    before = {path: path.read_bytes() for path in shelf.rglob("*.*")}
    words = ["upscale", shelf, "-o", shelf, "--only-below", "120x80", "--name", "media-server", "--background"]
    said = run(*words, *QUICK)
    made = {str(path.relative_to(shelf)) for path in shelf.rglob("*.*")} - {str(p.relative_to(shelf)) for p in before}
    assert made == {"Small (1999)/Small (1999) - 48p.mkv", "Small (1999)/Small (1999) - 48p.en.srt"}
    assert "1 done, 1 left out (1 not below 120x80)" in said and behind
    assert all(path.read_bytes() == content for path, content in before.items())
    said = run(*words, *QUICK)
    assert "summary: 0 done, 3 left out" in said and "1 made by osediff-video before, 1 finished before" in said


@pytest.mark.slow
@pytest.mark.integration
def test_a_folder_is_made_for_the_one_video_that_is_left_of_several(shelf, tmp_path):
    films = sorted(shelf.rglob("*.mkv"))
    said = run("upscale", *films, "-o", tmp_path / "out", "--only-below", "120x80", *QUICK)
    assert "summary: 1 done, 1 left out" in said
    assert {path.name for path in (tmp_path / "out").iterdir()} == {"Small (1999)_x1.mkv", "Small (1999)_x1.en.srt"}


def test_names_of_versions_begin_as_their_folder(shelf):
    film = shelf / "Small (1999)" / "Small (1999).mkv"
    assert library.version_name(film, probe(film), 2, None) == "Small (1999) - 96p.mkv"
    assert library.version_name(film, probe(film), 4, "240p") == "Small (1999) - 240p.mkv"
    version = film.rename(film.with_name("Small (1999) - 48p.mkv"))
    assert library.version_name(version, probe(version), 2, None) == "Small (1999) - 96p.mkv"
    episode = version.rename(version.with_name("Show S01E01.mkv"))
    assert library.version_name(episode, probe(episode), 2, None) == "Show S01E01 - 96p.mkv"
    episode = episode.rename(episode.with_name("Small (1999) - S01E01.mkv"))  # each has a version of its own
    assert library.version_name(episode, probe(episode), 2, None) == "Small (1999) - S01E01 - 96p.mkv"


def doubled(source, target):
    return Task(source, target, options=UpscaleOptions(2))


def test_no_version_takes_the_place_of_another_or_of_an_original(shelf, tmp_path, monkeypatch):
    """Whether --overwrite is said or not. Each video is looked at once, as they may lie on another machine."""
    looked = []
    monkeypatch.setattr(library, "probe", lambda path: looked.append(path) or probe(path))
    film = shelf / "Small (1999)" / "Small (1999).mkv"
    again = film.with_suffix(".avi")
    again.write_bytes(film.read_bytes())
    tape = film.with_name("Small (1999) - 24p.mkv")
    tape.write_bytes(film.read_bytes())
    tasks = [doubled(path, path.with_name(f"{path.name}_x2.mkv")) for path in (film, again, tape)]
    asked = Library("4k", None, "media-server")
    names = [task.target.name for task in asked.name_results(tasks, None)]
    assert names == [f"Small (1999) - 96p{which}.mkv" for which in ("", " (avi)", " (24p.mkv)")]
    assert looked == [film, again, tape]
    film.with_name("Small (1999) - 96p.mkv").write_bytes(film.read_bytes())
    assert asked.name_results(tasks[:1], None)[0].skip == "there in that size"
    mine = tmp_path / "mine.mkv"
    assert asked.name_results([doubled(film, mine)], mine)[0].target == mine


@pytest.mark.integration
@pytest.mark.parametrize(
    ("size", "limit", "is_small"),
    [((576, 720), "720p", True), ((720, 1280), "720p", False), ((804, 1920), "1080p", False),
     ((1280, 720), "720p", False), ((640, 360), "720p", True)],
)  # fmt: skip
def test_small_is_what_lies_within_lying_or_standing(tmp_path, size, limit, is_small):
    video = write_video(tmp_path / "in.mkv", [0], size=size, options={"preset": "ultrafast"})
    assert (library.look(video, limit)[1] is None) == is_small


@pytest.mark.parametrize(
    ("words", "inside"), [("22:00-07:00", {22, 23, *range(7)}), ("1-5", range(1, 5)), ("0:00-24:00", range(24))]
)
def test_hours_may_go_over_midnight(monkeypatch, words, inside):
    class Clock(datetime):
        hour_now = 0

        @classmethod
        def now(cls):
            return datetime(2026, 1, 1, cls.hour_now, 30)

    monkeypatch.setattr(hours, "datetime", Clock)
    found = parse_hours(words)
    for Clock.hour_now in range(24):
        assert found.are_now() == (Clock.hour_now in inside)


@pytest.mark.integration
def test_when_time_is_up_the_segment_is_kept_and_the_rest_waits(tmp_path, monkeypatch):
    source = write_video(tmp_path / "in.mkv", [2560 * n for n in range(30)], rate=5, size=(16, 16))
    answers = iter([True, False, False])  # at the beginning, after the first segment of 24 frames, and then
    monkeypatch.setattr(Hours, "are_now", lambda _: next(answers, True))
    monkeypatch.setattr(Hours, "wait", lambda _: None)
    said = run("upscale", source, "-o", tmp_path / "out.mkv", "--between", "22-7", "--restart", *QUICK)
    assert "waiting: --between 22:00-07:00" in said and "1 left for" in said
    assert "30 frames (24 from an earlier run)" in said and len(packets(tmp_path / "out.mkv", "video")) == 30


@pytest.mark.parametrize("words", ["22", "25-3", "22:70-3", "night"])
def test_what_are_no_hours_is_refused(tmp_path, words):
    assert "expected hours such as 22:00-07:00" in run("upscale", tmp_path, "--between", words, code=2)


@pytest.mark.skipif(os.name == "nt", reason="Windows has priority classes")
def test_other_programs_go_first(monkeypatch):
    changed = []
    monkeypatch.setattr(library.os, "setpriority", lambda *words: changed.append(words))
    monkeypatch.setattr(library.psutil.Process, "ionice", lambda _, kind: changed.append(kind))
    library.stay_behind_others()
    assert len(changed) >= 2 and changed[0][2] == library.NICE


@pytest.mark.slow
@pytest.mark.integration
def test_what_one_job_was_begun_with_is_not_for_the_next(shelf, tmp_path, monkeypatch):
    """Else one old job would slow down the whole night."""
    built = []
    monkeypatch.setattr(
        "osediff_video.api.loading.load_upscaler", lambda *_, **how: built.append(how["engine"]) or PlainResize()
    )
    monkeypatch.setattr(
        "osediff_video.job.resume.resumed_backend",
        lambda target, *_: {"engine": "torch"} if "Large" in str(target) else {},
    )
    run("upscale", shelf, "-o", tmp_path / "out", *QUICK)
    assert built == ["auto", "torch", "auto"]


@pytest.mark.parametrize(
    ("folder", "name", "expected"),
    [
        ("Film (1999)", "Film (1999)-trailer", "Film (1999) - 96p-trailer"),
        ("Film (1999)", "Film (1999) - 48p.Sample", "Film (1999) - 96p.Sample"),
        ("Film (1999)", "Film (1999) cd1", "Film (1999) - 96p cd1"),
        ("Film (1999)", "Film (1999)[disc b]", "Film (1999) - 96p-[disc b]"),
        ("Film (1999)", "trailer", "trailer - 96p-trailer"),
        ("Film Part 2", "Film Part 2", "Film Part 2 - 96p"),
    ],
)
def test_marks_of_extras_and_parts_stay_last(tmp_path, folder, name, expected):
    info = probe(write_video(tmp_path / "in.mkv", [0], size=(48, 64)))
    assert library.version_name(tmp_path / folder / f"{name}.mkv", info, 2, None) == f"{expected}.mkv"


def test_a_flat_folder_is_reported(tmp_path, capsys):
    (tmp_path / "Film").mkdir()
    for name, is_flat in (("Film", False), ("Making of-featurette", False), ("Another", True)):
        source = write_video(tmp_path / "Film" / f"{name}.mkv", [0])
        Library(None, None, "media-server").name_results([doubled(source, source.with_stem("x"))], None)
        assert ("Jellyfin groups" in capsys.readouterr().err) == is_flat


@pytest.mark.skipif(os.name == "nt", reason="Windows has priority classes")
def test_only_on_linux_threads_have_priorities_of_their_own(monkeypatch):
    asked = []
    monkeypatch.setattr("sys.platform", "darwin")
    monkeypatch.setattr("os.setpriority", lambda *given: asked.append(given[1]))
    monkeypatch.setattr("psutil.Process.ionice", lambda *_: None)
    library.stay_behind_others()
    assert asked == [0]
