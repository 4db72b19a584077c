"""Folders of videos, the output folder, saved presets, the order of the queue and the live frame, without a browser."""

import os
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from cli.web_ui.actions import Actions
from cli.web_ui.browsing import describe_folder, open_path
from cli.web_ui.controls import Controls, controls_from
from cli.web_ui.facts import describe_presets
from cli.web_ui.folders import make_folders
from cli.web_ui.form import form
from cli.web_ui.queue import Queue
from cli.web_ui.request import Request
from cli.web_ui.views import Views
from image_core.images import to_eight_bit
from osediff_video import OseDiffError, VideoOptions, load_upscaler, preview_frame, probe, read_preset, upscale
from osediff_video.media.reading.fields import Fields
from osediff_video.media.writing.segment import SegmentWriter
from tests.support.media_files import read, write_video
from tests.support.tiny_compact import pan, write_clip


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.setattr("platformdirs.user_config_path", lambda *_, **__: tmp_path / "config")
    (root := tmp_path / "served").mkdir()
    (tmp_path / "outside").mkdir()
    (root / "link").symlink_to(tmp_path / "outside")
    write_video(root / "in.mp4", [0, 512, 25600], size=(16, 24))
    return root


@pytest.fixture
def actions(root, tmp_path):
    return Actions(make_folders((root,), None, tmp_path / "uploads"), Queue(tmp_path / "queue", print))


def test_a_folder_opens_as_its_videos_or_as_an_image_sequence(actions, root, tmp_path):
    (folder := root / "tapes").mkdir()
    with pytest.raises(OseDiffError, match="tapes: has no videos"):
        open_path(actions.folders, "tapes")
    Image.new("RGB", (24, 16)).save(folder / "cover.png")
    assert open_path(actions.folders, "tapes")["label"] == "cover.png"
    copies = [folder / f"cover{number}.png" for number in range(3)]
    for copy in copies:
        os.link(folder / "cover.png", copy)
    assert open_path(actions.folders, "tapes")["source"] == str(folder)
    for copy in copies:
        copy.unlink()
    for name in ("b.dv", "a.AVI", ".hidden.mp4", "notes.txt", "../../outside/other.mp4"):
        (folder / name).touch()
    (folder / "other.mp4").symlink_to(tmp_path / "outside" / "other.mp4")
    assert [one["label"] for one in open_path(actions.folders, "tapes")["files"]] == ["a.AVI", "b.dv", "cover.png"]
    top, inner = describe_folder(actions.folders, "."), describe_folder(actions.folders, "tapes")
    assert top["parent"] is None and top["folders"] == [("tapes", str(folder))]
    assert inner["parent"] == str(root) and inner["videos"] == 2


@pytest.mark.parametrize("folder", ["..", "../outside/new", "link/new", "../uploads", "in.mp4/new"])
def test_a_wrong_output_folder_is_refused_in_one_line(actions, tmp_path, folder):
    with pytest.raises(OseDiffError, match=r"^.*folder.*$"):
        actions.folders.choose_output(folder, create=True)
    with pytest.raises(OseDiffError, match=r"^.*folder.*$"):
        actions.add("in.mp4", Controls(folder=folder))
    assert not list(tmp_path.rglob("new"))


def test_sources_of_one_name_get_their_own_results_in_the_chosen_folder(actions, root):
    os.link(root / "in.mp4", root / "in.mov")
    actions.folders.choose_output("new/done", create=True)
    controls = Controls(size="x2", container=".mp4", folder="new/done")
    targets = [Path(actions.add(name, controls).request.target) for name in ("in.mp4", "in.mov")]
    assert targets == [root / "new/done/in_x2.mp4", root / "new/done/in_x2_2.mp4"]


@pytest.mark.parametrize("size", ["auto", "x1.5"])
def test_a_saved_preset_gives_the_same_job_here_and_on_the_command_line(actions, tmp_path, size):
    own = {"preset": "vhs", "size": size, "denoise": "0.4", "steadiness": 0, "options.interpolate": "59.94"}
    name = "Zoë's & ${mine} 📼"
    wanted = actions.resolve("", controls_from(own))
    saved = actions.save_preset(name, controls_from(own))["presets"][-1]
    path = tmp_path / "config" / "presets" / f"{name}.toml"
    file = read_preset(path)
    assert (file.encoding, file.image, saved["label"]) == (wanted.encoding(), wanted.image_options(), name)
    assert file.video.effective_size == wanted.video_options().size
    assert replace(file.video, auto_size=False) == replace(wanted.video_options(), size=None)
    assert "deblur" not in path.read_text(encoding="utf-8")
    again = actions.resolve("", controls_from({"preset": saved["name"]}))
    assert again.values() == wanted.values() and (again.size, again.preset) == (size, "vhs")
    with pytest.raises(OseDiffError, match="exists"):
        actions.save_preset(name, Controls())
    assert actions.save_preset(name, Controls(), overwrite=True)["presets"][-1]["sets"] == []


def test_a_preset_for_an_automatic_model_drops_the_fidelity(actions, tmp_path):
    controls = controls_from({"options.fidelity": 0.5})
    assert actions.request("", controls).image_options().fidelity == 0.5
    actions.save_preset("mine", controls)
    assert read_preset(tmp_path / "config" / "presets" / "mine.toml").image.fidelity == 1


@pytest.mark.parametrize("name", [" ", "../up", "a\\b", "C:x", "<b>", "a\nb", ".hidden", "NUL", "x" * 300, "\udce9"])
def test_a_preset_needs_a_plain_name(actions, tmp_path, name):
    with pytest.raises(OseDiffError, match=r"^.*name.*$"):
        actions.save_preset(name, Controls())
    assert not (tmp_path / "config").exists()


def test_a_damaged_preset_is_reported_and_hides_no_other(actions, tmp_path):
    actions.save_preset("good", Controls())
    (tmp_path / "config" / "presets" / "bad.toml").write_text("[")
    listed = describe_presets()
    assert listed["presets"][-1]["label"] == "good" and "bad.toml" in listed["preset_errors"][0]


def test_a_job_that_is_moved_up_runs_next_also_after_a_restart(actions, root):
    for name in "abcd":
        actions.queue.add(Request(str(root / "in.mp4"), str(root / f"{name}.mp4")))
    for number, action in ((1, "pause"), (3, "next"), (4, "next")):
        actions.act(number, action)
    rows = [(actions.queue.find_number(row["id"]), "next" in row["actions"]) for row in actions.listed()]
    assert rows == [(1, False), (4, False), (3, True), (2, True)]
    actions.queue.lock.release()
    assert Queue(actions.queue.folder, print)._next().number == 4


def test_only_the_file_name_is_typed_and_every_listed_value_is_valid(actions):
    assert [one.name for one in form().values() if one.kind == "text"] == ["name"]
    for control in form().values():
        for value, _ in control.choices:
            request = actions.request("", controls_from({control.name: value}))
            assert request.video_options() and request.encoding()
    for speed, _ in form()["options.preset"].choices[1:]:
        assert actions.request("", Controls(codec="av1", options={"preset": speed})).encoding().preset.isdigit()


def test_fields_are_examined_once_until_the_file_changes(root, monkeypatch):
    calls = []
    monkeypatch.setattr("osediff_video.sources.interlacing.find_fields", lambda *_: calls.append(1) or Fields())
    for changed in (1, 1, 2):
        os.utime(root / "in.mp4", (changed, changed))
        probe(root / "in.mp4")
    assert len(calls) == 2


@pytest.mark.ci_cases("2")
@pytest.mark.integration
@pytest.mark.parametrize("scale", [2, 4])
def test_the_live_frame_is_the_first_of_a_job_that_starts_there(tmp_path, scale, monkeypatch):
    source, start = write_clip(tmp_path / "in.mkv", pan(6, 32, 48)), Fraction(1, 10)
    video = VideoOptions(crop="32x24+8+4", size=f"{32 * scale}x{24 * scale}")
    model = load_upscaler(any_factor=True, device="cpu")
    target = tmp_path / "frames" / "%03d.png"
    before, after = preview_frame(probe(source, target, video=video), model, start)
    encoded, write = [], SegmentWriter.write
    monkeypatch.setattr(SegmentWriter, "write", lambda writer, frame: encoded.append(frame) or write(writer, frame))
    upscale(source, target, model=model, video=replace(video, start_s=start))
    assert np.array_equal(after, to_eight_bit(encoded[0].image))
    assert before.shape == after.shape and not np.array_equal(before, after)


@pytest.mark.integration
def test_the_live_frame_within_a_pause_is_the_one_on_screen(root):
    plan = probe(root / "in.mp4", scale=1, video=VideoOptions(interpolate="2x"))
    before, _ = preview_frame(plan, load_upscaler("none"), Fraction(1, 2))
    assert np.array_equal(before, read(root / "in.mp4")[1].image)


@pytest.mark.integration
def test_live_frames_of_an_image_do_not_evict_a_preview(actions, root, tmp_path, monkeypatch):
    monkeypatch.setattr("cli.web_ui.views.MOST_VIEWS", 1)
    Image.new("RGB", (400, 16)).save(root / "wide.png")
    views, controls = Views(actions.folders, actions.queue, tmp_path / "outside"), Controls(model="none", size="x2")
    kept = views.preview(looked := actions.look("wide.png", controls), controls, "tab")["after"]
    assert all("centre" in views.preview_frame(looked, 0)["label"] for _ in range(3))
    assert (views.folder / kept.removeprefix("view/")).exists() and len(list(views.folder.iterdir())) == 3
