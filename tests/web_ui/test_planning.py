"""The web UI's one plan, its own folders, and the speeds that it shows."""

import hashlib
import re
from dataclasses import replace
from pathlib import Path

import pytest

from cli.model_speeds import FRAME_S
from cli.web_ui import serve
from cli.web_ui.actions import Actions
from cli.web_ui.folders import make_folders
from cli.web_ui.planning import Planner
from cli.web_ui.queue import Queue
from cli.web_ui.restoring import Start
from cli.web_ui.work import build_item, create_restorer
from osediff_video import MediaError, OutputError
from tests.support.media_files import write_video

MANUAL = Path(__file__).parents[2] / "docs" / "results.md"


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("controls", [{}, {"container": ".webm", "size": "x2", "name": "mine"}, {"preset": "old-film"}])
def test_the_preview_has_the_settings_of_the_queued_job(tmp_path, controls):
    write_video(tmp_path / "tape.mkv", [0, 512], size=(576, 720), codec="ffv1")
    queue = Queue(tmp_path / "queue", print)
    planner = Planner(Actions(make_folders((tmp_path,), None, tmp_path / "uploads"), queue))
    file = {"source": "tape.mkv", "controls": controls}
    previewed = planner.look(file).task
    assert Start(planner, "ask").add([file]) == {"errors": []}
    (entry,) = queue.listed()
    restorer = create_restorer(entry.request)
    queued = restorer.build_task(restorer.plan(build_item(entry.request), estimate=False))
    for name in ("target", "model", "options", "video", "encoding"):
        assert getattr(previewed, name) == getattr(queued, name), name
    assert queued.video.aspect == "auto"


@pytest.mark.integration
def test_the_plan_names_the_result_as_seen_from_the_chosen_output_folder(tmp_path):
    write_video(tmp_path / "clip.mp4", [0, 512])
    (tmp_path / "usb").mkdir()
    planner = Planner(Actions(make_folders((tmp_path,), None, tmp_path / "uploads"), Queue(tmp_path / "queue", print)))
    file = {"source": "clip.mp4", "controls": {"folder": "usb"}}
    assert Path(planner.inspect(file)["place"]) == Path("Restored/clip.mp4")


def test_own_folders_are_served_without_hidden_ones_and_links_out_of_them(tmp_path):
    home = tmp_path / "home"
    for name in ("Videos", ".ssh", "AppData", "../checkout", "../other"):
        (home / name).mkdir(parents=True, exist_ok=True)
    (home / "link").symlink_to(tmp_path / "other")
    folders = replace(make_folders((tmp_path / "checkout",), None, tmp_path / "uploads"), own=(home,))
    assert folders.readable(str(home / "Videos")) == home / "Videos"
    for name in (".ssh", "AppData", "link", "../other"):
        with pytest.raises(MediaError, match="outside"):
            folders.readable(str(home / name))
        with pytest.raises(OutputError, match="outside"):
            folders.choose_output(str(home / name))


def test_own_folders_are_served_only_on_loopback_and_if_none_is_named(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("platformdirs.user_videos_path", lambda: tmp_path / "Videos")
    seen = []
    find_queue = serve.queue_folder

    def stop(folders):
        seen.append((bool(folders.own), folders.output, find_queue(folders).name))
        raise KeyboardInterrupt

    monkeypatch.setattr(serve, "queue_folder", stop)
    for folders, host in (((), "127.0.0.1"), ((), "0.0.0.0"), ((Path(),), "127.0.0.1")):
        with pytest.raises(KeyboardInterrupt):
            serve.serve(folders, host=host)
    named = False, tmp_path, hashlib.sha256(f"{tmp_path}\n{tmp_path}".encode()).hexdigest()[:16]  # as in every release
    assert seen == [(True, tmp_path / "Videos", "personal"), named, named]


def test_the_speeds_are_those_of_the_manual():
    rows = dict(re.findall(r"^\| ([\w-]+, x\d) \| (\d+\.\d+) \|", MANUAL.read_text(encoding="utf-8"), re.M))
    names = {"fast, x2": "lite-x2-small", "standard, x2": "lite-x2", "standard, x4": "lite", "best, x2": "best"}
    names |= {"best, x4": "best", "realesr-general, x2": "realesr-general", "realesr-general, x4": "realesr-general"}
    assert {row: FRAME_S[name][int(row[-1])] for row, name in names.items()} == {row: float(rows[row]) for row in rows}


@pytest.mark.integration
def test_files_that_cannot_be_read_are_named_and_not_queued(tmp_path):
    write_video(tmp_path / "good.mkv", [0, 512], size=(16, 24))
    for name in ("bad.mov", "bad.jpg"):
        (tmp_path / name).write_bytes(b"neither" * 100)
    queue = Queue(tmp_path / "queue", print)
    planner = Planner(Actions(make_folders((tmp_path,), None, tmp_path / "uploads"), queue))
    files = [{"source": name, "controls": {}} for name in ("bad.mov", "good.mkv", "bad.jpg")]
    errors = Start(planner, "ask").add(files)["errors"]
    assert [error.partition(":")[0] for error in errors] == ["bad.mov", "bad.jpg"]
    assert [Path(entry.request.source).name for entry in queue.listed()] == ["good.mkv"]


@pytest.mark.integration
def test_a_queued_file_is_queued_again_only_for_another_folder(tmp_path):
    write_video(tmp_path / "in.mkv", [0, 512], size=(16, 24))
    (tmp_path / "other").mkdir()
    planner = Planner(Actions(make_folders((tmp_path,), None, tmp_path / "uploads"), Queue(tmp_path / "queue", print)))
    files = [{"source": "in.mkv", "controls": {"folder": folder}} for folder in ("", "", "other")]
    errors = [Start(planner, "ask").add([file])["errors"] for file in files]
    assert errors == [[], ["in.mp4: is in the queue already"], []]
