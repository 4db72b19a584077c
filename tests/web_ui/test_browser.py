"""The web UI as a workplace, in a real browser: layout, preview, zoom, several files, the queue and its results."""

import numpy as np
import pytest
from PIL import Image

from osediff_video import probe
from osediff_video.job.folder import job_folder
from tests.support.browser import (
    LONG_MS,
    box,
    button,
    clear,
    control,
    drag,
    job,
    looking,
    open_source,
    reload,
    shown_in,
    slow_jobs,
    start,
    until,
)
from tests.support.media_files import read, read_times, sample_image, write_video

pytestmark = pytest.mark.browser
VIDEOS = "['.after', '.before'].map((side) => document.querySelector(side + ' video'))"


def playing(page):
    until(page, f"{VIDEOS}.every((video) => video.videoWidth && video.currentTime > 0.1)", LONG_MS)


def paused_times(page):
    button(page, "Pause").click()
    until(page, f"{VIDEOS}.every((video) => video.paused && !video.seeking)")
    return page.evaluate(f"{VIDEOS}.map((video) => video.currentTime)")


@pytest.mark.slow
def test_a_preview_plays_in_sync_is_saved_as_shown_and_goes_stale(page, films):
    page.locator("#file-input").set_input_files(films / "clip.mp4")
    shown_in(page.locator("#summary"), "256x144, H.264 MP4, 25")
    assert page.locator("#command").input_value().startswith("osediff-video upscale clip.mp4 -o ")
    until(page, "[...document.querySelectorAll('#strip img')].filter((image) => image.naturalWidth).length === 12")
    page.get_by_label("End of the selection").fill("2.1")
    button(page, "Preview").click()
    playing(page)
    assert page.evaluate(f"{VIDEOS}[0].duration") == pytest.approx(0.4, abs=0.01)
    after, before = paused_times(page)
    assert after == before and not page.locator("#stale").is_visible()

    page.get_by_label("Playback position").fill("0.55")
    until(page, f"{VIDEOS}.every((video) => !video.seeking)")
    with page.expect_download() as download:
        button(page, "Save frame").click()
    assert download.value.suggested_filename == "clip_1.92s.png"
    (films / "shown.mp4").write_bytes(page.request.get(page.evaluate(f"{VIDEOS}[0].src")).body())
    saved = np.asarray(Image.open(download.value.path()).convert("RGB"), int)
    assert np.argmin([np.abs(saved - frame.image).mean() for frame in read(films / "shown.mp4")]) == 6

    control(page, "Preset").select_option("archive")
    page.locator("#stale").wait_for()
    control(page, "Preset").select_option("none")
    page.locator("#stale").wait_for(state="hidden")

    page.get_by_text("Multi-frame still").click()
    button(page, "Make still").click()
    shown_in(page.locator("#result"), "clip_at_1.92s.png", LONG_MS)
    until(page, "document.querySelector('.after img').naturalWidth === 256")


def test_the_wipe_zooms_and_pans_both_pictures_alike(page, films):
    Image.fromarray(sample_image(0, 96, 160)).save(films / "photo.png")
    control(page, "Model").select_option("none")
    open_source(page, "photo.png", "x4")
    assert control(page, "Image type").is_visible() and not control(page, "Codec").is_visible()
    button(page, "Preview").click()
    page.locator("#wipe").wait_for(timeout=LONG_MS)
    until(page, "document.querySelector('.before img').naturalWidth === 640")
    assert box(page, ".after img")["width"] > 640 and button(page, "Fit").get_attribute("aria-pressed") == "true"
    button(page, "100%").click()
    assert box(page, ".after img")["width"] == 640
    button(page, "200%").click()
    first, view = box(page, ".after img"), box(page, "#view")
    drag(page, view["x"] + 200, view["y"] + 200, view["x"] + 150, view["y"] + 200)
    assert (first["width"], box(page, ".after img")["x"]) == (1280, first["x"] - 50)
    assert box(page, ".before img") == box(page, ".after img")
    assert page.locator("#wipe").get_attribute("aria-valuenow") == "50"
    drag(page, view["x"] + view["width"] / 2, view["y"] + 200, view["x"] + view["width"] / 4, view["y"] + 200)
    assert page.locator("#wipe").get_attribute("aria-valuenow") == "25"
    button(page, "Side by side").click()
    assert box(page, ".before")["x"] + box(page, ".before")["width"] <= box(page, ".after")["x"]


def test_the_sample_takes_two_clicks_and_everything_fits_the_screen(page, films):
    button(page, "Try a sample").click()
    shown_in(page.locator("#summary"), "1920x1080")
    for name in ("denoise", "deblur", "dehalo", "deblock"):  # it has every kind of damage
        assert float(page.locator(f"[name={name}] + output").inner_text()) >= 0.2
    control(page, "Model").select_option(label="Fast")
    control(page, "Resolution").select_option("x1")
    start(page, "sample_x1")
    shown_in(job(page, "sample_x1.mp4"), "640x360, H.264, ", LONG_MS)
    assert len(read_times(films / "Restored/sample_x1.mp4")) == 24
    for selector in ("#view", "[name=name]", "#summary", "#restore", "#queue li"):
        place = box(page, selector)
        assert place["y"] >= 0 and place["y"] + place["height"] <= 768, selector
    assert page.evaluate("document.documentElement.scrollHeight") == 768 and box(page, "#view")["height"] > 400
    assert box(page, "[name=name]")["y"] + 26 <= box(page, "#go")["y"]
    page.set_viewport_size({"width": 420, "height": 800})
    assert page.evaluate("document.documentElement.scrollWidth") == 420
    button(page, "Compare sample_x1.mp4").click()
    until(page, "document.querySelector('#view').getBoundingClientRect().top > 0")
    assert page.evaluate("document.documentElement.scrollWidth") == 420
    clear(page, "sample_x1.mp4")


@pytest.mark.slow
def test_a_job_is_paused_survives_a_reload_and_its_result_plays_beside_the_source(page, films):
    control(page, "Model").select_option("none")
    open_source(page, "clip.mp4")
    row = job(page, "clip_x2.mp4")
    with slow_jobs(films, from_frame=101):
        start(page, "clip_x2")
        until(page, "/left.*frame 1[01]\\d.*output about/s.test(document.querySelector('#jobs').textContent)", LONG_MS)
        button(page, "Pause clip_x2.mp4").click()
        shown_in(row, "100 frames finished")
    reload(page)
    shown_in(row, "100 frames finished")
    shown_in(page.locator("#summary"), "128x72")  # the source and the settings are back
    button(page, "Resume clip_x2.mp4").click()
    button(page, "Log clip_x2.mp4").click(timeout=LONG_MS)
    assert all(
        words in row.inner_text() for words in ("30 of them made", "130 of 130", str(films / "Restored/clip_x2.mp4"))
    )
    shown_in(page.locator("#total"), "1 file finished earlier")
    button(page, "Compare clip_x2.mp4").click()
    playing(page)
    assert page.evaluate(f"{VIDEOS}.map((video) => video.videoWidth)") == [128, 64]
    button(page, "100%").click()
    assert box(page, ".after video")["width"] == box(page, ".before video")["width"] == 128
    with page.expect_download() as download:
        row.get_by_role("link").click()
    assert download.value.suggested_filename == "clip_x2.mp4"
    assert download.value.path().read_bytes() == (films / "Restored/clip_x2.mp4").read_bytes()
    clear(page, "clip_x2.mp4")
    assert (films / "Restored/clip_x2.mp4").is_file()


def test_several_dropped_files_are_queued_in_a_codec_that_the_browser_cannot_play(page, films, tmp_path):
    data = list(write_video(tmp_path / "short.mp4", [512 * n for n in range(12)], size=(36, 64)).read_bytes())
    dropped = page.evaluate_handle(
        """(data) => { const transfer = new DataTransfer();
        for (const name of ['a.mp4', 'b.mp4']) transfer.items.add(new File([new Uint8Array(data)], name));
        return transfer; }""",
        data,
    )
    control(page, "Model").select_option("none")
    page.dispatch_event("#viewer", "drop", {"dataTransfer": dropped})
    control(page, "Resolution").select_option("x2")
    control(page, "Codec").select_option("ffv1")
    control(page, "File type").select_option(".mkv")
    button(page, "Restore 2 files").click()
    shown_in(job(page, "b.mkv"), "128x72, FFV1", LONG_MS)
    assert probe(films / "Restored/a.mkv").info.codec == "ffv1"
    button(page, "Compare a.mkv").click()
    page.locator("#excerpt").wait_for(timeout=LONG_MS)
    playing(page)
    clear(page, "a.mkv")
    clear(page, "b.mkv")


@pytest.mark.slow
def test_the_handles_stand_on_the_strip_and_a_trimmed_result_lines_up_with_its_source(page, films):
    control(page, "Model").select_option("none")
    open_source(page, "clip.mp4", "x1")
    strip, selection = box(page, "#strip"), box(page, "#selection")
    middle = strip["y"] + strip["height"] / 2
    drag(page, selection["x"] - 5, middle, strip["x"] + strip["width"] * 1.5 / 5.2 - 5, middle)
    assert page.locator("#start-time").input_value() == "0:01.5"
    page.locator("#end-time").fill("0:02,1")
    page.get_by_label("Restore only the selection").check()
    start(page, "clip_x1")
    button(page, "Compare clip_x1.mp4").click(timeout=LONG_MS)
    playing(page)
    after, before = paused_times(page)
    assert before - after == pytest.approx(1.5, abs=0.001) and len(read_times(films / "Restored/clip_x1.mp4")) == 16
    clear(page, "clip_x1.mp4")


@pytest.mark.slow
def test_a_job_is_cancelled_from_another_tab(page, chromium, served, films):
    open_source(page, "clip.mp4", "x3")
    with slow_jobs(films), looking(chromium, served) as other:
        start(page, "clip_x3")
        shown_in(job(page, "clip_x3.mp4"), "running")
        start(page)
        shown_in(page.locator("#start-error"), "clip_x3.mp4: is in the queue already")
        button(other, "Cancel clip_x3.mp4").click()
        clear(other, "clip_x3.mp4")
    job(page, "clip_x3.mp4").wait_for(state="detached")
    for _ in range(600):  # the model may be loading: it stops at its first frame
        if not job_folder(films / "Restored/clip_x3.mp4").exists():
            break
        page.wait_for_timeout(50)
    assert not (films / "Restored/clip_x3.mp4").exists() and not job_folder(films / "Restored/clip_x3.mp4").exists()


@pytest.mark.slow
def test_the_keyboard_and_a_screen_reader_find_everything(page):
    open_source(page, "clip.mp4", "x4")  # which no other test has finished
    unnamed = page.evaluate(
        """[...document.querySelectorAll('button, input, select, textarea, video, progress, [role=slider]')]
        .filter(e => e.checkVisibility() && !(e.ariaLabel || e.innerText || e.labels?.length))
        .map(e => e.outerHTML.slice(0, 200))"""
    )
    assert not unnamed
    page.get_by_label("Start of the selection").press("ArrowRight")
    assert page.locator("#start-time").input_value() == "0:01.8"
    seen = set()
    for _ in range(45):
        page.keyboard.press("Tab")
        seen.add(page.evaluate("(e => e.ariaLabel || e.innerText)(document.activeElement)"))
    assert {"End of the selection", "Preview", "Restore 1 file"} <= seen
