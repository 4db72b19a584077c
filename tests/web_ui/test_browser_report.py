"""The report of `restore` in a browser: its wipe and its zoom."""

import io

import numpy as np
import pytest
from PIL import Image

from osediff_video import read_frame, restore
from tests.support.browser import box, button, drag, is_failure, until
from tests.support.media_files import write_video

pytestmark = pytest.mark.browser


def shoot(page):
    return np.asarray(Image.open(io.BytesIO(page.locator(".viewer").screenshot())).convert("RGB"), int)


def test_the_wipe_is_aligned_and_the_zoom_shows_the_pixels_of_the_result(chromium, tmp_path):
    source = write_video(tmp_path / "<b> #1.mkv", [0], size=(240, 320), codec="ffv1")
    restored = restore(source, model="none", settings={"aspect": "2:1", "crop": "200x152+100+60", "size": "1200x608"})
    page = chromium.new_page(viewport={"width": 832, "height": 600})
    failures = []
    page.on("pageerror", lambda error: failures.append(str(error)))
    page.on("console", lambda message: failures.append(message.text) if is_failure(message) else None)
    page.goto(restored.page.as_uri())
    wipe = page.get_by_role("slider")
    wipe.press("End")
    before = shoot(page)
    wipe.press("Home")
    assert np.abs(before - shoot(page))[40:, 40:-40].mean() < 3

    button(page, "100%").click()
    until(page, "document.images[1].naturalWidth === 1200")
    stage = box(page, ".viewer")
    drag(page, stage["x"] + 100, stage["y"] + 50, stage["x"] + 700, stage["y"] + 350)
    page.keyboard.press("ArrowRight")
    assert box(page, ".before img") == box(page, ".after img")
    assert box(page, ".after img")["x"] == stage["x"] - 60
    shown = shoot(page)[60:260, 60:460]
    result = read_frame(restored.items[0].target)
    # the viewer may begin within a pixel, which the screenshot includes
    assert any(np.array_equal(shown, result[top : top + 200, 120:520]) for top in (59, 60))

    button(page, "Fit").click()
    stage = box(page, ".viewer")
    drag(page, stage["x"] + 100, stage["y"] + 50, stage["x"] + stage["width"] / 4, stage["y"] + 50)
    assert wipe.get_attribute("aria-valuenow") == "25"
    assert not failures
    page.close()


def test_the_clip_plays_once_it_is_in_view(chromium, tmp_path):
    restored = restore(write_video(tmp_path / "a.mkv", [0, 512, 1024]), model="none", settings={"scale": 1.0})
    page = chromium.new_page()
    page.goto(restored.page.as_uri())
    page.locator("video").scroll_into_view_if_needed()
    until(page, "document.querySelector('video').currentTime > 0")
    page.close()
