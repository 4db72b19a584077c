"""The page without a browser: its words are the command's, its folders are walls, its sentences are plain."""

import asyncio
import errno
import itertools
import os
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from fractions import Fraction
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from cli.launching import open_browser
from cli.main import cli
from cli.model_options import image_options
from cli.units import clock
from cli.video_options import encoding, video_options
from cli.web_ui.actions import Actions
from cli.web_ui.browsing import open_path
from cli.web_ui.controls import Controls, controls_from
from cli.web_ui.facts import estimate_of
from cli.web_ui.folders import make_folders
from cli.web_ui.presets import settings_of
from cli.web_ui.queue import Queue
from cli.web_ui.request import Request, from_json
from cli.web_ui.serve import address_of, listening, queue_folder
from cli.web_ui.uploads import KEPT_S, receive, remove_unneeded
from cli.web_ui.views import Views
from cli.web_ui.work import Outcome
from osediff_video import (
    MediaError,
    ModelNotFoundError,
    OseDiffError,
    OutputError,
    Preset,
    Preview,
    preset_names,
    read_preset,
)
from osediff_video.images.image_file import ImageFile, write_image
from tests.support.media_files import sample_image, write_video
from tests.support.web_ui_plans import describe_plan


def parsed(request):
    """What the command's own parser makes of the words."""
    name, *words = request.words()[1:]
    command = cli.get_command(click.Context(cli), name)
    values = dict(command.make_context(name, words).params)
    model = values["model"]
    return model, image_options(values), video_options(values), encoding(values), values


CHOICES = {
    "preset": ["none", *preset_names()],
    "model": ["auto", "lite-faithful"],
    "crop": [None, "auto", "16x16+2+2"],
    "size": ["x2", "x1.5", "1080p", "auto"],
    "prefilter": [None, "deh264"],
    "codec": [None, "x265"],
    "restoration": [{}, {"denoise": 0.0, "dehalo": 0.45}, {"strength": 1.0}, {"strength": 0.35}],
    "steadiness": [0.7, 0.3, 0],
    "deinterlace": ["auto", "fields", "on", "off"],
    "crf": [None, 21.0],
    "options": [
        {"keep_tones": False, "adaptive": True, "color_fix": "wavelet", "reuse": False, "strict": False},
        *({"aspect": aspect} for aspect in ("none", "auto", "16x9", "2,35")),
        {"bitrate": "5M", "preset": "slow", "pix_fmt": "yuv420p10le", "keep_date": True, "keep_rotation": True},
    ],
}


@pytest.mark.ci_cases("model", "prefilter", "codec", "crf")
@pytest.mark.integration
@pytest.mark.parametrize("name", CHOICES)
def test_the_command_shown_asks_for_what_the_page_does(name, tmp_path):
    source, target = tmp_path / "a film; rm -rf '$HOME'.mkv", tmp_path / "out put.mkv"
    source.touch()
    for value, preset in itertools.product(CHOICES[name], ("none", "archive", "vhs")):
        wanted = {"preset": preset, "start": "1.25", "end": "90"} | {name: value}
        request = Request(str(source), str(target), **wanted)
        model, images, video, how, values = parsed(request)
        assert images == request.image_options() and model == request.model
        assert video == request.video_options() and how == request.encoding()
        assert values["sources"] == (source,) and values["output"] == target
        assert video.start_s == Fraction(5, 4) and video.end_s == 90
        assert from_json(vars(request)) == (request, [])


def test_the_command_for_an_image_is_that_for_images():
    request = Request(
        "/in.png", "/out.png", is_image=True, size="x3", restoration={"strength": 0.5}, steadiness=0, crf=3.0
    )
    assert " ".join(request.words()) == "osediff-video image /in.png -o /out.png --scale 3 --strength 0.5"


@pytest.fixture
def folders(tmp_path):
    for name in ("films", "out", "secret"):
        (tmp_path / name).mkdir()
    (tmp_path / "secret" / "key.mp4").touch()
    (tmp_path / "films" / "in.mp4").touch()
    (tmp_path / "films" / "link.mp4").symlink_to(tmp_path / "secret" / "key.mp4")
    (tmp_path / "films" / "round").symlink_to(tmp_path / "films" / "round")
    return make_folders((tmp_path / "films",), tmp_path / "out", tmp_path / "cache" / "uploads")


def test_paths_outside_the_folders_are_refused(folders, tmp_path):
    assert (
        folders.readable("in.mp4") == folders.readable(str(tmp_path / "films" / "in.mp4")) == tmp_path / "films/in.mp4"
    )
    outside = ["../secret/key.mp4", str(tmp_path / "secret/key.mp4"), "/etc/passwd", "link.mp4", "~/x", "/", ".."]
    for words in outside:
        with pytest.raises(MediaError, match="outside the folders"):
            folders.readable(words)
    for words in ("", "  ", "none.mp4", "in.mp4\0", "http://example.org/in.mp4", "x" * 5000, "round"):
        with pytest.raises(MediaError) as caught:
            folders.readable(words)
        assert "\n" not in str(caught.value)
    assert folders.writable("a b.mp4") == tmp_path / "out" / "a b.mp4"
    for name in ("", "../a.mp4", "/tmp/a.mp4", "sub/a.mp4", "..", "a\0.mp4"):
        with pytest.raises(OutputError, match="without a folder"):
            folders.writable(name)
    with pytest.raises(OutputError, match="no such folder"):
        make_folders((tmp_path / "none",), None, tmp_path / "cache")
    assert make_folders((tmp_path,), tmp_path / "new" / "results", tmp_path / "cache").output.is_dir()
    (tmp_path / "file").touch()
    with pytest.raises(OutputError, match="as a folder"):
        make_folders((tmp_path,), tmp_path / "file", tmp_path / "cache")


def never(*_):
    raise AssertionError("nothing is carried out here")


@pytest.fixture
def actions(folders, tmp_path):
    return Actions(folders, Queue(tmp_path / "queue", never))


@pytest.mark.integration
def test_a_source_is_looked_at_planned_and_queued(actions, tmp_path):
    write_video(tmp_path / "films" / "in.mp4", [512 * n for n in range(100)], size=(16, 24), sound_from=Fraction(0))
    facts = describe_plan(actions, "in.mp4", Controls(size="x2"))
    assert (facts["source_format"], facts["output_format"]) == ("24x16, H.264, 0:04", "48x32, H.264 MP4, 25\u00a0fps")
    assert facts["streams"][1] == ("Audio", "aac is copied")
    assert facts["timeline"] == {"duration": 4.0, "start": 1.3, "end": 2.3}
    other = describe_plan(actions, "in.mp4", controls_from({"codec": "ffv1", "container": ".mkv", "strength": "0.5"}))
    assert other["name"] == "in_96x64.mkv" and other["command"].endswith("--size auto --strength 0.5 --codec ffv1")
    entry = actions.add("in.mp4", Controls(size="x2", only_stretch=True, start=1.0, end=2.5, name="part.mkv"))
    assert entry.request.target == str(tmp_path / "out" / "part.mkv") and (entry.request.start, entry.request.end) == (
        "1",
        "2.5",
    )
    (tmp_path / "out" / "in_x2.mp4").touch()
    assert actions.target("in_x2.mp4", Controls()).name == "in_x2_2.mp4"
    assert actions.target("in_x2.mp4", Controls(name="Vol. 2")).name == "Vol. 2.mp4"
    assert actions.target("in_x2.mp4", Controls(name="a.mov", container=".mkv")).name == "a.mkv"
    for controls, words in (
        (Controls(name="in_x2"), "enter another file name"),
        (Controls(size="x9"), "scale must be from 1 to 8"),
        (Controls(size="large"), "size must be like 1080p"),
        (Controls(size="x"), "size must be like x2"),
        (Controls(crf="fine"), "crf must be a number"),
        (Controls(name="../in.mp4"), "without a folder"),
        (Controls(codec="x264", container=".webm"), "webm"),
    ):
        with pytest.raises(OutputError, match=words):
            actions.add("in.mp4", controls)
    assert len(actions.listed()) == 1


@pytest.mark.integration
def test_a_preview_that_is_stopped_leaves_nothing(actions, tmp_path, monkeypatch):
    write_video(tmp_path / "films" / "in.mp4", [512 * n for n in range(30)], size=(16, 24))
    (tmp_path / "views").mkdir()
    views, controls = Views(actions.folders, actions.queue, tmp_path / "views"), Controls(size="x1", model="lite")
    monkeypatch.setattr("cli.web_ui.views.Running.__init__", lambda running: setattr(running, "stopped", True))
    assert views.preview(actions.look("in.mp4", controls), controls, "a tab") == {}
    assert not list(views.folder.iterdir()) and not views.previews and actions.queue.held_by == 0
    views.stop_preview("a tab")


def test_a_preset_without_a_size_leaves_it_automatic():
    assert settings_of(Preset("none"))["size"] == settings_of(read_preset("web"))["size"] == "auto"
    assert settings_of(read_preset("archive"))["size"] == "x2"


async def chunks(*parts):
    for part in parts:
        if isinstance(part, Exception):
            raise part
        yield part


def upload(*arguments, **named):
    with ThreadPoolExecutor(1) as pool:  # Playwright's event loop may be running in this thread
        return pool.submit(asyncio.run, receive(*arguments, **named)).result()


def test_of_a_broken_upload_nothing_is_left(tmp_path, monkeypatch):
    monkeypatch.setattr("cli.web_ui.uploads.LARGEST_BYTES", 4)
    for name, parts, error, words in (
        ("a.mp4", (b"ab", EOFError("gone")), EOFError, "gone"),
        ("a.mp4", (b"ab", OSError(28, "No space left on device")), OutputError, r"\(No space left on device\)"),
        ("a.mp4", (b"ab", b"cde"), OutputError, "too large"),
        ("../a.mp4", (b"ab",), OutputError, "without a folder"),
        ("", (b"ab",), OutputError, "without a folder"),
        ("Subs/../../a.srt", (b"ab",), OutputError, "without a folder"),
    ):
        with pytest.raises(error, match=words):
            upload(tmp_path, name, chunks(*parts))
        assert not list(tmp_path.iterdir())
    assert upload(tmp_path, "a.mp4", chunks(b"ab", b"cd")).read_bytes() == b"abcd"


def test_an_upload_replaces_no_source_and_stays_among_the_uploads(tmp_path):
    (uploads := tmp_path / "uploads").mkdir()
    first = upload(uploads, "a.mp4", chunks(b"first"))
    upload(uploads, "a.mp4", chunks(b"second"), beside=str(first))
    with pytest.raises(EOFError):
        upload(uploads, "a.srt", chunks(b"half", EOFError()), beside=str(first))
    assert [path.read_bytes() for path in first.parent.iterdir()] == [b"first"]
    for other in (tmp_path / "a.mp4", uploads / "../films/a.mp4", uploads / "a.mp4"):
        with pytest.raises(OutputError, match="opened by its path"):
            upload(uploads, "a.srt", chunks(b"text"), beside=str(other))


def test_the_queue_survives_a_full_disk(tmp_path, monkeypatch):
    def fail(_):
        raise OSError(errno.ENOSPC, "No space left on device")

    (tmp_path / "in.mp4").touch()
    queue = Queue(tmp_path / "queue", lambda *_: Outcome(True, ()))
    queue.add(Request(str(tmp_path / "in.mp4"), str(tmp_path / "a.mp4")))
    monkeypatch.setattr("image_core.storage.files.flush_to_disk", fail)
    with pytest.raises(OutputError, match=r"queue.*No space left"):
        queue.add(Request(str(tmp_path / "in.mp4"), str(tmp_path / "b.mp4")))
    with queue:
        while queue.listed()[0].state != "done":
            assert queue.thread.is_alive()
            time.sleep(0.01)
    assert [entry.state for entry in Queue(queue.folder, never).listed()] == ["waiting"]


def test_every_option_of_gui_reaches_the_page(tmp_path, monkeypatch):
    calls = []
    monkeypatch.setattr(
        "cli.web_ui.serve.serve", lambda folders, output, **named: calls.append((folders, output, named))
    )
    invoke = CliRunner().invoke
    assert invoke(cli, ["gui"]).exit_code == 0
    del calls[-1][2]["ready"]
    assert calls[-1] == ((), None, {"host": "127.0.0.1", "port": 7860, "needs_token": True, "launch": None})
    words = [str(tmp_path), "x", "-o", "out", "--host", "0.0.0.0", "--port", "0", "--open", "--no-token"]
    assert invoke(cli, ["gui", *words]).exit_code == 0
    del calls[-1][2]["ready"]
    named = {"host": "0.0.0.0", "port": 0, "needs_token": False, "launch": open_browser}
    assert calls[-1] == ((tmp_path, Path("x")), Path("out"), named)


def test_an_image_is_looked_at_as_one(actions, tmp_path):
    write_image(tmp_path / "films" / "in.png", ImageFile(sample_image(0, 16, 24)))
    facts = describe_plan(actions, "in.png", Controls(image_format=".jpg", container=".mkv"))
    assert facts["is_image"] and "timeline" not in facts and facts["name"] == "in_96x64.jpg"
    assert (facts["source_format"], facts["output_format"]) == ("24x16, PNG", "96x64, JPG")


def test_a_broken_file_is_one_line(actions, tmp_path):
    (tmp_path / "films" / "broken.mp4").write_bytes(b"no video at all" * 100)
    (tmp_path / "films" / "broken.png").write_bytes(b"no image at all" * 100)
    for name in ("broken.mp4", "broken.png"):
        with pytest.raises(OseDiffError, match=name) as caught:
            open_path(actions.folders, name)
        assert "\n" not in str(caught.value)


def test_sentences_and_numbers():
    shown = Preview(None, None, 50, 25.0, 3725.0, 4_200_000_000)
    assert estimate_of(shown) == "time 1:02:05, file size 4.2 GB"
    assert estimate_of(Preview(None, None, 50, 25.0, None, None)) == "2.00 fps; the length is unknown"
    assert (clock(0.4), clock(59.6)) == ("0:00", "1:00")


def test_models_of_others_are_offered_and_lie_in_the_folders_of_the_page(folders, tmp_path):
    for name in ("films/4x.pth", "secret/2x.safetensors"):
        (tmp_path / name).touch()
    assert folders.model_files() == [("4x.pth", str(tmp_path / "films" / "4x.pth"))]
    assert folders.model("lite") == "lite" and folders.model("4x.pth") == str(tmp_path / "films" / "4x.pth")
    for words, said in (("../secret/2x.safetensors", "outside the folders"), ("../secret", "no such model")):
        with pytest.raises(MediaError, match=said):
            folders.model(words)
    with pytest.raises(ModelNotFoundError, match="liet"):
        folders.model("liet")


@pytest.mark.parametrize("size", ["x1.5", "1.5x", "X1,5", "150%"])
def test_a_scale_is_read_as_people_write_it(size):
    assert Request("", "", size=size).scale == 1.5
    assert Request("", "", size="1080p").scale is Request("", "", size="640x360").scale is None


def test_the_icon_shows_the_page_that_runs(folders, tmp_path, monkeypatch):
    monkeypatch.setattr("cli.web_ui.serve.make_folders", lambda *_, **__: folders)
    opened = []
    monkeypatch.setattr("click.launch", lambda target, **_: opened.append(target))
    monkeypatch.setattr(Path, "home", lambda: tmp_path)
    queue_folder(folders).mkdir(parents=True)
    with Queue(queue_folder(folders), never):
        (queue_folder(folders) / "address").write_text("http://127.0.0.1:7861")
        for words in (["--open"], []):
            said = CliRunner().invoke(cli, ["gui", str(tmp_path), *words])
            assert said.exit_code == 0 and "http://127.0.0.1:7861/?code=" in Path(opened.pop()).read_text()
        said = CliRunner().invoke(cli, ["gui", str(tmp_path), "--host", "0.0.0.0"])
        assert said.exit_code == 1 and "http://127.0.0.1:7861/?token=" in said.output


def test_the_usual_port_gives_way(monkeypatch):
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        monkeypatch.setattr("cli.web_ui.serve.USUAL_PORT", taken.getsockname()[1])
        with listening("127.0.0.1", taken.getsockname()[1]) as server:
            assert server.getsockname()[1] != taken.getsockname()[1]


def test_a_port_that_is_taken_is_one_line():
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        with pytest.raises(OutputError, match="choose another port"), listening("127.0.0.1", taken.getsockname()[1]):
            pass


def test_the_address_shown_is_one_that_a_browser_opens():
    assert address_of("::1", 7860) == address_of("::", 7860) == "http://[::1]:7860"
    assert address_of("0.0.0.0", 80) == "http://127.0.0.1:80" and address_of("films.lan", 80) == "http://films.lan:80"


def test_dropped_files_go_when_no_request_needs_them(tmp_path):
    uploads, queues = tmp_path / "uploads", tmp_path / "queues"
    for name in ("waits", "done", "unnamed", "new"):
        (uploads / name).mkdir(parents=True)
        (uploads / name / "film.mp4").touch()
        if name != "new":
            os.utime(uploads / name, (0, time.time() - KEPT_S - 1))
    for name in ("waits", "done"):
        source = uploads / name / "film.mp4"
        with Queue(queues / name, lambda *_, name=name: Outcome(name == "done", ())) as queue:
            queue.add(Request(str(source), str(tmp_path / f"{name}.mp4")))
            while queue.listed()[0].state not in ("done", "failed"):
                time.sleep(0.01)
    remove_unneeded(uploads, queues)
    assert {path.name for path in uploads.iterdir()} == {"waits", "new"}
