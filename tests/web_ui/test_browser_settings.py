"""The form, the plan, Command line, a saved preset and the job have one set of settings."""

import random
import shlex
import tempfile
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from osediff_video import preset_names
from osediff_video.job.result_store import find_record
from tests.support.browser import (
    LONG_MS,
    box,
    button,
    command_has,
    control,
    drag,
    job,
    looking,
    open_source,
    serving,
    shown_in,
    start,
    unfold,
    until,
)
from tests.support.media_files import packets, sample_image, write_video

pytestmark = pytest.mark.browser

SOURCES = ["clip.mp4", "tape.mkv", "anamorphic.mov", "photo.png"]
FOR_ALL = [
    ("Resolution", "x1"), ("Model", "lite-x2-small"), ("Noise removal", "0.35"), ("Sharpening", "0"),
    ("Exact colours", None), ("Strength", "0.5"),
]  # fmt: skip
FOR_VIDEOS = [
    ("Flicker reduction", "0"), ("Flicker reduction", "0.25"), ("Steady camera", None), ("Steady brightness", None),
    ("For a TV", None), ("Audio format", "copy"), ("File type", ".mkv"), ("Quality (CRF)", "25"),
    ("Deinterlace", "off"), ("Aspect ratio", "16:9"), ("Keep file date", None),
]  # fmt: skip
SWITCHES = {
    "Exact colours": "keep_tones",
    "Steady camera": "stabilize",
    "Steady brightness": "deflicker",
    "For a TV": "tv",
}
READ_FORM = """() => Object.fromEntries([...document.querySelectorAll('#settings [name]')]
  .filter((field) => !['preset', 'model', 'name'].includes(field.name))
  .map((field) => [field.name, field.type === 'checkbox' ? field.checked : field.value]))"""


@pytest.fixture
def sources(tmp_path):
    folder = tmp_path / "sources"
    folder.mkdir()
    write_video(folder / "clip.mp4", [0, 512, 1024], size=(48, 64), sound_from=0)
    write_video(folder / "tape.mkv", [0, 512], size=(48, 72), codec="ffv1")
    write_video(folder / "anamorphic.mov", [0, 512], size=(48, 64), aspect=2)
    Image.fromarray(sample_image(0, 64, 80)).save(folder / "photo.png")
    return folder


def wait_for_plan(page):
    until(page, "document.querySelector('aside').ariaBusy === 'false'")


def read_plan(page):
    wait_for_plan(page)
    assert page.locator("#answer").inner_text() == ""
    return (
        page.locator("#plan-text").inner_text(),
        page.locator("#output-format").inner_text(),
        page.evaluate(READ_FORM),
    )


def change(page, label, value):
    field = control(page, label)
    if field.is_disabled():
        return
    if value is None:
        field.click()
    elif field.get_attribute("type") == "range":
        field.fill(value)
    else:
        field.select_option(value)
    wait_for_plan(page)


def draw_crop(page):
    button(page, "Draw").click()
    area = box(page, "#crop")
    x, y, width, height = (area[name] for name in ("x", "y", "width", "height"))
    drag(page, x + 0.2 * width, y + 0.2 * height, x + 0.8 * width, y + 0.8 * height)
    command_has(page, "--crop ")


def show_file(page, name):
    page.get_by_label("Path of a file").fill(name)
    button(page, "Open").click()
    shown_in(page.locator("#files [aria-current=true]"), name)
    wait_for_plan(page)


def run_shown_command(page, target):
    """Return the decisive settings and the picture that Command line gives."""
    _, *words = shlex.split(page.locator("#command").input_value())
    words[words.index("-o") + 1] = str(target)
    ran = CliRunner().invoke(cli, words)
    assert ran.exit_code == 0, ran.output
    return read_picture(target)


def read_picture(path):
    return np.asarray(Image.open(path)).tobytes() if path.suffix == ".png" else packets(path, "video")


@pytest.mark.slow
@pytest.mark.parametrize("count", [3, 30])
def test_drawn_combinations_give_one_result_also_after_saving_and_a_restart(chromium, sources, tmp_path, count):
    draw = random.Random(5)
    cases = []
    with serving(sources, tmp_path) as (address, _), looking(chromium, address) as page:
        show_file(page, SOURCES[0])
        for group in ("restoration", "output"):
            unfold(page, group)
        for number in range(count):
            source = draw.choice(SOURCES)
            is_video = source != "photo.png"
            button(page, "Reset").click()
            button(page, "Close all").click()
            show_file(page, source)
            change(page, "Preset", draw.choice(["none"] * 4 + preset_names()))
            changes = draw.sample(FOR_ALL + FOR_VIDEOS * is_video, 2)
            for label, value in changes:
                change(page, label, value)
            if is_video and draw.random() < 0.3:
                draw_crop(page)
            control(page, "File name").fill(f"case {number}")
            control(page, "File name").press("Tab")
            plan = read_plan(page)
            name = plan[0].rpartition("Restored/")[2]
            expected = run_shown_command(page, tmp_path / name)

            button(page, "Save the settings as a preset").click()
            control(page, "Name of the preset").fill(f"case {number}")
            button(page, "Save preset").click()
            until(page, f"document.querySelector('[name=preset]').value === 'saved:case {number}'")
            assert read_plan(page) == plan, (source, changes)
            start(page)
            shown_in(job(page, name).locator(".state"), "done", LONG_MS)
            assert read_picture(sources / "Restored" / name) == expected, (source, changes)
            if is_video:
                made = find_record(tmp_path / name).settings["settings"]
                assert all(control(page, label).is_checked() == made[option] for label, option in SWITCHES.items())
            cases.append((source, plan))

    with serving(sources, tmp_path) as (address, _), looking(chromium, address) as page:
        assert control(page, "Preset").input_value() == f"saved:case {count - 1}"
        for number, (source, (text, output_format, form)) in enumerate(cases):
            show_file(page, source)
            button(page, "Reset").click()
            change(page, "Preset", f"saved:case {number}")
            assert "--crop" not in page.locator("#command").input_value()
            if not form["crop"] and not form["container"]:
                now = read_plan(page)
                assert (now[0].partition(";")[0], *now[1:]) == (text.partition(";")[0], output_format, form)


def restore_as_shown(page, tmp_path, answer=None):
    """Restore the open file, and return the name of its result, which has the frames of Command line."""
    shown = read_plan(page)[0].rpartition("Restored/")[2]
    expected = run_shown_command(page, Path(tempfile.mkdtemp(dir=tmp_path), shown))
    with page.expect_response(lambda one: one.url.endswith("/restore") and "conflicts" not in one.json()) as queued:
        start(page)
        if answer:
            button(page, answer).click()
    latest = queued.value.json()["jobs"][-1]
    assert (latest["result_name"] == shown) == (answer != "Keep both")
    while (state := page.request.get(f"{page.url}api/status").json()["jobs"][-1]["state"]) in ("waiting", "running"):
        page.wait_for_timeout(100)
    assert state == "done"
    assert read_picture(Path(latest["place"])) == expected
    return latest["result_name"]


@pytest.mark.slow
@pytest.mark.parametrize("count", [4, 16])
def test_after_an_earlier_result_the_job_is_still_the_shown_plan(chromium, sources, tmp_path, count):
    draw = random.Random(7)
    undoings = [None, "Reset", "Remove"]
    cases = [(None, "Keep both"), ("Reset", "Keep both"), ("Remove", "Replace"), (None, "Replace")]
    cases += [(draw.choice(undoings), draw.choice(["Keep both", "Replace"])) for _ in range(count - len(cases))]
    with serving(sources, tmp_path) as (address, _), looking(chromium, address) as page:
        for number, (undoing, answer) in enumerate(cases):
            name = f"tape {number}.mkv"
            write_video(sources / name, [512 * frame for frame in range(2 + number)], size=(480, 720), codec="ffv1")
            change(page, "Model", "none")
            change(page, "Resolution", "x1")
            show_file(page, name)
            button(page, "Use 16:9").click()
            command_has(page, "--aspect 16:9")
            restore_as_shown(page, tmp_path)

            button(page, "Close all").click()
            show_file(page, name)
            shown_in(page.locator("#hints"), "Aspect ratio comes from the earlier result")
            shown_in(page.locator("#plan-text"), "saved earlier as")
            if undoing:
                button(page, undoing).click()
            change(page, "Model", "none")
            change(page, "Resolution", "x1")
            change(page, *draw.choice([("Deinterlace", "on"), ("Codec", "x264"), ("Resolution", "720p")]))
            assert ("--aspect 16:9" in page.locator("#command").input_value()) == (undoing is None)
            assert control(page, "Aspect ratio").input_value() == ("auto" if undoing else "16:9")
            restore_as_shown(page, tmp_path, answer)
            button(page, "Reset").click()
            button(page, "Close all").click()


@pytest.mark.slow
def test_reset_takes_back_the_trim_and_the_name_which_no_later_result_gets(page, films, tmp_path):
    write_video(films / "named.mp4", [512 * n for n in range(20)], size=(48, 64))
    control(page, "Model").select_option("none")
    open_source(page, "named.mp4")
    control(page, "Restore only the selection").check()
    start(page, "mine")
    shown_in(job(page, "mine.mp4").locator(".state"), "done", LONG_MS)
    button(page, "Reset").click()
    assert not control(page, "Restore only the selection").is_checked()
    assert control(page, "File name").input_value() == ""
    change(page, "Model", "none")
    change(page, "Resolution", "x1")
    assert restore_as_shown(page, tmp_path) == "named.mp4"


@pytest.mark.slow
def test_a_drawn_crop_stays_with_its_file_and_other_changes_end_the_drawing(page, films):
    write_video(films / "larger.mp4", [0, 512], size=(96, 128))
    open_source(page, "clip.mp4")
    open_source(page, "larger.mp4")
    draw_crop(page)
    control(page, "Noise removal").fill("0.5")
    assert button(page, "Draw").get_attribute("aria-pressed") == "false"
    page.locator("#files .file", has_text="clip.mp4").click()
    command_has(page, "clip.mp4")
    assert "--crop" not in page.locator("#command").input_value()
    assert control(page, "Crop").input_value() == ""


@pytest.mark.slow
def test_the_model_of_a_preset_goes_with_it(page):
    open_source(page, "clip.mp4")
    for name, model in (("quick", "lite-x2-small"), ("plain", "auto")):
        button(page, "Reset").click()
        change(page, "Model", model)
        button(page, "Save the settings as a preset").click()
        control(page, "Name of the preset").fill(name)
        button(page, "Save preset").click()
        until(page, f"document.querySelector('[name=preset]').value === 'saved:{name}'")
    change(page, "Preset", "saved:quick")
    command_has(page, "--model fast")
    change(page, "Preset", "saved:plain")
    assert "--model" not in page.locator("#command").input_value()
    assert control(page, "Model").input_value() == "auto"


def test_a_saved_preset_leaves_the_rotation_with_its_file(page):
    open_source(page, "clip.mp4")
    control(page, "Rotate").select_option("90")
    command_has(page, "--rotate 90")
    button(page, "Save the settings as a preset").click()
    control(page, "Name of the preset").fill("upright")
    button(page, "Save preset").click()
    until(page, "document.querySelector('[name=preset]').value === 'saved:upright'")
    command_has(page, "--rotate 90")
    button(page, "Reset").click()
    change(page, "Preset", "saved:upright")
    assert "--rotate" not in page.locator("#command").input_value()


@pytest.mark.slow
def test_the_live_frame_is_the_paused_one_and_is_saved_in_its_shape(page, films):
    write_video(films / "wide pixels.mp4", [512 * n for n in range(75)], size=(36, 64), aspect=2)
    open_source(page, "wide pixels.mp4")
    control(page, "Live preview").check()
    button(page, "Preview").click()
    page.locator("#transport").wait_for(timeout=LONG_MS)
    until(page, "document.activeElement.id === 'preview'")
    button(page, "Pause").click()
    control(page, "Playback position").fill("0.8")
    with page.expect_request("**/api/preview/frame") as asked:
        control(page, "Noise removal").fill("0.5")
    assert asked.value.post_data_json["at"] == pytest.approx(1.8, abs=0.05)
    until(page, "document.querySelector('#view.still:not(.alone)') && document.querySelector('#updating').hidden")
    with page.expect_download() as download:
        button(page, "Save frame").click()
    with Image.open(download.value.path()) as saved:
        assert saved.size == (256, 72)


@pytest.mark.slow
def test_an_empty_end_is_the_end_and_own_settings_are_not_discarded_unasked(page):
    open_source(page, "clip.mp4")
    control(page, "to").fill("")
    control(page, "to").press("Tab")
    assert control(page, "to").input_value() == "0:05.2"
    control(page, "Own settings").check()
    change(page, "Noise removal", "0.5")
    with page.expect_event("dialog") as dialog:
        control(page, "Own settings").uncheck()
    assert "clip.mp4" in dialog.value.message


@pytest.mark.slow
def test_on_a_phone_the_picture_stays_above_the_sliders(page):
    page.set_viewport_size({"width": 390, "height": 844})
    open_source(page, "clip.mp4")
    control(page, "Block removal").scroll_into_view_if_needed()
    picture = box(page, "#viewer")
    assert picture["y"] >= 0 and picture["y"] + picture["height"] <= control(page, "Block removal").bounding_box()["y"]
