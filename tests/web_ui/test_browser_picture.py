"""The picture comes first: its size, full screen, Preview beside it, and compared videos on the same frame."""

import numpy as np
import pytest
from PIL import Image

from tests.support.browser import LONG_MS, box, button, control, open_source, shown_in, start, until
from tests.support.media_files import sample_image, write_video

pytestmark = pytest.mark.browser

BITS = 6
READ_NUMBERS = f"""async () => {{
  const probe = new OffscreenCanvas({BITS}, 1).getContext('2d', {{ willReadFrequently: true }});
  const readNumber = (pane) => {{
    const isShown = (one) => one.checkVisibility({{ visibilityProperty: true }});
    probe.drawImage([...pane.querySelectorAll('video, canvas')].find(isShown), 0, 0, {BITS}, 1);
    const {{ data }} = probe.getImageData(0, 0, {BITS}, 1);
    return [...Array({BITS}).keys()].reduce((number, bit) => number + (data[4 * bit + 1] > 128) * 2 ** bit, 0);
  }};
  const pairs = [];
  while (new Set(pairs.map(String)).size < 25) {{
    await new Promise(requestAnimationFrame);
    pairs.push([...document.querySelectorAll('.pane')].map(readNumber));
    if (pairs.length % 20 === 0) document.querySelector('.before video').currentTime -= 0.08;  // as a busy decoder lags
  }}
  return pairs;
}}"""


def draw_number(number):
    stripes = np.array([255 * (number >> bit & 1) for bit in range(BITS)], np.uint8)
    return np.broadcast_to(stripes.repeat(16)[None, :, None], (32, 16 * BITS, 3)).copy()


@pytest.mark.slow
def test_compared_videos_show_the_same_frame_while_one_lags(page, films):
    write_video(
        films / "numbers.mp4", [512 * n for n in range(60)], images=list(map(draw_number, range(60))), size=(32, 96)
    )
    open_source(page, "numbers.mp4")
    page.locator("#start-time").fill("0.4")
    page.locator("#end-time").fill("2.4")
    page.get_by_label("Restore only the selection").check()
    start(page)
    button(page, "Compare numbers.mp4").click(timeout=LONG_MS)
    until(page, "document.querySelector('.after video').currentTime > 0.1")
    pairs = page.evaluate(READ_NUMBERS)
    assert [pair for pair in pairs if pair[0] != pair[1]] == []
    assert min(pairs)[0] >= 10


@pytest.mark.ci_cases("size1")
@pytest.mark.parametrize("size", [(48, 64), (36, 64)])
def test_with_a_queue_the_picture_takes_30_percent_of_the_window(page, films, size):
    name = f"{size[0]}.mp4"
    write_video(films / name, [512 * n for n in range(12)], size=size)
    open_source(page, name)
    start(page)
    shown_in(page.locator("#queue"), name)
    until(page, "document.querySelector('.after img').naturalWidth")
    picture = box(page, ".after img")
    assert picture["width"] * picture["height"] >= 0.3 * 1366 * 768


@pytest.mark.parametrize(("name", "scale", "zoom"), [("clip.mp4", "x2", "Fit"), ("large.png", "x4", "100%")])
def test_a_preview_opens_at_100_percent_unless_that_shrinks_it(page, films, name, scale, zoom):
    Image.fromarray(sample_image(0, 200, 300)).save(films / "large.png")
    control(page, "Model").select_option("none")
    open_source(page, name, scale)
    button(page, "Preview").click()
    button(page, "Save frame").wait_for(timeout=LONG_MS)
    until(
        page, "document.querySelector('.after video').videoWidth || document.querySelector('.after img').width > 1000"
    )
    assert page.locator("#zooms [aria-pressed=true]").inner_text() == zoom


@pytest.mark.slow
def test_full_screen_keeps_the_toolbar_and_preview_stands_below_the_picture_on_a_phone(page):
    open_source(page, "clip.mp4")
    button(page, "Full screen").click()
    until(page, "document.fullscreenElement")
    assert box(page, "#view")["width"] == page.evaluate("innerWidth")
    button(page, "200%").click()
    page.keyboard.press("Escape")
    until(page, "!document.fullscreenElement && !document.querySelector('.full')")
    page.set_viewport_size({"width": 390, "height": 844})
    view = box(page, "#view")
    preview = box(page, "#preview")
    assert 0 <= preview["y"] - view["y"] - view["height"] < 20
    assert preview["y"] + preview["height"] < 844
    button(page, "Preview").click()
    button(page, "Save frame").wait_for(timeout=LONG_MS)
    assert page.locator("#toolbar button").evaluate_all("all => all.every((one) => one.scrollWidth <= one.offsetWidth)")


@pytest.mark.slow
def test_a_preview_replaces_the_rough_estimate(page):
    open_source(page, "clip.mp4", "x3")
    shown_in(page.locator("#total"), "Takes about")
    with page.expect_response("**/api/preview", timeout=LONG_MS) as answer:
        button(page, "Preview").click()
        shown_in(page.locator("#busy"), "Preview: ")
    made = answer.value.json()
    expected = page.evaluate(
        "async (seconds) => (await import('./static/common.js')).duration(seconds)", made["seconds"]
    )
    shown_in(page.locator("#total"), f"Takes about {expected} and {round(made['bytes'] / 1000)} kB")
