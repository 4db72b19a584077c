"""The settings in a browser: their groups, the Auto sliders, and controls that do not apply."""

from fractions import Fraction

import numpy as np
import pytest

from cli.web_ui.form import form
from osediff_video import estimate_damage, probe
from tests.support.browser import (
    LONG_MS,
    MARKUP,
    button,
    command_has,
    control,
    looking,
    open_source,
    reload,
    serving,
    shown_in,
    slow_jobs,
    start,
    type_custom,
    unfold,
    until,
)
from tests.support.community_models import compact, write_model
from tests.support.media_files import write_video
from tests.support.tiny_compact import pan, write_clip

pytestmark = pytest.mark.browser


def command_lacks(page, words):
    until(page, f"!document.querySelector('#command').value.includes({words!r})")


@pytest.mark.slow
def test_an_auto_slider_stands_at_its_value_and_a_nudge_starts_there(page, films):
    rng = np.random.default_rng(0)
    frames = [(frame + rng.normal(0, 8, (96, 128, 1))).clip(0, 255).astype(np.uint8) for frame in pan(12, 96, 128)]
    found = estimate_damage(probe(write_clip(films / "noisy.mkv", frames), scale=2)).controls()["denoise"]
    assert 0.3 < found < 1
    open_source(page, "noisy.mkv")
    slider, value = control(page, "Noise removal"), page.locator("[name=denoise] + output")
    auto = button(page, "Auto noise removal")
    shown_in(value, f"{found:.2f}")
    assert float(slider.input_value()) == found and auto.get_attribute("aria-pressed") == "true"
    button(page, "Preview").click()
    until(page, "[...document.querySelectorAll('#view video')].some((video) => video.currentTime > 0)", LONG_MS)

    slider.press("ArrowRight")
    command_has(page, f"--denoise {found + 0.05:g}")
    assert auto.get_attribute("aria-pressed") == "false" and page.locator("#stale").is_visible()
    slider.press("Home")
    shown_in(value, "0.00")
    reload(page)
    command_has(page, "--denoise 0")

    auto.click()
    command_lacks(page, "--denoise")
    assert float(slider.input_value()) == found and value.inner_text() == f"{found:.2f}"


@pytest.mark.slow
def test_rare_settings_are_folded_and_tell_when_they_are_set(page):
    open_source(page, "clip.mp4")
    assert page.locator("#settings h2:visible").all_text_contents() == ["Upscaling", "Restoration", "Picture", "Output"]
    common = {one.label for one in form().values() if not one.rare and one.media != "image"}
    assert set(page.locator("#settings label:visible").all_text_contents()) == common and "Exact colours" not in common
    control(page, "Codec").select_option("x265")
    control(page, "Preset").select_option("film-scan")
    for words in ("--preset-file film-scan", "--codec x265"):
        command_has(page, words)
    planned = page.get_by_role("region", name="Restoration").locator(".automatic").count()
    assert button(page, "More restoration settings").inner_text() == f"More ({2 + planned} in use)"
    assert control(page, "Strength").input_value() == "0.8"
    unfold(page, "restoration")
    control(page, "Exact colours").uncheck()
    command_has(page, "--no-keep-tones")
    control(page, "Preset").select_option("none")
    command_lacks(page, "film-scan")
    assert "--codec x265" in page.locator("#command").input_value()


@pytest.mark.slow
def test_a_control_that_does_not_apply_is_disabled_with_the_reason(page, films):
    write_model(films / "mine.pth", compact(2))
    write_model(films / "cleaner.pth", compact(1))
    reload(page)
    unfold(page, "upscaling")
    offered = page.locator("[name=prefilter] option:enabled", has_text=".pth")
    offered.wait_for(state="attached", timeout=LONG_MS)
    assert offered.all_text_contents() == ["cleaner.pth"]
    control(page, "Sharpening").fill("0.4")
    control(page, "Model").select_option(label="mine.pth")
    reason = "Not available: mine.pth has no control “Sharpening”."
    shown_in(page.locator(".reason:visible"), reason, LONG_MS)  # before a file is open
    open_source(page, "clip.mp4")
    assert control(page, "Sharpening").is_disabled() and button(page, "Auto noise removal").is_disabled()
    assert page.locator("#restore").is_enabled() and "--deblur" not in page.locator("#command").input_value()
    control(page, "Model").select_option("auto")
    command_has(page, "--deblur 0.4")
    shown_in(page.locator("#model-about"), "Standard – Most video")

    unfold(page, "output")
    control(page, "Quality (CRF)").fill("20")
    control(page, "Bitrate").select_option("2M")
    command_has(page, "--bitrate 2M")
    assert control(page, "Quality (CRF)").is_disabled() and "--crf" not in page.locator("#command").input_value()
    shown_in(page.locator("#reason-crf"), "Bitrate")

    type_custom(page, "Bitrate", "fast")
    unfold(page, "output")  # folds it; the error opens it again
    shown_in(page.locator("#answer"), "Bitrate must be")
    assert control(page, "Bitrate").is_visible() and control(page, "Bitrate").get_attribute("aria-invalid") == "true"


@pytest.mark.slow
def test_the_audio_button_is_disabled_for_a_silent_video(page, films):
    write_video(films / "sound.mp4", [512 * n for n in range(12)], size=(36, 64), sound_from=Fraction(0))
    control(page, "Model").select_option("none")
    for name, silent in (("clip.mp4", "true"), ("sound.mp4", "false")):
        open_source(page, name)
        button(page, "Preview").click()
        until(page, "document.querySelector('.after video').currentTime > 0", LONG_MS)
        until(page, f"document.querySelector('#audio').disabled === {silent}")


@pytest.mark.slow
def test_a_new_option_field_gets_a_control(chromium, films, tmp_path, monkeypatch):
    fields = (
        'glitter: float = option(1.0, help="Amount of glitter.", range=(0, 5), group="Effects", '
        'ignored_if={"temporal": "off"})',
        'mood: Literal["calm", "wild"] = option("calm", help="Kind of mood.")',
        'mirror: bool | None = option(None, help="Mirror the frames.", rare=True)',
    )
    monkeypatch.setenv("TEST_VIDEO_FIELDS", "; ".join(fields))
    with serving(films, tmp_path) as (served, _), looking(chromium, served) as page, slow_jobs(films):
        open_source(page, "clip.mp4")
        assert page.get_by_role("region", name="Effects").get_by_label("Glitter").input_value() == "1"
        control(page, "Glitter").fill("2.5")
        control(page, "Mood").select_option(label="Wild")
        unfold(page, "picture")
        control(page, "Mirror").select_option(label="Off")
        command_has(page, "--glitter 2.5 --mood wild --no-mirror")
        start(page)
        page.locator("#queue li").wait_for()
        (stored,) = tmp_path.rglob("000001.json")
        assert '"glitter": "2.5", "mirror": false, "mood": "wild"' in stored.read_text()
        button(page, "Cancel clip.mp4").click()
        unfold(page, "restoration")
        control(page, "Flicker reduction").fill("0")
        shown_in(page.locator("[id='reason-options.glitter']"), "No effect while “Flicker reduction” is 0.")


@pytest.mark.slow
def test_the_source_follows_a_result_in_slow_motion(page):
    open_source(page, MARKUP)
    unfold(page, "upscaling")
    control(page, "Slow motion").select_option("4")
    command_has(page, "--slow-motion 4")
    start(page)
    page.locator("#queue").get_by_role("button", name="Compare").last.click(timeout=LONG_MS)
    videos = "[...document.querySelectorAll('video')].filter((one) => one.duration)"
    until(page, f"{videos}.length === 2")
    button(page, "Pause").click()
    page.locator("#seek").fill("0.5")
    until(page, f"{videos}.every((one) => Math.abs(one.currentTime / one.duration - 0.5) < 0.05)")
    assert sorted(page.evaluate(f"{videos}.map((one) => one.duration)")) == pytest.approx([0.48, 1.92], abs=0.02)
