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
    slow_jobs,
    start,
    unfold,
    until,
)
from tests.support.media_files import sample_image, write_video

pytestmark = pytest.mark.browser
SHOWS_WHOLE_CHOICE = """(list) => {
  const copy = list.cloneNode();
  copy.append(list.selectedOptions[0].cloneNode(true));
  copy.style = 'position: absolute; width: auto';
  list.after(copy);
  const needed = copy.offsetWidth;
  copy.remove();
  return needed <= list.offsetWidth;
}"""


def open_folder(page, name, count):
    page.get_by_label("Path of a file").fill(name)
    button(page, "Open").click()
    shown_in(page.locator("#file-count"), f"{count} files")


@pytest.mark.slow
def test_a_hint_changes_only_its_file(page, films):
    write_video(films / "tape.mkv", [0, 512], size=(480, 720), codec="ffv1")
    control(page, "Model").select_option("none")
    open_source(page, "tape.mkv")
    button(page, "Use 16:9").click()
    command_has(page, "--aspect 16:9")
    open_source(page, "clip.mp4")
    command_has(page, "clip.mp4")
    assert "--aspect" not in page.locator("#command").input_value()


@pytest.mark.slow
def test_the_settings_the_summary_and_the_preview_show_the_one_plan(page, films):
    write_video(films / "pal.mkv", [0, 512], size=(576, 720), codec="ffv1")
    control(page, "Model").select_option(label="Fast")
    open_source(page, "pal.mkv", "auto")
    shown_in(page.locator("#plan-text"), "upscale to 1440x1080; save as Restored/pal.mp4")
    shown_in(page.locator("#output-format"), "1440x1080")
    shown_in(page.locator("#total"), "are free")
    assert page.locator("#queue li", has_text="pal").count() == 0
    assert page.locator("button.primary:visible").all_inner_texts() == ["Restore 1 file"]
    chosen = page.locator("#settings option:checked").all_text_contents()
    assert {"Auto: 1080p", "4:3 if SD and unknown", "Auto: MP4"} <= set(chosen)
    assert chosen[0].startswith("Auto: Tape")
    assert control(page, "Preset").evaluate(SHOWS_WHOLE_CHOICE)
    control(page, "Live preview").check()
    until(page, "document.querySelector('.after img').naturalWidth === 1440", LONG_MS)
    control(page, "Live preview").uncheck()

    unfold(page, "output")
    control(page, "Keep file date").uncheck()  # a choice of the plan, back to the option's default
    until(page, "!document.querySelector('#command').value.includes('--keep-date')")
    control(page, "Preset").select_option("dvd")
    command_has(page, "--preset-file dvd --model fast")
    button(page, "Reset").click()
    command_has(page, "--preset-file vhs")
    assert control(page, "Keep file date").is_checked()


@pytest.mark.slow
def test_another_model_asks_to_replace_or_keep_both_and_a_bad_file_is_not_queued(page, films):
    (films / "two").mkdir()
    Image.fromarray(sample_image(0)).save(films / "two/a.png")
    (films / "two/z.mp4").write_bytes(b"no video" * 100)
    result = films / "Restored/two/a.png"
    open_folder(page, "two", 2)
    shown_in(page.locator("#total"), "z.mp4 cannot be restored")
    button(page, "Restore 1 file").click()
    shown_in(job(page, "a.png"), "took", LONG_MS)
    assert job(page, "z.mp4").count() == 0
    first = result.read_bytes()
    button(page, "Close z.mp4").click()
    control(page, "Model").select_option(label="Fast")
    start(page)
    shown_in(page.locator("#earlier-list"), "a.png was restored earlier with other options (model Standard")
    button(page, "Keep both").click()
    shown_in(job(page, "a (Fast).png"), "Fast, took", LONG_MS)
    assert result.read_bytes() == first
    control(page, "Resolution").select_option("x2")
    start(page)
    button(page, "Replace").click()
    shown_in(job(page, "a.png"), "128x96", LONG_MS)
    assert result.read_bytes() != first
    assert (films / "Restored/restore-report.html").read_text().count("Model: Fast") == 2


def test_a_folder_of_frames_can_be_opened_as_photographs(page, films):
    (films / "burst").mkdir()
    for number in range(3):
        Image.fromarray(sample_image(0)).save(films / f"burst/{number}.png")
    open_source(page, "burst")
    shown_in(page.locator("#total"), "Makes 1 image sequence")
    button(page, "Open as photographs").click()
    shown_in(page.locator("#total"), "Makes 3 photographs")


def test_the_model_list_starts_with_the_main_choices(page):
    shown = page.locator("[name=model] > option")
    assert [text.split()[0] for text in shown.all_text_contents()] == ["Fast", "Standard", "Best", "OSEDiff", "More"]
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
    page.locator("#folders").wait_for(state="hidden")  # while it is open, the fields behind it take no text
    open_folder(page, "Family", 3)
    until(page, "[...document.querySelectorAll('#files img')].every((image) => image.naturalWidth > 4)")
    page.locator("#files .file", has_text="0.jpg").click()
    shown_in(page.locator("#plan-text"), "256x192")
    page.locator("#own-settings").check()
    control(page, "Resolution").select_option("x2")
    shown_in(page.locator("#plan-text"), "128x96")
    button(page, "Restore all").click()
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
    with slow_jobs(films):
        button(page, "Restore 3 files").click()
        shown_in(job(page, "0.mp4"), "running")
        button(page, "Cancel waiting").click()
        shown_in(job(page, "1.mp4"), "cancelled")
        button(page, "Cancel 0.mp4").click()
        shown_in(job(page, "0.mp4"), "cancelled")


@pytest.mark.slow
def test_colour_and_faces_are_offered_for_photographs_and_tape_repairs_for_videos(page, films):
    Image.fromarray(sample_image(0)).save(films / "photo.png")
    unfold(page, "restoration")
    control(page, "Restore colour").fill("0.5")
    control(page, "Align colour").select_option("auto")
    control(page, "Remove dot crawl").check()
    open_source(page, "clip.mp4")
    command_has(page, "--restore-color 0.5 --chroma-shift auto --dedot")
    open_source(page, "photo.png")
    command_has(page, "photo.png")
    assert page.locator("#command").input_value().endswith("--restore-color 0.5")
    assert control(page, "Remove dot crawl").is_hidden()
    control(page, "Restore faces").select_option("auto")
    page.get_by_text("models pull faces").locator("visible=true").first.wait_for()
