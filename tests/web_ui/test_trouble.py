"""The trouble of one file stays with it, and the report opens whatever became of the queue."""

import errno
import os
import pkgutil
import re
import shutil
import threading
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import unquote

import numpy as np
import pytest
from PIL import Image

from cli.web_ui.actions import SAMPLE
from cli.web_ui.browsing import open_path
from cli.web_ui.controls import controls_from
from cli.web_ui.entries import Entry, locate_entry, stamp_of, write_entry
from cli.web_ui.facts import shortened
from cli.web_ui.folders import make_folders, make_personal_folders
from cli.web_ui.planning import Planner
from cli.web_ui.request import Request
from cli.web_ui.restoring import Start
from cli.web_ui.serve import queue_folder, working
from cli.web_ui.work import carry_out
from osediff_video import OutputError
from tests.support.media_files import read, sample_image, write_video
from tests.support.pans import scene, view
from tests.web_ui.test_queue import until

pytestmark = pytest.mark.integration

PLAIN = {"model": "none", "size": "x1"}
LONG_NAME = "運動会のビデオ" * 11 + "と遠足1994.mp4"


@pytest.fixture
def root(tmp_path, monkeypatch):
    for name in ("HOME", "XDG_STATE_HOME", "XDG_CACHE_HOME", "XDG_CONFIG_HOME"):
        monkeypatch.setenv(name, str(tmp_path / "home"))
    (tmp_path / "films").mkdir()
    for name in ("a.mp4", "b.mp4"):
        write_video(tmp_path / "films" / name, [0, 512, 1024], size=(16, 24))
    return tmp_path / "films"


class Session:
    def __init__(self, actions, views):
        self.actions = actions
        self.views = views
        self.queue = actions.queue
        self.planner = Planner(actions)

    def plan(self, source, **controls):
        return self.planner.inspect({"source": str(source), "controls": PLAIN | controls})

    def add(self, *sources, earlier="ask", **controls):
        return Start(self.planner, earlier).add([{"source": str(one), "controls": PLAIN | controls} for one in sources])

    def finish(self):
        until(
            lambda: (
                all(one.state not in ("waiting", "running") for one in self.queue.listed()) and not self.queue.running
            ),
            60,
        )
        return [row["state"] for row in self.actions.listed()]

    def clear(self):
        for entry in self.queue.listed():
            self.queue.remove(entry.number)


@contextmanager
def started(root, work=carry_out, folders=None):
    with working(folders or make_folders((root,), None, root.parent / "uploads"), work) as parts:
        yield Session(*parts)


STEPS = [
    "cli.web_ui.queue.check_stamp", "cli.web_ui.work.create_restorer", "cli.web_ui.work.Restorer.plan",
    "cli.web_ui.work.Runner.run", "osediff_video.run.video.run_segments", "osediff_video.run.video.open_job",
    "cli.web_ui.work.describe_outcome", "cli.web_ui.work.Restorer.finish", "cli.web_ui.queue.frames_of",
    "cli.web_ui.queue.Queue._list_outdated", "cli.web_ui.queue.Queue._report",
]  # fmt: skip


@pytest.mark.ci_cases("cli.web_ui.work.Restorer.finish-error1", "cli.web_ui.queue.Queue._list_outdated-error1")
@pytest.mark.parametrize("error", [OSError(errno.ENAMETOOLONG, "File name too long"), RuntimeError("injected")])
@pytest.mark.parametrize("step", [*STEPS, "cli.web_ui.queue.Reports.update", "cli.web_ui.queue.write_entry"])
def test_an_error_at_any_step_fails_that_job_alone(root, monkeypatch, step, error):
    real = pkgutil.resolve_name(step)
    with started(root) as session:

        def fail_in_first_job(*arguments, **named):
            if threading.current_thread() is session.queue.thread and last_started() == 1:
                raise error
            return real(*arguments, **named)

        def last_started():
            return 2 if session.queue.entries[2].state != "waiting" else 1

        with session.queue.changed:
            assert session.add("a.mp4", "b.mp4") == {"errors": []}
            monkeypatch.setattr(step, fail_in_first_job)
        # a result counts without its report, and without its place in the stored queue
        assert session.finish() == ["failed" if step in STEPS else "done", "done"]
    monkeypatch.setattr(step, real)
    with started(root) as session:
        session.queue.resume(1)
        assert session.finish() == ["done", "done"]


def test_long_names_are_shortened_and_a_stored_one_stops_nothing(root):
    twins = [shutil.copy(root / "a.mp4", root / name) for name in (LONG_NAME, LONG_NAME.replace("1994", "1995"))]
    folders = make_folders((root,), None, root.parent / "uploads")
    queue_folder(folders).mkdir(parents=True)
    stored = Request(
        str(twins[0]),
        str(root / "Restored" / LONG_NAME),
        model="none",
        size="x1",
        chosen=["scale"],
        restore_into=str(root / "Restored"),
    )
    write_entry(locate_entry(queue_folder(folders), 1), Entry(1, stored, stamp_of(twins[0])))
    (root / "Restored").mkdir()
    with started(root) as session:
        assert session.finish() == ["done"]
        session.clear()
        assert session.add(*twins) == {"errors": []}
        assert session.finish() == ["done", "done"]
        session.add(twins[0], earlier="keep", size="x2")
        assert session.finish() == ["done"] * 3
    assert len(list((root / "Restored").glob("運動会*.mp4"))) == 3


@pytest.mark.parametrize(("similar", "unrelated", "broken"), [(0, 4, 1), (2, 0, 0), (3, 0, 1), (0, 14, 9)])
def test_photographs_do_not_open_as_a_video(root, similar, unrelated, broken):
    album = root / "album"
    album.mkdir()
    noise = np.random.default_rng(0)
    for number in range(similar + unrelated):
        picture = (
            sample_image(0) if similar else noise.integers(0, 256, (4, 4, 3), np.uint8).repeat(16, 0).repeat(16, 1)
        )
        Image.fromarray(picture).save(album / f"IMG_{number:02}.jpg")
    for number in range(broken):
        (album / f"IMG_{number:02}b.jpg").touch()
    assert set(open_path(make_folders((root,), None, root.parent / "uploads"), "album")["kinds"]) == {"photo"}


def test_dropped_files_of_one_name_get_the_results_that_their_plans_show(root):
    with started(root) as session:
        dropped = []
        for number, frames in enumerate((2, 3, 4, 2)):
            (session.actions.folders.uploads / str(number)).mkdir()
            path = session.actions.folders.uploads / str(number) / "MOV001.mp4"
            dropped.append(write_video(path, [512 * n for n in range(frames)], size=(16, 24)))
        places = [session.plan(path)["place"] for path in dropped[:2]]
        assert places == ["Restored/MOV001.mp4", "Restored/MOV001 (2).mp4"]
        assert session.add(dropped[1], dropped[0]) == {"errors": []}
        session.finish()
        session.clear()
    with started(root) as session:
        assert session.add(*dropped[2:]) == {"errors": []}  # the last is the first again
        session.finish()
    assert {path.name: len(read(path)) for path in (root / "Restored").glob("*.mp4")} == {
        "MOV001.mp4": 2, "MOV001 (2).mp4": 3, "MOV001 (3).mp4": 4,
    }  # fmt: skip


def test_folders_of_one_name_stay_apart_after_clearing_and_a_restart(root, monkeypatch):
    monkeypatch.chdir(root)
    photos = [root / year / "DCIM" / "IMG_0001.png" for year in ("2019", "2020", "2021")]
    for number, path in enumerate(photos):
        path.parent.mkdir(parents=True)
        Image.fromarray(sample_image(number)).save(path)
    (root / "out").mkdir()
    folders = make_personal_folders(root / "out", root.parent / "uploads")
    places = []
    for batch in (photos[:2], photos[2:]):
        with started(root, folders=folders) as session:
            planned = [root / "out" / session.plan(path)["place"] for path in batch]
            assert session.add(*batch) == {"errors": []}
            session.finish()
            assert [Path(entry.request.target) for entry in session.queue.listed()] == planned
            session.clear()
            places += planned
    assert len({place.parent for place in places}) == 3


@pytest.mark.slow
def test_the_dialog_names_the_file_that_is_lost_and_the_command_replaces_nothing(root):
    with started(root) as session:
        session.add("a.mp4")
        session.finish()
        assert not re.search("--overwrite|--restart", session.plan("b.mp4", name="a")["command"])
        (line,) = session.add("a.mp4", size="x2", start=0.04, end=0.1, only_stretch=True)["conflicts"]
        assert line.startswith("a.mp4 ") and "--" not in line and "/" not in line


def test_a_result_under_another_name_counts_as_finished_and_is_never_replaced(root):
    with started(root) as session:
        session.add("a.mp4")
        session.finish()
        renamed = (root / "Restored/a.mp4").rename(root / "Restored/for grandma.mp4")
        before = renamed.read_bytes()
        plan = session.plan("a.mp4")
        assert plan["is_finished"] and plan["name"] == renamed.name
        assert session.plan("a.mp4", size="x2")["name"] == "a.mp4"
        assert session.add("a.mp4", size="x2", earlier="replace") == {"errors": []}
        session.finish()
        assert renamed.read_bytes() == before and (root / "Restored/a.mp4").exists()


def test_the_plan_has_no_repair_of_a_job_that_it_would_replace(root):
    write_video(root / "long.mp4", [512 * n for n in range(130)], size=(48, 64))

    def work(request, progress):
        def pause(state):
            if state.frames:
                session.queue.pause(1)
            progress(state)

        return carry_out(request, pause)

    with started(root, work) as session:
        session.add("long.mp4", **{"options.deflicker": True})
        assert session.finish() == ["paused"]
        assert "--deflicker" not in session.plan("long.mp4")["command"]


def test_the_report_lists_a_raw_file_of_an_opened_folder(root):
    (root / "shot.cr2").write_bytes(b"II*\0" + bytes(100))
    with started(root) as session:
        opened = open_path(session.actions.folders, str(root))
        Start(session.planner, "ask").add([one | {"controls": PLAIN} for one in opened["files"]], opened["skipped"])
        session.finish()
    assert '<li class="skipped">shot.cr2: ' in (root / "Restored/restore-report.html").read_text()


def test_files_of_one_name_differ_in_the_queue(root):
    for year in ("1994", "1995"):
        (root / year).mkdir()
        write_video(root / year / "tape.mp4", [0, 512], size=(16, 24))
    with started(root) as session:
        session.add("1994/tape.mp4", "1995/tape.mp4")
        assert [row["folder"] for row in session.actions.listed()] == ["1994", "1995"]


def test_a_preset_keeps_full_hd_and_a_smaller_size_is_named_as_unused(root):
    write_video(root / "hd.mp4", [0], size=(1080, 1920))
    with started(root) as session:
        plan = session.plan("hd.mp4", size="auto", preset="web")
        assert plan["output_format"].startswith("1920x1080") and plan["controls"]["size"] == "1080p"
        assert not plan["warnings"]
        assert "720p is not used" in session.plan("hd.mp4", size="720p")["warnings"][0]


@pytest.mark.slow
def test_automatic_values_are_those_of_the_present_settings(root):
    shutil.copyfile(SAMPLE, root / "sample.mp4")
    with started(root) as session:
        session.plan("sample.mp4", model="lite-x2", size="x2")
        after_another = session.plan("sample.mp4", model="lite-x2", size="x1")["restoration"]
        session.actions.estimated = None, None
        assert session.plan("sample.mp4", model="lite-x2", size="x1")["restoration"] == after_another


@pytest.mark.slow
def test_messages_have_the_words_of_the_form(root):
    with started(root) as session:
        plan = session.plan("a.mp4", codec="prores")
        assert "CRF" not in str(plan["warnings"] + plan["notes"])
        assert plan["disabled"]["options.max_zoom"].endswith("is off.")
        with pytest.raises(OutputError) as refusal:
            session.plan("a.mp4", codec="x265", container=".webm")
        assert shortened(str(refusal.value), session.actions.folders).startswith(
            "a.mp4: HEVC cannot be written to webm;"
        )


def test_pause_holds_the_queue_replace_takes_over_and_cancel_leaves_no_folder(root):
    is_open = threading.Event()

    def work(request, progress):
        return carry_out(request, lambda state: is_open.wait(20) and progress(state))

    with started(root, work) as session:
        session.add("a.mp4", "b.mp4")
        until(lambda: session.queue.running == 1)
        session.queue.pause(1)
        is_open.set()
        assert session.finish() == ["paused", "paused"]
        session.queue.remove(2)
        assert "a.mp4 is in the queue with other settings" in session.add("a.mp4", size="x2")["conflicts"][0]
        is_open.clear()
        assert session.add("a.mp4", size="x2", earlier="replace") == {"errors": []}
        until(lambda: session.queue.running)
        session.clear()
        is_open.set()
        until(lambda: not (root / "Restored").exists())


def test_the_report_opens_in_any_folder_with_renamed_results_and_without_rows(root):
    (root / "other").mkdir()
    with started(root) as session:
        session.add("a.mp4", "b.mp4", folder="other", container=".mkv")
        session.finish()
        session.clear()
    (root / "other/Restored/b.mkv").rename(root / "other/Restored/newer name.mkv")
    with started(root) as session:
        reports = session.queue.reports
        _, key, name = reports.link_latest().split("/")
        links = re.findall(r'(?:href|src|data-full)="(?!data:)([^"]+)"', reports.find_part(key, name).read_text())
        assert {"./a.mkv", "./newer%20name.mkv"} < set(links) and sum(link.endswith(".jpg") for link in links) >= 4
        assert all(reports.find_part(key, unquote(link)) for link in links)
        (root / "other/Restored/private.png").touch()
        records = [f".report/{path.name}" for path in (root / "other/Restored/.report").glob("*.json")]
        assert not any(reports.find_part(key, name) for name in ("private.png", "../../a.mp4", *records))


@pytest.mark.slow
def test_the_halves_of_a_stabilized_comparison_line_up(root):
    shake = np.random.default_rng(0).normal(0, 2, (175, 2))
    write_video(
        root / "shaky.mp4", [512 * n for n in range(175)], images=[view(scene(0), *at) for at in shake], size=(96, 128)
    )
    with started(root) as session:
        file = {"source": "shaky.mp4", "controls": PLAIN | {"options.stabilize": True, "start": 1, "end": 2}}
        Start(session.planner, "ask").add([file])
        session.finish()
        (entry,) = session.queue.listed()
        assert session.views.compare(entry)["is_stabilized"]
        preview = session.views.preview(session.planner.look(file), controls_from(file["controls"]), "tab")
        for pair in (preview, session.views.excerpt(entry, 0), session.views.excerpt(entry, 5)):
            before, after = (
                read(session.views.folder / pair[side].removeprefix("view/")) for side in ("before", "after")
            )
            ahead = round(pair.get("offset", 0) * 25)
            errors = [
                np.abs(one.image.astype(int) - other.image).mean()
                for one, other in zip(before[ahead:], after, strict=False)
            ]
            assert max(errors) < 4


def test_a_read_only_output_folder_is_named_before_the_job(root, monkeypatch):
    (root / "disc").mkdir()
    access = os.access  # root may write anywhere
    monkeypatch.setattr(
        os, "access", lambda path, mode, **more: "disc" not in Path(path).parts and access(path, mode, **more)
    )
    with started(root) as session:
        with pytest.raises(OutputError, match="read-only"):
            session.plan("a.mp4", folder="disc")
        assert "read-only" in session.add("a.mp4", folder="disc")["errors"][0] and not session.queue.listed()


def test_a_full_output_folder_fails_its_job_which_goes_on_when_there_is_room(root, monkeypatch):
    (root / "stick").mkdir()
    usage = shutil.disk_usage
    with started(root) as session:
        with monkeypatch.context() as full:
            full.setattr(
                shutil,
                "disk_usage",
                lambda path: usage(path)._replace(free=0) if "stick" in Path(path).parts else usage(path),
            )
            session.add("a.mp4", folder="stick")
            session.add("b.mp4")
            assert session.finish() == ["failed", "done"]
        assert "make room" in session.actions.listed()[0]["detail"]
        session.queue.resume(1)
        assert session.finish() == ["done", "done"]


def test_restore_gives_a_finished_job_its_new_companions(root):
    with started(root) as session:
        session.add(root / "a.mp4", end=0.1, only_stretch=True)
        assert session.finish() == ["done"]
        (root / "a.srt").write_text("1\n00:00:00,000 --> 00:00:01,000\nlate\n")
        (root / "a.de.srt").write_text("no times")
        (error,) = session.add(root / "a.mp4", end=0.1, only_stretch=True)["errors"]
        (entry,) = session.queue.listed()
    assert "a.de.srt is left out" in error
    assert "00:00:00,100\nlate" in Path(entry.request.target).with_suffix(".srt").read_text()
