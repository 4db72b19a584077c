"""The live preview, the crop tool and the comparison follow a rotation and the corrections of the light."""

import io
from fractions import Fraction
from urllib.parse import urljoin

import numpy as np
import pytest
from PIL import Image

from osediff_video import read_frame
from tests.osediff_video.stages.test_following_light import RATE, SIZE, WALK
from tests.support.browser import (
    LONG_MS,
    button,
    command_has,
    control,
    looking,
    open_source,
    reload,
    start,
    type_custom,
    unfold,
    until,
)
from tests.support.media_files import sample_image, write_video

pytestmark = pytest.mark.browser


def read_pane(page, name):
    until(page, "document.querySelector('aside').ariaBusy === 'false' && document.querySelector('#updating').hidden")
    address = page.locator(f".pane.{name} img").evaluate("image => image.src")
    return np.asarray(Image.open(io.BytesIO(page.request.get(address).body())).convert("RGB"), float)


@pytest.mark.parametrize("name", ["sideways.mp4", "sideways.png"])
def test_the_live_frame_and_the_comparison_follow_each_correction(page, films, name):
    write_video(films / "sideways.mp4", [512 * n for n in range(12)], size=(48, 64))
    Image.fromarray(sample_image(0, 48, 64)).save(films / "sideways.png")
    control(page, "Model").select_option("none")
    open_source(page, name, "x1")
    control(page, "Live preview").check()
    plain = read_pane(page, "after")
    control(page, "Rotate").select_option("90")
    for pane in ("before", "after"):
        assert np.abs(read_pane(page, pane) - np.rot90(plain, -1)).mean() < 3
    if name.endswith(".mp4"):
        thumbnails = "[...document.querySelectorAll('#thumbnails img')]"
        until(page, f"{thumbnails}.filter(one => one.naturalHeight > one.naturalWidth).length === 12")
    control(page, "Brightness").fill("1")
    bright = read_pane(page, "after")
    assert bright.mean() > plain.mean() + 3 and abs(read_pane(page, "before").mean() - plain.mean()) < 1
    control(page, "White balance").fill("1")
    warmer = (read_pane(page, "after") - bright).mean((0, 1))
    assert warmer[0] > 0 > warmer[2]
    control(page, "Saturation").fill("0")
    assert np.ptp(read_pane(page, "after"), axis=2).max() <= 2
    button(page, "Auto brightness").click()
    assert control(page, "Brightness").input_value() == "0"

    start(page)
    button(page, f"Compare {name}").click(timeout=LONG_MS)
    page.locator("#result").wait_for()
    tag, side = ("video", "video") if name.endswith(".mp4") else ("img", "natural")
    for pane in ("before", "after"):
        until(page, f"(one => one.{side}Height > one.{side}Width)(document.querySelector('.{pane} {tag}'))")


@pytest.mark.slow
def test_a_crop_turns_with_its_file_and_other_files_stay(page, films):
    write_video(films / "framed.mp4", [0, 512], size=(48, 64))
    control(page, "Model").select_option("none")
    open_source(page, "clip.mp4")
    open_source(page, "framed.mp4")
    button(page, "Draw").click()
    type_custom(page, "Crop", "32x16+4+8")
    control(page, "Custom crop").press("Tab")
    command_has(page, "--crop 32x16+4+8")
    for degrees, crop in (("90", "16x32+24+4"), ("270", "16x32+8+28"), ("none", "32x16+4+8"), ("90", "16x32+24+4")):
        control(page, "Rotate").select_option(degrees)
        command_has(page, f"--crop {crop}")
    held = []
    page.route("**/api/plan", held.append, times=2)
    for degrees in ("180", "270", "90"):  # before any plan is back
        control(page, "Rotate").select_option(degrees)
    for route in held:
        route.continue_()
    assert control(page, "Custom crop").input_value() == "16x32+24+4"
    assert read_pane(page, "after").shape[:2] == (64, 48)
    assert page.locator("#crop-size").inner_text() == "16 × 32"
    page.locator("#files .file", has_text="clip.mp4").click()
    command_has(page, "clip.mp4")
    assert "--rotate" not in page.locator("#command").input_value()


@pytest.mark.slow
def test_the_rotation_of_a_preset_turns_the_crop_and_the_player(page, films, served):
    picture = np.zeros((48, 64, 3), np.uint8)
    picture[:24, :32] = 255
    write_video(films / "corner.mp4", [512 * n for n in range(12)], size=(48, 64), images=[picture] * 12)
    page.request.post(f"{served}/api/presets", data={"name": "Upright", "controls": {"options.rotate": "90"}})
    reload(page)
    control(page, "Model").select_option("none")
    open_source(page, "corner.mp4")
    button(page, "Draw").click()
    control(page, "Left edge").press("Shift+ArrowRight")
    command_has(page, "--crop 44x48+20+0")
    control(page, "Preset").select_option(label="Upright")
    command_has(page, "--crop 48x44+0+20")
    assert "--rotate 90" in page.locator("#command").input_value()

    button(page, "Play source").click()
    until(page, "document.querySelector('.after video').currentTime > 0")
    shown = Image.open(io.BytesIO(page.locator(".after video").screenshot())).convert("L")
    assert shown.height > shown.width
    assert (np.asarray(shown.resize((2, 2), Image.BOX)) > 128).tolist() == [[False, True], [False, False]]

    control(page, "Preset").select_option("none")
    command_has(page, "--crop 44x48+20+0")


def test_corrections_of_colour_are_not_remembered(chromium, page, served):
    stored = {"options.restore_color": 0.5, "options.force_color": True, "model": "none"}
    page.request.post(f"{served}/api/remember", data={"settings": stored, "output": ""})  # as release 0.13.0 did
    with looking(chromium, served) as fresh:  # an open tab keeps its own settings, and stores them at any time
        unfold(fresh, "restoration")
        assert control(fresh, "Restore colour").input_value() == "0"
        with fresh.expect_response("**/api/remember") as answer:  # or it could arrive during the next test
            control(fresh, "Restore colour").fill("1")
        assert answer.value.request.post_data_json["settings"] == {"model": "none"}


def read_number(page, label):
    return float(control(page, label).locator("..").locator("output").inner_text())


@pytest.mark.slow
def test_a_late_frame_preview_and_still_agree_with_the_finished_file(page, films):
    times = [12800 // RATE * number for number in range(len(WALK))]
    write_video(films / "walk.mp4", times, images=WALK, size=SIZE, rate=Fraction(RATE))
    control(page, "Model").select_option("none")
    open_source(page, "walk.mp4", "x1")
    control(page, "Live preview").check()
    type_custom(page, "Crop", "48x32+8+8")
    control(page, "Custom crop").press("Tab")
    button(page, "Auto brightness").click()
    button(page, "Auto white balance").click()
    command_has(page, "--white-balance auto")
    read_pane(page, "after")
    early = read_number(page, "Brightness")
    assert early > 1 and read_number(page, "White balance") < -1 and abs(read_number(page, "Tint")) < 0.2

    control(page, "From").fill("11.5")  # halfway into the daylight
    control(page, "From").press("Tab")
    frame = read_pane(page, "after")
    assert 0.1 < read_number(page, "Brightness") < early - 0.3
    page.get_by_text("Multi-frame still").click()
    with page.expect_response("**/api/still", timeout=LONG_MS) as answer:
        button(page, "Make still").click()
    (made,) = films.rglob(answer.value.json()["name"])
    still = read_frame(made)
    assert still.shape == (128, 192, 3)
    with page.expect_response("**/api/preview", timeout=LONG_MS) as answer:
        page.locator("#preview").click()
    clip = films / "shown.mp4"
    clip.write_bytes(page.request.get(urljoin(page.url, answer.value.json()["after"])).body())

    start(page, "walked")
    button(page, "Compare walked.mp4").wait_for(timeout=LONG_MS)
    (result,) = films.rglob("walked.mp4")
    expected = read_frame(result, 11.5).mean((0, 1))
    for shown in (frame, still, read_frame(clip)):
        assert shown.mean((0, 1)) == pytest.approx(expected, abs=2.5)


def test_a_redo_keeps_the_rotation_and_the_crop_of_a_photograph(page, films):
    Image.fromarray(sample_image(0, 48, 64)).save(films / "print.png")
    control(page, "Model").select_option("none")
    open_source(page, "print.png", "x1")
    control(page, "Rotate").select_option("90")
    type_custom(page, "Crop", "16x32+24+4")
    control(page, "Custom crop").press("Tab")
    command_has(page, "--crop 16x32+24+4")
    start(page)
    button(page, "Compare print.png").wait_for(timeout=LONG_MS)

    button(page, "Close print.png").click()
    open_source(page, "print.png", "x2")
    command_has(page, "--crop 16x32+24+4")
    assert "--rotate 90" in page.locator("#command").input_value()
    page.locator("#hints li", has_text="Rotate comes from the earlier result").get_by_role("button").click()
    command_has(page, "--crop 32x16+4+8")
    assert "--rotate" not in page.locator("#command").input_value()
