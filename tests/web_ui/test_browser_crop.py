"""The crop and the shape of the picture in a browser: drawn, dragged, and compared without distortion."""

import io

import numpy as np
import pytest
from PIL import Image

from osediff_video import VideoOptions, browser_clip
from tests.support.browser import (
    LONG_MS,
    box,
    button,
    clear,
    command_has,
    control,
    drag,
    looking,
    open_source,
    shown_in,
    start,
    type_custom,
    until,
)
from tests.support.media_files import sample_image
from tests.support.tiny_compact import write_clip

pytestmark = pytest.mark.browser
WIDTH, HEIGHT, BAR = 192, 96, 32


@pytest.fixture(scope="module", autouse=True)
def pillarboxed(films):
    """Large squares between black bars."""
    rows, columns = np.mgrid[:HEIGHT, :WIDTH]
    frame = np.where((rows // 16 + columns // 16) % 2, 220, 90) * ((columns >= BAR) & (columns < WIDTH - BAR))
    lossless = write_clip(films / "lossless.mkv", [np.repeat(frame[..., None], 3, 2).astype(np.uint8)] * 12)
    browser_clip(lossless, films / "bars.mp4", VideoOptions(size=f"{WIDTH}x{HEIGHT}"))


def on_screen(page, x, y):
    """Where a pixel of the source is shown."""
    picture = box(page, ".after img")
    return picture["x"] + x / WIDTH * picture["width"], picture["y"] + y / HEIGHT * picture["height"]


def assert_drawn(page, width, height, left, top):
    command_has(page, "--crop ")
    drawn = box(page, "#crop-box")
    assert (drawn["x"], drawn["y"]) == pytest.approx(on_screen(page, left, top), abs=1)
    corner = drawn["x"] + drawn["width"], drawn["y"] + drawn["height"]
    assert corner == pytest.approx(on_screen(page, left + width, top + height), abs=1)


def assert_crop(page, width, height, left, top):
    command_has(page, f"--crop {width}x{height}+{left}+{top}")
    assert_drawn(page, width, height, left, top)


@pytest.mark.slow
def test_the_crop_is_drawn_and_follows_the_mouse_and_the_keyboard(page):
    control(page, "Model").select_option("none")
    open_source(page, "bars.mp4")
    assert page.locator("#crop").is_hidden()
    type_custom(page, "Crop", "60x40+100+0")
    assert page.locator("#crop-size").inner_text() == "60 × 40"  # while it is typed
    control(page, "Custom crop").press("Enter")
    assert_crop(page, 60, 40, 100, 0)

    drag(page, *on_screen(page, 130, 20), *on_screen(page, 90, 30))
    assert_crop(page, 60, 40, 60, 10)
    drag(page, *on_screen(page, 119, 49), *on_screen(page, 139, 120))  # a corner, beyond the frame
    assert_crop(page, 80, 86, 60, 10)
    drag(page, *on_screen(page, 40, 60), *on_screen(page, 10, 20))  # outside: a new one
    assert_crop(page, 30, 40, 10, 20)

    page.locator("#crop-box").press("ArrowRight")
    assert_crop(page, 30, 40, 12, 20)
    page.locator("#crop-box").press("Shift+ArrowLeft")
    assert_crop(page, 30, 40, 0, 20)
    for _ in range(2):
        page.get_by_label("Bottom edge").press("Shift+ArrowUp")
    assert_crop(page, 30, 8, 0, 20)
    button(page, "200%").click()
    page.set_viewport_size({"width": 390, "height": 800})
    page.get_by_label("Left edge").focus()  # out of sight
    assert box(page, ".after")["x"] == box(page, "#view")["x"]


@pytest.mark.slow
def test_draw_starts_from_the_whole_frame_and_takes_a_finger(chromium, served):
    with looking(chromium, served, has_touch=True) as page:
        control(page, "Model").select_option("none")
        open_source(page, "bars.mp4")
        button(page, "Preview").tap()
        page.locator("#wipe").wait_for(timeout=LONG_MS)
        button(page, "Draw").tap()
        until(page, "document.querySelector('.after img').complete")
        assert page.locator("#crop-size").inner_text() == f"{WIDTH} × {HEIGHT}" and page.locator("#wipe").is_hidden()
        session = page.context.new_cdp_session(page)
        for kind, x in (("touchStart", 2), ("touchMove", 12), ("touchMove", 42), ("touchEnd", None)):
            points = [] if x is None else [dict(zip("xy", on_screen(page, x, 48), strict=True))]
            session.send("Input.dispatchTouchEvent", {"type": kind, "touchPoints": points})
        assert_crop(page, WIDTH - 40, HEIGHT, 40, 0)


@pytest.mark.ci_cases("auto")
@pytest.mark.parametrize("crop", ["auto", "80x48+40+24"])
def test_a_cropped_job_lies_on_the_same_part_of_its_source(page, crop):
    control(page, "Model").select_option("none")
    open_source(page, "bars.mp4")
    control(page, "File name").fill(name := f"cropped {crop}.mp4")
    if crop == "auto":
        button(page, "Crop them").click()
        assert_drawn(page, WIDTH - 2 * BAR, HEIGHT, BAR, 0)
    else:
        type_custom(page, "Crop", crop)
    start(page)
    button(page, f"Compare {name}").click(timeout=LONG_MS)
    until(page, "[...document.querySelectorAll('#view video')].every((video) => video.currentTime > 0)", LONG_MS)
    assert page.locator("#excerpt").is_hidden() and page.locator("#crop").is_hidden()
    button(page, "Pause").click()
    button(page, "Side by side").click()
    source, result = (
        np.asarray(Image.open(io.BytesIO(page.locator(side).screenshot())).convert("L"), float)[40:, :480]
        for side in (".before", ".after")
    )
    assert (result > 50).mean() > 0.05 and (np.abs(source - result) > 60).mean() < 0.002
    clear(page, name)


@pytest.mark.slow
def test_the_picture_takes_the_shape_that_aspect_gives_it(page):
    def has_shape(selector, ratio):
        size = f"document.querySelector('{selector}').getBoundingClientRect()"
        until(page, f"Math.abs({size}.width / {size}.height - {ratio}) < 0.01", LONG_MS)

    control(page, "Model").select_option("none")
    open_source(page, "bars.mp4")
    has_shape(".after img", 2)
    control(page, "Aspect ratio").select_option("4:3")
    command_has(page, "--aspect 4:3")
    has_shape(".after img", 4 / 3)
    button(page, "Preview").click()
    has_shape(".after video", 4 / 3)
    has_shape(".before video", 4 / 3)
    control(page, "Aspect ratio").select_option(label="Custom")
    control(page, "Custom aspect ratio").fill("2.5")
    type_custom(page, "Crop", "60x40+100+0")
    control(page, "Custom crop").press("Enter")
    assert_crop(page, 60, 40, 100, 0)
    has_shape(".after img", 2.5)
    page.get_by_text("Multi-frame still").click()
    button(page, "Make still").click()
    shown_in(page.locator("#result"), "300x160", LONG_MS)


def test_an_untagged_tape_capture_is_shown_as_planned_and_the_preset_can_be_overridden(page, films):
    write_clip(films / "tape.mkv", [np.full((480, 720, 3), 128, np.uint8)] * 2, rate=30)
    control(page, "Model").select_option("none")
    open_source(page, "tape.mkv", "auto")
    shown_in(page.locator("#output-format"), "1440x1080")
    button(page, "Use 16:9").click()
    shown_in(page.locator("#output-format"), "1920x1080")
    assert page.locator("#hints").is_hidden()
    control(page, "Preset").select_option("vhs")
    control(page, "Aspect ratio").select_option(label="Same as source")
    command_has(page, "--aspect none")
    shown_in(page.locator("#output-format"), "1620x1080")


@pytest.mark.slow
def test_a_photograph_takes_its_own_crop_but_not_that_of_the_videos(page, films):
    scan = sample_image(0, HEIGHT, WIDTH)
    Image.fromarray(scan).save(films / "scan.png")
    control(page, "Model").select_option("none")
    open_source(page, "bars.mp4", "x1")
    control(page, "Crop").select_option("auto")
    command_has(page, "--crop auto")
    open_source(page, "scan.png", "x1")
    command_has(page, "scan.png")
    assert control(page, "Crop").input_value() == "" and "--crop" not in page.locator("#command").input_value()
    assert page.locator("#play-source").is_hidden()
    button(page, "Draw").click()
    drag(page, *on_screen(page, 40, 60), *on_screen(page, 10, 20))
    assert_crop(page, 30, 40, 10, 20)
    page.locator("#files .file", has_text="bars.mp4").click()
    command_has(page, "--crop auto")

    button(page, "Restore all").click()
    button(page, "Compare scan.png").click(timeout=LONG_MS)
    page.locator("#result").wait_for()
    result = page.request.get(page.locator(".after img").evaluate("image => image.src")).body()
    assert np.array_equal(Image.open(io.BytesIO(result)), scan[20:60, 10:40])
    until(page, "[...document.querySelectorAll('.pane img')].every((image) => image.complete)")
    page.evaluate("new Promise(requestAnimationFrame)")  # the viewer takes its shape from the loaded images
    assert box(page, ".before img")["width"] / box(page, ".after img")["width"] == pytest.approx(WIDTH / 30, rel=0.02)
