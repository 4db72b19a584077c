"""The live preview, playing the source, folders and presets in a browser. Requests are held to see the time between."""

import io
import os

import pytest
from PIL import Image

from osediff_video import Encoding, probe, upscale
from tests.support.browser import (
    LONG_MS,
    MARKUP,
    button,
    clear,
    command_has,
    control,
    job,
    open_source,
    reload,
    shown_in,
    start,
    until,
)

pytestmark = pytest.mark.browser


def hold(page, path):
    """Hold the next request to a path, and return a function that waits for it and returns its route."""
    held = []
    page.route(f"**/{path}", lambda route: held.append(route), times=1)

    def wait():
        for _ in range(1500):
            if held:
                return held[0]
            page.wait_for_timeout(20)
        raise AssertionError(f"{path} was not requested")

    return wait


def test_the_live_frame_follows_the_settings_and_nothing_outdated_looks_current(page):
    control(page, "Model").select_option("none")
    open_source(page, MARKUP)
    control(page, "Live preview").check()
    until(page, "document.querySelector('.before img').naturalWidth === 128")
    plan, frame = hold(page, "api/plan"), hold(page, "preview/frame")
    control(page, "Resolution").select_option("x3")
    assert "128x72" not in page.locator("#summary").inner_text() and page.locator("#updating").is_visible()
    plan().continue_()
    overtaken, latest = frame(), hold(page, "preview/frame")
    control(page, "Resolution").select_option("x4")
    overtaken.continue_()
    latest()
    assert page.locator("#updating").is_visible()
    latest().continue_()
    page.locator("#updating").wait_for(state="hidden")
    until(page, "document.querySelector('.after img').naturalWidth === 256")

    button(page, "100%").click()
    frame = hold(page, "preview/frame")
    open_source(page, "clip.mp4", "x4")
    assert page.locator("#wipe").is_hidden() and button(page, "Fit").get_attribute("aria-pressed") == "true"
    frame().fulfill(json={"error": "not enough memory"})
    shown_in(page.locator("#live-error"), "not enough memory")
    button(page, "Play source").click()
    until(page, "(video => video.duration > 5 && video.currentTime > 1.7)(document.querySelector('.after video'))")


def test_a_source_that_the_browser_cannot_play_is_converted_and_blank_until_then(page, films, served):
    upscale(films / MARKUP, films / "tape.mkv", model="none", scale=1, encoding=Encoding("ffv1"))
    control(page, "Model").select_option("none")
    control(page, "File type").select_option(".mp4")
    open_source(page, "tape.mkv")
    button(page, "Play source").click()
    until(page, "document.querySelector('.after video').currentTime > 0")
    start(page)
    excerpt = hold(page, "excerpt")
    button(page, "Compare tape.mp4").click()
    excerpt()
    until(page, "document.querySelector('.after video').readyState > 1")
    view = Image.open(io.BytesIO(page.locator("#view").screenshot())).convert("L")
    source, result = (view.getpixel((view.width // 2 + x, view.height // 2)) for x in (-40, 40))
    assert source == 0 < result
    excerpt().abort()
    (films / "letter.txt").write_text("private")
    assert all(page.request.get(f"{served}/video?path={path}").status == 404 for path in ("letter.txt", "../a.mp4"))


@pytest.mark.slow
@pytest.mark.parametrize("count", [3, pytest.param(1000, marks=pytest.mark.slow)])
def test_a_folder_opens_and_is_queued_with_settings_by_file(page, films, count):
    (folder := films / f"<b>{count} tapes").mkdir()
    for number in range(count):
        os.link(films / MARKUP, folder / f"{number:03}.mp4")
    control(page, "Model").select_option("none")
    control(page, "Resolution").select_option("x1")
    button(page, "Change the output folder").click()
    control(page, "Folder").fill("..")
    button(page, "Use this folder").click()
    shown_in(page.locator("#folders-error"), "outside")
    control(page, "Folder").fill(f"{folder.name}/done")
    button(page, "Use this folder").click()
    button(page, "Open folder").click()
    button(page, folder.name).click()
    button(page, "Open this folder").click()
    shown_in(page.locator("#restore"), f"{count} files")
    page.locator("#own-settings").check()
    page.locator("[name=size]").select_option("x2")
    page.locator("#files li:nth-child(2) button").first.click()
    assert page.locator("[name=size]").input_value() == "x1"

    button(page, "Restore all").click()
    page.locator("#close-all").click()
    shown_in(job(page, "002.mp4"), "took")
    results = folder / "done/Restored" / folder.name
    assert [probe(results / f"00{number}.mp4").info.width for number in range(3)] == [128, 64, 64]
    if count > 3:
        button(page, "Cancel waiting").click()
    clear(page, "001.mp4")


@pytest.mark.slow
@pytest.mark.parametrize("count", [300, pytest.param(30_000, marks=pytest.mark.slow)])
def test_a_large_folder_opens_and_survives_a_reload(page, films, count):
    (folder := films / f"{count} photographs of the whole family, with all holidays and birthdays").mkdir()
    for number in range(count):
        Image.new("RGB", (16 + number % 7, 16)).save(folder / f"IMG_{number:05}.jpg")
    control(page, "Model").select_option("none")
    page.get_by_label("Path of a file").fill(folder.name)
    button(page, "Open").click()
    if count > 1000:
        shown_in(page.locator("#wait"), "files", LONG_MS)
    shown_in(page.locator("#file-count"), f"{count} files", LONG_MS)
    page.locator("#files").evaluate("list => list.scrollTop = list.scrollHeight")
    last = f"IMG_{count - 1:05}.jpg"
    page.locator("#files .file", has_text=last).click()
    control(page, "File name").fill("the last")
    control(page, "File name").press("Tab")
    reload(page)
    shown_in(page.locator("#file-count"), f"{count} files")
    shown_in(page.locator("#files [aria-current=true]"), last)
    command_has(page, "the last")
    assert page.locator("#files .file").count() <= 400
    button(page, f"Close {last}").click()
    shown_in(page.locator("#file-count"), f"{count - 1} files")


@pytest.mark.slow
def test_a_preset_changes_only_what_it_sets_and_a_saved_one_comes_back(page):
    control(page, "Frame rate").select_option("60")
    control(page, "Sharpening").fill("0.4")
    control(page, "Deinterlace").select_option("film")
    control(page, "Preset").select_option("web")
    button(page, "Save the settings as a preset").click()
    control(page, "Name of the preset").fill("Mine &amp; yours")
    button(page, "Save preset").click()
    page.locator("#save-preset").wait_for(state="hidden")
    control(page, "Preset").select_option("none")
    reload(page)
    control(page, "Preset").select_option(label="Mine &amp; yours")
    open_source(page, MARKUP)
    for words in ("--deblur 0.4", "--interpolate 60", "--preset-file web"):
        command_has(page, words)
    assert control(page, "Deinterlace").input_value() == "off"
    assert control(page, "Quality (CRF)").input_value() == "20"
