"""The list of models in a browser: downloads with progress, and several models side by side."""

import shutil

import pytest

from image_core.bundle import EMBEDDED
from tests.cli.test_restore import write_photo
from tests.support.browser import (
    LONG_MS,
    box,
    button,
    command_has,
    control,
    looking,
    open_source,
    serving,
    shown_in,
    until,
)
from tests.support.community_models import compact, write_catalogue, write_model
from tests.support.hub_server import serving as serving_files
from tests.support.media_files import write_video

pytestmark = pytest.mark.browser
PICTURES = """[...document.querySelectorAll('#view .pane')].filter((pane) => pane.offsetWidth).map((pane) => {
  const video = pane.querySelector('video'), box = video.getBoundingClientRect(), own = pane.getBoundingClientRect();
  return [video.currentTime, box.width, Math.round(box.left - own.left), Math.round(box.top - own.top)].join();
})"""


def publish_best(files, site, tmp_path, monkeypatch):
    address, weights = f"{files.address}/maker/models/resolve/main", write_model(site / "tiny.pth", compact())
    catalogue = write_catalogue(tmp_path / "catalogue.toml", address, tiny={"model": weights})
    with catalogue.open("a") as file:
        file.write('\n[chains.best]\nuse = "The chain."\nweights = "tiny"\nprefilter = "lite-x2"')
    for name, value in {"TEST_CATALOGUE": catalogue, "XDG_DATA_HOME": tmp_path, "HF_HUB_OFFLINE": 0}.items():
        monkeypatch.setenv(name, str(value))


@pytest.mark.slow
def test_own_models_are_listed_by_their_names(chromium, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    (films := tmp_path / "films").mkdir()
    write_video(films / "clip.mp4", [512 * n for n in range(12)], size=(180, 320))
    for folder in (films / "my-model", tmp_path / "osediff/models/my-installed"):
        shutil.copytree(EMBEDDED / "lite-x2-fast", folder)
    with serving(films, tmp_path) as (served, _), looking(chromium, served) as page:
        open_source(page, "clip.mp4")
        for name in ("my-installed", "my-model"):
            page.locator("[name=model]").select_option(label=name)
            assert page.locator("[name=model] > option:checked").text_content() == name
            command_has(page, name)


@pytest.mark.slow
def test_a_model_is_downloaded_compared_and_chosen(chromium, tmp_path, monkeypatch):
    (site := tmp_path / "site" / "maker" / "models").mkdir(parents=True)
    (films := tmp_path / "films").mkdir()
    write_video(films / "clip.mp4", [512 * n for n in range(12)], size=(180, 320))
    write_model(films / "mine.pth", compact(2))
    with serving_files(tmp_path / "site") as files:
        publish_best(files, site, tmp_path, monkeypatch)
        with serving(films, tmp_path) as (served, _), looking(chromium, served) as page:
            open_source(page, "clip.mp4")
            page.locator("[name=model]").select_option("best")
            assert page.evaluate("document.activeElement.ariaLabel") == "Download Best"
            assert page.locator("[name=model]").input_value() == "auto"
            shown_in(page.locator("#model-rows tr", has_text="What tiny is for"), "non-commercial")
            assert page.get_by_label("Compare tiny").is_disabled() and not files.seen
            files.busy["tiny.pth"], files.slow_s["tiny.pth"] = [404], 1
            button(page, "Download tiny").click()
            shown_in(page.locator("#model-rows .status"), "404", LONG_MS)
            button(page, "Download tiny").click()
            page.get_by_label("Download of tiny").wait_for()
            button(page, "Use tiny").wait_for(timeout=LONG_MS)
            shown_in(page.locator("#model-rows tr", has_text="What tiny is for"), "its check")

            for name in ("tiny", "mine.pth", "Standard", "Fast"):
                page.get_by_label(f"Compare {name}", exact=True).check()
            assert page.get_by_label("Compare Faithful", exact=True).is_disabled()
            button(page, "Compare models").click()
            shown_in(page.locator("#view .caption"), "mine.pth", LONG_MS)
            assert page.locator("#view .caption strong").all_inner_texts() == ["Fast", "Standard", "tiny", "mine.pth"]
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
            assert page.locator("#view").get_by_label("Use tiny").inner_text() == "In use"
            button(page, "Close comparison").click()
            assert page.locator("#view .caption").count() == 0
            assert page.locator("[name=model] option:checked").inner_text() == "What tiny is for (tiny)"
            page.locator("[name=model]").select_option(label="Best")
            shown_in(page.locator("#model-about"), "The chain.")


@pytest.mark.slow
def test_the_list_shows_the_main_choices_below_their_picture(page):
    button(page, "Browse").click()
    until(page, "document.querySelector('#models img').naturalWidth > 0")
    picture = page.locator("#models img")
    assert picture.evaluate("image => image.width == image.naturalWidth")  # resizing would hide the differences
    names = page.locator("#model-rows .name").all_inner_texts()
    assert names[:4] == ["Fast", "Standard", "Best", "OSEDiff"] and len(set(names)) == len(names)
    fourth = box(page, "#model-rows tr:nth-child(4) .action")
    visible = box(page, "#model-list")
    assert fourth["y"] + fourth["height"] <= visible["y"] + visible["height"]
    page.set_viewport_size({"width": 390, "height": 800})
    assert picture.bounding_box()["width"] < 390


@pytest.mark.slow
def test_standard_has_one_entry_and_says_what_runs_in_its_place(page):
    entries = page.locator("[name=model] option", has_text="Standard")
    about = page.locator("#model-about")
    assert entries.all_text_contents() == ["Standard"]
    open_source(page, "clip.mp4")
    page.evaluate("import('./static/models.js').then((models) => models.use('lite-x2'))")  # as a saved preset does
    command_has(page, "--model lite-x2")
    shown_in(about, "Standard (2x network) – Most video")
    assert page.locator("[name=model] option:checked").inner_text() == "Standard (2x network)"
    control(page, "Model").select_option("auto")
    control(page, "Preset").select_option("archive")
    shown_in(about, "Standard – Runs Faithful for this file")
    assert entries.all_text_contents() == ["Standard"]
    page.evaluate("import('./static/models.js').then((models) => models.showChosen(true, 'sd21'))")  # as on a GPU
    shown_in(about, "Standard – Runs OSEDiff for this file")


@pytest.mark.slow
def test_the_small_installation_previews_and_offers_nothing_that_needs_torch(chromium, films, tmp_path, monkeypatch):
    monkeypatch.setenv("TEST_WITHOUT_TORCH", "1")
    with serving(films, tmp_path) as (served, _), looking(chromium, served) as page:
        open_source(page, "clip.mp4", "x4")
        button(page, "Preview").click()
        shown_in(page.locator(".tag.right"), "Standard", LONG_MS)
        assert page.locator("[name=model] option[value=sd21]").text_content() == "OSEDiff (needs torch)"
        button(page, "Browse").click()
        shown_in(page.locator("#model-rows tr", has_text="deh264").last, "Needs torch")
        assert page.get_by_label("Compare Standard", exact=True).is_enabled()
        shown = [one.get_attribute("aria-label") for one in page.locator("#model-rows button:visible").all()]
        assert {"Use Standard", "Download Best"} <= set(shown)
        assert not {"Download deh264", "Download OSEDiff", "Download faces"} & set(shown)


def test_a_photograph_is_offered_best_gets_it_after_the_download_and_can_still_have_standard(
    chromium, tmp_path, monkeypatch
):
    (site := tmp_path / "site" / "maker" / "models").mkdir(parents=True)
    write_photo(tmp_path / "films/photo.png")
    with serving_files(tmp_path / "site") as files:
        publish_best(files, site, tmp_path, monkeypatch)
        with serving(tmp_path / "films", tmp_path) as (served, _), looking(chromium, served) as page:
            open_source(page, "photo.png")
            command_has(page, "--model auto-crisp")
            shown_in(page.locator("#model-offer"), "Best makes photographs sharper, after a download of")
            button(page, "Get Best").click()
            assert not files.seen
            button(page, "Download Best").click()
            button(page, "Use Best").wait_for(timeout=LONG_MS)
            page.keyboard.press("Escape")
            command_has(page, "--model best")
            shown_in(page.locator("#model-about"), "The default for photographs")
            assert page.locator("[name=model] option:checked").text_content() == "Auto: Best"

            page.locator("[name=model]").select_option(label="Standard")
            command_has(page, "--model auto-crisp")
            assert page.locator("[name=model] option:checked").text_content() == "Standard"
            page.locator("[name=model]").select_option(label="Auto")
            command_has(page, "--model best")
