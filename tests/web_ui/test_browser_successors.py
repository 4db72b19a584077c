"""AdcSR, PiSA-SR and SeedVR2 in the web UI, in a real browser."""

import pytest

from tests.support import browser
from tests.support.media_files import read_times, write_video
from tests.support.seedvr2_files import write_seedvr2
from tests.support.tiny_successors import write_adcsr, write_pisa_sr

pytestmark = [pytest.mark.browser, pytest.mark.slow]


def test_both_run_and_only_pisa_sr_has_the_fidelity(chromium, tiny_bundle, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    models = tmp_path / "data" / "osediff" / "models"
    write_pisa_sr(models / "pisa-sr", tiny_bundle.path)
    write_adcsr(models / "adcsr")
    write_video(tmp_path / "in.mp4", [0, 512, 1024], size=(36, 64))
    with browser.serving(tmp_path, tmp_path / "home") as (address, _), browser.looking(chromium, address) as page:
        browser.open_source(page, "in.mp4")
        browser.unfold(page, "restoration")
        browser.control(page, "Model").select_option("pisa-sr")
        browser.control(page, "Fidelity").fill("0.5")
        strength = browser.control(page, "Strength")
        strength.and_(page.locator("[max='2']")).fill("1.5")
        for model in ("pisa-sr", "adcsr"):
            browser.control(page, "Model").select_option(model)
            browser.control(page, "File name").fill(model)
            page.keyboard.press("Tab")
            browser.command_has(page, f"{model}.mp4")
            assert ("--fidelity 0.5" in page.locator("#command").input_value()) == (model == "pisa-sr")
            assert ("--strength 1.5" in page.locator("#command").input_value()) == (model == "pisa-sr")
            assert strength.input_value() == ("1.5" if model == "pisa-sr" else "1")
            browser.start(page)
            browser.shown_in(browser.job(page, f"{model}.mp4"), "128x72, H.264, ", browser.LONG_MS)
            assert len(read_times(tmp_path / f"Restored/{model}.mp4")) == 3


def test_seedvr2_runs_without_the_controls_of_other_models(chromium, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    models = tmp_path / "data" / "osediff" / "models"
    models.mkdir(parents=True)
    write_seedvr2(models / "seedvr2")
    write_video(tmp_path / "in.mp4", [512 * number for number in range(6)], size=(36, 64))
    with browser.serving(tmp_path, tmp_path / "home") as (address, _), browser.looking(chromium, address) as page:
        browser.open_source(page, "in.mp4")
        browser.unfold(page, "restoration")
        browser.control(page, "Model").select_option("seedvr2")
        browser.control(page, "Strength").fill("0.5")
        browser.control(page, "File name").fill("result")
        page.keyboard.press("Tab")
        browser.command_has(page, "result.mp4")
        assert "--model seedvr2" in page.locator("#command").input_value()
        assert "--strength 0.5" in page.locator("#command").input_value()
        assert browser.control(page, "Fidelity").is_disabled()
        browser.start(page)
        browser.shown_in(browser.job(page, "result.mp4"), "128x72, H.264, ", browser.LONG_MS)
    assert len(read_times(tmp_path / "Restored/result.mp4")) == 6
