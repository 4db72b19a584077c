"""A folder as a whole and in part: search, selection, true totals, and a batch that is paused and cancelled."""

import re

import pytest
from PIL import Image

from tests.support.browser import button, control, job, shown_in, slow_jobs, until
from tests.support.media_files import sample_image

pytestmark = pytest.mark.browser


def open_folder(page, name, files):
    control(page, "Model").select_option("none")
    control(page, "Resolution").select_option("x1")
    page.get_by_label("Path of a file").fill(name)
    button(page, "Open").click()
    shown_in(page.locator("#file-count"), f"{files} file")


def write_album(folder, files):
    folder.mkdir()
    for number in range(files):
        Image.new("RGB", (16 + number % 7, 16)).save(folder / f"{'Été' if number % 50 == 9 else 'IMG'} {number:03}.jpg")


def row(page, number):
    return page.locator("#files .file", has_text=f" {number:03}.jpg")


def read_selected(page):
    return [int(name[4:7]) for name in page.locator("[aria-selected=true] .file-name").all_text_contents()]


@pytest.mark.slow
def test_files_are_selected_as_in_a_file_manager_and_restore_takes_the_selection(page, films):
    write_album(films / "album", 250)
    open_folder(page, "album", 250)
    shown_in(page.locator("#total"), "Makes up to 250 photographs")
    control(page, "Search the open files").fill("img")
    row(page, 1).click()
    row(page, 4).click(modifiers=["Shift"])
    row(page, 2).click(modifiers=["Meta"])
    assert read_selected(page) == [1, 3, 4]
    steps = {
        "ArrowDown": [3],
        "Shift+ArrowDown": [3, 4],
        "Control+ArrowDown": [3, 4],
        "Space": [3, 4, 5],
        "Shift+Home": [0, 1, 2, 3, 4, 5],
        "End": [249],
        "Escape": [],
    }
    for key, selected in steps.items():
        page.keyboard.press(key)
        assert read_selected(page) == selected, key
    assert page.locator("#files [tabindex='0']").count() == 2 and page.locator("#files .file").count() < 245
    page.keyboard.press("Control+a")
    assert page.locator("#selection-count").inner_text() == "245 selected"
    page.keyboard.press("Escape")

    control(page, "Search the open files").fill("nothing")
    assert page.locator("#file-count").inner_text() == "0 of 250 files" and page.locator("#restore").is_disabled()
    control(page, "Search the open files").fill("ete")
    assert page.locator("#restore").inner_text() == "Restore 5 files"
    for name in ("Été 059.jpg", "Été 209.jpg"):
        control(page, f"Select {name}").check()
    control(page, "Search the open files").fill("123 IMG")
    control(page, "Select IMG 123.jpg").check()
    assert page.locator("#selection-count").inner_text() == "3 selected, 2 hidden"
    shown_in(page.locator("#total"), "Makes 3 photographs")
    button(page, "Restore 3 files").click()
    shown_in(page.locator("#total"), "3 files finished earlier")
    made = sorted(path.name for path in (films / "Restored/album").glob("*.jpg"))
    assert made == ["IMG 123.jpg", "Été 059.jpg", "Été 209.jpg"]
    button(page, "Clear finished").click()


def test_a_batch_is_paused_cancelled_and_retried_with_true_totals(page, films):
    write_album(films / "batch", 64)
    open_folder(page, "batch", 64)
    with slow_jobs(films):
        page.locator("#restore").click()
        button(page, "Pause all").click()
        until(page, "!/Checking/.test(document.querySelector('#restore').textContent)")
        counts = page.locator("#queue-count")
        shown_in(counts, re.compile(r"^(\d+ done, )?\d+ paused$"))
        shown_in(page.locator("#total"), re.compile(r"\d\d files still in the queue"))
        assert not re.search("NaN|Makes [1-9]|Takes", page.locator("#total").inner_text())
        button(page, "Cancel all").click()
        shown_in(counts, re.compile(r"^(\d+ done, )?\d+ cancelled$"))
    button(page, "Retry IMG 063.jpg").click()
    shown_in(job(page, "IMG 063.jpg"), "took")
    button(page, "Clear finished").click()
    page.locator("#jobs").wait_for(state="hidden")


def test_an_image_sequence_is_called_so_and_restored_once(page, films):
    (films / "shot").mkdir()
    for number in range(3):
        Image.fromarray(sample_image(0, 16, 24)).save(films / f"shot/{number}.png")
    open_folder(page, "shot", 1)
    shown_in(page.locator("#total"), "Makes 1 image sequence")
    page.locator("#restore").click()
    shown_in(page.locator("#total"), "1 file finished earlier")
    shown_in(page.locator("#plan-text"), "saved earlier as shot_x1")
    with page.expect_response("**/api/restore") as answer:
        page.locator("#restore").click()
    assert [row["state"] for row in answer.value.json()["jobs"]] == ["done"]
    assert [path.name for path in films.glob("shot_*")] == ["shot_x1"]
