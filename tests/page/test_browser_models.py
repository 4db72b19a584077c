"""The list of models in a browser: downloads with progress, and several models side by side."""

import pytest

from tests.support.browser import LONG_MS, box, button, looking, open_source, serving, shown_in, until
from tests.support.community_models import compact, write_catalogue, write_model
from tests.support.hub_server import serving as serving_files
from tests.support.media_files import write_video

pytestmark = pytest.mark.browser
PICTURES = """[...document.querySelectorAll('#view .pane')].filter((pane) => pane.offsetWidth).map((pane) => {
  const video = pane.querySelector('video'), box = video.getBoundingClientRect(), own = pane.getBoundingClientRect();
  return [video.currentTime, box.width, Math.round(box.left - own.left), Math.round(box.top - own.top)].join();
})"""


def test_a_model_is_downloaded_compared_and_chosen(chromium, tmp_path, monkeypatch):
    (site := tmp_path / "site" / "maker" / "models").mkdir(parents=True)
    (films := tmp_path / "films").mkdir()
    write_video(films / "clip.mp4", [512 * n for n in range(12)], size=(180, 320))
    write_model(films / "mine.pth", compact(2))
    with serving_files(tmp_path / "site") as files:
        address, weights = f"{files.address}/maker/models/resolve/main", write_model(site / "tiny.pth", compact())
        catalogue = write_catalogue(tmp_path / "catalogue.toml", address, tiny={"model": weights})
        with catalogue.open("a") as file:
            file.write('\n[chains.best]\nuse = "The chain."\nweights = "tiny"\nprefilter = "lite-x2"')
        for name, value in {"TEST_CATALOGUE": catalogue, "XDG_DATA_HOME": tmp_path, "HF_HUB_OFFLINE": 0}.items():
            monkeypatch.setenv(name, str(value))
        with serving(films, tmp_path) as (served, _), looking(chromium, served) as page:
            open_source(page, "clip.mp4")
            page.locator("[name=model]").select_option("best")
            assert page.evaluate("document.activeElement.ariaLabel") == "Download best"
            assert page.locator("[name=model]").input_value() == "auto"
            shown_in(page.locator("#model-rows tr", has_text="What tiny is for"), "non-commercial")
            assert page.get_by_label("Compare tiny").is_disabled() and not files.seen
            files.busy["tiny.pth"], files.slow_s["tiny.pth"] = [404], 1
            button(page, "Download tiny").click()
            shown_in(page.locator("#models-error"), "404", LONG_MS)
            button(page, "Download tiny").click()
            page.get_by_label("Download of tiny").wait_for()
            button(page, "Use tiny").wait_for()

            for name in ("tiny", "mine.pth", "lite-x2", "lite-x2-fast"):
                page.get_by_label(f"Compare {name}", exact=True).check()
            assert page.get_by_label("Compare lite", exact=True).is_disabled()
            button(page, "Compare models").click()
            shown_in(page.locator("#view .caption"), "mine.pth", LONG_MS)
            until(page, "[...document.querySelectorAll('#view video')].every((video) => video.currentTime > 0)")
            button(page, "Pause").click()
            page.locator("#seek").fill("0.5")
            assert button(page, "Fit").get_attribute("aria-pressed") == "true"
            button(page, "100%").click()
            assert {picture.split(",")[1] for picture in page.evaluate(PICTURES)} == {"640"}
            button(page, "Fit").click()
            fitted = page.evaluate(PICTURES)
            button(page, "200%").click()
            page.locator("#view").press("ArrowRight")
            zoomed = page.evaluate(PICTURES)
            assert len(zoomed) == 4 and len(set(zoomed)) == len(set(fitted)) == 1 and zoomed != fitted
            assert float(zoomed[0].split(",")[0]) > 0

            page.set_viewport_size({"width": 390, "height": 800})
            for pane in page.locator("#view .pane:visible").all():
                assert pane.locator(".caption").bounding_box()["height"] < pane.bounding_box()["height"] / 3

            page.locator("#view").get_by_label("Use tiny").click()
            shown_in(page.locator("#model-about"), "What tiny is for.")
            assert page.locator("#stale").is_hidden()
            assert page.locator("[name=model] option:checked").inner_text() == "What tiny is for (tiny)"
            page.locator("[name=model]").select_option(label="Best")
            shown_in(page.locator("#model-about"), "The chain.")


def test_the_list_shows_the_three_choices_below_their_picture(page):
    button(page, "Browse").click()
    until(page, "document.querySelector('#models img').naturalWidth > 0")
    picture = page.locator("#models img")
    assert picture.evaluate("image => image.width == image.naturalWidth")  # resizing would hide the differences
    names = page.locator("#model-rows .name").all_inner_texts()
    assert names[:3] == ["Fast (lite-x2-small)", "Standard (auto)", "Best (best)"]
    third = box(page, "#model-rows tr:nth-child(3)")
    visible = box(page, "#model-list")
    assert third["y"] + third["height"] <= visible["y"] + visible["height"]
    page.set_viewport_size({"width": 390, "height": 800})
    assert picture.bounding_box()["width"] < 390


def test_the_small_installation_previews_and_offers_nothing_that_needs_torch(chromium, films, tmp_path, monkeypatch):
    monkeypatch.setenv("TEST_WITHOUT_TORCH", "1")
    with serving(films, tmp_path) as (served, _), looking(chromium, served) as page:
        open_source(page, "clip.mp4", "x4")
        button(page, "Preview").click()
        shown_in(page.locator(".tag.right"), "lite", LONG_MS)
        assert page.locator("[name=model] option[value=lite]").count() == 1
        button(page, "Browse").click()
        shown_in(page.locator("#model-rows tr", has_text="deh264").last, "Needs torch")
        assert page.get_by_label("Compare lite", exact=True).is_enabled()
        shown = [one.get_attribute("aria-label") for one in page.locator("#model-rows button:visible").all()]
        assert {"Use auto", "Use lite", "Download best"} <= set(shown) and "Download deh264" not in shown
