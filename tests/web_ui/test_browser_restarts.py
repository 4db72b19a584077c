"""The command itself in a browser, started again and again: nothing is forgotten, and nothing is made twice."""

import os
import shlex
import shutil
import tarfile

import pytest
from PIL import Image

from cli.web_ui.entries import read_entry
from cli.web_ui.takeover import hash_folders
from tests.releases.write_settings import CHOICES, MEMORY, PRESET
from tests.support.browser import (
    LONG_MS,
    ROOT,
    button,
    command_has,
    control,
    job,
    launch_gui,
    looking,
    read_redirect,
    reload,
    running_gui,
    shown_in,
    start,
    until,
)
from tests.support.media_files import read_times, sample_image, write_video

pytestmark = pytest.mark.browser


@pytest.fixture
def home(tmp_path):
    for name in ("Videos/Family", "Desktop", "elsewhere"):
        (tmp_path / "home" / name).mkdir(parents=True)
    return tmp_path / "home"


def open_path(page, path, files):
    page.get_by_label("Path of a file").fill(str(path))
    button(page, "Open").click()
    until(page, f"document.querySelectorAll('#files :is([data-state=planned], [data-state=failed])').length == {files}")


def list_results(folder):
    return sorted(path.relative_to(folder).as_posix() for path in folder.rglob("*.*") if ".report" not in path.parts)


def unpack_queue(release, home):
    """Fill a home folder with the half-finished queue of a release, and return the queue's folder."""
    with tarfile.open(ROOT / f"tests/releases/half_queued_{release}.tar.gz") as archive:
        archive.extractall(home, filter="data")
    (queue,) = (home / ".local/state/osediff/page").glob("*/")
    for entry in queue.glob("[0-9]*.json"):
        entry.write_text(entry.read_text().replace("HOME", str(home)))
        stored = read_entry(entry)
        os.utime(stored.request.source, ns=(0, stored.stamp[1]))  # an archive rounds it
    return queue


@pytest.mark.ci_cases("0.10.0")
@pytest.mark.parametrize("release", ["0.10.0", "0.11.0", "0.12.0", "0.13.0", "0.14.0"])
def test_the_queue_and_the_settings_of_a_release_are_kept(chromium, home, release):
    unpack_queue(release, home)
    for place in (home / MEMORY, home / PRESET):
        place.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(ROOT / "tests/releases" / release / "settings" / place.name, place)

    with running_gui(home, home / "elsewhere") as address, looking(chromium, address) as page:
        shown_in(page.locator("#queue-count"), "3 done", LONG_MS)
        button(page, "Log b.mp4").click()
        assert "60 frames, 36 of them made" in job(page, "b.mp4").inner_text()
        assert {label: control(page, label).input_value() for label in CHOICES} == CHOICES
        assert control(page, "Noise removal").input_value() == "0.4"
        assert control(page, "For a TV").is_checked()
        assert page.locator("option:checked", has_text="Family tapes").count() == 1
    assert len(read_times(home / "Videos/Restored/Family/b.mp4")) == 60


@pytest.mark.slow
def test_a_queue_that_0_9_0_left_half_done_goes_on_from_another_folder(chromium, home):
    queue = unpack_queue("0.9.0", home)
    family = home / "Family"
    queue.rename(queue.with_name(hash_folders(family, family)))

    with running_gui(home, home / "elsewhere") as address, looking(chromium, address) as page:
        shown_in(page.locator("#queue-count"), "3 done", LONG_MS)
        button(page, "Log b.mp4").click()
        assert "60 frames, 36 of them made" in job(page, "b.mp4").inner_text()
        button(page, "Clear finished").click()
        page.locator("#jobs").wait_for(state="hidden")
    assert len(read_times(family / "Restored/b.mp4")) == 60

    with running_gui(home, home) as address, looking(chromium, address) as page:
        open_path(page, family, 3)
        shown_in(page.locator("#total"), "3 files finished earlier")
        shown_in(page.locator("#plan-text"), "Family/Restored/a.jpg")
        start(page)
        shown_in(page.locator("#queue-count"), "3 done")
    assert not (home / "Videos/Restored").exists()


@pytest.mark.slow
def test_the_icon_finds_the_queue_settings_and_both_kept_results_of_a_start_elsewhere(chromium, home, tmp_path):
    family = home / "Videos/Family"
    Image.fromarray(sample_image(0)).save(family / "print.jpg")
    write_video(family / "tape.mkv", [2560 * number for number in range(400)], rate=5, size=(16, 16))
    (checkout := tmp_path / "checkout").mkdir()
    with launch_gui(home, checkout, "--shortcut") as process:
        assert process.wait() == 0
    icon = shlex.split((home / "Desktop/osediff-video.desktop").read_text().partition("Exec=")[2].splitlines()[0])

    with running_gui(home, checkout) as address, looking(chromium, address) as page:
        open_path(page, family / "print.jpg", 1)
        start(page)
        shown_in(job(page, "print.jpg"), "Standard, took", LONG_MS)
        control(page, "Model").select_option(label="Fast")
        start(page)
        button(page, "Keep both").click()
        shown_in(job(page, "print (Fast).jpg"), "Fast, took", LONG_MS)
        open_path(page, family / "tape.mkv", 2)
        start(page)
        button(page, "Pause tape.mp4").click()
        shown_in(job(page, "tape.mp4"), "paused")

    with running_gui(home, home, *icon[icon.index("gui") + 1 :]) as address, looking(chromium, address) as page:
        assert read_redirect(home).startswith(f"{address}/?code=")
        shown_in(page.locator("#queue-count"), "2 done, 1 paused")
        assert page.locator("#output-folder").inner_text() == "Results go to ~/Videos/Restored"
        assert control(page, "Model").input_value() == "lite-x2-small"
        open_path(page, "~/Videos/Family/print.jpg", 1)
        for model, name in (("Fast", "print (Fast).jpg"), ("Standard", "print.jpg")):
            control(page, "Model").select_option(label=model)
            shown_in(page.locator("#plan-text"), f"Restored/Family/{name}")
            shown_in(page.locator("#total"), "1 file finished earlier")
            assert page.locator("#files .earlier").inner_text() == "Restored"
            with page.expect_response("**/api/restore") as answer:
                start(page)
            assert len(answer.value.json()["jobs"]) == 3
        button(page, "Cancel tape.mp4").click()
        shown_in(job(page, "tape.mp4"), "cancelled")
    assert list_results(home / "Videos/Restored") == [
        "Family/print (Fast).jpg",
        "Family/print.jpg",
        "restore-report.html",
    ]
    assert not list(checkout.iterdir())


@pytest.mark.slow
def test_a_hint_leaves_its_file_attached_and_a_bad_file_keeps_its_name(chromium, home):
    family = home / "Videos/Family"
    write_video(family / "a tape.mkv", [0, 512], size=(480, 720), codec="ffv1")
    Image.fromarray(sample_image(0)).save(family / "b.jpg")
    (family / "cut <b>.mov").write_bytes(b"no video" * 100)

    with running_gui(home, family) as address, looking(chromium, address) as page:
        open_path(page, family, 3)
        page.locator("#files .file", has_text="a tape").click()
        button(page, "Use 16:9").click()
        shown_in(page.locator("#files .own"), "Aspect ratio")
        page.locator("#files .file", has_text="b.jpg").click()
        control(page, "Model").select_option(label="Fast")
        page.locator("#files .file", has_text="a tape").click()
        reload(page)
        command_has(page, "--aspect 16:9")
        assert "--model fast" in page.locator("#command").input_value()
        assert not page.locator("#own-settings").is_checked()
        button(page, "Close a tape.mkv").click()
        for _ in range(2):
            with page.expect_response("**/api/restore"):
                start(page)
            shown_in(page.locator("#total"), "cut <b>.mov cannot be restored")
            shown_in(page.locator("#queue-count"), "1 done", LONG_MS)
        assert page.locator("#queue .name").all_inner_texts() == ["b.jpg"]

    Image.fromarray(sample_image(1)).save(family / "c.jpg")
    with running_gui(home, home) as address, looking(chromium, address) as page:
        assert control(page, "Aspect ratio").input_value() == "none"
        open_path(page, family / "c.jpg", 1)
        start(page)
        shown_in(page.locator("#queue-count"), "2 done", LONG_MS)
        page.goto(f"{address}/{page.locator('#report').get_attribute('href')}")
        shown_in(page.locator("li.failed"), "Family/cut <b>.mov: not a video")


@pytest.mark.slow
@pytest.mark.parametrize("has_own_settings", [False, True])
def test_a_hint_can_be_undone_after_its_result_is_made(chromium, home, has_own_settings):
    write_video(home / "tape.mkv", [0, 512], size=(480, 720), codec="ffv1")
    with running_gui(home, home) as address, looking(chromium, address) as page:
        control(page, "Model").select_option(label="Resize only")
        open_path(page, "tape.mkv", 1)
        page.locator("#own-settings").set_checked(has_own_settings)
        button(page, "Use 16:9").click()
        command_has(page, "--aspect 16:9")
        with page.expect_response(lambda answer: answer.url.endswith("/plan") and answer.json()["followed"]):
            start(page)
        shown_in(page.locator("#total"), "1 file finished earlier")
        control(page, "Aspect ratio").select_option("none")
        shown_in(page.locator("#total"), "1 file restored earlier with other settings")


@pytest.mark.slow
def test_open_files_are_planned_again_when_the_output_drive_is_back(chromium, home):
    Image.fromarray(sample_image(0)).save(home / "print.jpg")
    drive = home / "elsewhere"
    with running_gui(home, home, "-o", drive) as address, looking(chromium, address) as page:
        drive.rmdir()
        with page.expect_response("**/api/output/check"):
            open_path(page, "print.jpg", 1)
        shown_in(page.locator("#plan-text"), "connect its drive")
        drive.mkdir()
        shown_in(page.locator("#total"), "Makes 1 photograph")
        assert page.locator("#restore").is_enabled()
