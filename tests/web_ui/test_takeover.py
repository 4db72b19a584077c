"""Which queue a web UI has, what it takes over from earlier releases, and what a damaged or cut-off queue does."""

import json
import random
import shutil
import time
from dataclasses import replace
from pathlib import Path

import pytest

from cli.web_ui.actions import Actions
from cli.web_ui.entries import Entry, locate_entry, read_entries, write_entry
from cli.web_ui.folders import Folders, make_folders, make_personal_folders
from cli.web_ui.memory import Memory
from cli.web_ui.planning import Planner
from cli.web_ui.queue import Queue
from cli.web_ui.request import Request
from cli.web_ui.restoring import Start
from cli.web_ui.serve import add_earlier_places, create_output, keeping_views
from cli.web_ui.takeover import hash_folders, locate_queues, queue_folder, take_over
from cli.web_ui.work import Outcome, carry_out
from image_core.models.catalogue import find_model
from osediff_video import MediaError, OutputError
from tests.support.pairs import draw_picture, save_picture


@pytest.fixture
def home(tmp_path, monkeypatch):
    for name in ("home/a", "home/b", "home/.ssh", "data"):
        (tmp_path / name).mkdir(parents=True)
    monkeypatch.setattr("pathlib.Path.home", lambda: tmp_path / "home")
    monkeypatch.setattr("platformdirs.user_videos_path", lambda: tmp_path / "home/Videos")
    monkeypatch.setattr("platformdirs.user_state_path", lambda *_, **__: tmp_path / "state")
    monkeypatch.chdir(tmp_path / "home/a")
    return tmp_path / "home"


def make_personal(home, output=None):
    return make_personal_folders(output, home.parent / "uploads")


def make_named(folder, home):
    return make_folders((folder,), None, home.parent / "uploads")


def write_old_queue(folder, *names, output=None, address="http://127.0.0.1:7860"):
    """Return the queue that an earlier release kept for a folder."""
    queue = locate_queues() / hash_folders(folder, output or folder)
    queue.mkdir(parents=True)
    (queue / "address").write_text(address)
    for number, name in enumerate(names, 1):
        restored = (output or folder) / "Restored"
        request = Request(str(folder / name), str(restored / name), restore_into=str(restored))
        write_entry(locate_entry(queue, number), Entry(number, request, (0, 0)))
    return queue


def start(folders):
    """Return the names of the sources in the queue that a web UI starts with."""
    place = queue_folder(folders)
    take_over(folders, place)
    return [Path(entry.request.source).name for entry in read_entries(place)]


def test_queue_and_results_do_not_depend_on_the_current_folder(home, monkeypatch):
    (home / "Videos").mkdir()
    places = set()
    for folder in (home, home / "a", home / "b", home.parent / "data"):
        monkeypatch.chdir(folder)
        folders = make_personal(home)
        named_output = queue_folder(make_personal(home, home / "out"))
        places.add((queue_folder(folders), folders.output, folders.find_root(home / "a/in.mp4"), named_output))
        with pytest.raises(MediaError, match="outside"):
            folders.readable(str(home / ".ssh"))
    ((queue, output, root, named_output),) = places
    assert (output, root) == (home / "Videos", home)
    assert len({queue, named_output, queue_folder(make_named(home / "Videos", home))}) == 3


def test_earlier_queues_are_taken_over_once_in_their_order_with_all_they_hold(home):
    first = write_old_queue(home / "a", "1.mp4", "2.mp4", "3.mp4")
    moved_up = locate_entry(first, 3)
    moved_up.write_text(json.dumps(json.loads(moved_up.read_text()) | {"rank": 0.5, "of_a_later_release": 7}))
    locate_entry(first, 4).write_bytes(b"\xff{")
    assert start(make_personal(home)) == ["3.mp4", "1.mp4", "2.mp4", ""]
    write_old_queue(home / "b", "4.mp4")
    assert start(make_personal(home)) == start(make_personal(home)) == ["3.mp4", "1.mp4", "2.mp4", "", "4.mp4"]
    place = queue_folder(make_personal(home))
    assert json.loads(locate_entry(place, 1).read_text())["of_a_later_release"] == 7
    assert locate_entry(place, 4).read_bytes() == b"\xff{"


def test_a_queue_that_is_in_use_or_has_served_others_stays(home):
    running = Queue(write_old_queue(home / "a", "1.mp4"), print)
    write_old_queue(home / "b", "2.mp4", address="http://nas.lan:7860")
    assert start(make_personal(home)) == []
    running.lock.release()
    assert start(make_personal(home)) == ["1.mp4"]


def test_named_folders_get_their_entries_back_and_keep_them(home):
    queue = write_old_queue(home / "a", "1.mp4")
    private = Request(str(home / "b/private.mp4"), str(home / "a/Restored/private.mp4"))
    write_entry(locate_entry(queue, 2), Entry(2, private, (0, 0)))
    write_old_queue(home / "b", "2.mp4")
    assert sorted(start(make_personal(home))) == ["1.mp4", "2.mp4", "private.mp4"]
    assert start(make_named(home / "a", home)) == ["1.mp4"]
    assert sorted(start(make_personal(home))) == ["2.mp4", "private.mp4"]


def test_a_named_output_folder_takes_over_the_queue_of_the_same_command(home):
    write_old_queue(home / "a", "1.mp4", output=home / "out")
    assert start(make_personal(home, home / "out")) == ["1.mp4"]
    assert start(make_personal(home)) == []


def test_files_of_the_queue_stay_readable_and_their_neighbours_do_not(home):
    data = home.parent / "data"
    write_old_queue(data, "1.mp4")
    start(make_personal(home))
    place = queue_folder(make_personal(home))
    queue = Queue(place, print)
    folders = add_earlier_places(make_personal(home), queue)
    assert folders.serves(data / "1.mp4")
    assert not folders.serves(data / "2.mp4")
    queue.remove(1)
    assert add_earlier_places(make_personal(home), queue).serves(data / "Restored/1.mp4")


def test_a_chosen_output_folder_is_served_again_and_no_other_can_be_remembered(home, monkeypatch):
    data = home.parent / "data"
    queue = Queue(home / "queue", print)
    for current, is_served in ((home, False), (data, True)):
        monkeypatch.chdir(current)
        Actions(make_personal(home), queue).remember({}, str(data))
        monkeypatch.chdir(home)
        assert add_earlier_places(make_personal(home), queue).serves(data) == is_served


def test_a_chosen_model_is_served_again_and_no_other_can_be_remembered(home, monkeypatch):
    data = home.parent / "data"
    queue = Queue(home / "queue", print)
    for current, is_served in ((home, False), (data, True)):
        monkeypatch.chdir(current)
        Actions(make_personal(home), queue).remember({"model": str(data / "mine.onnx")}, "")
        monkeypatch.chdir(home)
        folders = add_earlier_places(make_personal(home), queue)
        assert (folders.serves(data / "mine.onnx"), folders.serves(data)) == (is_served, False)


def test_a_bundle_is_offered_under_its_name_and_served_again(home, monkeypatch):
    for folder in ("data/mine", "home/Videos/other", "secret"):
        shutil.copytree(find_model("fast").path, home.parent / folder)
    monkeypatch.chdir(home.parent / "data")
    folders = make_personal(home)
    assert folders.model_files() == [("mine", str(home.parent / "data/mine")), ("other", str(home / "Videos/other"))]
    with pytest.raises(MediaError, match="no such model"):
        folders.model("../secret")
    queue = Queue(home / "queue", print)
    chosen = folders.model("mine")
    Actions(folders, queue).remember({"model": chosen}, "")
    monkeypatch.chdir(home)
    assert add_earlier_places(make_personal(home), queue).model(chosen) == chosen


def queue_photos(home, queue, *sources):
    """Return the targets in the queue, below Restored."""
    (home / "Videos").mkdir(exist_ok=True)
    files = [{"source": str(source), "controls": {"model": "none"}} for source in sources]
    assert Start(Planner(Actions(make_personal(home), queue)), "ask").add(files) == {"errors": []}
    return [Path(entry.request.target).relative_to(home / "Videos/Restored") for entry in queue.listed()]


def test_a_source_outside_the_home_folder_keeps_one_folder_unless_that_is_taken(home, monkeypatch):
    monkeypatch.chdir(home.parent / "data")
    first, second = (home.parent / "data" / card / "DCIM/p.png" for card in "ab")
    for number, source in enumerate((first, second)):
        save_picture(source, draw_picture(number))
    queue = Queue(home / "queue", print)
    queue_photos(home, queue, first)
    assert queue_photos(home, queue, second) == [Path("DCIM/p.png"), second.relative_to(second.anchor)]


@pytest.mark.slow
@pytest.mark.integration
def test_a_result_under_the_whole_path_of_its_source_still_counts(home, monkeypatch):
    monkeypatch.chdir(home.parent / "data")
    source = home.parent / "data/Family/p.png"
    save_picture(source, draw_picture(0))
    with monkeypatch.context() as earlier:
        earlier.setattr(Folders, "find_root", lambda _, path: Path(path.anchor))
        queue = Queue(home / "old", print)
        (whole_path,) = queue_photos(home, queue, source)
    assert carry_out(queue.listed()[0].request, lambda _: None).ok
    queue = Queue(home / "new", print)
    queue_photos(home, queue, source)
    assert carry_out(queue.listed()[0].request, lambda _: None).summary == "finished earlier"
    assert list(home.rglob("p.png")) == [home / "Videos/Restored" / whole_path]


def test_any_damage_to_an_entry_leaves_a_queue_that_can_be_listed(home):
    queue = write_old_queue(home / "a", "1.mp4", "2.mp4")
    file = locate_entry(queue, 1)
    text = file.read_text()
    (queue / "000001 (conflicted copy).json").write_text(text)
    (queue / "000007.json").mkdir()
    chance = random.Random(0)
    for _ in range(200):
        values = json.loads(text)
        part = chance.choice([values, values["request"]])
        part[chance.choice(sorted(part))] = chance.choice([None, "x", "\0", 5, [], [None], {}, float("inf")])
        file.write_text(json.dumps(values))
        loaded = Queue(queue, print)
        rows = Actions(make_personal(home), loaded).listed()
        loaded.lock.release()
        assert len(json.loads(json.dumps(rows, allow_nan=False))) == 2


@pytest.mark.parametrize("text", ["", "[]", '{"settings": 1, "output": [], "outputs": {}}'])
def test_damaged_settings_are_the_defaults(tmp_path, text):
    memory = Memory(tmp_path)
    memory.file.write_text(text)
    assert (memory.recall_settings(), memory.recall_outputs()) == ({"settings": {}, "output": ""}, [])


def wait_for(queue, states):
    deadline = time.monotonic() + 20
    while [entry.state for entry in queue.listed()] != states:
        assert time.monotonic() < deadline
        time.sleep(0.01)


@pytest.mark.parametrize("holds_source", [False, True])
def test_a_job_waits_for_its_drive_while_the_others_run(home, monkeypatch, holds_source):
    monkeypatch.setattr("cli.web_ui.queue.RECHECK_S", 0.01)
    drive = home / "drive"
    drive.mkdir()
    (home / "in.mp4").touch()
    (drive / "in.mp4").touch()
    calls = []

    def unplug_once(request, _):
        calls.append(request)
        if len(calls) == 1:
            drive.rename(home / "unplugged")
            raise OutputError("Input/output error")
        return Outcome(True, ())

    source = (drive if holds_source else home) / "in.mp4"
    restored = (home if holds_source else drive) / "Restored"
    request = Request(str(source), str(restored / "in.mp4"), restore_into=str(restored))
    with Queue(home / "queue", unplug_once) as queue:
        queue.add(request)
        queue.add(Request(str(home / "in.mp4"), str(home / "other.mp4")))
        wait_for(queue, ["waiting", "done"])
        assert Actions(make_personal(home), queue).listed()[0]["detail"] == f"{drive} is missing; connect its drive"
        assert not drive.exists()
        (home / "unplugged").rename(drive)
        wait_for(queue, ["done", "done"])


@pytest.mark.parametrize("name", [None, "nas/out"])
def test_a_start_creates_the_output_folder_unless_a_job_waits_for_it(home, name):
    named = name and home / name
    folders = make_personal(home, named)
    create_output(folders, named)
    folders.output.rmdir()
    (home / "in.mp4").touch()
    queue = Queue(queue_folder(folders), print)
    queue.add(Request(str(home / "in.mp4"), str(folders.output / "out.mp4")))
    create_output(folders, named)
    assert not folders.output.exists()
    queue.remove(1)
    create_output(folders, named)
    assert folders.output.is_dir()


def test_a_start_removes_the_previews_that_a_kill_has_left():
    killed = keeping_views("queue")
    (killed.__enter__() / "after.mp4").touch()
    with keeping_views("queue") as folder:
        assert not list(folder.iterdir())
    assert not folder.exists()


def test_a_failure_has_the_name_of_its_source_and_one_row(home):
    (home / "broken.mov").touch()
    request = Request(str(home / "broken.mov"), str(home / "broken.mp4"))
    with Queue(home / "queue", lambda *_: Outcome(False, ("cut off",))) as queue:
        for target in ("broken.mp4", "broken.mkv"):
            queue.add(replace(request, target=str(home / target)))
            wait_for(queue, ["failed"])
        assert [row["name"] for row in Actions(make_personal(home), queue).listed()] == ["broken.mov"]


def test_the_report_gets_a_source_that_changed_while_it_waited(home, monkeypatch):
    written = []
    monkeypatch.setattr("osediff_video.Restorer.write_page", lambda _, items: written.extend(items))
    (home / "in.mov").touch()
    queue = Queue(home / "queue", print)
    queue.add(Request(str(home / "in.mov"), str(home / "Restored/in.mp4"), restore_into=str(home / "Restored")))
    (home / "in.mov").write_text("longer")
    with queue:
        wait_for(queue, ["failed"])
    assert [(item.name, item.summary) for item in written] == [("in.mov", "changed after it was queued; add it again")]
