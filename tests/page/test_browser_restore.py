"""The list of files, hints that concern one file, and the Restore button, in a browser."""

import numpy as np
import pytest
from PIL import Image

from tests.support.browser import (
    LONG_MS,
    MARKUP,
    button,
    command_has,
    control,
    job,
    open_source,
    shown_in,
    unfold,
    until,
)
from tests.support.media_files import sample_image, write_video

pytestmark = pytest.mark.browser


def open_folder(page, name, count):
    page.get_by_label("Path of a file").fill(name)
    button(page, "Open").click()
    shown_in(page.locator("#file-count"), f"{count} files")


def test_a_hint_changes_only_its_file(page, films):
    write_video(films / "tape.mkv", [0, 512], size=(480, 720), codec="ffv1")
    open_source(page, "tape.mkv")
    button(page, "Use 4:3").click()
    command_has(page, "--aspect 4:3")
    button(page, "Use preset").click()
    command_has(page, "--preset-file vhs")
    open_source(page, "clip.mp4")
    command_has(page, "clip.mp4")
    assert page.locator("#command").input_value().endswith("--scale 2")


def test_the_model_list_starts_with_three_choices(page):
    shown = page.locator("[name=model] > option")
    assert [text.split()[0] for text in shown.all_text_contents()] == ["Fast", "Standard", "Best", "More"]
    control(page, "Model").select_option(label="More models…")
    assert page.locator("[name=model] optgroup").get_attribute("hidden") is None
    assert control(page, "Model").input_value() == "auto"


def test_one_button_restores_videos_and_albums_and_results_are_not_reopened(page, films, served):
    (films / "Family/Album").mkdir(parents=True)
    write_video(films / "Family" / MARKUP, [0, 512], size=(24, 32))
    for index in range(2):
        Image.fromarray(np.rot90(sample_image(0), index)).save(films / f"Family/Album/{index}.jpg")
    control(page, "Model").select_option(label="Fast")
    button(page, "Change the output folder").click()
    control(page, "Folder").fill("Family")
    button(page, "Use this folder").click()
    open_folder(page, "Family", 3)
    until(page, "[...document.querySelectorAll('#files img')].every((image) => image.naturalWidth > 4)")
    page.locator("#files .file", has_text="0.jpg").click()
    shown_in(page.locator("#plan-text"), "256x192")
    button(page, "Adjust").click()
    control(page, "Resolution").select_option("x2")
    shown_in(page.locator("#plan-text"), "128x96")
    button(page, "Restore 3 files").click()
    shown_in(job(page, "1.jpg"), "took", LONG_MS)
    for name, size in {"0.jpg": (128, 96), "1.jpg": (192, 256)}.items():
        with Image.open(films / "Family/Restored/Family/Album" / name) as image:
            assert image.size == size
    result = films / "Family/Restored/Family/Album/0.jpg"
    assert result.stat().st_mtime == (films / "Family/Album/0.jpg").stat().st_mtime
    button(page, "Close all").click()
    open_folder(page, "Family", 3)
    page.goto(f"{served}/{page.locator('#report').get_attribute('href')}")
    assert page.locator("h2").first.inner_text() == f"Family/{MARKUP}"
    until(page, "document.images.length === 6 && document.images[1].naturalWidth === 128")


def test_all_waiting_jobs_are_cancelled_at_once(page, films):
    (films / "tapes").mkdir()
    for number in range(3):
        (films / f"tapes/{number}.mp4").hardlink_to(films / "clip.mp4")
    open_folder(page, "tapes", 3)
    button(page, "Restore 3 files").click()
    shown_in(job(page, "0.mp4"), "running")
    button(page, "Cancel waiting").click()
    job(page, "1.mp4").wait_for(state="detached")
    button(page, "Cancel 0.mp4").click()
    job(page, "0.mp4").wait_for(state="detached")


def test_colour_and_faces_are_offered_for_photographs_and_tape_repairs_for_videos(page, films):
    Image.fromarray(sample_image(0)).save(films / "photo.png")
    unfold(page, "restoration")
    control(page, "Restore colour").fill("0.5")
    control(page, "Restore faces").select_option("auto")
    control(page, "Align colour").select_option("auto")
    control(page, "Remove dot crawl").check()
    open_source(page, "clip.mp4")
    command_has(page, "--restore-color 0.5 --faces auto --chroma-shift auto --dedot")
    open_source(page, "photo.png")
    command_has(page, "photo.png")
    assert page.locator("#command").input_value().endswith("--restore-color 0.5 --faces auto")
    assert control(page, "Remove dot crawl").is_hidden()
